"""The tracker ``walk``, which ``quick`` and ``best`` use: propose, select, refine."""

from __future__ import annotations

import contextlib
import functools
from dataclasses import replace
from typing import TYPE_CHECKING

import numpy as np

from everypoint.base.host import progress
from everypoint.base.track_arrays import Follow, TrackArrays, TracksWithError, batches, concatenate_tracks
from everypoint.config.trackers import WalkPreset
from everypoint.data.video.originals import started
from everypoint.trackers.alignment.full_resolution import POINTS_PER_DECODING, at_full_resolution
from everypoint.trackers.quick.flow_chains import flow_threads
from everypoint.trackers.quick.proposal import Sources
from everypoint.trackers.quick.sources import flows, live_passes, moving, networks, rigid, textureless
from everypoint.trackers.quick.video import AllFrames, KeyVideo
from everypoint.trackers.track_inputs import TrackInputs

if TYPE_CHECKING:
    import torch

    from everypoint.trackers.quick.selection import Selection

KEY_FRAME_SOURCES = (flows, networks, live_passes, textureless)
EVERY_FRAME_SOURCES = (rigid, moving)  # key frames skip a bounce, and flows miss a ball
POSITIONS_AT_ONCE = 2**16  # whose candidates and ratings are in memory, about 1 kB each; then a job saves them


def open_tracker(preset: WalkPreset, inputs: TrackInputs, device: torch.device | str) -> Follow:
    """See :func:`everypoint.trackers.base.open_tracker`. All frames are key frames."""
    return FlowTracker(KeyVideo.of(preset, inputs, device), AllFrames.of(inputs)).track


def points_at_once(frames: int) -> int:
    """How many points pass the three steps together, in a video or temporal window of so many frames."""
    return min(POINTS_PER_DECODING, 1 + POSITIONS_AT_ONCE // frames)


class FlowTracker:
    """The tracker of one video or temporal window. docs/quick.md describes its steps under the same names."""

    def __init__(self, video: KeyVideo, frames: AllFrames) -> None:
        self._video, self._frames, preset = video, frames, video.preset
        self._selects = preset.alltracker or (preset.patches and (preset.features or preset.direct))
        of_keys = KEY_FRAME_SOURCES if self._selects else ()
        of_every_frame = EVERY_FRAME_SOURCES if preset.patches and preset.features else ()
        self._sources = Sources(frames, [source.open_source(video) for source in of_keys], of_every_frame)

    def track(self, queries: np.ndarray) -> TracksWithError:
        """Follow queries [N, 3] (t, x, y index). Each step treats every point as if it were the only one."""
        inputs, count = self._frames.inputs, len(self._frames.inputs.frames)
        if not len(queries):
            return TracksWithError.empty(count, queries)
        if not self._selects:
            return self._frames.filled(self._without_selection, queries)
        parts, found = batches(len(queries), points_at_once(count)), []
        with started(inputs.originals, count) if inputs.originals else contextlib.nullcontext() as originals:
            for number, rows in enumerate(parts):
                with progress.within(number / len(parts), (number + 1) / len(parts)):
                    found.append(self._propose_select_refine(queries[rows], replace(inputs, originals=originals)))
                    progress.tell(1, 1)
        return concatenate_tracks(found)

    def _without_selection(self, queries: np.ndarray) -> TrackArrays:
        return live_passes.redetected(self._video, queries, self._video.chains.track(queries))

    def _propose_select_refine(self, queries: np.ndarray, inputs: TrackInputs) -> TracksWithError:
        proposal = self._sources.propose(queries)
        tracks = self._selection.select(proposal)
        return at_full_resolution(tracks, queries, proposal.in_all_frames("template").shape, inputs)

    @functools.cached_property
    def _selection(self) -> Selection:
        from everypoint.trackers.quick.selection import Selection  # torch is needed for networks only

        return Selection(self._frames, self._video.cues(), self._video.inputs, flow_threads(self._video.inputs))
