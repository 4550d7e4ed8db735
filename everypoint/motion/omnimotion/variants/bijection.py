"""OmniMotion's bijection with the variants' options: other axes and codes, and the parts that plug-ins replace."""

from typing import Any, override

import torch
import torch.nn.functional as F
from torch import Tensor, nn

from everypoint.config.models import NvpOptions
from everypoint.motion.layers.replaced import PluginEncoding, plugin_network
from everypoint.motion.omnimotion.method import NvpBijection
from everypoint.motion.omnimotion.networks import Conditioner, Periodic
from everypoint.motion.omnimotion.variants.hashgrid import HashNet

NEAR_IDENTITY = 0.1  # factor of the first outputs of a network, so that its coupling starts near the identity


class VariantBijection(NvpBijection):
    """Its codes may come from a hash grid, have a fixed length, and be frozen."""

    frozen: Tensor
    is_frozen: Tensor  # ``codes_frozen`` tells the same without reading a tensor

    def __init__(self, frames: int, options: NvpOptions, generator: torch.Generator) -> None:
        super().__init__(frames, options, generator)
        if options.axes == "cyclic":
            self.set_axes(torch.arange(options.blocks) % 3)
        self._code_length = options.code_length
        self.register_buffer("frozen", torch.zeros(frames, options.code_features))
        self.register_buffer("is_frozen", torch.zeros((), dtype=torch.bool))

    @override
    def new_code_net(self, options: NvpOptions, generator: torch.Generator) -> nn.Module:
        if options.code == "hash":
            return HashNet(2, options.code_features, generator, options.hash_grid)
        return super().new_code_net(options, generator)

    @override
    def new_conditioner(self, options: NvpOptions, generator: torch.Generator) -> nn.Module:
        if not (options.encoding or options.network):
            return super().new_conditioner(options, generator)
        encode: Any = Periodic(options.frequencies, scale_pi=True)
        if options.encoding:
            encode = PluginEncoding(options.encoding, 2, generator)
        if options.network:
            return PluginConditioner(options.network, encode, options.code_features, generator)
        return Conditioner(options, encode, generator)

    @override
    def codes(self) -> Tensor:
        if self.codes_frozen:
            return self.frozen
        is_hashed = isinstance(self.code_net, HashNet)
        codes = self.code_net(torch.cat([self.times, self.times.log1p()], -1)) if is_hashed else super().codes()
        return codes if self._code_length is None else self._code_length * F.normalize(codes, dim=-1)

    @torch.no_grad()
    def start_near_identity(self) -> None:
        """Shrink what the networks answer before training, which would otherwise undo a good first depth."""
        for network in (*self.conditioners, *filter(None, [self.affine])):
            if isinstance(network, PluginConditioner):  # its outputs are always scaled down
                continue
            network.last.weight.mul_(NEAR_IDENTITY)
            network.last.bias.zero_()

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

    @override
    def _load_from_state_dict(self, state_dict: dict[str, Any], prefix: str, *args: Any, **options: Any) -> None:
        super()._load_from_state_dict(state_dict, prefix, *args, **options)
        self._set_frozen(bool(self.is_frozen))


class PluginConditioner(nn.Module):
    """A :class:`Conditioner` whose network a plug-in builds. It gets the encoded coordinates, then the frame's code."""

    def __init__(self, name: str, encode: Any, code_features: int, generator: torch.Generator) -> None:
        super().__init__()
        self.encode = encode
        self.network = plugin_network(name, encode.width(2) + code_features, 2, generator)

    def frame_part(self, codes: Tensor) -> Tensor:
        """The codes [T, C] themselves."""
        return codes

    @override
    def forward(self, kept: Tensor, code: Tensor) -> Tensor:
        """(s, t) [R, K, 2] from kept coordinates [R, K, 2] and each ray's code [R, C]."""
        inputs = torch.cat([self.encode(kept), code[:, None].expand(-1, kept.shape[1], -1)], -1)
        return NEAR_IDENTITY * self.network(inputs.flatten(0, 1)).unflatten(0, kept.shape[:2])
