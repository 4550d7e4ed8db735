"""The steps from a video to its long tracks, in their order."""

from __future__ import annotations

from dataclasses import replace
from typing import Any

import numpy as np

from everypoint.artifacts import atomic
from everypoint.artifacts.flows import FlowStore
from everypoint.artifacts.long_tracks import LongTracks, joined
from everypoint.errors import InputError
from everypoint.features.compact import compact
from everypoint.features.resnet import LAYER2
from everypoint.features.taught import taught_features
from everypoint.geometry import scale_index
from everypoint.host.progress import within
from everypoint.motion.inputs.long_tracks.chained import chained_tracks
from everypoint.motion.inputs.long_tracks.given import given_tracks
from everypoint.motion.inputs.long_tracks.mended import mended
from everypoint.motion.inputs.long_tracks.networks import Networks
from everypoint.motion.inputs.long_tracks.rejoined import rejoined
from everypoint.motion.inputs.sources.validation import suspect_options

FEATURES, CHAINED = 0.25, 0.7  # the progress after ResNet, and after the flows


def long_tracks_of(
    networks: Networks, store: FlowStore | None, features: np.ndarray | None, seed: int, threads: int
) -> LongTracks:
    """The tracks of the networks' video. ``store`` and ``features`` are what earlier stages have computed."""
    images, cuts = networks.images, networks.video.meta.cuts
    tracks, chained = _from_sources(networks, store, features, seed, threads)
    tracks = rejoined(tracks, chained, cuts)
    if tracks.appearance.size and (keys := networks.key_frames()):
        with within(CHAINED, 1):
            return mended(tracks, chained, images, keys, cuts, threads)
    return tracks


def _from_sources(
    networks: Networks, store: FlowStore | None, maps: np.ndarray | None, seed: int, threads: int
) -> tuple[LongTracks, int]:
    """All tracks with their features, and how many of the first are chained. The others know their own occlusions."""
    video, preset, options = networks.video, networks.preset, networks.options
    checked, size = maps, networks.images.shape[1:3]
    with within(0, FEATURES):
        if (stages := networks.resnet()) is not None:
            maps, checked = stages, stages[..., LAYER2]
    appearance = compact(checked) if checked is not None else np.zeros((video.meta.frames, 1, 1, 0), np.int8)
    if maps is not None:
        atomic.release(maps)
    xy = np.zeros((0, min(options.span, video.meta.frames), 2), np.float32)
    chained = LongTracks(xy, np.zeros(xy.shape[:2], bool), np.zeros(0, int), appearance, size)
    if preset.flow is not None:
        flow: Any = store or preset.flow
        with within(FEATURES, CHAINED):
            chained = chained_tracks(
                networks.images, flow, appearance, options, seed, threads, networks.device, networks.folder
            )
    given = [
        given_tracks(scale_index(xy, video.meta.size, size), visible, chained, preset.sparse.appearance_threshold)
        for xy, visible in networks.tracks()
    ]
    tracks = joined([chained, *given])
    if preset.flow is None and not (tracks.visible.sum(1) > 1).any():
        sources = preset.track_sources
        why = f"they come from {' and '.join(sources)} alone, and no point counts as visible in two frames"
        cure = f"{suspect_options(sources)} and sparse.appearance_threshold"
        raise InputError(f"video {video.meta.name} has no long track", why, cure)
    if maps is not None:
        tracks = replace(tracks, taught=taught_features(tracks, maps.__getitem__))
    return tracks, len(chained.xy)
