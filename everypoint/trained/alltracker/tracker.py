"""AllTracker as a tracker of its own: no flows, no optimisation."""

from __future__ import annotations

import numpy as np
import torch

from everypoint.config.alltracker import AllTrackerOptions
from everypoint.track_arrays import Follow, TrackArrays
from everypoint.track_inputs import TrackInputs
from everypoint.trained.alltracker.video import AllTrackerVideo
from everypoint.trained.point_tracks import judged


def open_tracker(preset: AllTrackerOptions, inputs: TrackInputs, device: torch.device | str) -> Follow:
    """See :func:`everypoint.tracking.base.open_tracker`. Points do not influence each other."""
    video = AllTrackerVideo(inputs.frames, preset, device)

    def follow(queries: np.ndarray) -> TrackArrays:
        return judged(video.track(queries), queries, video.size, preset.visibility)

    return follow
