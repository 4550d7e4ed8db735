"""Applies a person's labels to tracks: positions are met exactly, and a label "occluded" hides its range of frames."""

from __future__ import annotations

import itertools

import numpy as np

from everypoint.base.artifacts.points import NO_RANGE, Corrections
from everypoint.base.track_arrays import TracksWithError


def with_queries(queries: np.ndarray, corrections: Corrections) -> Corrections:
    """All that a person has given: the queries [N, 3], then the corrections."""
    own = np.arange(len(queries)), queries, np.ones(len(queries), bool), np.full(len(queries), NO_RANGE)
    others = *corrections[:3], corrections.ranges()
    return Corrections(*map(np.concatenate, zip(own, others, strict=True)))


def pin(found: TracksWithError, given: Corrections, frames: range) -> None:
    """Make tracks [T, N] agree exactly with what a person has given in some frames (in place)."""
    first, last = given.places[:, 0].astype(int), given.ranges()
    for k in np.flatnonzero((last > first) & (last >= frames.start) & (first < frames.stop)):
        at = np.s_[max(first[k], frames.start) : min(last[k] + 1, frames.stop), given.column[k]]
        found.visible[at], found.confidence[at], found.error[at] = False, 0, np.nan
    inside = (first >= frames.start) & (first < frames.stop)  # after the ranges, so that a visible label in one wins
    n, places, visible = (of[inside] for of in given[:3])
    t, known = places[:, 0].astype(int), np.isfinite(places).all(-1)
    found.tracks[t[known], n[known]] = places[known, 1:]
    found.visible[t, n] = found.confidence[t, n] = visible
    found.error[t, n] = np.where(visible, 0, np.nan)


def marks_without_range(labels: Corrections, column: int) -> np.ndarray:
    """The labels "occluded" [M, 3] of one point that state no range. :func:`pin` applies the others."""
    return np.asarray(labels.places[(labels.column == column) & ~labels.visible & (labels.ranges() == NO_RANGE)])


def hidden_from(visible: np.ndarray, places: np.ndarray, marks: np.ndarray) -> np.ndarray:
    """Frames [T, K] of paths that are hidden by the labels "occluded" without a range, ``marks`` [M, 3].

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
    """Hide the tracks [T, N] of queries [N, 3] where their labels "occluded" without a range hold (in place)."""
    for n in np.unique(corrections.column[~corrections.visible]).tolist():
        hidden = hidden_from(found.visible[:, [n]], queries[[n]], marks_without_range(corrections, n))[:, 0]
        found.visible[hidden, n], found.confidence[hidden, n] = False, 0  # the tracker was sure of another surface


def corrections_of(labels: Corrections, columns: np.ndarray) -> Corrections:
    """The labels of some points, whose numbers then count among these ``columns``. They are sorted by time."""
    rows, order = np.flatnonzero(np.isin(labels.column, columns)), np.argsort(columns)
    numbers = order[np.searchsorted(columns[order], labels.column[rows])]
    by_time = np.lexsort((numbers, labels.places[rows, 0]))
    rows = rows[by_time]
    return Corrections(numbers[by_time], labels.places[rows], labels.visible[rows], labels.ranges()[rows])
