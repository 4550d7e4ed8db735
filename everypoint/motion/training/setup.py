"""What a method needs, besides matches or long tracks, to build its trainer."""

from typing import Any, NamedTuple

import numpy as np
import torch

from everypoint.base.artifacts.long_tracks import LongTracks
from everypoint.base.artifacts.matches import Matches
from everypoint.config.trackers import ModelPreset
from everypoint.motion.layers.replaced import build_model
from everypoint.motion.training.batches import SamplingRun
from everypoint.motion.training.schedules import scale_of
from everypoint.supervision.subject import Subject

HOLDOUT = 0.02  # share of the matches or tracks that measure the error and are never trained on
Prior = tuple[np.ndarray, np.ndarray | None]  # depth [T, h, w], and bool of the same shape: known there


class Setup(NamedTuple):
    """The preset, device, seed, frames, depth prior and subject of one fit."""

    preset: ModelPreset
    device: torch.device | str
    seed: int  # of initial values and draws
    images: np.ndarray | None = None  # uint8 [T, H, W, 3]; only models with colours need them
    prior: Prior | None = None
    subject: Subject | None = None

    def model_of(self, data: Matches | LongTracks) -> Any:
        """A new model, on the host."""
        return build_model(self.preset.model, data.frames, data.size, self.seed, on_tracks=isinstance(data, LongTracks))

    def run(self, steps: int, scale: float = 1.0) -> SamplingRun:
        """What a sampler must know about a run of so many steps."""
        share = self.preset.optimize.subject_share
        subject = self.subject if share else None
        return SamplingRun(self.seed, steps, scale, HOLDOUT, self.device, subject=subject, subject_share=share)

    def published_run(self, published_steps: int) -> SamplingRun:
        """The run of a published schedule, stretched to the preset's steps."""
        steps = self.preset.optimize.steps
        run = self.run(steps, scale_of(steps, self.preset.model.losses.ramp_steps, published_steps))
        return run._replace(count_maps=bool(self.preset.flow) and self.preset.matches.count_maps == "until-mining")

    def frames(self) -> torch.Tensor:
        """The images on the device."""
        return torch.from_numpy(np.array(self.images)).to(self.device)
