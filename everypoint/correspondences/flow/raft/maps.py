"""RAFT's feature maps of a video. A frame is encoded when it is first read."""

from __future__ import annotations

from collections.abc import Callable

import numpy as np
from numpy.typing import ArrayLike
from torch import Tensor

from everypoint.base.networks.raft_encoder import ResidualEncoder
from everypoint.base.numerics.reproducible import full_precision, side_by_side


class FeatureMaps:
    """Unit feature maps float16 [T, h, w, C] and their lengths before normalisation.

    Args:
        shape: (T, h, w) of the maps.
        encoder: RAFT's feature encoder, for inference.
        image: returns frame t as the encoder takes it, [3, 8h, 8w].
    """

    def __init__(self, shape: tuple[int, int, int], encoder: ResidualEncoder, image: Callable[[int], Tensor]) -> None:
        self.values = np.empty((*shape, encoder.conv.out_channels), np.float16)
        self.lengths = np.empty((*shape, 1), np.float32)
        self._image, self._device, self._known = image, encoder.conv.weight.device, np.zeros(shape[0], bool)
        self._encoder = encoder

    def need_frames(self, frames: ArrayLike, advance: Callable[[int], None] = lambda _: None) -> None:
        """Encode those of some frames that are unknown. ``advance`` is told how many more are ready."""
        wanted = np.flatnonzero(np.bincount(np.ravel(frames).astype(int)))
        missing = wanted[~self._known[wanted]].tolist()
        advance(len(wanted) - len(missing))
        if missing:
            with full_precision():
                for _ in side_by_side(self._encode, missing, self._device):
                    advance(1)

    def _encode(self, t: int) -> None:
        maps = self._encoder(self._image(t)[None])[0].permute(1, 2, 0)
        length = maps.norm(dim=-1, keepdim=True)
        self.values[t], self.lengths[t] = maps.div_(length).half().cpu().numpy(), length.cpu().numpy()
        self._known[t] = True
