"""The tracker ``walk``, which ``quick`` uses: propose, select, refine."""

from __future__ import annotations

import contextlib
import functools
from dataclasses import replace
from typing import TYPE_CHECKING

import numpy as np

from everypoint.base.host import progress
from everypoint.base.track_arrays import Follow, TrackArrays, TracksWithError, rows_of
from everypoint.config.trackers import WalkPreset
from everypoint.data.video.originals import started
from everypoint.trackers.alignment.full_resolution import POINTS_PER_DECODING, at_full_resolution
from everypoint.trackers.quick.flow_chains import flow_threads
from everypoint.trackers.quick.past import KeyPast, Past
from everypoint.trackers.quick.proposal import Sources
from everypoint.trackers.quick.sources import corrected, flows, live_passes, moving, networks, rigid, textureless
from everypoint.trackers.quick.video import AllFrames, KeyVideo
from everypoint.trackers.track_inputs import TrackInputs

if TYPE_CHECKING:
    import torch

    from everypoint.trackers.quick.selection import Selection

KEY_FRAME_SOURCES = (flows, corrected, networks, live_passes, textureless)
EVERY_FRAME_SOURCES = (rigid, moving)  # key frames skip a bounce, and flows miss a ball
POSITIONS_AT_ONCE = 2**16  # whose candidates and ratings are in memory, about 1 kB each; then a job saves them


def open_tracker(preset: WalkPreset, inputs: TrackInputs, device: torch.device | str) -> Follow:
    """See :func:`everypoint.trackers.base.open_tracker`. All frames are key frames."""
    return FlowTracker(KeyVideo.of(preset, inputs, device), AllFrames.of(inputs)).track


def points_at_once(frames: int) -> int:
    """How many points pass the three steps together, in a video or step of so many frames."""
    return min(POINTS_PER_DECODING, 1 + POSITIONS_AT_ONCE // frames)


class FlowTracker:
    """The tracker of a short video, or of one step of a long one. docs/quick.md describes it under the same names."""

    def __init__(self, video: KeyVideo, frames: AllFrames) -> None:
        self._video, self._frames, preset = video, frames, video.preset
        self._selects = preset.alltracker or (preset.patches and preset.features)
        of_keys = KEY_FRAME_SOURCES if self._selects else ()
        of_every_frame = EVERY_FRAME_SOURCES if preset.patches and preset.features else ()
        self._sources = Sources(frames, [source.open_source(video) for source in of_keys], of_every_frame)

    def track(self, queries: np.ndarray, past: Past | None = None) -> TracksWithError:
        """Follow queries [N, 3] (t, x, y index), each as if it were the only one.

        In a step of a long video, the points have a ``past``, and the queries are where they start that step.
        """
        inputs, count = self._frames.inputs, len(self._frames.inputs.frames)
        if not len(queries):
            return TracksWithError.empty(count, queries)
        known, is_needed = None, np.ones(len(queries), bool)
        if past is not None:
            starts = self._frames.on_key_frames(queries)[0]
            known = live_passes.with_fine_pass(self._video, KeyPast.of(past, self._frames, self._video, starts), starts)
            is_needed = live_passes.may_be_in_view(known)
        if not self._selects:
            return self._frames.filled(functools.partial(self._without_selection, past=known), queries)
        found = TracksWithError.empty(count, queries) if known is None else live_passes.drifting(known)
        parts = rows_of(is_needed, points_at_once(count))
        with started(inputs.originals, count) if inputs.originals else contextlib.nullcontext() as originals:
            for number, rows in enumerate(parts):
                with progress.within(number / len(parts), (number + 1) / len(parts)):
                    some = queries[rows], known.part(rows) if known else None
                    found.put(rows, self._propose_select_refine(*some, replace(inputs, originals=originals)))
                    progress.tell(1, 1)
        return found

    def _without_selection(self, queries: np.ndarray, past: KeyPast | None) -> TrackArrays:
        found = corrected.refined(self._video, flows.chains_of(self._video, queries, past), queries, past)
        return live_passes.redetected(self._video, queries, found, past)

    def _propose_select_refine(self, queries: np.ndarray, past: KeyPast | None, inputs: TrackInputs) -> TracksWithError:
        proposal = self._sources.propose(queries, past=past)
        tracks, shapes = self._selection.select(proposal), proposal.in_all_frames("template").shape
        return at_full_resolution(tracks, queries, shapes, inputs, past.looks("original") if past else None)

    @functools.cached_property
    def _selection(self) -> Selection:
        from everypoint.trackers.quick.selection import Selection  # torch is needed for networks only

        video, keys = self._video, self._video.inputs
        return Selection(self._frames, video.cues(), keys, flow_threads(keys))
