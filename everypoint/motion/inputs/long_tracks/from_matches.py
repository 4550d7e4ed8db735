"""Long tracks from OmniMotion's own matches. All matches of one pixel form a track, which is visible where they pass
the paper's checks of cycle consistency and appearance.
"""

from __future__ import annotations

import numpy as np
import torch

from everypoint.base.artifacts.long_tracks import LongTracks, joined
from everypoint.base.host.progress import Progress
from everypoint.config.tracking.long_tracks import LongTrackOptions
from everypoint.config.tracking.walk import WalkOptions
from everypoint.correspondences.filter.chain import chained_pairs
from everypoint.correspondences.filter.video import MatchVideo
from everypoint.correspondences.flow.loaded import LoadedFlows
from everypoint.motion.inputs.long_tracks.chained import start_queries
from everypoint.trackers.chaining.evidence import Evidence
from everypoint.trackers.windows.ranges import sliding_windows


def tracks_from_matches(video: MatchVideo, appearance: np.ndarray, options: LongTrackOptions, seed: int) -> LongTracks:
    """Tracks that start at the same places as chained ones. ``appearance`` is as in :class:`LongTracks`."""
    random, parts = np.random.default_rng(seed), []
    windows = sliding_windows(len(appearance), options.span)
    with Progress(len(windows), "long tracks", unit="windows") as progress:
        for number, window in enumerate(windows):
            adjacent = Evidence(LoadedFlows(video.store, window, (1,)), WalkOptions())
            queries = start_queries(adjacent, window, windows.own(number), options, random).astype(np.int64)
            for t in np.unique(queries[:, 0]):
                xy, visible = _matches_of(video, window[t], queries[queries[:, 0] == t, 1:], window)
                parts.append(LongTracks(xy, visible, np.full(len(xy), window.start), appearance, video.store.size))
            progress.advance()
    return joined(parts)


def _matches_of(video: MatchVideo, frame: int, pixels: np.ndarray, window: range) -> tuple[np.ndarray, np.ndarray]:
    """The positions [N, L, 2] of a frame's pixels int [N, 2] in the L frames of a window, and which are reliable."""
    xy = np.repeat(pixels[:, None].astype(np.float32), len(window), axis=1)
    visible = np.ones(xy.shape[:2], bool)
    chosen = torch.from_numpy(pixels[:, 1] * video.store.size[1] + pixels[:, 0])
    for target, pair in chained_pairs(video, frame, window, chosen):
        xy[:, target - window.start] += pair.flow.nan_to_num().numpy()
        visible[:, target - window.start] = pair.cycle.numpy()
    return xy, visible
