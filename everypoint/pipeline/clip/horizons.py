"""Follows each point for a few frames after its query, as a new grid in every frame needs.

The queries of a block of frames share its flows and features. They also share tracks: where nothing has moved since the
block's first grid, a node of a later grid is the same point of the scene, and continues that track.
"""

from collections.abc import Callable
from dataclasses import replace
from typing import Any, cast

import cv2
import numpy as np

from everypoint.base.artifacts.horizons import inside_clip, padded
from everypoint.base.artifacts.points import NO_CORRECTIONS
from everypoint.base.artifacts.stored_tracks import Tracks
from everypoint.base.track_arrays import TracksWithError
from everypoint.config.trackers import WalkPreset
from everypoint.geometry import queries_to_index, scale_index
from everypoint.pipeline.clip.footage import Footage
from everypoint.pipeline.clip.queries import QuerySet
from everypoint.trackers.chaining.evidence import Cut
from everypoint.trackers.clip import ClipTracker
from everypoint.trackers.corrections import with_queries
from everypoint.trackers.quick.step_tracker import StepTracker, in_one_step
from everypoint.trackers.quick.video import KeyVideo
from everypoint.trackers.redetection.semantic.search import without_search
from everypoint.trackers.shots import end_at_cuts, occluded_in

BLOCK_FRAMES = 32  # whose queries share flows and features
GROUP_FRAMES = 4  # whose queries are tracked in one call
MAX_DRIFT = 0.005  # of the longer side, by which a track may have left its node and still be continued
MAX_CHANGE_LEVELS = 8  # mean difference of the pixels around a node that still shows the same point
PATCH_PX = 3

FollowWithin = Callable[[np.ndarray, range], TracksWithError]  # queries and frames -> tracks, all in original pixels


@without_search()
def track_ahead(tracker: ClipTracker, footage: Footage, request: QuerySet) -> Tracks:
    """The tracks of a request with a horizon; see :mod:`everypoint.base.artifacts.horizons`."""
    meta, queries, horizon = footage.meta, request.queries, request.horizon
    shape = horizon, len(queries)
    out = TracksWithError(np.zeros((*shape, 2), np.float32), np.zeros(shape, bool), *np.zeros((2, *shape), np.float32))
    for columns in _groups(queries, np.arange(len(queries)), BLOCK_FRAMES):
        frames = _span(queries[columns], horizon, range(meta.frames))
        follow = _follower(tracker, footage, frames)
        remaining = _continue_first_grid(out, queries, columns, follow, frames, footage)
        for group in _groups(queries, remaining, GROUP_FRAMES):
            span = _span(queries[group], horizon, frames)
            _store(out, queries, group, follow(queries[group], span), np.arange(len(group)), span)
    out.visible[0], out.confidence[0] = True, 1.0
    about = tracker.made | {"horizon": horizon, "clip_frames": meta.frames}
    ids, fps = np.asarray(request.ids, np.str_), meta.fps / meta.stride
    tracks = Tracks(
        out.tracks, out.visible, out.confidence, queries, ids, meta.original_size, fps, about, error=out.error
    )
    return padded(tracks, inside_clip(tracks))


def _groups(queries: np.ndarray, columns: np.ndarray, frames: int) -> list[np.ndarray]:
    """Split the numbers of some queries into groups that start within the same so many frames."""
    columns = columns[np.argsort(queries[columns, 0], kind="stable")]
    return np.split(columns, np.flatnonzero(np.diff(queries[columns, 0] // frames)) + 1) if len(columns) else []


def _span(queries: np.ndarray, horizon: int, within: range) -> range:
    """The frames that the horizons of some queries cover; at least two, which every tracker needs."""
    stop = min(within.stop, int(queries[:, 0].max()) + horizon)
    return range(min(int(queries[:, 0].min()), stop - 2), stop)


def _store(
    out: TracksWithError, queries: np.ndarray, columns: np.ndarray, found: TracksWithError, own: np.ndarray, span: range
) -> None:
    """Copy the horizons of ``columns`` from the tracks ``own`` of ``found``, shifted to start at their queries."""
    horizon = len(out.tracks)
    rows = (queries[columns, 0].astype(int) - span.start + np.arange(horizon)[:, None]).clip(max=len(span) - 1)
    for target, values in zip(out, found, strict=True):
        target[:, columns] = values[rows, own]
    out.tracks[:, columns] = out.tracks[:, columns] - out.tracks[0, columns] + queries[columns, 1:]


def _continue_first_grid(
    out: TracksWithError,
    queries: np.ndarray,
    columns: np.ndarray,
    follow: FollowWithin,
    frames: range,
    footage: Footage,
) -> np.ndarray:
    """Store the tracks of the queries that continue one of a block's first grid; returns the other ``columns``."""
    horizon = len(out.tracks)
    first, *later = _groups(queries, columns, 1)
    if not later or queries[later[0][0], 0] - frames.start > horizon / 2:  # their horizons hardly overlap
        return columns
    node_at = {xy.tobytes(): column for column, xy in zip(first, queries[first, 1:], strict=True)}
    nodes = np.array([node_at.get(xy.tobytes(), -1) for xy in queries[columns, 1:]])
    is_same = np.concatenate([_is_unchanged(footage, frames.start, queries[grid]) for grid in (first, *later)])
    repeated, counts = np.unique(nodes[is_same & (nodes >= 0)], return_counts=True)
    shared = repeated[counts * horizon > len(frames)]  # one long track must cost less than their short ones
    if not len(shared):
        return columns
    is_same &= np.isin(nodes, shared)
    candidates, own, found = columns[is_same], np.searchsorted(shared, nodes[is_same]), follow(queries[shared], frames)
    rows = queries[candidates, 0].astype(int) - frames.start
    drift = np.linalg.norm(found.tracks[rows, own] - queries[candidates, 1:], axis=-1)
    continues = found.visible[rows, own] & (drift <= MAX_DRIFT * max(footage.meta.original_size))
    _store(out, queries, candidates[continues], found, own[continues], frames)
    return np.setdiff1d(columns, candidates[continues])


def _is_unchanged(footage: Footage, earlier: int, queries: np.ndarray) -> np.ndarray:
    """Whether the pixels around the queries of one frame are as in an earlier frame."""
    meta, images = footage.meta, footage.frames
    change = cv2.blur(cv2.absdiff(images[earlier], images[int(queries[0, 0])]), (PATCH_PX, PATCH_PX))
    _, x, y = queries_to_index(queries, meta.original_size, meta.size).round().astype(int).T
    return change[y.clip(0, meta.height - 1), x.clip(0, meta.width - 1)].max(axis=-1) <= MAX_CHANGE_LEVELS


def _follower(tracker: ClipTracker, footage: Footage, block: range) -> FollowWithin:
    """The function that tracks within parts of a block. Models and stored flows belong to the whole video."""
    meta, preset, first = footage.meta, tracker.preset, 0
    size = preset.tracked_size(meta.size)
    if tracker.has_excerpts:
        tracker, first = tracker.excerpt(block, keep=1), block.start

    def follow(queries: np.ndarray, frames: range) -> TracksWithError:
        shifted, own = queries - np.array([first, 0, 0], np.float32), range(frames.start - first, frames.stop - first)
        if tracker.grows and isinstance(preset, WalkPreset):
            found = _on_prepared(tracker, queries_to_index(shifted, meta.original_size, size), own)
        else:
            found = tracker.within(queries_to_index(shifted, meta.original_size, meta.size), own)
            found = found._replace(tracks=scale_index(found.tracks, meta.size, size))
        found = tracker.in_original(found)
        end_at_cuts(found, labels := with_queries(queries, NO_CORRECTIONS), meta.cuts, frames.start)
        return occluded_in(found, labels, meta.interruptions, frames.start)

    return follow


def _on_prepared(tracker: ClipTracker, queries: np.ndarray, frames: range) -> TracksWithError:
    """Track index points through some frames, on views of the flows and features of all frames."""
    whole: Any = tracker.preparation.whole
    part = slice(frames.start, frames.stop)
    features = None if whole.features is None else whole.features[part]
    inputs = whole.of_frames(whole.frames[part], frames.start)
    inputs = replace(inputs, flows=_FlowsWithin(whole.flows, frames), features=features, key_frames=None)
    video = KeyVideo.of(cast(WalkPreset, tracker.preset), inputs, tracker.device)
    every = tracker.preparation.all_frames(inputs, frames)
    follow = in_one_step(StepTracker(video, every).track, every)
    return TracksWithError.of(follow(queries - np.array([frames.start, 0, 0], np.float32)))


class _FlowsWithin(Cut):
    """The flows between some successive frames, without those that lead out of them."""

    def __init__(self, store: Any, frames: range) -> None:
        super().__init__(store, frames.start)
        self.frames = len(frames)

    def has(self, i: int, j: int) -> bool:
        return 0 <= i < self.frames and 0 <= j < self.frames and super().has(i, j)
