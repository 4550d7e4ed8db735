"""Tracks that a person has corrected: exactly through every place that was given, repaired around it.

Each given place is tracked by itself, both ways in time, by the preset's own tracker. So every frame has several places
where the point may be, one from each given place, its query included. Those are chosen that were tracked from near in
time, with confidence, look like the given places, and do not jump. Where others agree with them, they are averaged.

Of a point with many places, such as labels in every fiftieth frame, each is tracked only to the next one on both sides.
So time and memory grow with the frames, not with frames times labels.
"""

from __future__ import annotations

import heapq
import itertools
from collections.abc import Callable, Iterator, Mapping
from typing import NamedTuple

import numpy as np

from everypoint.base.artifacts.points import Corrections
from everypoint.base.track_arrays import Follow, TrackArrays, TracksWithError, cheapest_path, concatenate_tracks, cut
from everypoint.trackers.chaining.boundary import difference, patches

AGREE = 4.0  # px between places that mean the same point
AWAY = 1.0  # price of each frame between a place and the one that it was tracked from
DOUBT = 30.0  # price of a place without any confidence; with more, a track that is sure but wrong defies corrections
UNLIKE = 0.1  # price of each level (0..255, summed over channels) by which it differs from the given places
JUMP = 0.2  # price of each px from one place to the next ...
FAR = 20.0  # ... up to so many px
WRONG = 1e4  # price of passing a given place by ...
ASTRAY = 20.0  # ... and of each frame after that, if it was far
FEW = 8  # places of a point, up to which each is tracked through the whole video
WINDOW = 4  # places are tracked together while their frames are at most so many times those that one of them needs ...
SHORT = 256  # ... or at most so many


class Stretch(NamedTuple):
    """Frames in which the track of one point is joined from the same paths."""

    column: int
    frames: range
    paths: TracksWithError  # [F, K]
    places: np.ndarray  # [K, 3], from which they come
    marks: np.ndarray  # [M, 3], where the point is hidden


class Places:
    """What is tracked for some points: their ``places`` [K, 3], each by itself through its ``spans`` [K, 2].

    The queries come first, then the visible corrections. ``corrected`` has the rows of each point with corrections,
    and ``marks`` are the corrections that declare a point occluded.
    """

    def __init__(self, queries: np.ndarray, corrections: Corrections, frames: int) -> None:
        column, places, visible = with_queries(queries, corrections)
        self.places, self.marks = places[visible], Corrections(column[~visible], places[~visible], visible[~visible])
        rows = np.split(np.argsort(column[visible], kind="stable"), np.bincount(column[visible]).cumsum())
        self.corrected = {n: rows[n] for n in np.unique(corrections.column).tolist()}
        self.spans = np.tile([0, frames], (len(self.places), 1))
        for own in self.corrected.values():
            self.spans[own] = spans_of(self.places[own, 0].astype(int), frames)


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


def correct(
    queries: np.ndarray,
    corrections: Corrections,
    follow: Follow,
    images: np.ndarray,
    within: Callable[[np.ndarray, range], TrackArrays | TracksWithError] | None = None,
    *,
    fixed_ranges: bool = False,
) -> TracksWithError:
    """The tracks [T, N] of queries [N, 3] through their corrections.

    Args:
        queries: (t, x, y) in index coordinates of the working frame.
        corrections: of these queries, in the same coordinates.
        follow: tracks queries through all frames. It is called once, since each call may prepare a long video again.
        images: uint8 [T, H, W, 3].
        within: the same as ``follow`` in some frames, for trackers that then take less time.
        fixed_ranges: give ``within`` frames that depend on a place's own span alone, because its tracks depend on them.
    """
    given = Places(queries, corrections, len(images))
    places, spans = given.places, given.spans
    lengths, is_query = spans[:, 1] - spans[:, 0], np.arange(len(places)) < len(queries)
    whole = is_query | (lengths == len(images) if within else lengths > 0)
    found, corrected = TracksWithError.of(follow(places[whole])), np.concatenate([*given.corrected.values()])
    column = np.cumsum(whole) - 1
    paths = {row: cut(found, range(*spans[row]), [column[row]]) for row in corrected[whole[corrected]].tolist()}
    for rows, around in _windows(np.flatnonzero(~whole & (lengths > 0)), spans):
        frames = range(len(images))[around] if fixed_ranges else range(spans[rows, 0].min(), spans[rows, 1].max())
        again = TracksWithError.of(within(places[rows], frames))  # type: ignore[misc]
        paths |= {row: cut(again, range(*(spans[row] - frames.start)), [k]) for k, row in enumerate(rows.tolist())}
    return joined(found.columns(slice(len(queries))), given, paths, images)


def spans_of(times: np.ndarray, frames: int) -> np.ndarray:
    """Through which frames each place of one point is tracked: start and stop, int [K, 2]. ``times`` is int [K].

    A place between two labelled frames is not tracked at all.

    >>> spans_of(np.array([10, 0, 1, 2, 3, 4, 5, 6, 7]), 20)[[0, 1, 8]].tolist()
    [[7, 20], [0, 0], [7, 11]]
    """
    spans = np.column_stack([times, times])
    for stretch, own in _stretches(times, frames):  # in the order of time
        spans[own, 0], spans[own, 1] = np.minimum(spans[own, 0], stretch.start), stretch.stop
    return spans


def _windows(rows: np.ndarray, spans: np.ndarray) -> Iterator[tuple[np.ndarray, slice]]:
    """Groups of places whose spans are about equally long and near each other, with frames that contain such spans."""
    length = np.maximum(spans[rows, 1] - spans[rows, 0], SHORT // WINDOW)
    size = 2 ** np.ceil(np.log2(length)).astype(int)
    first = spans[rows, 0] - spans[rows, 0] % ((WINDOW - 1) * size)
    keys, groups, sizes = np.unique(np.column_stack([size, first]), axis=0, return_inverse=True, return_counts=True)
    members = np.split(rows[np.argsort(groups.ravel(), kind="stable")], sizes.cumsum())[:-1]
    for own, (longest, start) in zip(members, keys.tolist(), strict=True):
        yield own, slice(start, start + WINDOW * longest)


def joined(
    found: TracksWithError, given: Places, paths: Mapping[int, TracksWithError], images: np.ndarray
) -> TracksWithError:
    """What :func:`correct` returns, from the paths of the given places in their spans, by row."""
    out, places, stretches = TracksWithError(*map(np.array, found)), given.places, []
    for n, rows in given.corrected.items():
        times, marks = places[rows, 0].astype(int), given.marks.places[given.marks.column == n]
        for one, value in zip(out, (places[rows, 1:], True, 1, 0), strict=True):
            one[times, n] = value
        for frames, some in _stretches(times, len(images)):
            starts = zip(rows[some], given.spans[rows[some], 0], strict=True)
            here = concatenate_tracks(
                cut(paths[k], range(frames.start - first, frames.stop - first), [0]) for k, first in starts
            )
            inside = (marks[:, 0] >= frames.start) & (marks[:, 0] < frames.stop)
            stretches.append(Stretch(n, frames, here, places[rows[some]], marks[inside]))
    for (n, frames, here, own, marks), unlike in zip(stretches, _unlike(stretches, images), strict=True):
        at, origin = slice(frames.start, frames.stop), np.float32([frames.start, 0, 0])
        hidden = hidden_from(here.visible, own - origin, marks - origin)
        track = _cheapest(here._replace(visible=here.visible & ~hidden), own - origin, unlike, hidden)
        TracksWithError(*(of[at] for of in out)).put(slice(n, n + 1), track)
        out.confidence[at, n][hidden.any(1) & ~out.visible[at, n]] = 0  # the tracker was sure of another surface
    return out


def _unlike(stretches: list[Stretch], images: np.ndarray) -> list[np.ndarray]:
    """How much each path [F, K] of each stretch differs from the most similar of its places.

    All go through the frames together, since those of a long video are decoded on the way.
    """
    if not stretches:
        return []
    places = np.concatenate([of.places for of in stretches])
    order = np.argsort(places[:, 0], kind="stable")
    seen = patches(images, places[order, 0].astype(int), places[order, 1:])[np.argsort(order)]
    looks = np.split(seen, np.cumsum([len(of.places) for of in stretches])[:-1])
    found = [np.zeros(of.paths.visible.shape) for of in stretches]
    for t, k in heapq.merge(*(zip(of.frames, itertools.repeat(k)) for k, of in enumerate(stretches))):
        row = t - stretches[k].frames.start
        here = patches(images, t, stretches[k].paths.tracks[row])
        found[k][row] = np.min([difference(here, np.broadcast_to(look, here.shape)) for look in looks[k]], axis=0)
    return found


def _stretches(times: np.ndarray, frames: int) -> Iterator[tuple[range, np.ndarray]]:
    """The parts of a track that are joined one by one, each with the numbers of its places, which are at ``times``."""
    if len(times) <= FEW:
        yield range(frames), np.arange(len(times))
        return
    order = np.argsort(times)
    ends = np.concatenate([[-1], times[order], [frames]])
    for k in np.flatnonzero(np.diff(ends) > 1).tolist():
        yield range(max(ends[k], 0), min(ends[k + 1] + 1, frames)), order[max(k - 1, 0) : k + 1]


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


def _cheapest(paths: TracksWithError, places: np.ndarray, unlike: np.ndarray, lost: np.ndarray) -> TracksWithError:
    """One track of the paths [T, K] from the places [K, 3]. A ``lost`` path is taken only if all are lost."""
    away = np.abs(np.arange(len(lost))[:, None] - places[:, 0].astype(int))  # [T, K]
    price, at = (_prices(paths, places) + UNLIKE * unlike + AWAY * away + WRONG * lost)[:, None], paths.tracks
    chosen = cheapest_path(price, lambda t: JUMP * np.linalg.norm(at[t, :, None] - at[t], axis=-1).clip(max=FAR))[:, 0]
    return blended(paths, chosen, away)


def blended(paths: TracksWithError, chosen: np.ndarray, away: np.ndarray) -> TracksWithError:
    """One track [T, 1]: the ``chosen`` [T] of paths [T, K], averaged with those that agree with it.

    Each counts less the more frames ``away`` [T, K] its place is, so a track fades from one place's path to the next.
    """
    own = TracksWithError(*(of[np.arange(len(chosen)), chosen, None] for of in paths))
    agree = (np.linalg.norm(paths.tracks - own.tracks, axis=-1) < AGREE) & (paths.visible == own.visible)
    weight = agree / np.maximum(away, 1e-6)
    weight /= weight.sum(1, keepdims=True)
    sums = weight[..., None] * paths.tracks, weight * paths.confidence, np.where(agree, weight * paths.error, 0)
    xy, confidence, error = (of.sum(1, keepdims=True) for of in sums)
    return TracksWithError(xy, own.visible, confidence, error)


def _prices(paths: TracksWithError, places: np.ndarray) -> np.ndarray:
    """The cost of each path in every frame, float64 [T, K], without the terms for appearance and distance in time.

    A path pays for low confidence, for missing a place that the user gave, and for each frame beyond a far miss.
    """
    own = places[:, 0].astype(int)
    price = DOUBT * (1 - paths.confidence.astype(np.float64))
    for t, place in zip(own, places, strict=True):
        off = np.linalg.norm(paths.tracks[t] - place[1:], axis=-1)
        price[t] += WRONG * (off > AGREE)
        beyond_place = (np.arange(len(price))[:, None] - t) * (t - own) > 0  # seen from each path's own frame
        price += ASTRAY * ((off > FAR) & beyond_place)
    return price
