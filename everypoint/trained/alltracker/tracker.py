"""AllTracker as a tracker of its own: no flows, no optimisation."""

from __future__ import annotations

import numpy as np
import torch

from everypoint.config.alltracker import AllTrackerOptions
from everypoint.track_arrays import Follow
from everypoint.track_inputs import TrackInputs
from everypoint.trained.alltracker.video import AllTrackerVideo
from everypoint.trained.function import FunctionTracker


def open_tracker(preset: AllTrackerOptions, inputs: TrackInputs, device: torch.device | str) -> Follow:
    """See :func:`everypoint.tracking.base.open_tracker`. Points do not influence each other."""
    video = AllTrackerVideo(inputs.frames, preset, device)  # keeps the frames' features between calls

    def track(_: np.ndarray, queries: np.ndarray) -> tuple[np.ndarray, np.ndarray]:
        found = video.track(queries)
        return found.xy, found.score

    return FunctionTracker("alltracker", track, inputs.frames, preset.visibility)
