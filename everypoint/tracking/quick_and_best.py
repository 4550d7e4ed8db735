"""The tracker ``walk``, which ``quick`` and ``best`` use. :meth:`FlowTracker.track` lists its steps."""

from __future__ import annotations

import contextlib
import functools
from dataclasses import replace
from typing import TYPE_CHECKING

import numpy as np

from everypoint.alignment.appearance import FeatureVolume
from everypoint.alignment.full_resolution import at_full_resolution, in_batches
from everypoint.alignment.templates import align_templates, placed
from everypoint.alignment.texture import surfaces_of
from everypoint.chaining.evidence import Evidence
from everypoint.chaining.intervals import walk_tracks
from everypoint.chaining.learned_tracks import rate_learned_tracks
from everypoint.confidence.flow_predictors import predictors_of, visible_above
from everypoint.confidence.history import with_history
from everypoint.confidence.regression import rated, weights_of
from everypoint.config.trackers import AllTrackerPreset, ModelPreset, WalkPreset
from everypoint.config.walk import CompanionOptions
from everypoint.geometry import inside_index
from everypoint.host.progress import Progress
from everypoint.redetection.by_features import redetect_by_features
from everypoint.redetection.by_surroundings import BySurroundings, Redetector
from everypoint.redetection.loop import redetect
from everypoint.redetection.matcher import FeatureMatcher, Matcher
from everypoint.track_arrays import Follow, TrackArrays, TracksWithError
from everypoint.tracking import base
from everypoint.tracking.base import TrackInputs, needed
from everypoint.tracking.refinement.steps import refine_tracks
from everypoint.tracking.refinement.support_points import Block, Later, starts
from everypoint.video.originals import started
from everypoint.windows.ranges import windows_around

if TYPE_CHECKING:
    import torch


def open_tracker(preset: WalkPreset, inputs: TrackInputs, device: torch.device | str) -> Follow:
    """See :func:`everypoint.tracking.base.open_tracker`."""
    return FlowTracker(preset, inputs, device).track


def redetector_of(preset: WalkPreset, inputs: TrackInputs) -> Redetector | None:
    """What finds lost points again: the network of ``preset.points``, else the correlation of ``preset.features``."""
    if preset.points is not None:
        from everypoint.flow.raft.points import PointMatcher  # torch is needed for networks only

        encoded = needed(inputs.encoded, "encoded frames")
        return Redetector(FeatureVolume(encoded.maps, encoded.size), PointMatcher(encoded, preset.points))
    if preset.features is None:
        return None
    looks = FeatureVolume(needed(inputs.features, "features"), (inputs.frames.shape[1], inputs.frames.shape[2]))
    return Redetector(looks, FeatureMatcher(looks))


class FlowTracker:
    """The tracker of one video. docs/methods.md describes its steps under the same names."""

    def __init__(self, preset: WalkPreset, inputs: TrackInputs, device: torch.device | str) -> None:
        self._redetector, self._preset, self._trained = redetector_of(preset, inputs), preset, None
        if inputs.features is None and inputs.encoded is not None:
            inputs = replace(inputs, features=inputs.encoded.maps)
        self._walk, self._inputs = FlowChains(preset, inputs, self._redetector and self._redetector.matcher), inputs
        if preset.alltracker is not None:
            self._trained = base.open_tracker(AllTrackerPreset(**preset.alltracker.model_dump()), inputs, device)

    def track(self, queries: np.ndarray) -> TrackArrays | TracksWithError:
        """Follow queries [N, 3] (t, x, y index)."""
        walk, redetector, images = self._walk, self._redetector, self._inputs.frames
        aligns = self._preset.patches and redetector is not None and len(queries) > 0
        source = self._inputs.originals if aligns else None
        with contextlib.nullcontext() if source is None else started(source, len(images)) as originals:
            direct = self._trained and TrackArrays(*self._trained(queries)[:3])
            found = walk.track(queries, direct=direct)  # flow chaining, then `refine_tracks`
            if redetector is not None:
                found = redetect(BySurroundings(found, queries, redetector), walk.track)
            if redetector is not None and self._preset.looks is not None:  # feature matching
                plain, looks = surfaces_of(images, queries).plain, needed(walk.evidence.features, "features")
                found = redetect_by_features(found, queries, looks, redetector.matcher, walk.track, plain)
            finish = functools.partial(self._finished, replace(self._inputs, originals=originals))
            return in_batches(finish, found, queries) if aligns else found

    def _finished(self, inputs: TrackInputs, found: TrackArrays, queries: np.ndarray) -> TracksWithError:
        """The last steps, for as many points as share one decoding of the original frames."""
        images, evidence, preset = inputs.frames, self._walk.evidence, self._preset
        weights = weights_of("joined" if preset.looks else "resnet" if preset.features else "raft")
        surfaces = surfaces_of(images, queries)
        fits = align_templates(images, queries, found.tracks, inputs.threads)
        found, won = placed(fits, found, images, evidence.appearance(queries), surfaces)
        predictors = predictors_of(found, queries, images, evidence, fits, won, surfaces.line)
        inside = inside_index(found.tracks, *evidence.size)
        tracks = rated(found.tracks, queries, predictors, weights, inside, visible_above(predictors))
        tracks = with_history(tracks, queries, evidence.features, weights)
        return at_full_resolution(tracks, queries, fits.warp[..., :2], inputs)


class FlowChains:
    """Chains the flows of one video and refines the tracks, with support points and a ``matcher`` if there are any."""

    def __init__(self, preset: WalkPreset | ModelPreset, inputs: TrackInputs, matcher: Matcher | None = None) -> None:
        self._frames, self._readout, self._matcher = len(inputs.frames), preset.readout, matcher
        given = inputs.features, inputs.frames, inputs.rival
        self.evidence = Evidence(needed(inputs.flows, "flows"), preset.walk, *given)
        self.support: Later | None = None
        if preset.readout.companions.every:
            plain = Evidence(self.evidence.store, preset.walk.model_copy(update={"boundary_radius": 0.0}), *given)
            self.support = Later(lambda: track_support_points(plain, len(inputs.frames), preset.readout.companions))
            if inputs.at_once:
                iter(self.support)

    def track(
        self, queries: np.ndarray, proposed: TrackArrays | None = None, direct: TrackArrays | None = None
    ) -> TrackArrays:
        """Follow queries [N, 3] (t, x, y index), given their tracks by a model or by a trained tracker, if any."""
        learned = None if direct is None else rate_learned_tracks(direct, self.evidence)
        found = walk_tracks(self.evidence, queries, self._frames, learned)
        given = self.evidence, queries, self._readout, self.support, self._matcher, learned
        return refine_tracks(found, proposed, *given)


def track_support_points(evidence: Evidence, frames: int, options: CompanionOptions) -> list[Block]:
    """The support points of a video of so many frames. Each is tracked in one window, so their cost is linear."""
    queries, windows, found = starts(evidence.store, frames, options), windows_around(frames, options.span), []
    with Progress(len(queries), "support points", unit="points") as progress:
        for number, followed in enumerate(windows):
            if len(own := queries[windows.at(queries[:, 0]) == number]):
                part = evidence.between(followed.start, followed.stop)
                moved = own - np.array([followed.start, 0, 0], np.float32)
                walked, appearance = walk_tracks(part, moved, len(followed)), part.appearance(moved)
                alike = np.zeros(walked.visible.shape, np.float32)
                for t, rows in enumerate(map(np.flatnonzero, walked.visible)):
                    alike[t, rows] = appearance.similarity(rows, walked.tracks[t, rows], t)
                found.append(Block(followed.start, walked._replace(confidence=alike)))
            progress.advance(len(own))
    return found
