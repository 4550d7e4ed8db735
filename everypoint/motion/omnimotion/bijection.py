"""OmniMotion's bijection: affine couplings (Real-NVP) conditioned on a code of the frame.

Source: Wang et al., Tracking Everything Everywhere All at Once, ICCV 2023. The hash-grid code comes from a later
variant. The published form concatenates the frame's code to every sample. Here the code's half of each first layer is
evaluated once per frame (:class:`FrameParts`) and added to the samples of a ray.

Coordinates are float64, and the networks run in the type of their parameters. In the inverse direction, a network then
gets exactly the same input as in the forward direction, so a round trip is exact whatever the network computes. In
float32, round trips would lose 1e-5 with initial weights and all digits with ten times larger ones. Shifts are bounded
(:func:`bounded`), because a huge shift would swallow the digits of a coordinate in any type.
"""

from __future__ import annotations

from collections.abc import Iterable
from typing import NamedTuple

import numpy as np
import torch
import torch.nn.functional as F
from torch import Tensor, nn

from everypoint.config.models import NvpOptions
from everypoint.motion.layers.couplings import Chain, has_compiled_loops
from everypoint.motion.layers.linear import DrawnLinear, Layer, by_rays, perceptron
from everypoint.motion.layers.operations import operation
from everypoint.motion.layers.replaced import PluginEncoding, plugin_network
from everypoint.motion.omnimotion.hashgrid import HashNet
from everypoint.motion.omnimotion.networks import GaborNet, Periodic

SLOPE = 0.01  # of the leaky rectifiers
LOG_SCALE_LIMIT = 8.0
SHIFT_LIMIT = 8.0  # the box of a frame is 2 wide
ZOOM_LIMIT = 2.0  # the 2-D affine's log scales: up to e^2 as published, at most e^4
AFFINE_LAYERS = {"small": 2, "large": 8}  # number of linear layers, including the last one
AFFINE_HIDDEN = 256
NEAR_IDENTITY = 0.1  # factor of the first outputs of a network, so that its coupling starts near the identity


def bounded(value: Tensor, limit: float) -> Tensor:
    """``value`` itself where |value| <= limit, beyond that it levels off smoothly at +-2 limit."""
    inner = value.clamp(-limit, limit)
    return inner + limit * ((value - inner) / limit).tanh()


@operation
def affine_coupling(value: Tensor, numbers: Tensor, inverse: bool) -> Tensor:
    """(v - t) / e^s of a coordinate v [...], or the inverse v e^s + t, from a conditioner's (s, t) [..., 2]."""
    log_scale, shift = numbers.unbind(-1)
    scale = log_scale.clamp(-LOG_SCALE_LIMIT, LOG_SCALE_LIMIT).exp().double()  # equal in both directions
    shift = bounded(shift, SHIFT_LIMIT).double()
    return value * scale + shift if inverse else (value - shift) / scale


class FrameParts(NamedTuple):
    """Values that depend only on the frame; computed once per step."""

    blocks: tuple[Tensor, ...]  # per coupling: the code's half of the first layer, with the bias [T, hidden]
    affine: Tensor | None  # the time's half of the affine map's first layer, with the bias [T, 256]
    compiled: bool = False  # whether a CPU may use compiled loops, which round in another way


def _encoding(options: NvpOptions, generator: torch.Generator) -> Periodic | PluginEncoding:
    """The encoding of the two coordinates that a coupling keeps."""
    if options.encoding:
        return PluginEncoding(options.encoding, 2, generator)
    return Periodic(options.frequencies, scale_pi=True)


class Conditioner(nn.Module):
    """(s, t) of one coupling from the two kept coordinates and the frame's code.

    Published: 18 -> 256, then with the projected code 384 -> 256 -> 256 -> 256 -> 2 (``layers`` = 3); 235,522
    parameters and 33,024 of the projector.
    """

    def __init__(self, options: NvpOptions, generator: torch.Generator) -> None:
        super().__init__()
        code, hidden = options.code_features, options.hidden
        self.code_features = code
        self.encode = _encoding(options, generator)
        self.point = DrawnLinear(self.encode.width(2), hidden, generator)
        self.project = nn.Sequential(
            DrawnLinear(code, code, generator), nn.LeakyReLU(SLOPE), DrawnLinear(code, code, generator)
        )
        self.first = DrawnLinear(code + hidden, hidden, generator)  # columns: code, then point
        self.middle = nn.ModuleList(DrawnLinear(hidden, hidden, generator) for _ in range(options.layers - 1))
        self.last = DrawnLinear(hidden, 2, generator)

    def frame_part(self, codes: Tensor) -> Tensor:
        """The code's half of the first layer [T, hidden] from codes [T, C]."""
        return F.linear(self.project(codes), self.first.weight[:, : self.code_features], self.first.bias)

    def forward(self, kept: Tensor, part: Tensor) -> Tensor:
        """(s, t) [R, K, 2] from kept coordinates [R, K, 2] and each ray's frame part [R, hidden]."""
        first = Layer(self.first.weight[:, self.code_features :], None)
        layers = [self.point.layer, first, *(linear.layer for linear in self.middle), self.last.layer]
        return by_rays(lambda kept, part: perceptron(self.encode(kept), layers, SLOPE, part), kept, part)

    def weights(self, parts: Tensor) -> list[Tensor]:
        """Its share of :class:`everypoint.motion.omnimotion.loops.Weights`, with all frames' parts [T, hidden]."""
        middle = [self.first.weight[:, self.code_features :], *(layer.weight for layer in self.middle)]
        biases = torch.stack([self.point.bias, *(layer.bias for layer in self.middle)])
        return [
            self.point.weight.T,
            torch.stack(middle).mT,
            torch.cat([biases, parts]),
            self.last.weight,
            self.last.bias,
        ]


class PluginConditioner(nn.Module):
    """A :class:`Conditioner` whose network a plug-in builds. It gets the encoded coordinates, then the frame's code."""

    def __init__(self, options: NvpOptions, generator: torch.Generator) -> None:
        super().__init__()
        self.encode = _encoding(options, generator)
        self.network = plugin_network(options.network, self.encode.width(2) + options.code_features, 2, generator)

    def frame_part(self, codes: Tensor) -> Tensor:
        """The codes [T, C] themselves."""
        return codes

    def forward(self, kept: Tensor, code: Tensor) -> Tensor:
        """(s, t) [R, K, 2] from kept coordinates [R, K, 2] and each ray's code [R, C]."""
        inputs = torch.cat([self.encode(kept), code[:, None].expand(-1, kept.shape[1], -1)], -1)
        return NEAR_IDENTITY * self.network(inputs.flatten(0, 1)).unflatten(0, kept.shape[:2])


class PlanarAffine(nn.Module):
    """(x, y) -> [[e^a cos, -e^a sin], [e^b sin, e^b cos]] (x, y) + (tx, ty), from the time and the sample's depth z.

    The network gets t and the encoding of z (4 frequencies) and has ReLU layers: 10 -> 256 ... -> 5 numbers
    (theta, a, tx, b, ty). ``large`` has 398,853 parameters.
    """

    def __init__(self, layers: int, frequencies: int, generator: torch.Generator) -> None:
        super().__init__()
        self.encode = Periodic(frequencies, scale_pi=True)
        self.first = DrawnLinear(1 + self.encode.width(1), AFFINE_HIDDEN, generator)  # columns: t, then z
        self.middle = nn.ModuleList(DrawnLinear(AFFINE_HIDDEN, AFFINE_HIDDEN, generator) for _ in range(layers - 2))
        self.last = DrawnLinear(AFFINE_HIDDEN, 5, generator)

    def frame_part(self, times: Tensor) -> Tensor:
        """The time's half of the first layer [T, 256] from times [T, 1]."""
        return F.linear(times, self.first.weight[:, :1], self.first.bias)

    def forward(self, z: Tensor, part: Tensor) -> Tensor:
        """(theta, a, tx, b, ty) [R, K, 5] from depths [R, K] and each ray's frame part [R, 256]."""
        layers = [Layer(self.first.weight[:, 1:], None), *(linear.layer for linear in self.middle), self.last.layer]
        return by_rays(lambda z, part: perceptron(self.encode(z), layers, 0.0, part), z[..., None], part)


def planar_map(x: Tensor, y: Tensor, theta: Tensor, numbers: Iterable[Tensor], inverse: bool) -> tuple[Tensor, Tensor]:
    """The map of :class:`PlanarAffine` or its inverse, in float64; ``numbers`` are e^a, e^b, tx and ty."""
    cos, sin = theta.double().cos(), theta.double().sin()  # of the same angle, so that this is a pure rotation
    scale_x, scale_y, tx, ty = (number.double() for number in numbers)
    if inverse:
        x, y = (x - tx) / scale_x, (y - ty) / scale_y
        return cos * x + sin * y, cos * y - sin * x
    return (cos * x - sin * y) * scale_x + tx, (sin * x + cos * y) * scale_y + ty


@operation
def bounded_planar_map(x: Tensor, y: Tensor, numbers: Tensor, inverse: bool) -> tuple[Tensor, Tensor]:
    """:func:`planar_map` by the network's (theta, a, tx, b, ty) [..., 5], with limited zooms and shifts."""
    theta, a, tx, b, ty = numbers.unbind(-1)
    scales = [bounded(value, ZOOM_LIMIT).exp() for value in (a, b)]
    return planar_map(x, y, theta, [*scales, bounded(tx, SHIFT_LIMIT), bounded(ty, SHIFT_LIMIT)], inverse)


class NvpBijection(Chain):
    """Affine couplings of rays, after a 2-D affine map if the options have one.

    With ``layers`` = 2, a coupling has the depth of the later variant. That variant has one more linear layer, which is
    omitted because another linear layer follows it directly.

    Args:
        frames: T.
        options: sizes and kinds.
        generator: source of every initial value.
    """

    precision = torch.float64

    def __init__(self, frames: int, options: NvpOptions, generator: torch.Generator) -> None:
        super().__init__()
        self.draw_axes(options.blocks, generator, cyclic=options.axes == "cyclic")
        self.code, self._code_length = options.code, options.code_length
        times = torch.arange(1, frames + 1, dtype=torch.float64) / frames  # (0, 1]
        self.register_buffer("times", times.float()[:, None], persistent=False)
        if self.code == "hash":
            self.code_net = HashNet(2, options.code_features, generator, options.hash_grid)
        else:
            self.code_net = GaborNet(1, 256, 2, options.code_features, 4.5, generator)
        self._has_plugins = bool(options.network or options.encoding)  # which the compiled loops cannot run
        conditioner = PluginConditioner if options.network else Conditioner
        self.conditioners = nn.ModuleList(conditioner(options, generator) for _ in range(options.blocks))
        self.affine = None
        if options.affine != "none":
            self.affine = PlanarAffine(AFFINE_LAYERS[options.affine], options.frequencies, generator)
        self.register_buffer("frozen", torch.zeros(frames, options.code_features))
        self.register_buffer("is_frozen", torch.zeros((), dtype=torch.bool))
        self.codes_frozen = False  # the same as ``is_frozen``, without reading a tensor

    @torch.no_grad()
    def start_near_identity(self) -> None:
        """Shrink what the networks answer before training, which would otherwise undo a good first depth."""
        for network in (*self.conditioners, *filter(None, [self.affine])):
            if isinstance(network, PluginConditioner):  # its outputs are always scaled down
                continue
            network.last.weight.mul_(NEAR_IDENTITY)
            network.last.bias.zero_()

    def codes(self) -> Tensor:
        """Codes of all frames [T, C], from the code net or from the frozen table."""
        if self.codes_frozen:
            return self.frozen
        times = self.times
        codes = self.code_net(torch.cat([times, torch.log1p(times)], -1) if self.code == "hash" else times)
        return codes if self._code_length is None else self._code_length * F.normalize(codes, dim=-1)

    def freeze(self) -> None:
        """Replace the code net by a table of its current values."""
        with torch.no_grad():
            self.frozen.copy_(self.codes())
            self.is_frozen.fill_(True)
        self._set_frozen(True)

    def unfreeze(self) -> None:
        """Use the code net again, which still gives the values of the table."""
        self.is_frozen.fill_(False)
        self._set_frozen(False)

    def _set_frozen(self, frozen: bool) -> None:
        self.codes_frozen = frozen
        self.code_net.requires_grad_(not frozen)
        if frozen:
            self.code_net.zero_grad(set_to_none=True)  # otherwise the optimiser would keep using the last gradient

    def _load_from_state_dict(self, state_dict: dict, prefix: str, *args: object) -> None:
        super()._load_from_state_dict(state_dict, prefix, *args)
        self._set_frozen(bool(self.is_frozen))

    @operation
    def frame_parts(self) -> FrameParts:
        """Values that depend only on the frame; computed once per step."""
        codes = self.codes()
        affine = None if self.affine is None else self.affine.frame_part(self.times)
        return FrameParts(tuple(conditioner.frame_part(codes) for conditioner in self.conditioners), affine)

    def couple(
        self, block: int, value: Tensor, kept: Tensor, frame: Tensor, parts: FrameParts, inverse: bool
    ) -> Tensor:
        """Change a coordinate depending on the others."""
        part = parts.blocks[block].index_select(0, frame)
        return affine_coupling(value, self.conditioners[block](kept.to(part.dtype), part), inverse)

    def carry(self, points: Tensor, i: Tensor, j: Tensor, parts: FrameParts) -> Tensor:
        """Local points [R, K, 3] of frames i [R] -> local points of frames j [R]."""
        if self.affine is None and self._is_compiled(i, parts):
            return self._by_loops(points.double(), [(i, False), (j, True)], parts)
        return self.local(self.canonical(points, i, parts), j, parts)

    def _coupled(self, coordinates: list[Tensor], frame: Tensor, parts: FrameParts, inverse: bool) -> list[Tensor]:
        if not self._is_compiled(frame, parts):
            return super()._coupled(coordinates, frame, parts, inverse)
        return list(self._by_loops(torch.stack(coordinates, -1), [(frame, inverse)], parts).unbind(-1))

    def _is_compiled(self, frame: Tensor, parts: FrameParts) -> bool:
        is_possible = has_compiled_loops(frame.device) and parts.blocks[0].dtype == torch.float32
        return parts.compiled and is_possible and not self._has_plugins

    def _by_loops(self, points: Tensor, passes: list[tuple[Tensor, bool]], parts: FrameParts) -> Tensor:
        """Points [R, K, 3] after some passes through all couplings. Each has frames [R], and may be the inverse."""
        from everypoint.motion.omnimotion.loops import Couplings, Route, Weights, padded  # slow import

        stops = self.stops(*(inverse for _, inverse in passes))
        frames = np.stack([frame.numpy().repeat(points.shape[1]) for frame, _ in passes])
        route = Route(stops, frames, np.float32(SLOPE), LOG_SCALE_LIMIT, SHIFT_LIMIT)
        each = (conditioner.weights(part) for conditioner, part in zip(self.conditioners, parts.blocks, strict=True))
        weights = padded(Weights(*map(torch.stack, zip(*each, strict=True))))
        return Couplings.apply(points.flatten(0, 1), route, *weights).view_as(points)

    def planar(self, x: Tensor, y: Tensor, z: Tensor, frame: Tensor, parts: FrameParts, inverse: bool) -> tuple:
        if self.affine is None:
            return x, y
        part = parts.affine.index_select(0, frame)
        return bounded_planar_map(x, y, self.affine(z.to(part.dtype), part), inverse)
