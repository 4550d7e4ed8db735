"""RAFT's feature maps of a video, encoded only where they are read.

The network normalises its maps by their mean and variance over the whole frame. Neighbouring frames hardly differ in
these, so those of some frames can serve the frames around them. Then a part of a frame can be encoded alone, with the
same result but for rounding, and the norms cost nothing, since they become part of the convolutions.
"""

from __future__ import annotations

from collections.abc import Callable, Iterable, Sequence
from typing import NamedTuple

import numpy as np
import torch
from torch import Tensor

from everypoint.networks.raft_encoder import STRIDE, ResidualEncoder, with_norms_of
from everypoint.numerics import Item, full_precision, side_by_side

ALIKE = 0.05  # largest difference between the colours of two frames that share norms; 1 is from black to white
TILE = 8  # cells of a side: the smallest part that is encoded
SEEN = 7  # cells on each side that the features and the context of a cell depend on
MOST_TILES = 8  # of a frame that are encoded one by one; more take as long as the whole frame


class Part(NamedTuple):
    """Cells of frame t from (top, left) to (bottom, right), exclusive."""

    t: int
    top: int
    left: int
    bottom: int
    right: int


class FeatureMaps:
    """Unit feature maps float16 [T, h, w, C] and their lengths before normalisation.

    Args:
        frames: uint8 [T, H, W, 3], may be memory-mapped.
        cells: (h, w) of the maps.
        encoder: RAFT's feature encoder, for inference.
        image: returns frame t as the encoder takes it, [3, 8h, 8w].
        norms_every: frames between those whose norms the others share. With 1 whole frames are encoded.
        held: maps and lengths of whole frames by their ``numbers``, for several videos that share frames and no norms.
            New ones are added.
        numbers: int [T].
    """

    def __init__(
        self,
        frames: np.ndarray,
        cells: tuple[int, int],
        encoder: ResidualEncoder,
        image: Callable[[int], Tensor],
        *,
        norms_every: int,
        held: dict[int, tuple[np.ndarray, np.ndarray]] | None = None,
        numbers: Sequence[int] = (),
    ) -> None:
        self.values = np.empty((len(frames), *cells, encoder.conv.out_channels), np.float16)
        self.lengths = np.empty((len(frames), *cells, 1), np.float32)
        self._frames, self._cells, self._encoder, self._image, self._every = frames, cells, encoder, image, norms_every
        self._known = np.zeros((len(frames), *(-(-side // TILE) for side in cells)), bool)  # tiles
        self._complete = False
        self._norms: dict[int, ResidualEncoder] = {}  # frame -> the encoder with its norms
        self._held, self._numbers = {} if held is None else held, numbers
        for t, number in enumerate(numbers):
            if number in self._held:
                (self.values[t], self.lengths[t]), self._known[t] = self._held[number], True

    def need(self, t: np.ndarray, y: np.ndarray, x: np.ndarray) -> None:
        """Encode the cells in rows y and columns x of frames t, int arrays of equal shape, where they are unknown."""
        if self._complete:
            return
        tiles = np.stack([t.ravel(), y.ravel() // TILE, x.ravel() // TILE])
        unknown = ~self._known[*tiles]
        if not unknown.any():
            return
        tiles = np.unique(tiles[:, unknown], axis=1).T
        frames, count = np.unique(tiles[:, 0], return_counts=True)
        many = frames[count > MOST_TILES]
        self.need_frames(many.tolist())
        some = tiles[~np.isin(tiles[:, 0], many)]
        self._prepare_norms(some[:, 0].tolist())
        some = some[~self._known[*some.T]]  # some were in frames whose norms were missing
        corners, (h, w) = (some * [1, TILE, TILE]).tolist(), self._cells
        self._run(self._encode, [Part(t, y, x, min(y + TILE, h), min(x + TILE, w)) for t, y, x in corners])

    def need_frames(self, frames: Iterable[int], advance: Callable[[], None] = lambda: None) -> None:
        """Encode whole frames where they are unknown. ``advance`` is called after each."""
        wanted = sorted({int(t) for t in frames})
        self._prepare_norms(wanted)
        missing = [t for t in wanted if not self._known[t].all()]
        for _ in range(len(wanted) - len(missing)):
            advance()
        self._run(self._encode, [Part(t, 0, 0, *self._cells) for t in missing], advance)
        self._complete = bool(self._known.all())

    def _run(self, work: Callable[[Item], None], items: list[Item], advance: Callable[[], None] = lambda: None) -> None:
        with full_precision():
            for _ in side_by_side(work, items, self._encoder.conv.weight.device):
                advance()

    def _prepare_norms(self, frames: list[int]) -> None:
        """Encode the frames whose norms some frames need."""
        keys = {self._key(t) for t in frames}
        self._run(self._encode_key, sorted(t for t in keys if not self._known[t].all()))

    def _key(self, t: int) -> int:
        """The frame whose norms frame t shares. It is the frame itself where the next one has other colours."""
        if self._every == 1:
            return t
        near = min((t + self._every // 2) // self._every, (len(self._frames) - 1) // self._every) * self._every
        return near if np.abs(self._colours(t) - self._colours(near)).max() < ALIKE else t

    def _colours(self, t: int) -> np.ndarray:
        """Mean and standard deviation [6] of the colours of a frame, from 0 to 1."""
        some = self._frames[t][::16, ::16].reshape(-1, 3) / 255
        return np.concatenate([some.mean(0), some.std(0)])

    def _encode_key(self, t: int) -> None:
        """Encode a frame by its own norms, and keep these."""
        image = self._image(t)[None]
        if self._every > 1:
            found, self._norms[t] = with_norms_of(self._encoder, image)
        else:
            found = self._encoder(image)
        self._keep(Part(t, 0, 0, *self._cells), found)
        if self._numbers:
            maps, lengths = self.values[t].copy(), self.lengths[t].copy()  # views would keep all frames
            self._held[self._numbers[t]] = maps, lengths

    def _encode(self, part: Part) -> None:
        """Encode a part of a frame by the norms of another."""
        t, top, left, bottom, right = part
        y, x = max(0, top - SEEN), max(0, left - SEEN)
        image = self._image(t)[:, STRIDE * y : STRIDE * (bottom + SEEN), STRIDE * x : STRIDE * (right + SEEN)]
        found = self._norms[self._key(t)](image[None].contiguous(memory_format=torch.channels_last))
        self._keep(part, found[..., top - y : bottom - y, left - x : right - x])

    def _keep(self, part: Part, found: Tensor) -> None:
        """Store the features [1, C, h, w] of a part."""
        t, top, left, bottom, right = part
        maps, here = found[0].permute(1, 2, 0), (t, slice(top, bottom), slice(left, right))
        length = maps.norm(dim=-1, keepdim=True)
        self.values[here], self.lengths[here] = (maps / length).cpu().numpy(), length.cpu().numpy()
        self._known[t, top // TILE : -(-bottom // TILE), left // TILE : -(-right // TILE)] = True
