"""Multi-interval flow chaining with its refinement: the first steps of ``quick``."""

from __future__ import annotations

import numpy as np

from everypoint.base.host.progress import Progress
from everypoint.base.host.threads import in_threads
from everypoint.base.track_arrays import TrackArrays
from everypoint.config.trackers import WalkPreset
from everypoint.config.tracking.walk import CompanionOptions
from everypoint.correspondences.flow.live import LiveFlows
from everypoint.trackers.alignment.appearance import Appearance
from everypoint.trackers.chaining.evidence import Evidence
from everypoint.trackers.chaining.intervals import walk_tracks
from everypoint.trackers.quick.refinement.steps import refine_tracks
from everypoint.trackers.quick.refinement.support_points import Block, Later, starts
from everypoint.trackers.redetection.matcher import Matcher
from everypoint.trackers.track_inputs import TrackInputs, needed
from everypoint.trackers.windows.ranges import windows_around

SUPPORT_AT_ONCE = 2048  # points per step, which is faster for them than the usual 512


def flow_threads(inputs: TrackInputs) -> int:
    """How many threads may read the flows at once. Only one may read those that are computed on demand."""
    return inputs.threads if isinstance(inputs.flows, LiveFlows) and inputs.flows.is_complete else 1


class FlowChains:
    """Chains the flows of one video and refines the tracks, with support points and a ``matcher`` if there are any."""

    def __init__(self, preset: WalkPreset, inputs: TrackInputs, matcher: Matcher | None = None) -> None:
        self._frames, self._readout, self._matcher = len(inputs.frames), preset.readout, matcher
        given = inputs.features, inputs.frames
        self.evidence = Evidence(needed(inputs.flows, "flows"), preset.walk, *given)
        self.support: Later | None = None
        if preset.readout.companions.every:
            without_boundary_check = preset.walk.model_copy(update={"boundary_radius": 0.0})
            cheaper = Evidence(self.evidence.store, without_boundary_check, *given)
            options, count, threads = preset.readout.companions, self._frames, flow_threads(inputs)
            self.support = Later(lambda: track_support_points(cheaper, count, options, threads))
            if inputs.at_once:
                self.support.compute_now()

    def chain(
        self, queries: np.ndarray, appearance: Appearance | None = None, is_shown: np.ndarray | bool = True
    ) -> TrackArrays:
        """Follow queries [N, 3] (t, x, y index); see :func:`walk_tracks`."""
        return walk_tracks(self.evidence, queries, self._frames, appearance=appearance, is_shown=is_shown)

    def refine(self, chained: TrackArrays, queries: np.ndarray, appearance: Appearance | None = None) -> TrackArrays:
        """Refine the tracks that :meth:`chain` has returned."""
        helps = self.support, self._matcher, appearance
        return refine_tracks(chained, self.evidence, queries, self._readout, *helps)


def track_support_points(evidence: Evidence, frames: int, options: CompanionOptions, threads: int = 1) -> list[Block]:
    """The support points of a video of so many frames. Each is tracked in one window, so their cost is linear."""
    queries, windows, found = starts(evidence.store, frames, options), windows_around(frames, options.span), []
    groups = [(followed, queries[windows.at(queries[:, 0]) == number]) for number, followed in enumerate(windows)]
    groups = [(followed, own) for followed, own in groups if len(own)]
    with Progress(len(queries), "support points", unit="points") as progress:
        for block in in_threads(lambda group: _support_block(evidence, *group), groups, threads):
            found.append(block)
            progress.advance(block.tracks.visible.shape[1])
    return found


def _support_block(evidence: Evidence, frames: range, queries: np.ndarray) -> Block:
    """Track support points through some frames around their queries."""
    part, moved = evidence.between(frames.start, frames.stop), queries - np.array([frames.start, 0, 0], np.float32)
    walked = walk_tracks(part, moved, len(frames), SUPPORT_AT_ONCE, only_visible=True)
    appearance, alike = part.appearance(moved), np.zeros(walked.visible.shape, np.float32)
    for t, rows in enumerate(map(np.flatnonzero, walked.visible)):
        alike[t, rows] = appearance.similarity(rows, walked.tracks[t, rows], t)
    return Block(frames.start, walked._replace(confidence=alike))
