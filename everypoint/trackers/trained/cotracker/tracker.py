"""CoTracker as a tracker of its own: no flows, no optimisation."""

from __future__ import annotations

import numpy as np
import torch

from everypoint.base.track_arrays import Follow
from everypoint.config.trackers import CotrackerPreset
from everypoint.trackers.track_inputs import TrackInputs
from everypoint.trackers.trained.cotracker.runner import CotrackerRunner
from everypoint.trackers.trained.function import FunctionTracker


def open_tracker(preset: CotrackerPreset, inputs: TrackInputs, device: torch.device | str) -> Follow:
    """See :func:`everypoint.trackers.base.open_tracker`.

    The models that give a boolean (all but cotracker3-offline) have confidence 0 or 1, and any threshold above 0 is
    that of CoTracker itself.

    Points of one call attend to each other. A grid of support points is always among them; beyond that a track depends
    a little on the other queries of its call, which ``preset.points_at_once`` queries in their order share.
    """

    def track(frames: np.ndarray, queries: np.ndarray) -> tuple[np.ndarray, np.ndarray]:
        found = CotrackerRunner(preset, device).track(frames, queries)
        return found.xy, found.score

    return FunctionTracker("cotracker", track, inputs.frames, preset.visibility)
