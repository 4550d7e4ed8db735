"""Calls the plug-ins of a training: additional losses, and a rule that weights matches for the sampler."""

from __future__ import annotations

import contextlib
import functools
import logging
from typing import Any

import torch
from torch import Tensor

from everypoint.base.artifacts.runs.fit_log import EXTRA_LOSS
from everypoint.config.extensions.functions import function_named
from everypoint.config.optimize import OptimizeOptions
from everypoint.errors import TrainingError
from everypoint.motion.inference.pixel_map import PixelMap
from everypoint.motion.layers.replaced import seeded
from everypoint.motion.model import Transported
from everypoint.motion.training.batches import Batch, by_weight, mix, random_numbers

CANDIDATES_PER_MATCH = 4  # that a rule weights
LARGEST_WEIGHT = 2**30  # as an integer
_STREAM = 2**60  # of the random numbers of plug-ins

logger = logging.getLogger(__name__)


class TrainingBatch:
    """The N matches of a training step, as a loss or a sampling rule gets them. See docs/change-omnimotion.md.

    Positions are raster pixels of the original frames. In a temporal window, frames count from its start.
    Predictions are computed on first use, and have gradients in a loss.

    Attributes:
        xy_i: [N, 2], points in the frames ``i`` [N].
        xy_j: [N, 2], their matches in the frames ``j`` [N].
        visible: bool [N], whether both frames show the point. Other matches are guesses.
        step: a scalar tensor, counted from 0 and below ``steps``.
        model: has ``map``, ``canonical`` and ``from_canonical`` as :class:`Model` does, ``depth(xy, t)``, the number
            of ``frames`` and their ``size`` (H, W). It clamps frame numbers.
    """

    def __init__(self, matches: Batch, model: PixelMap, step: Tensor, steps: int) -> None:
        self.i, self.j = matches.i, matches.j
        self.xy_i, self.xy_j = model.to_pixels(matches.xy_i), model.to_pixels(matches.xy_j)
        self.visible = ~matches.occluded
        self.model, self.step, self.steps = model, step, steps

    @functools.cached_property
    def _mapped(self) -> Transported:
        return self.model.map_with_depth(self.xy_i, self.i, self.j)

    @property
    def predicted(self) -> Tensor:
        """The positions [N, 2] in the frames j to which the model maps the points."""
        return self._mapped.xy

    @property
    def predicted_depth(self) -> Tensor:
        """Their pseudo-depths [N] there."""
        return self._mapped.z

    @property
    def depth(self) -> Tensor:
        """The pseudo-depths [N] of the points in the frames i."""
        return self.model.depth(self.xy_i, self.i)

    @property
    def canonical(self) -> Tensor:
        """Their canonical points [N, 3]."""
        return self.model.canonical(self.xy_i, self.i)


class TrainingPlugins:
    """The plug-ins that the options of one training name."""

    def __init__(self, options: OptimizeOptions, sampler: Any) -> None:
        self._options, self._sampler = options, sampler
        self.losses = {name: function_named(name) for name, weight in options.extra_losses.items() if weight}
        self.rule: Any = options.match_weights and function_named(options.match_weights)
        self._step = torch.zeros((), dtype=torch.int64, device=sampler.device)  # a CUDA graph reads it in place
        self._warn_once = functools.cache(logger.warning)

    def during(self, step: int) -> contextlib.AbstractContextManager[None]:
        """Set the step that plug-ins see, and return the context in which their random numbers repeat."""
        if not (self.losses or self.rule):
            return contextlib.nullcontext()
        self._step.fill_(step)
        return seeded(mix(mix(self._sampler.seed, _STREAM), step))

    def terms(self, matches: Batch, model: PixelMap) -> dict[str, Tensor]:
        """The weighted mean of each loss, by its name in the log."""
        batch, terms = TrainingBatch(matches, model, self._step, self._options.steps), {}
        for name, loss in self.losses.items():
            value = loss(batch)
            if not isinstance(value, Tensor):
                raise TrainingError(f"the loss {name} must return a tensor, not {type(value).__name__}")
            if not value.requires_grad:
                self._warn_once(f"the loss {name} has returned a tensor without a gradient, which trains nothing")
            mean = value.float().sum() / max(value.numel(), 1)
            terms[EXTRA_LOSS + name] = self._options.extra_losses[name] * mean
        return terms

    def resampled(self, step: int, model: PixelMap) -> Batch:
        """Draw a batch from more candidates, in proportion to the rule's weights. Pairs of frames stay together."""
        candidates, groups = self._sampler.candidates(step, CANDIDATES_PER_MATCH)
        weights, count = self.rule(TrainingBatch(candidates, model, self._step, self._options.steps)), len(candidates.i)
        if not (isinstance(weights, Tensor) and weights.shape == (count,)):
            raise TrainingError(
                f"the rule {self._options.match_weights} must return a tensor with one weight per match"
            )
        weights = weights.float().nan_to_num().clamp(min=0).reshape(groups, -1)
        largest = weights.amax(1, keepdim=True)
        integers = (torch.where(largest > 0, weights / largest, 1) * LARGEST_WEIGHT).ceil().long()
        seed = mix(self._sampler.seed, _STREAM + 1)
        uniform = random_numbers(seed, step, count // CANDIDATES_PER_MATCH, weights.device).view(groups, -1)
        starts = torch.arange(0, count, count // groups, device=weights.device)
        chosen = (starts[:, None] + by_weight(integers, uniform)).flatten()
        return Batch(*(values[chosen] for values in candidates))
