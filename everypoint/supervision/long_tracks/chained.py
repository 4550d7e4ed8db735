"""Long tracks from flows: chained over several intervals, then corrected by their neighbours and the selection."""

import math
from dataclasses import replace

import cv2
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
from everypoint.supervision.long_tracks.checks.evidence import CheckedEvidence
from everypoint.supervision.long_tracks.consensus import consensus
from everypoint.supervision.long_tracks.flows import FilteredFlows, flows_by_window
from everypoint.supervision.long_tracks.selected import WindowSelection
from everypoint.trackers.chaining.evidence import Evidence
from everypoint.trackers.chaining.intervals import chain_flows
from everypoint.trackers.windows.ranges import sliding_windows

CHAINING = WalkOptions(cycle_threshold=4.0, appearance_threshold=0.3, step_appearance_threshold=0.5)
EVERY = 2  # frames between those in which tracks start
MOVING_SHARE = 0.6  # of the tracks, which start on things that move against the camera
SPACING = 4  # px between the places where they may start
CAMERA_POINTS = 2000  # about so many flow vectors determine the camera's motion
FAST = 4.0  # px per frame against the camera; faster places are not preferred any further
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
                queries = _start_queries(evidence, window, windows.own(number), options.per_frame, random, readers)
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


def _start_queries(
    evidence: Evidence, window: range, starting: range, per_frame: int, random: np.random.Generator, threads: int
) -> np.ndarray:
    """Queries float32 [n, 3] in the frames ``starting``, whose times count from the start of the window."""
    times = [t - window.start for t in starting if t % EVERY == 1] or [starting.start - window.start]
    y, x = np.mgrid[: evidence.size[0] : SPACING, : evidence.size[1] : SPACING].reshape(2, -1)
    places = np.minimum(np.column_stack([x, y]) + (SPACING - 1) / 2, np.subtract(evidence.size[::-1], 1))
    places, count = places.astype(np.float32), min(EVERY * per_frame, len(places))
    chances = in_threads(lambda t: _start_chances(evidence, t, len(window), places), times, threads)
    chosen = (random.choice(len(places), count, replace=False, p=chance) for chance in chances)
    return np.concatenate([np.insert(places[rows], 0, t, axis=1) for t, rows in zip(times, chosen, strict=True)])


def _start_chances(evidence: Evidence, t: int, frames: int, places: np.ndarray) -> np.ndarray:
    """The probability [n] that a track starts at each place [n, 2]. It is high where the flow is not the camera's."""
    energy = np.full(len(places), 1e-6)  # the squared speed against the camera
    other = next((s for s in (t + 1, t - 1) if 0 <= s < frames and evidence.both_ways(t, s)), None)
    if other is not None and len(places) >= 4:
        there = places + np.nan_to_num(evidence.store.sample(t, other, places))
        stride = len(places) // CAMERA_POINTS | 1  # odd, so that it seldom picks whole columns
        camera = cv2.findHomography(places[::stride], there[::stride], cv2.RANSAC, 1.5)[0]
        expected = places if camera is None else cv2.perspectiveTransform(places[None], camera)[0]
        energy += np.fmin(np.linalg.norm(expected - there, axis=-1), FAST) ** 2
    # Where nothing moves, the sum is nearly 0. It then caps the share, so starts spread evenly.
    moving_share = min(MOVING_SHARE, energy.sum())
    return np.asarray(moving_share * energy / energy.sum() + (1 - moving_share) / len(energy))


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
