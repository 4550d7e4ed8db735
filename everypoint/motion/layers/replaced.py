"""Encodings and networks that plug-ins provide."""

from __future__ import annotations

import contextlib
import zlib
from collections.abc import Iterator

import torch
from torch import Tensor, nn

from everypoint.config.extensions.functions import function_named
from everypoint.errors import ConfigError

PROBE_POINTS = 5  # with which a plug-in's shapes are checked


@contextlib.contextmanager
def seeded(seed: int) -> Iterator[None]:
    """Seed torch's global generator of the CPU for a block, so that a plug-in's random numbers repeat."""
    with torch.random.fork_rng(devices=[]):
        torch.default_generator.manual_seed(seed)
        yield


class PluginEncoding(nn.Module):
    """An encoding of points with ``inputs`` coordinates: a function, or a module class that takes their number."""

    def __init__(self, name: str, inputs: int, generator: torch.Generator) -> None:
        super().__init__()
        plugin = function_named(name)
        # Nothing is drawn from the generator, so an encoding of the usual width keeps the other initial weights.
        with seeded(zlib.crc32(generator.get_state().numpy().tobytes())):
            self.function = plugin(inputs) if isinstance(plugin, type) else plugin
            probe = self.function(torch.zeros(PROBE_POINTS, inputs))
        if not (isinstance(probe, Tensor) and probe.shape[:-1] == (PROBE_POINTS,)):
            raise ConfigError(f"the encoding {name} must map points [N, {inputs}] to a tensor [N, features]")
        self._features = probe.shape[1]

    def width(self, inputs: int) -> int:
        """Length of the encoding."""
        return self._features

    def forward(self, values: Tensor) -> Tensor:
        """Encode ``values`` [..., inputs]."""
        return self.function(values.flatten(0, -2)).unflatten(0, values.shape[:-1])


def plugin_network(name: str, inputs: int, outputs: int, generator: torch.Generator) -> nn.Module:
    """The module that the plug-in builds for these widths."""
    with seeded(int(torch.randint(2**31, (), generator=generator))):
        network = function_named(name)(inputs, outputs)
        probe = network(torch.zeros(PROBE_POINTS, inputs)) if isinstance(network, nn.Module) else None
    if not (isinstance(probe, Tensor) and probe.shape == (PROBE_POINTS, outputs)):
        raise ConfigError(f"the plug-in {name} must return a torch.nn.Module that maps [N, inputs] to [N, outputs]")
    return network
