"""Applies a person's labels to tracks: they are met exactly, and a label "occluded" hides the frames after it too."""

from __future__ import annotations

import itertools

import numpy as np

from everypoint.base.artifacts.points import Corrections
from everypoint.base.track_arrays import TracksWithError


def with_queries(queries: np.ndarray, corrections: Corrections) -> Corrections:
    """All that a person has given: the queries [N, 3], then the corrections."""
    own = np.arange(len(queries)), queries, np.ones(len(queries), bool)
    return Corrections(*map(np.concatenate, zip(own, corrections, strict=True)))


def pin(found: TracksWithError, given: Corrections, frames: range) -> None:
    """Make tracks [T, N] agree exactly with what a person has given in some frames (in place)."""
    inside = (given.places[:, 0] >= frames.start) & (given.places[:, 0] < frames.stop)
    n, places, visible = (of[inside] for of in given)
    t, known = places[:, 0].astype(int), np.isfinite(places).all(-1)
    found.tracks[t[known], n[known]] = places[known, 1:]
    found.visible[t, n] = found.confidence[t, n] = visible
    found.error[t, n] = np.where(visible, 0, np.nan)


def hidden_from(visible: np.ndarray, places: np.ndarray, marks: np.ndarray) -> np.ndarray:
    """Frames [T, K] of paths that are hidden because a person said so of the frames ``marks`` [M, 3].

    A mark without a place holds until the next place [K, 3], or until the tracker has lost the path and found it again:
    what the path shows there is another surface. Before the first place it hides all frames up to its own. A mark with
    a place hides the point in its own frame alone.
    """
    hidden = np.zeros_like(visible)
    own = places[:, 0].astype(int)
    for t, x in zip(marks[:, 0].astype(int), marks[:, 1], strict=True):
        if np.isfinite(x):
            hidden[t] = True
            continue
        if t < own.min():
            hidden[: t + 1] = True
            continue
        for k, start in enumerate(own):
            later = range(t, start if start > t else len(visible))
            earlier = range(t, -1, -1) if t < start else range(0)
            for way in (later, earlier):
                hidden[list(itertools.takewhile(visible[:, k].__getitem__, way)), k] = True
    return hidden


def occlude(found: TracksWithError, queries: np.ndarray, corrections: Corrections) -> None:
    """Hide the tracks [T, N] of queries [N, 3] where their labels "occluded" hold (in place)."""
    for n in np.unique(corrections.column[~corrections.visible]).tolist():
        marks = corrections.places[(corrections.column == n) & ~corrections.visible]
        hidden = hidden_from(found.visible[:, [n]], queries[[n]], marks)[:, 0]
        found.visible[hidden, n], found.confidence[hidden, n] = False, 0  # the tracker was sure of another surface


def corrections_of(labels: Corrections, columns: np.ndarray) -> Corrections:
    """The labels of some points, whose numbers then count among these ``columns``. They are sorted by time."""
    rows, order = np.flatnonzero(np.isin(labels.column, columns)), np.argsort(columns)
    numbers = order[np.searchsorted(columns[order], labels.column[rows])]
    by_time = np.lexsort((numbers, labels.places[rows, 0]))
    return Corrections(numbers[by_time], labels.places[rows[by_time]], labels.visible[rows[by_time]])
