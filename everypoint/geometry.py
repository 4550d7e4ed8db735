"""Coordinates, and values of maps at them.

everypoint has two conventions:

* **raster** (public): x in [0, W], y in [0, H]; the centre of pixel (0, 0) is at (0.5, 0.5). TAP-Vid uses the same
  convention. Resizing a frame multiplies the coordinates by the scale.
* **index** (inside flow and feature code): integer coordinates are pixel centres, so raster = index + 0.5.

The last dimension of points is (x, y); that of queries is (t, x, y).
"""

from __future__ import annotations

from typing import TYPE_CHECKING, NamedTuple

import numpy as np

if TYPE_CHECKING:  # importing torch takes seconds, and jobs that only scale coordinates do not need it
    import torch
    from torch import Tensor


def raster_to_index[Points: (np.ndarray, Tensor)](xy: Points) -> Points:
    """Convert raster coordinates to index coordinates.

    >>> raster_to_index(np.array([0.5, 0.5])).tolist()  # the centre of the first pixel
    [0.0, 0.0]
    """
    return xy - 0.5


def index_to_raster[Points: (np.ndarray, Tensor)](xy: Points) -> Points:
    """Convert index coordinates to raster coordinates.

    >>> index_to_raster(np.array([0.0, 0.0])).tolist()  # the first pixel
    [0.5, 0.5]
    """
    return xy + 0.5


def scale_raster(xy: np.ndarray, from_size: tuple[int, int], to_size: tuple[int, int]) -> np.ndarray:
    """Raster points [..., 2] after a resize of the frame from ``from_size`` (H, W) to ``to_size`` (H, W).

    >>> scale_raster(np.array([64.0, 30.0]), from_size=(480, 640), to_size=(240, 320)).tolist()
    [32.0, 15.0]
    """
    scale = np.array([to_size[1] / from_size[1], to_size[0] / from_size[0]], dtype=np.float64)
    xy = np.asarray(xy)
    return (xy * scale).astype(xy.dtype if xy.dtype.kind == "f" else np.float64)


def scale_tensor(xy: Tensor, from_size: tuple[int, int], to_size: tuple[int, int]) -> Tensor:
    """:func:`scale_raster` for torch, with gradients."""
    import torch

    x, y = xy.unbind(-1)  # scalars, so that nothing is copied to the device
    return torch.stack([x * (to_size[1] / from_size[1]), y * (to_size[0] / from_size[0])], -1)


def scale_index(xy: np.ndarray, from_size: tuple[int, int], to_size: tuple[int, int]) -> np.ndarray:
    """:func:`scale_raster` for index points."""
    return raster_to_index(scale_raster(index_to_raster(xy), from_size, to_size))


class Scaling(NamedTuple):
    """The map ``factor * xy + shift`` between the index points of frames that are resized or cropped.

    >>> halving = Scaling.between((480, 640), (240, 320))
    >>> halving.of(np.array([0.5, 4.5])).tolist(), halving.then(halving.inverse).of(np.array([3, 7])).tolist()
    ([0.0, 2.0], [3.0, 7.0])
    """

    factor: np.ndarray  # float32 [2]
    shift: np.ndarray

    @classmethod
    def between(cls, from_size: tuple[int, int], to_size: tuple[int, int]) -> Scaling:
        """That of :func:`scale_index`."""
        origin, unit = scale_index(np.array([[0.0, 0.0], [1.0, 1.0]]), from_size, to_size)
        return cls((unit - origin).astype(np.float32), origin.astype(np.float32))

    @property
    def inverse(self) -> Scaling:
        """The map back."""
        return Scaling(1 / self.factor, -self.shift / self.factor)

    @property
    def zoom(self) -> float:
        """The mean of both factors."""
        return float(self.factor.mean())

    def of(self, xy: np.ndarray) -> np.ndarray:
        """Map points [..., 2]."""
        return self.factor * xy + self.shift

    def then(self, other: Scaling) -> Scaling:
        """This map, followed by another."""
        return Scaling(other.factor * self.factor, other.of(self.shift))


def queries_to_index(queries: np.ndarray, original: tuple[int, int], size: tuple[int, int]) -> np.ndarray:
    """Queries (t, x, y) [N, 3] in raster pixels of the original frame, in index pixels of a frame of ``size``."""
    xy = raster_to_index(scale_raster(queries[:, 1:], original, size))
    return np.column_stack([queries[:, 0], xy]).astype(np.float32)


def tracks_to_original(tracks: np.ndarray, size: tuple[int, int], original: tuple[int, int]) -> np.ndarray:
    """Positions [..., 2] in index pixels of a frame of ``size``, in raster pixels of the original frame."""
    return scale_raster(index_to_raster(tracks), size, original).astype(np.float32)


def scale_corners(xy: np.ndarray, from_size: tuple[int, int], to_size: tuple[int, int]) -> np.ndarray:
    """Index points [..., 2] after a resize (H, W) that keeps the centres of the corner pixels in the corners.

    This is ``align_corners=True``, x * (W' - 1) / (W - 1), as in CoTracker. everypoint itself resizes frames as in
    :func:`scale_raster`. If a side is one pixel long, its coordinate stays 0.

    >>> scale_corners(np.array([639.0, 479.0]), from_size=(480, 640), to_size=(240, 320)).tolist()
    [319.0, 239.0]
    """
    return scale_raster(xy, (max(from_size[0] - 1, 1), max(from_size[1] - 1, 1)), (to_size[0] - 1, to_size[1] - 1))


def inside_index[Points: (np.ndarray, Tensor)](xy: Points, height: int, width: int) -> Points:
    """Whether index points [..., 2] lie on the pixel grid: 0 <= x <= W - 1 and 0 <= y <= H - 1.

    >>> inside_index(np.array([[0.0, 0.0], [640.0, 0.0]]), height=480, width=640).tolist()
    [True, False]
    """
    x, y = xy[..., 0], xy[..., 1]
    return (x >= 0) & (x <= width - 1) & (y >= 0) & (y <= height - 1)


def inside_mask(points: np.ndarray, mask: np.ndarray, size: tuple[int, int]) -> np.ndarray:
    """Whether raster points [N, 2] of a frame of ``size`` lie on a nonzero cell of ``mask`` [h, w], bool [N]."""
    h, w = mask.shape
    columns = np.clip((points[:, 0] * w / size[1]).astype(int), 0, w - 1)
    rows = np.clip((points[:, 1] * h / size[0]).astype(int), 0, h - 1)
    return mask[rows, columns] > 0


def xy_like(like: Tensor, x: float, y: float) -> Tensor:
    """The tensor [x, y] with the type and device of another. ``new_tensor`` would make the host wait for a GPU."""
    made = like.new_full((2,), x)
    made[1:].fill_(y)
    return made


def sample_index(field: Tensor, xy: Tensor, *, border: bool = False) -> Tensor:
    """Sample ``field`` [C, H, W] bilinearly at index points ``xy`` [..., 2] -> [..., C].

    Outside the grid, values fade to zero over one pixel, or with ``border=True`` repeat the nearest edge pixel. A
    half-precision field is sampled in the precision of ``xy``, because half-precision coordinates would be wrong by a
    large part of a pixel.

    >>> import torch
    >>> field = torch.tensor([[[0.0, 10.0], [20.0, 30.0]]])  # one channel, 2 x 2 pixels
    >>> sample_index(field, torch.tensor([[1.0, 0.0], [0.5, 0.5]])).tolist()
    [[10.0], [15.0]]
    """
    import torch
    import torch.nn.functional as F

    field = field.to(torch.promote_types(field.dtype, xy.dtype))

    height, width = field.shape[-2:]
    size = xy_like(xy, max(width - 1, 1), max(height - 1, 1))
    where = (2 * xy / size - 1).reshape(1, 1, -1, 2)
    padding = "border" if border else "zeros"
    values = F.grid_sample(field[None], where.to(field.dtype), align_corners=True, padding_mode=padding)
    return values[0, :, 0].T.reshape(*xy.shape[:-1], field.shape[0])


def sample_resized(field: Tensor, xy: Tensor, frame_size: tuple[int, int]) -> Tensor:
    """Sample a smaller map ``field`` [C, h, w] of a frame at index points ``xy`` [..., 2] of the frame -> [..., C].

    Features, depth and masks all use this function. The cells of the map tile the frame of ``frame_size`` (H, W), so
    the centre of cell (0, 0) lies at raster (W / w / 2, H / h / 2). Edge cells extend to the border.

    >>> import torch
    >>> field = torch.tensor([[[10.0, 20.0]]])  # one channel, two cells, each 4 pixels wide
    >>> sample_resized(field, torch.tensor([[0.0, 0.0], [3.5, 0.0], [7.0, 0.0]]), frame_size=(4, 8)).tolist()
    [[10.0], [15.0], [20.0]]
    """
    h, w = field.shape[-2:]
    scale = xy_like(xy, w / frame_size[1], h / frame_size[0])
    return sample_index(field, (xy + 0.5) * scale - 0.5, border=True)


def pixel_grid(height: int, width: int, *, device: torch.device | str = "cpu") -> Tensor:
    """Index coordinates (x, y) of every pixel, float32 [H, W, 2].

    >>> pixel_grid(2, 3)[1, 2].tolist()  # row 1, column 2
    [2.0, 1.0]
    """
    import torch

    ys, xs = torch.meshgrid(
        torch.arange(height, dtype=torch.float32, device=device),
        torch.arange(width, dtype=torch.float32, device=device),
        indexing="ij",
    )
    return torch.stack([xs, ys], dim=-1)


def nearest_cells(n: int, out: int) -> np.ndarray:
    """Resize a row of ``n`` cells to ``out`` cells: the old cell at the centre of each new one, int64 [out].

    >>> nearest_cells(3, 6).tolist()
    [0, 0, 1, 1, 2, 2]
    """
    return (2 * np.arange(out) + 1) * n // (2 * out)


def length(vectors: np.ndarray) -> np.ndarray:
    """The lengths of vectors [..., 2]. numpy's norm takes five times as long along so short an axis.

    >>> length(np.array([[3.0, 4.0]])).tolist()
    [5.0]
    """
    return np.sqrt(vectors[..., 0] ** 2 + vectors[..., 1] ** 2)


def normalise(xy: Tensor, size: tuple[int, int]) -> Tensor:
    """Index points [..., 2] of a frame of ``size`` (H, W) in the local space: corner pixels' centres at -1 and 1."""
    import torch

    height, width = size
    x, y = xy.unbind(-1)  # scalars, so that nothing is copied to the device
    return torch.stack([2 * x / max(width - 1, 1) - 1, 2 * y / max(height - 1, 1) - 1], -1)


def denormalise(xy: Tensor, size: tuple[int, int]) -> Tensor:
    """Inverse of :func:`normalise`."""
    import torch

    height, width = size
    x, y = xy.unbind(-1)
    return torch.stack([(x + 1) * (max(width - 1, 1) / 2), (y + 1) * (max(height - 1, 1) / 2)], -1)


def farthest_points(points: np.ndarray, count: int, first: int) -> np.ndarray:
    """Indices int64 [count] of float points [N, C], from ``first`` on always the farthest from those before."""
    chosen, distance = np.full(count, first, np.int64), np.full(len(points), np.inf, points.dtype)
    for n in range(1, count):
        np.minimum(distance, ((points - points[chosen[n - 1]]) ** 2).sum(axis=1), out=distance)
        distance[chosen[n - 1]] = -1  # never choose a point twice, even if some are equal
        chosen[n] = np.argmax(distance)
    return chosen


def resize_nearest(image: np.ndarray, size: tuple[int, ...]) -> np.ndarray:
    """A map [h, w, ...] of any type at another ``size``: each cell takes the old one at its centre."""
    return image[np.ix_(nearest_cells(image.shape[0], size[0]), nearest_cells(image.shape[1], size[1]))]


def small_size(frame_size: tuple[int, int], side: int) -> tuple[int, int]:
    """(h, w) of at most ``side`` px with the shape of a frame (H, W)."""
    shrink = min(1.0, side / max(frame_size))
    return max(1, round(frame_size[0] * shrink)), max(1, round(frame_size[1] * shrink))


def cell_centres(size: tuple[int, int], frame_size: tuple[int, int]) -> Tensor:
    """Index points [h, w, 2] at the centres of the h x w cells that tile a frame (H, W)."""
    import torch

    (h, w), (height, width) = size, frame_size
    y, x = torch.meshgrid(torch.arange(h), torch.arange(w), indexing="ij")
    return torch.stack([(x + 0.5) * width / w - 0.5, (y + 0.5) * height / h - 0.5], -1)


def inverted(xy: np.ndarray, visible: np.ndarray) -> tuple[np.ndarray, np.ndarray]:
    """From where the pixels of another frame come, given where those of this one go.

    A pixel takes the point that lands nearest to its centre, among those that land less than a pixel away. The rest of
    the way is the same in both frames, up to their difference in scale.

    Args:
        xy: raster positions [H, W, 2] in the other frame.
        visible: bool [H, W], whether a pixel is visible there.

    Returns:
        raster positions float32 [H, W, 2] in this frame, and bool [H, W], whether a pixel has one.
    """
    (height, width), nothing = visible.shape, np.iinfo(np.int64).max
    points = np.flatnonzero(visible)
    x, y = np.ascontiguousarray(raster_to_index(xy[visible]).T)
    left, top = np.floor(x), np.floor(y)
    column, row = (low.clip(-2, size).astype(np.int64) + 2 for low, size in ((left, width), (top, height)))
    nearest = np.full((height + 4, width + 4), nothing)  # with a border for what lands outside
    for right, down in ((0, 0), (1, 0), (0, 1), (1, 1)):
        distance = np.square(left + right - x) + np.square(top + down - y)
        ranked = (distance * 2**29).astype(np.int64) << 32 | points  # the least one is the nearest point
        np.minimum.at(nearest.reshape(-1), (row + down) * (width + 4) + column + right, ranked)
    nearest = nearest[2:-2, 2:-2]
    known = nearest != nothing
    centres = index_to_raster(np.dstack(np.meshgrid(np.arange(width), np.arange(height))))
    found = np.zeros((height, width, 2), np.float32)
    found[known] = centres[known] + (centres - xy).reshape(-1, 2)[nearest[known] & (2**32 - 1)]
    return found, known
