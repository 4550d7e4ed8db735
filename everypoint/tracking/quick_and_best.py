"""The tracker ``walk``, which ``quick`` and ``best`` use. :meth:`Method.track` lists its steps."""

from __future__ import annotations

import contextlib
import functools
from dataclasses import replace
from typing import TYPE_CHECKING

import numpy as np

from everypoint.config.trackers import AllTrackerPreset, ModelPreset, WalkPreset
from everypoint.config.walk import CompanionOptions
from everypoint.host.progress import Progress
from everypoint.tracking import base
from everypoint.tracking.base import Follow, Rated, TrackArrays, TrackInputs, needed
from everypoint.tracking.step1_walk.appearance import Looks
from everypoint.tracking.step1_walk.direct import judge
from everypoint.tracking.step1_walk.evidence import Evidence
from everypoint.tracking.step1_walk.walk import walk_tracks
from everypoint.tracking.step2_refine.companions import Block, Later, blocks, starts
from everypoint.tracking.step2_refine.fuse import fuse
from everypoint.tracking.step3_search.by_looks import found_by_looks
from everypoint.tracking.step3_search.matcher import FeatureMatcher, Matcher
from everypoint.tracking.step3_search.returns import Seeker, returned
from everypoint.tracking.step4_finish import doubt
from everypoint.tracking.step4_finish.hold import hold, placed
from everypoint.tracking.step4_finish.last_look import in_batches, refined
from everypoint.tracking.texture import surfaces_of
from everypoint.tracking.weights import weights_of
from everypoint.video.originals import started

if TYPE_CHECKING:
    import torch


def open_tracker(preset: WalkPreset, inputs: TrackInputs, device: torch.device | str) -> Follow:
    """See :func:`everypoint.tracking.base.open_tracker`."""
    return Method(preset, inputs, device).track


def seeker_of(preset: WalkPreset, inputs: TrackInputs) -> Seeker | None:
    """What finds lost points again: the network of ``preset.points``, else the correlation of ``preset.features``."""
    if preset.points is not None:
        from everypoint.flow.raft.points import PointMatcher  # torch is needed for networks only

        encoded = needed(inputs.encoded, "encoded frames")
        return Seeker(Looks(encoded.maps, encoded.size), PointMatcher(encoded, preset.points))
    if preset.features is None:
        return None
    looks = Looks(needed(inputs.features, "features"), (inputs.frames.shape[1], inputs.frames.shape[2]))
    return Seeker(looks, FeatureMatcher(looks))


class Method:
    """The tracker of one video. docs/methods.md describes its steps under the same names."""

    def __init__(self, preset: WalkPreset, inputs: TrackInputs, device: torch.device | str) -> None:
        self._seeker, self._preset, self._trained = seeker_of(preset, inputs), preset, None
        if inputs.features is None and inputs.encoded is not None:
            inputs = replace(inputs, features=inputs.encoded.maps)
        self._walk, self._inputs = Walk(preset, inputs, self._seeker and self._seeker.matcher), inputs
        if preset.alltracker is not None:
            self._trained = base.open_tracker(AllTrackerPreset(**preset.alltracker.model_dump()), inputs, device)

    def track(self, queries: np.ndarray) -> TrackArrays | Rated:
        """Follow queries [N, 3] (t, x, y index)."""
        walk, seeker, images = self._walk, self._seeker, self._inputs.frames
        aligns = self._preset.patches and seeker is not None and len(queries) > 0
        source = self._inputs.originals if aligns else None
        with contextlib.nullcontext() if source is None else started(source, len(images)) as originals:
            direct = self._trained and TrackArrays(*self._trained(queries)[:3])
            found = walk.track(queries, direct=direct)  # flow chaining, then the steps of `fuse`
            if seeker is not None:
                found = returned(found, queries, seeker, walk.track)  # global re-detection
            if seeker is not None and self._preset.looks is not None:  # feature matching
                plain, looks = surfaces_of(images, queries).plain, needed(walk.evidence.looks, "features")
                found = found_by_looks(found, queries, looks, seeker.matcher, walk.track, plain)
            finish = functools.partial(self._finished, replace(self._inputs, originals=originals))
            return in_batches(finish, found, queries) if aligns else found

    def _finished(self, inputs: TrackInputs, found: TrackArrays, queries: np.ndarray) -> Rated:
        """The last steps, for as many points as share one decoding of the original frames."""
        images, evidence, preset = inputs.frames, self._walk.evidence, self._preset
        weights = weights_of("joined" if preset.looks else "resnet" if preset.features else "raft")
        surfaces = surfaces_of(images, queries)
        held = hold(images, queries, found.tracks, inputs.threads)  # template alignment
        found, won = placed(held, found, images, evidence.appearance(queries), surfaces)
        signs = doubt.signs_of(found, queries, images, evidence, held, won, surfaces.line)  # confidence
        rated = doubt.rated(found.tracks, queries, signs, weights, evidence.size)
        return refined(rated, queries, held.warp[..., :2], inputs)  # full resolution


class Walk:
    """Walks along the flows of one video, joined with companions, where the preset has some.

    Args:
        preset: its options.
        inputs: the flows, and what judges them.
        matcher: finds single points, or None.
    """

    def __init__(self, preset: WalkPreset | ModelPreset, inputs: TrackInputs, matcher: Matcher | None = None) -> None:
        self._frames, self._readout, self._matcher = len(inputs.frames), preset.readout, matcher
        given = inputs.features, inputs.frames, inputs.rival
        self.evidence = Evidence(needed(inputs.flows, "flows"), preset.walk, *given)
        self.companions: Later | None = None
        if preset.readout.companions.every:
            plain = Evidence(self.evidence.store, preset.walk.model_copy(update={"boundary_radius": 0.0}), *given)
            self.companions = Later(functools.partial(walk_companions, plain, self._frames, preset.readout.companions))
            if inputs.at_once:
                iter(self.companions)

    def track(
        self, queries: np.ndarray, proposed: TrackArrays | None = None, direct: TrackArrays | None = None
    ) -> TrackArrays:
        """Follow queries [N, 3] (t, x, y index).

        Args:
            queries: the points.
            proposed: their tracks by a motion model, or None.
            direct: their tracks by a trained tracker, or None.
        """
        judged = None if direct is None else judge(direct, self.evidence)
        walked = walk_tracks(self.evidence, queries, self._frames, judged)
        return fuse(walked, proposed, self.evidence, queries, self._readout, self.companions, self._matcher, judged)


def walk_companions(evidence: Evidence, frames: int, options: CompanionOptions) -> list[Block]:
    """Companions of a video of so many frames, walked as queries are, block by block."""
    queries, found = starts(evidence.store, frames, options), []
    with Progress(len(queries), "support points", unit="points") as progress:
        for begins, followed in blocks(frames, options):
            own = queries[(queries[:, 0] >= begins.start) & (queries[:, 0] < begins.stop)]
            if len(own):
                part = evidence.between(followed.start, followed.stop)
                moved = own - np.array([followed.start, 0, 0], np.float32)
                walked, appearance = walk_tracks(part, moved, len(followed)), part.appearance(moved)
                alike = np.zeros(walked.visible.shape, np.float32)
                for t, rows in enumerate(map(np.flatnonzero, walked.visible)):
                    alike[t, rows] = appearance.similarity(rows, walked.tracks[t, rows], t)
                found.append(Block(followed.start, walked._replace(confidence=alike)))
            progress.advance(len(own))
    return found
