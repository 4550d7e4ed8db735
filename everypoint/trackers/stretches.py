"""Divides the tracks of corrected points at their labels, so that more labels cost no more time.

A *stretch* is the frames between two neighbouring labels of a point, or beyond its first or last one. Stretches that
overlap share a *window* of frames, which the tracker prepares once.
"""

from typing import NamedTuple

import numpy as np

from everypoint.base.artifacts.points import Corrections

FRAME_COST_QUERIES = 200  # preparing a frame takes as long as tracking so many queries through it
OPENING_COST_FRAMES = 4  # opening a window takes as long as preparing so many frames
SHORT_FRAMES = 64  # of a window that any stretch may share
MAX_GROWTH = 3  # a longer window has at most so many times the frames of each of its stretches

Label = tuple[float, ...]  # (t, x, y)


class Stretch(NamedTuple):
    """The frames from ``first`` to ``last`` of one point, with the labels in these two frames if it has them."""

    column: int
    first: int
    last: int
    before: Label | None
    after: Label | None


def visible_labels(labels: Corrections) -> dict[int, list[Label]]:
    """The visible labels of each column, in the order of time."""
    found: dict[int, list[Label]] = {}
    for column, place in zip(*(of[labels.visible].tolist() for of in labels[:2]), strict=True):
        found.setdefault(column, []).append(tuple(place))
    return {column: sorted(own) for column, own in found.items()}


def stretches_of(labels: Corrections, frames: int) -> list[Stretch]:
    """Each point's stretches before, between and after its visible labels, except those without unlabelled frames.

    >>> labels = Corrections(np.zeros(3, int), np.array([[9, 1, 1], [3, 1, 1], [4, 1, 1]]), np.ones(3, bool))
    >>> [(of.first, of.last) for of in stretches_of(labels, 10)]
    [(0, 3), (4, 9)]
    """
    found = []
    for column, own in visible_labels(labels).items():
        for before, after in zip([None, *own], [*own, None], strict=True):
            first, last = int(before[0]) if before else 0, int(after[0]) if after else frames - 1
            labelled_frames = bool(before) + bool(after)
            if last - first + 1 > labelled_frames:
                found.append(Stretch(column, first, last, before, after))
    return found


def shared_windows(stretches: list[Stretch]) -> dict[range, list[Stretch]]:
    """Group stretches into windows. From the longest on, each joins the window in which it adds the least time."""
    by_ends: dict[tuple[int, int], list[Stretch]] = {}
    for stretch in stretches:
        by_ends.setdefault((stretch.first, stretch.last), []).append(stretch)
    members: list[list[Stretch]] = []
    table = np.zeros((len(by_ends), 3), int)  # first frame, last frame and queries of each window
    for (first, last), own in sorted(by_ends.items(), key=lambda item: (item[0][0] - item[0][1], item[0])):
        table[len(members)] = first, last, 0  # a new window is the last choice
        firsts, lasts, queries = table[: len(members) + 1].T
        grown = np.minimum(firsts, first), np.maximum(lasts, last), queries + 2 * len(own)
        added = _cost(*grown) - np.where(queries, _cost(firsts, lasts, queries), 0)
        fits = grown[1] - grown[0] <= max(SHORT_FRAMES, MAX_GROWTH * (last - first))
        best = int(np.where(fits, added, np.inf).argmin())
        table[best] = [of[best] for of in grown]
        if best == len(members):
            members.append([])
        members[best] += own
    windows: dict[range, list[Stretch]] = {}
    for (first, last, _), own in zip(table.tolist(), members, strict=False):
        windows.setdefault(range(first, last + 1), []).extend(own)
    return windows


def _cost(first: np.ndarray, last: np.ndarray, queries: np.ndarray) -> np.ndarray:
    """The time for tracking so many queries through a window, in units of one query and frame."""
    return np.asarray((last - first + OPENING_COST_FRAMES) * (FRAME_COST_QUERIES + queries))
