"""The tracker ``model``: tracks read out of a motion model, alone or refined."""

from __future__ import annotations

import numpy as np
import torch

from everypoint.config.trackers import ModelPreset
from everypoint.errors import ArtifactError
from everypoint.motion.across_windows import AcrossWindows
from everypoint.motion.confidence import Judge
from everypoint.motion.files import load_model
from everypoint.motion.model import VideoModel
from everypoint.motion.readout import model_tracks
from everypoint.motion.refine import Refinement
from everypoint.motion.windows import WindowedModel
from everypoint.numerics.reproducible import products_in
from everypoint.tracking.base import Follow, Rated, TrackArrays, TrackInputs, needed
from everypoint.tracking.quick_and_best import Walk


def open_tracker(preset: ModelPreset, inputs: TrackInputs, device: torch.device | str) -> Follow:
    """See :func:`everypoint.tracking.base.open_tracker`. The read-out has the arithmetic of the training."""
    model = needed(inputs.model, "the optimised model")
    model = model if isinstance(model, (VideoModel, WindowedModel)) else load_model(model, device)
    video = inputs.frames.shape[:3]
    if (model.frames, *model.frame_size) != video:
        raise ArtifactError(
            f"{inputs.model} is the model of another video",
            f"it has {model.frames} frames of {model.frame_size}, the video {video[0]} of {video[1:]}",
            "delete it and run again",
        )
    if isinstance(model, WindowedModel):
        return AcrossWindows(model, preset, inputs, device)
    device, tracks, refine = next(model.parameters()).device, model.long_tracks, None
    judge = Judge(model, tracks) if tracks is not None and model.calibrated else None
    if preset.refine:
        refine = Walk(preset, inputs).track if tracks is None else Refinement(model, tracks, inputs, judge).track

    def follow(queries: np.ndarray) -> TrackArrays | Rated:
        with products_in(preset.optimize.matmul, device):
            if judge and not refine and len(queries):
                return judge.track(queries)
            proposed = model_tracks(model, queries)
        return refine(queries, proposed) if refine else proposed

    return follow
