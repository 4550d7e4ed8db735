"""A hash grid and a small network behind it: the code net of OmniMotion's faster variant.

Grid addresses, sizes and the order of the parameters are those of tiny-cuda-nn, which the published code uses; numbers
are float32 instead of half precision. The parameters lie in one flat tensor: the network's matrices, then the tables,
level by level.
Source: Mueller et al., Instant Neural Graphics Primitives, SIGGRAPH 2022.
"""

from __future__ import annotations

import importlib
import itertools
import logging
import math
from typing import NamedTuple

import numpy as np
import torch
import torch.nn.functional as F
from torch import Tensor, nn

from everypoint.config.trained.packages import TINY_CUDA_NN
from everypoint.errors import MissingPackageError, ResourceError

LEVELS, FEATURES = 16, 2  # of the grid; features per level
TABLE_ROWS = 2**15  # of a level, at most
BASE_RESOLUTION, GROWTH = 16, 1.5  # nodes per side of the first level, and growth from level to level
NEURONS, HIDDEN_LAYERS = 64, 2  # of the network
ENCODING = {
    "otype": "HashGrid",
    "n_levels": LEVELS,
    "n_features_per_level": FEATURES,
    "log2_hashmap_size": TABLE_ROWS.bit_length() - 1,
    "base_resolution": BASE_RESOLUTION,
    "per_level_scale": GROWTH,
}
NETWORK = {
    "otype": "FullyFusedMLP",
    "activation": "ReLU",
    "output_activation": "None",
    "n_neurons": NEURONS,
    "n_hidden_layers": HIDDEN_LAYERS,
}
INSTALL = TINY_CUDA_NN.install
_PRIMES = (1, 2654435761, 805459861, 3674653429)
_BITS32 = 0xFFFFFFFF
_PADDING = 16  # the outputs are padded to a multiple of this


class Level(NamedTuple):
    """One level of the grid."""

    scale: float  # of the inputs, a float32 value
    resolution: int  # nodes per side
    entries: int  # rows of its table
    hashed: bool


def grid_levels(inputs: int) -> list[Level]:
    """The levels of a hash grid over ``inputs`` dimensions.

    The scale is computed in float32 as in tiny-cuda-nn, because its last bit can change a resolution by one.
    """
    levels = []
    step = np.float32(math.log2(GROWTH))
    for index in range(LEVELS):
        grown = np.float32(math.pow(2, index * step))  # unlike numpy's power, the same on every machine
        scale = float(grown * BASE_RESOLUTION - 1)
        resolution = math.ceil(scale) + 1
        dense = resolution**inputs
        entries = min(-(-dense // 8) * 8, TABLE_ROWS)
        levels.append(Level(scale, resolution, entries, hashed=dense > entries))
    return levels


class HashNet(nn.Module):
    """Inputs [N, D] in [0, 1] -> outputs [N, outputs]: hash grid, then a network of ReLU layers without biases.

    Args:
        inputs: D, 1 to 4.
        outputs: width of the result; the last matrix is padded to a multiple of 16.
        generator: source of all initial values.
        backend: ``torch``, ``tinycudann``, or ``auto``: the second on CUDA, if it is installed.
    """

    def __init__(self, inputs: int, outputs: int, generator: torch.Generator, backend: str = "auto") -> None:
        super().__init__()
        self.inputs, self.outputs = inputs, outputs
        self._backend = backend
        self._natives: dict[torch.device, nn.Module | None] = {}  # no submodules: their parameters are never used
        self.levels = grid_levels(inputs)
        widths = [LEVELS * FEATURES, *[NEURONS] * HIDDEN_LAYERS, math.ceil(outputs / _PADDING) * _PADDING]
        matrices = [
            nn.init.xavier_uniform_(torch.empty(after, before), generator=generator)
            for before, after in itertools.pairwise(widths)
        ]
        rows = sum(level.entries for level in self.levels)
        table = torch.empty(rows, FEATURES).uniform_(-1e-4, 1e-4, generator=generator)
        self._shapes = [part.shape for part in (*matrices, table)]
        self.params = nn.Parameter(nn.utils.parameters_to_vector([*matrices, table]))
        self._register_levels()

    def _register_levels(self) -> None:
        """Store constants of the levels as buffers, so that steps copy nothing to the device."""
        starts = [0, *itertools.accumulate(level.entries for level in self.levels)][:-1]
        powers = [[level.resolution**axis for axis in range(self.inputs)] for level in self.levels]
        constants = {
            "scales": torch.tensor([level.scale for level in self.levels])[:, None],  # [L, 1]
            "starts": torch.tensor(starts)[:, None],  # [L, 1]
            "sizes": torch.tensor([level.entries for level in self.levels])[:, None],  # [L, 1]
            "hashed": torch.tensor([level.hashed for level in self.levels])[:, None],  # [L, 1]
            "strides": torch.tensor([[value & _BITS32 for value in row] for row in powers]),  # [L, D]
        }
        for name, value in constants.items():
            self.register_buffer(name, value, persistent=False)

    def forward(self, x: Tensor) -> Tensor:
        """Outputs [N, outputs] at ``x`` [N, D] in [0, 1]."""
        if x.device not in self._natives:
            self._natives[x.device] = self._native(x.device)
        if (native := self._natives[x.device]) is not None:
            return torch.func.functional_call(native, {"params": self.params}, (x,)).float()
        parts = self.params.split([math.prod(shape) for shape in self._shapes])
        *matrices, last, table = (part.view(shape) for part, shape in zip(parts, self._shapes, strict=True))
        hidden = self._encode(x, table)
        for matrix in matrices:
            hidden = F.linear(hidden, matrix).relu_()
        return F.linear(hidden, last[: self.outputs])

    def _native(self, device: torch.device) -> nn.Module | None:
        """tiny-cuda-nn's form of this network; None where torch computes it."""
        if self._backend == "torch" or (self._backend == "auto" and device.type != "cuda"):
            return None
        if device.type != "cuda":
            raise ResourceError("tiny-cuda-nn needs a CUDA device", cure="set model.nvp.hash_grid to auto")
        try:
            tcnn = importlib.import_module("tinycudann")
        except (ImportError, OSError) as error:  # the second if it was built for another GPU
            if self._backend != "auto":
                raise MissingPackageError("tiny-cuda-nn cannot be used", str(error), f"run `{INSTALL}`") from error
            logging.getLogger(__name__).info("torch runs the hash grid: %s", error)
            return None
        native = tcnn.NetworkWithInputEncoding(self.inputs, self.outputs, ENCODING, NETWORK)
        if native.params.shape != self.params.shape:
            why = f"it has {len(native.params)} parameters instead of {len(self.params)}"
            raise ResourceError("this tiny-cuda-nn has another layout", why, "set model.nvp.hash_grid to torch")
        return native

    def _encode(self, x: Tensor, table: Tensor) -> Tensor:
        """Multilinear look-up in every level: [N, D] -> [N, L * F], level by level."""
        where = x[:, None] * self.scales + 0.5  # [N, L, D]
        low = where.detach().floor()
        inside = where - low
        rows = self._rows(low.long())
        share = torch.ones_like(inside[..., :1])
        for axis in range(self.inputs):
            both = torch.stack([1 - inside[..., axis], inside[..., axis]], -1)  # [N, L, 2]
            share = (share[..., None] * both[..., None, :]).flatten(-2)
        found = table.index_select(0, rows.flatten()).view(*rows.shape, FEATURES)
        return (share[..., None] * found).sum(-2).flatten(1)

    def _rows(self, low: Tensor) -> Tensor:
        """Rows [N, L, 2^D] of the table for the corners of cells [N, L, D], last axis fastest; in uint32."""
        dense = hashed = low.new_zeros(*low.shape[:-1], 1)
        for axis in range(self.inputs):
            both = torch.stack([low[..., axis], low[..., axis] + 1], -1)[..., None, :]  # [N, L, 1, 2]
            dense = (dense[..., None] + both * self.strides[:, axis, None, None]).flatten(-2)
            hashed = (hashed[..., None] ^ (both * _PRIMES[axis] & _BITS32)).flatten(-2)
        return torch.where(self.hashed, hashed, dense & _BITS32) % self.sizes + self.starts
