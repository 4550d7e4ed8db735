"""Another package's function as a tracker."""

import functools
import logging
from collections.abc import Callable
from typing import TYPE_CHECKING, Any

import numpy as np

from everypoint.base.numerics.modes import default_modes, gradients
from everypoint.base.track_arrays import Follow, TrackArrays
from everypoint.config.trained.plugin import PluginOptions
from everypoint.correspondences.flow.agreement import MIN_STEPS, FlowReference
from everypoint.data.assets.fetch import locate
from everypoint.errors import ConfigError
from everypoint.plugins import load_plugin
from everypoint.trackers.causal import CausalTracker
from everypoint.trackers.track_inputs import TrackInputs
from everypoint.trackers.trained.function import FunctionTracker
from everypoint.trackers.trained.stateful import StreamedFunction, track_in_steps

if TYPE_CHECKING:
    import torch

logger = logging.getLogger(__name__)

_compared_with_flow: set[str] = set()  # once per tracker and process, because the flow may cost more than the tracker


def open_tracker(preset: PluginOptions, inputs: TrackInputs, device: torch.device | str) -> Follow:
    """See :func:`everypoint.trackers.base.open_tracker`.

    A function that swaps x and y in both queries and positions passes validation. Only the optical flow reveals that.
    """
    tracker = plugin_tracker(preset, inputs.frames, device)

    def follow(queries: np.ndarray) -> TrackArrays:
        found = tracker(queries)
        if len(queries) >= MIN_STEPS and preset.name not in _compared_with_flow:
            _compared_with_flow.add(preset.name)
            agreement = FlowReference(inputs.frames, inputs.cuts).compare(found.tracks, found.visible)
            if agreement.contradicted:
                message = "the tracks of %s do not follow the video: %s; check its weights and the order of x and y."
                logger.warning(message, preset.name, agreement.describe())
        return found

    return follow


def open_causal(preset: PluginOptions, device: torch.device | str, history: int) -> CausalTracker:
    """See :class:`everypoint.trackers.causal.CausalTracker`."""
    if not preset.traits.stateful:
        why, cure = "its function needs all frames at once", "make it stateful; see docs/plugins.md"
        raise ConfigError(f"the tracker {preset.name} cannot track a stream", why, cure)
    return StreamedFunction(preset.name, _bound_function(preset, device), preset.visibility, preset.traits, history)


def plugin_tracker(options: PluginOptions, frames: np.ndarray, device: torch.device | str) -> FunctionTracker:
    """The installed function on a video."""
    function = _bound_function(options, device)
    if options.traits.stateful:
        function = functools.partial(track_in_steps, options.name, function)
    return FunctionTracker(options.name, function, frames, options.visibility, options.traits)


def _bound_function(options: PluginOptions, device: torch.device | str) -> Callable[..., Any]:
    """The installed function with its options, its weights and its device."""
    options.check_weights()
    plugin, arguments = load_plugin(options.name), dict(options.options)
    if options.needs_device:
        arguments["device"] = str(device)
    if options.weights:
        arguments["weights"] = locate(options.weights)

    def call(images: np.ndarray, queries: np.ndarray, **state: Any) -> Any:
        # It gets a copy: it may write into the frames, and torch refuses the negative strides of a reversed video.
        with default_modes(), gradients(enabled=plugin.traits.gradients):
            return plugin.function(np.array(images, order="C"), queries, **state, **arguments)

    return call
