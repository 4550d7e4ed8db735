"""Resamples frames for an ideal camera: gaussian-splatting refuses distortion, and ignores the principal point."""

import cv2
import numpy as np

from everypoint.applications.reconstruction.camera import Camera
from everypoint.geometry import index_to_raster, raster_to_index

CENTRED_PX = 0.5  # a principal point so near the middle is not worth resampling


class PinholeView:
    """The widest view without distortion and with a central principal point that a camera's frames fill.

    Attributes:
        camera: that of the resampled frames, which keep their size.
    """

    def __init__(self, source: Camera, size: tuple[int, int]) -> None:
        middle = size[1] / 2, size[0] / 2
        self.camera, self._places = source._replace(lens=None), None
        distorts = source.lens and any(source.lens.distortion)
        if distorts or np.abs(np.subtract(source.centre, middle)).max() > CENTRED_PX:
            xy = index_to_raster(np.mgrid[: size[0], : size[1]][::-1].transpose(1, 2, 0).astype(float))
            border = source.rays(np.concatenate([xy[0], xy[-1], xy[:, 0], xy[:, -1]]))[:, :2]
            # The border of a view with the same focal length has a reach of 1.
            reach = np.abs(border * source.focal / middle).max(1)
            filled = float(np.nanmin(reach)) if np.isfinite(reach).any() else 1.0
            self.camera = Camera((source.focal[0] / filled, source.focal[1] / filled), middle)
            self._places = np.nan_to_num(raster_to_index(source.pixels(self.camera.rays(xy)))).astype(np.float32)

    def resampled(self, image: np.ndarray, interpolation: int) -> np.ndarray:
        """An image [H, W, ...] of the source camera as :attr:`camera` shows it."""
        if self._places is None:
            return image
        return cv2.remap(
            image, self._places[..., 0], self._places[..., 1], interpolation, borderMode=cv2.BORDER_REPLICATE
        )
