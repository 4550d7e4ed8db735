"""RAFT for single points: where one point of a frame lies in another, near a place where it is expected.

A dense flow network has to find out by itself how far everything moved, and at a motion boundary it decides for one of
the two motions. Here the network sees only a few cells around the point, and its flow starts as the expected motion of
that point. So it follows the point's own surface, also over many frames and behind something that moved in between.
One match costs about 1/600 of a whole pair of frames at 854x480 (6 x 6 cells, 4 updates).

Frames are encoded once. The weights are RAFT's own; source: Teed and Deng, RAFT, ECCV 2020.
"""

from __future__ import annotations

import numpy as np
import torch
import torch.nn.functional as F
from torch import Tensor

from everypoint.base.numerics.reproducible import full_precision, side_by_side
from everypoint.config.tracking.walk import PointOptions
from everypoint.correspondences.flow.raft.frames import CELL, EncodedFrames
from everypoint.correspondences.flow.raft.lookup import HeldLevel, Lookup
from everypoint.geometry import index_to_raster, pixel_grid, scale_index

SIDES = (33, 25, 21, 17)  # cells of the target, level by level, among which a point is looked for
POINTS_AT_ONCE = 32


class PointMatcher:
    """Matches of single points between the frames of one video.

    Args:
        encoded: the frames, and the network that encoded them.
        options: the region around a point and the number of updates.
    """

    error, alike, certain = 1.0, 0.4, 0.5  # see everypoint.trackers.redetection.matcher.Matcher

    def __init__(self, encoded: EncodedFrames, options: PointOptions) -> None:
        self.size, self._cells = encoded.size, encoded.cells
        self._encoded, self._options, self._device = encoded, options, encoded.device

    def match(
        self, i: np.ndarray, j: np.ndarray, xy: np.ndarray, expected: np.ndarray, updates: int | None = None
    ) -> np.ndarray:
        """Where points lie in other frames.

        Args:
            i, j: int [N], the frames of the points and the frames in which they are looked for.
            xy: index points [N, 2] of the frames ``i``.
            expected: [N, 2], where they should be in the frames ``j``, to about 60 px.
            updates: of the network, where fewer than in the options are enough.

        Returns:
            Index points float32 [N, 2].
        """
        if not len(xy):
            return np.zeros((0, 2), np.float32)
        found, xy, expected = np.empty((len(xy), 2), np.float32), self._to_cells(xy), self._to_cells(expected)
        side, sizes = self._options.cells, torch.tensor(self._cells[::-1], device=self._device)
        corner = (xy - (side - 1) / 2).round().clamp(min=0).minimum(sizes - side).long()  # [N, 2]
        order = np.argsort(j, kind="stable")  # neighbours in a batch then share their maps
        batches = [order[start : start + POINTS_AT_ONCE] for start in range(0, len(xy), POINTS_AT_ONCE)]

        def match(rows: np.ndarray) -> None:
            given = i[rows], j[rows], xy[rows], expected[rows], corner[rows]
            found[rows] = self._match(*given, updates or self._options.iterations)

        with full_precision():
            self._encoded.maps.need_frames(j)  # now, not by several threads
            self._encoded.prepare_squares(i, corner.cpu().numpy(), side)
            for _ in side_by_side(match, batches, self._device):
                pass
        return found

    def _match(
        self, i: np.ndarray, j: np.ndarray, xy: Tensor, expected: Tensor, corner: Tensor, updates: int
    ) -> np.ndarray:
        """:meth:`match` for one batch, points [B, 2] in index coordinates of the cells; regions begin at ``corner``."""
        network, side = self._encoded.network, self._options.cells
        corners = corner.cpu().numpy()
        places = zip(i.tolist(), *corners.T.tolist(), strict=True)
        sources = self._encoded.squares(i, corners, side).float()
        lookup = self._lookup(sources, j, corner + (side - 1) / 2 + expected - xy)
        contexts = torch.stack([self._encoded.context_around(*place, side) for place in places]).float()
        hidden, gates = network.start(contexts.permute(0, 3, 1, 2))
        grid = pixel_grid(side, side, device=self._device).permute(2, 0, 1) + corner[:, :, None, None]
        flow = (expected - xy)[:, :, None, None].expand(-1, -1, side, side).clone()
        hidden = hidden.contiguous(memory_format=torch.channels_last)
        _, fine = network.iterate(lookup, grid, flow, hidden, gates, updates)
        place = 2 * index_to_raster(xy - corner) / side - 1  # -1 and 1 are the region's edges
        read = F.grid_sample(fine, place[:, None, None], align_corners=False, padding_mode="border")[:, :, 0, 0]
        return scale_index((xy + read / CELL).cpu().numpy(), self._cells, self.size)

    def _lookup(self, sources: Tensor, j: np.ndarray, centre: Tensor) -> Lookup:
        """Correlations of regions [B, side, side, C] with the cells of their targets around ``centre`` [B, 2]."""
        rows = sources.flatten(1, 2) / sources.shape[-1] ** 0.5  # [B, side^2, C]
        levels = []
        for level, side in enumerate(SIDES):
            corner = (centre / 2**level - (side - 1) / 2).round().long()
            places = zip(j.tolist(), corner.tolist(), strict=True)
            around = torch.stack([_square(self._encoded.pyramid(t)[level], x, y, side) for t, (x, y) in places]).float()
            volume = rows @ around.flatten(1, 2).transpose(1, 2)  # [B, side^2 of the source, side^2 of the target]
            levels.append(HeldLevel(volume.reshape(-1, 1, side, side), self._encoded.network.radius, corner=corner))
        return Lookup(levels)

    def _to_cells(self, xy: np.ndarray) -> Tensor:
        """Index points of the frame as index points of the cells."""
        cells = scale_index(xy, self.size, self._cells)
        return torch.from_numpy(cells.astype(np.float32)).to(self._device)


def _square(maps: Tensor, x: int, y: int, side: int) -> Tensor:
    """Cells [side, side, C] of [h, w, C] from column x and row y on; zero outside the map."""
    part = maps[max(0, y) : max(0, y + side), max(0, x) : max(0, x + side)]
    if part.shape[:2] == (side, side):
        return part
    whole = maps.new_zeros(side, side, maps.shape[-1])
    top, left = max(0, -y), max(0, -x)
    whole[top : top + part.shape[0], left : left + part.shape[1]] = part
    return whole
