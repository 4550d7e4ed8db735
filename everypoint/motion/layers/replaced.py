"""Encodings and networks that plug-ins provide."""

import contextlib
import random
import zlib
from collections.abc import Callable, Iterator
from typing import Any, override

import numpy as np
import torch
from torch import Tensor, nn

from everypoint.config.extensions.failures import failing_as
from everypoint.config.extensions.functions import function_named
from everypoint.config.extensions.used import plugins_in
from everypoint.config.models import ModelMethod
from everypoint.errors import ConfigError

PROBE_POINTS = 5  # with which a plug-in's shapes are checked


@contextlib.contextmanager
def seeded(seed: int) -> Iterator[None]:
    """Seed the global generators of torch, numpy and Python for a block, so that a plug-in's random numbers repeat."""
    generators = [torch.default_generator, *torch.cuda.default_generators]  # CUDA has none before it has started
    with contextlib.ExitStack() as restoring:
        for generator in generators:
            restoring.callback(generator.set_state, generator.get_state())
            generator.manual_seed(seed)
        restoring.callback(np.random.set_state, np.random.get_state())  # noqa: NPY002 - plug-ins may use it
        np.random.seed(seed % 2**32)  # noqa: NPY002
        restoring.callback(random.setstate, random.getstate())
        random.seed(seed)
        yield


def build_model(options: ModelMethod, frames: int, size: tuple[int, int], seed: int, *, on_tracks: bool = False) -> Any:
    """A new model. It remembers its seed, from which its plug-ins draw the same numbers again when it is loaded."""
    with seeded(seed) if plugins_in(options) else contextlib.nullcontext():
        model = options.build(frames, size, seed, on_tracks=on_tracks)
    model.plugin_seed = seed
    return model


def _probed(function: Callable[[Tensor], Any], inputs: int) -> Any:
    """What a plug-in returns for a few points. One that fails on the CPU may have its tensors on the GPU."""
    points = torch.zeros(PROBE_POINTS, inputs)
    try:
        return function(points)
    except RuntimeError:
        if not torch.cuda.is_available():
            raise
    return (function.to("cuda") if isinstance(function, nn.Module) else function)(points.to("cuda"))


class PluginEncoding(nn.Module):
    """An encoding of points with ``inputs`` coordinates: a function, or a module class that takes their number."""

    def __init__(self, name: str, inputs: int, generator: torch.Generator) -> None:
        super().__init__()
        plugin, self._title = function_named(name), f"the encoding {name}"
        # Nothing is drawn from the generator, so an encoding of the usual width keeps the other initial weights.
        with seeded(zlib.crc32(generator.get_state().numpy().tobytes())), failing_as(self._title):
            self.function = plugin(inputs) if isinstance(plugin, type) else plugin
            probe = _probed(self.function, inputs)
        if not (isinstance(probe, Tensor) and probe.shape[:-1] == (PROBE_POINTS,)):
            raise ConfigError(f"the encoding {name} must map points [N, {inputs}] to a tensor [N, features]")
        self._features = probe.shape[1]

    def width(self, inputs: int) -> int:
        """Length of the encoding."""
        return self._features

    @override
    def forward(self, values: Tensor) -> Tensor:
        """Encode ``values`` [..., inputs], in their own precision: tiny-cuda-nn returns half."""
        with failing_as(self._title):
            return self.function(values.flatten(0, -2)).to(values.dtype).unflatten(0, values.shape[:-1])


def plugin_network(name: str, inputs: int, outputs: int, generator: torch.Generator) -> nn.Module:
    """The module that the plug-in builds for these widths."""
    plugin = function_named(name)
    with seeded(int(torch.randint(2**31, (), generator=generator))), failing_as(f"the network {name}"):
        network = plugin(inputs, outputs)
        probe = _probed(network, inputs) if isinstance(network, nn.Module) else None
    if not (isinstance(probe, Tensor) and probe.shape == (PROBE_POINTS, outputs)):
        raise ConfigError(f"the plug-in {name} must return a torch.nn.Module that maps [N, inputs] to [N, outputs]")
    return network
