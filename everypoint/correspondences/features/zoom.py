"""A grid of cells over a whole frame that is finer where things move against the camera.

A vision transformer's time grows with its patches, and a leg needs small ones. Unlike a crop, this grid leaves nothing
out, and it does not depend on the points. Rows and columns stay straight, as in FOVEA (Thavamani et al., 2021).
"""

from itertools import pairwise
from typing import NamedTuple

import cv2
import numpy as np
from scipy.ndimage import gaussian_filter1d, maximum_filter1d

from everypoint.geometry import inside_index, length

SIDE_PX, STEP_PX = 256, 4  # longer side of the images in which motion is measured, and the spacing of its samples
LEAST_SIDE_PX = 32  # that DIS needs
NOISE_PX, NOISE_LEVELS = 0.1, 3.0  # of a flow, and of a difference of grey images
ZOOM = 3.0  # by which cells on moving things are smaller than the others
FULL_ZOOM_SHARE = 0.25  # of the motion in the busiest row or column, from which one gets the smallest cells
MARGIN_SAMPLES = 3  # around what moves, since a foot on the ground stands still
MIN_CELL_PX = 7.0


class Grid(NamedTuple):
    """The edges of columns [w + 1] and rows [h + 1] of cells, in whole raster pixels."""

    across: np.ndarray
    down: np.ndarray

    @property
    def shape(self) -> tuple[int, int]:
        """The number of cells (h, w)."""
        return len(self.down) - 1, len(self.across) - 1

    def to_cells(self, xy: np.ndarray) -> np.ndarray:
        """Index points [..., 2] of the frame as index points of the grid."""
        sides = [np.interp(xy[..., k] + 0.5, edges, np.arange(len(edges))) for k, edges in enumerate(self)]
        return np.stack(sides, -1).astype(np.float32) - 0.5

    def to_frame(self, cells: np.ndarray) -> np.ndarray:
        """The inverse of :meth:`to_cells`."""
        sides = [np.interp(cells[..., k] + 0.5, np.arange(len(edges)), edges) for k, edges in enumerate(self)]
        return np.stack(sides, -1).astype(np.float32) - 0.5

    def centres(self) -> np.ndarray:
        """The index points [h w, 2] of the cells in the frame, row by row."""
        return self.to_frame(np.indices(self.shape)[::-1].reshape(2, -1).T)

    def numbers(self, cells: np.ndarray) -> np.ndarray:
        """In which cell each index point [..., 2] of the grid lies, counted row by row."""
        x, y = np.moveaxis(np.rint(cells).astype(int), -1, 0)
        return np.asarray(np.ravel_multi_index((y, x), self.shape, mode="clip"))

    def resample(self, frame: np.ndarray, patch: int) -> np.ndarray:
        """The frame uint8 [H, W, 3] with each cell as a square of ``patch`` pixels."""
        for edges in self[::-1]:
            strips = [frame[first:last] for first, last in pairwise(edges.astype(int))]
            frame = cv2.transpose(np.concatenate([_with_rows(strip, patch) for strip in strips]))
        return frame


def _with_rows(strip: np.ndarray, rows: int) -> np.ndarray:
    way = cv2.INTER_AREA if len(strip) > rows else cv2.INTER_LINEAR
    return cv2.resize(strip, (strip.shape[1], rows), interpolation=way)


def own_motion(first: np.ndarray, second: np.ndarray) -> np.ndarray:
    """A small map, 0 to 1, of where the motion between two frames uint8 [H, W, 3] is not the camera's."""
    size = [max(LEAST_SIDE_PX, round(side * SIDE_PX / max(first.shape[:2]))) for side in first.shape[1::-1]]
    before, after = (
        cv2.resize(cv2.cvtColor(frame, cv2.COLOR_RGB2GRAY), size, interpolation=cv2.INTER_AREA)
        for frame in (first, second)
    )
    search = cv2.DISOpticalFlow.create(cv2.DISOPTICAL_FLOW_PRESET_FAST)
    search.setFinestScale(0)
    sampled = np.s_[STEP_PX // 2 :: STEP_PX, STEP_PX // 2 :: STEP_PX]
    here = np.indices(before.shape, np.float32)[::-1].transpose(1, 2, 0)[sampled].copy()
    there = here + search.calc(before, after, None)[sampled]  # type: ignore[call-overload]
    camera = cv2.findHomography(here.reshape(-1, 2), there.reshape(-1, 2), cv2.LMEDS)[0]
    if camera is None:
        return np.zeros(here.shape[:2])
    expected = cv2.perspectiveTransform(here, camera)
    apart = length(expected - there)
    moves = np.clip(apart / (3 * np.median(apart) + NOISE_PX) - 1, 0, 1)
    aligned = cv2.warpPerspective(after, camera, size, None, cv2.WARP_INVERSE_MAP | cv2.INTER_LINEAR)
    changes = cv2.blur(cv2.absdiff(before, aligned), (7, 7))[sampled] > NOISE_LEVELS  # the flow of a clear sky is noise
    return moves * changes * inside_index(expected, *before.shape)


def grid_for(motion: np.ndarray, size: tuple[int, int], cells: int) -> Grid:
    """At most so many cells for a frame of ``size`` (H, W). Where a map shows ``motion``, they are small squares."""
    densities = [_density(motion.sum(axis)) for axis in (0, 1)]
    lengths = [side * density.mean() for side, density in zip(size[::-1], densities, strict=True)]
    cell_px = max(np.sqrt(np.prod(lengths) / cells), max(lengths) / cells, MIN_CELL_PX)
    edges = []
    for side, density, weighted in zip(size[::-1], densities, lengths, strict=True):
        shares = np.linspace(0, 1, max(1, int(weighted / cell_px)) + 1)
        passed = np.append(0, density.cumsum()) / density.sum()
        edges.append(np.interp(shares, passed, np.linspace(0, side, len(passed))).round())
    return Grid(*edges)


def _density(motion: np.ndarray) -> np.ndarray:
    """Cells per length along one side, 1 at most."""
    busy = np.minimum((motion + 1e-3) / (FULL_ZOOM_SHARE * motion.max() + 1e-3), 1)
    busy = gaussian_filter1d(maximum_filter1d(busy, 2 * MARGIN_SAMPLES + 1), 1.0)
    return (1 + (ZOOM - 1) * busy) / ZOOM
