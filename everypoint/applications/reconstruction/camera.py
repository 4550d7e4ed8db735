"""The inner parameters of a camera: from pixels to rays and back."""

from typing import NamedTuple

import numpy as np

from everypoint.applications.measure.lens import distorted, undistorted, widest_ray
from everypoint.base.artifacts.video import VideoMeta
from everypoint.config.applications.measure import Lens
from everypoint.errors import InputError
from everypoint.geometry import index_to_raster, length, raster_to_index

MIN_Z = 1e-3  # a point that is not so far in front of a camera, relative to its ray, has no pixel


class Camera(NamedTuple):
    """Focal lengths and principal point, both (x, y) in raster pixels of the original frames, and the distortion."""

    focal: tuple[float, float]
    centre: tuple[float, float]
    lens: Lens | None = None

    @classmethod
    def assumed(cls, meta: VideoMeta, focal: float | None, lens: Lens | None) -> Camera:
        """The camera of a lens, or one with a central principal point. ``focal`` defaults to the longer side."""
        if lens:
            x, y = index_to_raster(np.array(lens.centre)).tolist()
            return cls(lens.focal, (x, y), lens)
        focal = focal or max(meta.original_size)
        return cls((focal, focal * meta.pixel_aspect), (meta.original_width / 2, meta.original_height / 2))

    @property
    def matrix(self) -> np.ndarray:
        """The matrix K [3, 3]."""
        return np.array([[self.focal[0], 0, self.centre[0]], [0, self.focal[1], self.centre[1]], [0, 0, 1]])

    def with_distortion(self, coefficients: tuple[float, ...]) -> Camera:
        """The same camera with a lens of these coefficients k1, k2, p1, p2 and so on."""
        x, y = raster_to_index(np.array(self.centre)).tolist()
        return self._replace(lens=Lens(focal=self.focal, centre=(x, y), distortion=coefficients))

    def distortion(self, count: int, program: str) -> tuple[float, ...]:
        """The first coefficients k1, k2, p1, p2, k3 and so on. Raises :class:`InputError` if the lens has more."""
        coefficients = (*(self.lens.distortion if self.lens else ()), *[0.0] * count)
        if any(coefficients[count:]):
            raise InputError(f"{program} cannot describe this lens", f"it takes only {count} distortion coefficients")
        return coefficients[:count]

    def rays(self, xy: np.ndarray) -> np.ndarray:
        """The directions [..., 3] with z = 1 in which raster positions [..., 2] lie."""
        return np.insert((undistorted(xy.astype(np.float64), self.lens) - self.centre) / self.focal, 2, 1.0, axis=-1)

    def pixels(self, points: np.ndarray) -> np.ndarray:
        """The raster positions [..., 2] of points [..., 3] in the camera's coordinates; NaN where it cannot see."""
        z = points[..., 2:]
        rays = points[..., :2] / np.where(z > MIN_Z, z, np.nan)
        if self.lens:
            rays[length(rays) > widest_ray(self.lens)] = np.nan
        return distorted(rays * self.focal + self.centre, self.lens)
