"""Long tracks from flows: chained over several intervals, then corrected by their neighbours and the selection."""

from __future__ import annotations

import math
from dataclasses import replace

import numpy as np

from everypoint.base.artifacts.long_tracks import LongTracks, joined
from everypoint.base.host.progress import Progress
from everypoint.base.host.threads import for_each, in_threads
from everypoint.base.track_arrays import TrackArrays, batches
from everypoint.config.flow import FlowMethod
from everypoint.config.tracking.long_tracks import SPAN_FRAMES, LongTrackOptions
from everypoint.config.tracking.walk import WalkOptions
from everypoint.correspondences.features.compact import as_features
from everypoint.correspondences.flow.live import LiveFlows
from everypoint.geometry import inside_index
from everypoint.motion.inputs.long_tracks.checks.evidence import CheckedEvidence
from everypoint.motion.inputs.long_tracks.consensus import consensus
from everypoint.motion.inputs.long_tracks.flows import FilteredFlows, flows_by_window
from everypoint.motion.inputs.long_tracks.selected import WindowSelection
from everypoint.motion.inputs.long_tracks.starts import start_queries
from everypoint.trackers.chaining.evidence import Evidence
from everypoint.trackers.chaining.intervals import chain_flows
from everypoint.trackers.windows.ranges import sliding_windows

CHAINING = WalkOptions(cycle_threshold=4.0, appearance_threshold=0.3, step_appearance_threshold=0.5)
NEIGHBOURS = 32  # that correct a track
AGREEMENT = 3.0  # px from the consensus within which a track keeps its own position
ROWS_AT_ONCE = 4096  # with fewer, threads mostly wait for the interpreter
MIN_QUERIES_PER_THREAD = ROWS_AT_ONCE // 2  # each is chained in both directions
VOTES_AT_ONCE = 1024  # tracks whose consensus one thread computes
FOUND = 0.7  # evidence from which the consensus replaces a track's own position


def chained_tracks(
    frames: np.ndarray,
    flow: FlowMethod | FilteredFlows,
    appearance: np.ndarray,
    options: LongTrackOptions,
    seed: int,
    threads: int,
    luma: np.ndarray | None = None,
) -> LongTracks:
    """Long tracks of frames uint8 [T, H, W, 3], from stored flows or from cheap ones, which are computed here.

    ``appearance`` and ``luma`` are as in :class:`LongTracks`.
    """
    size, parts, random = (frames.shape[1], frames.shape[2]), [], np.random.default_rng(seed)
    windows = sliding_windows(len(frames), SPAN_FRAMES)
    flows = flows_by_window(flow, frames, windows, threads)
    with Progress(len(windows), "long tracks", unit="windows") as progress:
        for number, window in enumerate(windows):
            with progress.item():
                features = as_features(appearance[window.start : window.stop])
                evidence = CheckedEvidence(next(flows), CHAINING, features, frames[window.start : window.stop])
                readers = threads if _has_all_flows(evidence) else 1
                queries = start_queries(evidence, window, windows.own(number), options.per_frame, random, readers)
                found = _followed(evidence, queries, len(window), readers)
                xy = found.tracks.swapaxes(0, 1)
                visible, first = found.visible.T & inside_index(xy, *size), np.full(len(xy), window.start)
                tracks = LongTracks(xy.astype(np.float32, "C"), visible.copy(), first, appearance, size, luma=luma)
                tracks = corrected(tracks, queries[:, 0].astype(int), threads)
                if options.selected:
                    tracks = WindowSelection(evidence, queries, found).mend(tracks, options.selected)
                parts.append(tracks)
    return joined(parts)


def _has_all_flows(evidence: Evidence) -> bool:
    """Whether no flow must be computed again. Otherwise, threads would displace the flows that the others need."""
    return not isinstance(evidence.store, LiveFlows) or evidence.store.is_complete


def _followed(evidence: Evidence, queries: np.ndarray, frames: int, threads: int) -> TrackArrays:
    """Chain the flows from each query. No track depends on the others, so threads share them out."""
    parts = np.array_split(queries, min(threads, math.ceil(len(queries) / MIN_QUERIES_PER_THREAD)))
    found = in_threads(lambda some: chain_flows(evidence, some, frames, at_once=ROWS_AT_ONCE), parts, threads)
    return TrackArrays(*(np.concatenate(of, 1) for of in zip(*found, strict=True)))


def corrected(tracks: LongTracks, start: np.ndarray, threads: int = 1) -> LongTracks:
    """Tracks that go with their neighbours where they were lost or disagree; each starts in column ``start`` [N]."""
    queries = np.column_stack([tracks.first + start, tracks.xy[np.arange(len(start)), start]])
    out = replace(tracks, xy=np.empty_like(tracks.xy), visible=np.empty_like(tracks.visible))

    def correct(rows: slice) -> None:
        found = consensus(tracks, queries[rows], tracks.first[rows], tracks.span, NEIGHBOURS)
        own = tracks.visible[rows] & (np.linalg.norm(found.xy - tracks.xy[rows], axis=-1) < AGREEMENT)
        other = ~own & (found.evidence > FOUND) & inside_index(found.xy, *tracks.size)
        out.xy[rows], out.visible[rows] = np.where(other[..., None], found.xy, tracks.xy[rows]), own | other

    for_each(correct, batches(len(start), VOTES_AT_ONCE), threads)
    return out
