"""The tracker ``walk`` on key frames, which ``quick`` and ``best`` use: propose, select, refine.

``between_keys`` then fills the other frames, and ``every_frame`` repeats the selection for small and fast things.
"""

from __future__ import annotations

import contextlib
import functools
from collections.abc import Sequence
from dataclasses import replace
from types import ModuleType
from typing import TYPE_CHECKING

import numpy as np

from everypoint.base.host import progress
from everypoint.base.track_arrays import Follow, TrackArrays, TracksWithError, batches, concatenate_tracks
from everypoint.config.trackers import WalkPreset
from everypoint.data.video.originals import started
from everypoint.trackers.alignment.appearance import FeatureVolume
from everypoint.trackers.alignment.full_resolution import POINTS_PER_DECODING, at_full_resolution
from everypoint.trackers.alignment.texture import surfaces_of
from everypoint.trackers.quick.flow_chains import FlowChains
from everypoint.trackers.quick.sources import flows, live_passes, networks
from everypoint.trackers.quick.sources.base import KeyVideo, propose
from everypoint.trackers.redetection.by_surroundings import Redetector
from everypoint.trackers.redetection.semantic.search import SemanticSearch
from everypoint.trackers.selection.candidates import camera_by_flows
from everypoint.trackers.track_inputs import TrackInputs, needed

if TYPE_CHECKING:
    import torch

    from everypoint.trackers.selection.selector import Selector

SOURCES = (flows, networks, live_passes)
BEFORE_SEARCH = 0.6  # share of a call's time, after which lost points are searched with DINOv2


def open_tracker(preset: WalkPreset, inputs: TrackInputs, device: torch.device | str) -> Follow:
    """See :func:`everypoint.trackers.base.open_tracker`."""
    return FlowTracker(preset, inputs, device).track


def redetector_of(preset: WalkPreset, inputs: TrackInputs) -> Redetector | None:
    """What finds lost points again, if the preset has features."""
    if preset.features is None:
        return None
    looks = FeatureVolume(needed(inputs.features, "features"), (inputs.frames.shape[1], inputs.frames.shape[2]))
    return Redetector.by_correlation(looks)


class FlowTracker:
    """The tracker of one video. docs/methods.md describes its steps under the same names."""

    def __init__(
        self,
        preset: WalkPreset,
        inputs: TrackInputs,
        device: torch.device | str,
        sources: Sequence[ModuleType] = SOURCES,
    ) -> None:
        redetector, keys = redetector_of(preset, inputs), inputs.key_frames
        chains = FlowChains(preset, inputs, redetector and redetector.matcher)
        self._inputs, self._video = inputs, KeyVideo(preset, inputs, device, chains, redetector)
        selects = preset.alltracker or (preset.patches and (preset.features or preset.direct))
        self.sources = [source.open_source(self._video) for source in sources if selects]
        search = functools.partial(SemanticSearch, may_hide=False, rating="semantic of quick")
        self._semantic = search(inputs.frames, keys, inputs.cuts, inputs.labels) if keys else None

    def track(self, queries: np.ndarray) -> TrackArrays | TracksWithError:
        """Follow queries [N, 3] (t, x, y index). Each step treats every point as if it were the only one."""
        if not (self.sources and len(queries)):
            return flows.along_flows(self._video, queries)[1]
        source, share = self._inputs.originals, BEFORE_SEARCH if self._semantic else 1.0
        decoding = contextlib.nullcontext() if source is None else started(source, len(self._inputs.frames))
        with decoding as originals, progress.within(0.0, share):
            inputs, parts = replace(self._inputs, originals=originals), batches(len(queries), POINTS_PER_DECODING)
            found = concatenate_tracks(self._propose_select_refine(queries[rows], inputs) for rows in parts)
        if self._semantic is not None:  # the search with DINOv2
            with progress.within(share, 1.0):
                found = self._semantic.redetect(found, queries)
                progress.tell(1, 1)
        return found

    def _propose_select_refine(self, queries: np.ndarray, inputs: TrackInputs) -> TracksWithError:
        candidates = propose(self.sources, queries)
        tracks = self.selector.select(candidates, queries, exact=candidates[0].cue("exact"))
        tracks = self.selector.doubted_on_lines(tracks, queries, surfaces_of(inputs.frames, queries).line)
        shapes = next(of.shape for of in candidates if of.kind == "template")
        return at_full_resolution(tracks, queries, shapes, inputs)

    @functools.cached_property
    def selector(self) -> Selector:
        """The selection, with all evidence of the key frames."""
        from everypoint.trackers.selection.network import QUICK_WEIGHTS, WEIGHTS
        from everypoint.trackers.selection.selector import Selector  # torch is needed for networks only

        images, evidence = self._inputs.frames, self._video.chains.evidence
        camera, support = camera_by_flows(evidence.store, len(images)), list(self._video.chains.support or ())
        weights = WEIGHTS, QUICK_WEIGHTS  # alone, the further training forgets too much of plain surfaces
        return Selector(images, camera, evidence.features, evidence.store, support=support, weights=weights)
