"""Calls the plug-ins of a training: additional losses, and a rule that weights matches for the sampler."""

import collections
import contextlib
import functools
import logging
from collections.abc import Iterator
from typing import Any

import torch
from torch import Tensor, nn

from everypoint.base.artifacts.runs.fit_log import EXTRA_LOSS
from everypoint.config.extensions.failures import failing_as
from everypoint.config.extensions.functions import function_named
from everypoint.config.extensions.used import plugins_of_step
from everypoint.config.optimize import OptimizeOptions
from everypoint.errors import TrainingError
from everypoint.motion.inference.pixel_map import PixelMap
from everypoint.motion.layers.replaced import seeded
from everypoint.motion.model import VideoModel
from everypoint.motion.training.batches import Batch, by_weight, mix, random_numbers
from everypoint.motion.training.loss_parameters import LossParameters, leaves_of
from everypoint.motion.training.plugin_batch import TrainingBatch, training_rays
from everypoint.motion.training.video import TrainingVideo

CANDIDATES_PER_MATCH = 4  # that a rule weights
LARGEST_WEIGHT = 2**30  # as an integer
_STREAM = 2**60  # of the random numbers of plug-ins

logger = logging.getLogger(__name__)


class TrainingPlugins:
    """The plug-ins of one training. ``in_step`` describes those that compute its losses, with those of the model."""

    video: TrainingVideo | None = None

    def __init__(self, options: OptimizeOptions, sampler: Any, model: VideoModel) -> None:
        self._options, self._sampler, self._model = options, sampler, model
        self._call_options: dict[str, dict[str, Any]] = {}
        self.losses = {name: self._built(name) for name in options.losses}
        self.rule: Any = options.match_weights and self._built(options.match_weights)
        self.parameters = LossParameters(self.losses)
        self.in_step = plugins_of_step(model.options, options)
        self._step = torch.zeros((), dtype=torch.int64, device=sampler.device)  # a CUDA graph reads it in place
        self._warn_once = functools.cache(logger.warning)
        self._calls = collections.Counter[str]()
        self._rendered: tuple[Batch, Tensor, Any] | None = None  # by ``show_rays``, until the step ends

    def _built(self, name: str) -> Any:
        """A loss or rule on the device. A class gets its options now, and anything else with each call."""
        plugin, options = function_named(name), self._options.plugin_options.get(name, {})
        self._call_options[name] = {} if isinstance(plugin, type) else options
        with seeded(mix(self._sampler.seed, _STREAM + 2)), failing_as(f"the plug-in {name}"):
            plugin = plugin(**options) if isinstance(plugin, type) else plugin
            return plugin.to(self._sampler.device) if isinstance(plugin, nn.Module) else plugin

    def capture(self) -> str:
        """The option ``capture``, or ``never`` in place of ``auto`` unless all plug-ins allow CUDA graphs."""
        refusing = [name for name, declared in self.in_step.items() if not declared.capture]
        if not refusing or self._options.capture != "auto":
            return self._options.capture
        if self._sampler.device.type == "cuda":
            logger.info("no CUDA graphs, since %s has no @Training(capture=True)", " and ".join(refusing))
        return "never"

    @contextlib.contextmanager
    def during(self, step: int) -> Iterator[None]:
        """Set the step that plug-ins see, make their random numbers repeat, and name them if the step fails."""
        if not (self.in_step or self.rule):
            yield
            return
        self._step.fill_(step)
        names = " and ".join(self.in_step or self._options.losses_and_rule)
        with seeded(mix(mix(self._sampler.seed, _STREAM), step)), failing_as(f"a step with the plug-in {names}"):
            try:
                yield
            finally:
                self._rendered = None  # a leftover autograd graph would break the recording of CUDA graphs

    def show_rays(self, matches: Batch, xy: Tensor, rays: Any) -> None:
        """Keep OmniMotion's rays through the index points ``xy`` of some matches, for the losses of this step."""
        if any(self.in_step[name].rays for name in self.losses):
            self._rendered = matches, xy, rays

    def terms(self, matches: Batch | None, model: PixelMap) -> dict[str, Tensor]:
        """The weighted mean of each loss, by its name in the log.

        Losses on rays are skipped unless this step has called :meth:`show_rays`, and others if ``matches`` is None.
        """
        shared = model, self._step, self._options.steps, self.video
        of_points = None if matches is None else TrainingBatch(matches, *shared)
        of_rays = None
        if self._rendered is not None:
            rendered, xy, rays = self._rendered
            of_rays = TrainingBatch(rendered, *shared, training_rays(model.to_pixels(xy), rays))
        batches = {name: of_rays if self.in_step[name].rays else of_points for name in self.losses}
        return {EXTRA_LOSS + name: self._term(name, batch) for name, batch in batches.items() if batch}

    def _term(self, name: str, batch: TrainingBatch) -> Tensor:
        """The weighted mean of one loss."""
        with failing_as(f"the loss {name}"):
            value = self.losses[name](batch, **self._call_options[name])
        if not isinstance(value, Tensor):
            raise TrainingError(f"the loss {name} must return a tensor, not {type(value).__name__}")
        if not value.requires_grad:
            self._warn_once(f"the loss {name} has returned a tensor without a gradient, which trains nothing")
        mean = value.float().sum() / max(value.numel(), 1)
        self._calls[name] += 1
        if self._calls[name] == 2:  # an untrained parameter has a gradient only after the first backward pass
            self._warn_of_untrained(name, mean)
        return self._options.extra_losses[name] * mean

    def _warn_of_untrained(self, name: str, loss: Tensor) -> None:
        """Warn if a loss uses a tensor that has a gradient from the last step, but belongs to no optimiser."""
        known = set(map(id, [*self._model.parameters(), *self.parameters.trained]))
        if any(leaf.grad is not None and id(leaf) not in known for leaf in leaves_of(loss)):
            cure = "make the loss a torch.nn.Module that creates it in its constructor"
            logger.warning("the loss %s uses a parameter that is not trained; %s", name, cure)

    def resampled(self, step: int, model: PixelMap) -> Batch:
        """Draw a batch from more candidates, in proportion to the rule's weights. Pairs of frames stay together."""
        candidates, groups = self._sampler.candidates(step, CANDIDATES_PER_MATCH)
        batch = TrainingBatch(candidates, model, self._step, self._options.steps, self.video)
        name, count = str(self._options.match_weights), len(candidates.i)
        with failing_as(f"the rule {name}"):
            weights = self.rule(batch, **self._call_options[name])
        if not (isinstance(weights, Tensor) and weights.shape == (count,)):
            raise TrainingError(f"the rule {name} must return a tensor with one weight per match")
        weights = weights.float().nan_to_num().clamp(min=0).reshape(groups, -1)
        largest = weights.amax(1, keepdim=True)
        integers = (torch.where(largest > 0, weights / largest, 1) * LARGEST_WEIGHT).ceil().long()
        seed = mix(self._sampler.seed, _STREAM + 1)
        uniform = random_numbers(seed, step, count // CANDIDATES_PER_MATCH, weights.device).view(groups, -1)
        starts = torch.arange(0, count, count // groups, device=weights.device)
        chosen = (starts[:, None] + by_weight(integers, uniform)).flatten()
        return Batch(*(values[chosen] for values in candidates))
