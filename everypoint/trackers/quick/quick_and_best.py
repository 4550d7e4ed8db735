"""The tracker ``walk``, which ``quick`` and ``best`` use. :meth:`FlowTracker.track` lists its steps.

They run on key frames. ``between_keys`` then fills the other frames, and :mod:`everypoint.trackers.rigid` checks all.
"""

from __future__ import annotations

import contextlib
import functools
from dataclasses import replace
from typing import TYPE_CHECKING

import numpy as np

from everypoint.base.host import progress
from everypoint.base.track_arrays import Follow, TrackArrays, TracksWithError
from everypoint.config.trackers import AllTrackerPreset, WalkPreset
from everypoint.data.video.originals import started
from everypoint.trackers import base
from everypoint.trackers.alignment.appearance import FeatureVolume
from everypoint.trackers.alignment.full_resolution import at_full_resolution, in_batches
from everypoint.trackers.alignment.templates import align_templates, placed
from everypoint.trackers.alignment.texture import surfaces_of
from everypoint.trackers.quick.flow_chains import FlowChains
from everypoint.trackers.quick.refinement.coherent_neighbours import affine_tracks
from everypoint.trackers.redetection.by_surroundings import BySurroundings, Redetector
from everypoint.trackers.redetection.loop import redetect
from everypoint.trackers.redetection.semantic.search import SemanticSearch
from everypoint.trackers.selection.candidates import by_neighbours, by_templates, camera_by_flows, tracked
from everypoint.trackers.track_inputs import TrackInputs, needed

if TYPE_CHECKING:
    import torch

    from everypoint.trackers.selection.selector import Selector

NEIGHBOURS, NEIGHBOURS_RADIUS = 24, 0.15  # support points that make a candidate, within this share of the longer side
BEFORE_SEARCH = 0.4  # share of a call's time, after which lost points are searched with DINOv2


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

    def __init__(self, preset: WalkPreset, inputs: TrackInputs, device: torch.device | str) -> None:
        self._redetector, self._preset, self._trained = redetector_of(preset, inputs), preset, None
        self._walk, self._inputs = FlowChains(preset, inputs, self._redetector and self._redetector.matcher), inputs
        if preset.alltracker is not None:
            self._trained = base.open_tracker(AllTrackerPreset(**preset.alltracker.model_dump()), inputs, device)
        self._direct = None
        if preset.direct is not None and preset.patches:
            from everypoint.trackers.selection.direct import DirectMatches  # torch is needed for networks only

            self._direct = DirectMatches.by_raft(inputs.frames, self._walk.evidence.store, preset.direct, device)
        keys = inputs.key_frames
        self._semantic = (
            SemanticSearch(inputs.frames, keys, inputs.cuts, inputs.labels, may_hide=False) if keys else None
        )

    def track(self, queries: np.ndarray) -> TrackArrays | TracksWithError:
        """Follow queries [N, 3] (t, x, y index). Each step treats every point as if it were the only one."""
        walk, redetector, images = self._walk, self._redetector, self._inputs.frames
        has_candidates = self._trained is not None or self._direct is not None
        aligns = len(queries) > 0 and ((self._preset.patches and redetector is not None) or has_candidates)
        source, share = self._inputs.originals if aligns else None, BEFORE_SEARCH if self._semantic else 1.0
        decoding = contextlib.nullcontext() if source is None else started(source, len(images))
        found: TrackArrays | TracksWithError
        with decoding as originals, progress.within(0.0, share):
            chained = walk.chain(queries)
            found = walk.refine(chained, queries)
            if redetector is not None:  # the search in whole frames
                found = redetect(BySurroundings(found, queries, redetector), walk.track)
            if aligns:  # templates, and the selection among all candidates
                finish = functools.partial(self._align_and_select, replace(self._inputs, originals=originals))
                found = in_batches(finish, found, queries, chained)
        if self._semantic is not None:  # the search with DINOv2
            with progress.within(share, 1.0):
                found = self._semantic.redetect(found, queries)
                progress.tell(1, 1)
        return found

    def _align_and_select(
        self, inputs: TrackInputs, found: TrackArrays, queries: np.ndarray, chained: TrackArrays
    ) -> TracksWithError:
        """Align one batch with its templates, select among its candidates, and refine it at full resolution."""
        images, evidence = inputs.frames, self._walk.evidence
        surfaces = surfaces_of(images, queries)
        fits = align_templates(images, queries, found.tracks, inputs.threads)
        found, by_template = placed(fits, found, images, evidence.appearance(queries), surfaces)
        proposed = [tracked("track", found.tracks, found.visible), tracked("chained", *chained), by_templates(fits)]
        if (support := self._walk.support) is not None:
            motion = affine_tracks(found, queries, support, NEIGHBOURS_RADIUS * max(evidence.size), NEIGHBOURS)
            proposed.append(by_neighbours(*motion, found.tracks))
        if self._direct is not None:
            proposed.append(self._direct.candidate(queries, found.tracks, found.visible))
        if self._trained is not None:
            proposed.append(tracked("trained", *self._trained(queries)[:2]))
        tracks = self._selector.select(proposed, queries, exact=by_template)
        tracks = self._selector.doubted_on_lines(tracks, queries, surfaces.line)
        return at_full_resolution(tracks, queries, fits.warp[..., :2], inputs)

    @functools.cached_property
    def _selector(self) -> Selector:
        from everypoint.trackers.selection.selector import Selector  # torch is needed for networks only

        images, evidence = self._inputs.frames, self._walk.evidence
        camera, support = camera_by_flows(evidence.store, len(images)), list(self._walk.support or ())
        return Selector(images, camera, evidence.features, evidence.store, support=support)
