"""Render the frames of a scene. Every pixel is the mean of several samples, each showing the nearest layer."""

from __future__ import annotations

from collections.abc import Iterable

import cv2
import numpy as np

from everypoint.data.scenes.scene import NEAR, Layer, Scene

SKY = (96.0, 128.0, 160.0)  # colour where there is no layer
SAMPLES = 3  # samples per pixel in each direction


def render(scene: Scene, frames: Iterable[int] | None = None, *, samples: int = SAMPLES) -> np.ndarray:
    """Frames of a scene, uint8 [T, H, W, 3] RGB.

    Args:
        scene: the scene.
        frames: frame numbers; by default all.
        samples: samples per pixel in each direction. A pixel is the mean of samples^2 values, so that motion by a
            fraction of a pixel changes the image as in a real camera.
    """
    chosen = range(scene.frames) if frames is None else list(frames)
    height, width = scene.size
    pictures = np.empty((len(chosen), height, width, 3), np.uint8)
    for n, t in enumerate(chosen):
        fine = _samples(scene, t, samples)
        mean = cv2.resize(fine, (width, height), interpolation=cv2.INTER_AREA)
        if scene.noise:
            mean += scene.noise * np.random.default_rng(t).standard_normal(mean.shape, np.float32)
        pictures[n] = np.rint(np.clip(mean, 0, 255))
    return pictures


def encoded(image: np.ndarray, suffix: str) -> bytes:
    """The bytes of an image file, ``.png`` or ``.jpg``, of an image [H, W, 3] RGB or [H, W] grey."""
    return cv2.imencode(suffix, image[..., ::-1] if image.ndim == 3 else image)[1].tobytes()


def _samples(scene: Scene, t: int, samples: int) -> np.ndarray:
    """Colours of the samples of one frame, float32 [H * samples, W * samples, 3]."""
    height, width = scene.size
    x = ((np.arange(width * samples) + 0.5) / samples).astype(np.float32)  # raster positions
    y = ((np.arange(height * samples) + 0.5) / samples).astype(np.float32)
    colours = np.empty((len(y), len(x), 3), np.float32)
    colours[:] = SKY
    nearest = np.zeros(colours.shape[:2], np.float32)  # inverse depth of the visible layer
    for index, layer in enumerate(scene.layers):
        rows, columns = _window(layer, scene.homographies[t, index], scene.size, samples)
        if rows.start < rows.stop and columns.start < columns.stop:
            inverse = scene.inverses[t, index]
            _draw(layer, inverse, x[columns], y[rows], colours[rows, columns], nearest[rows, columns])
    return colours


def _draw(
    layer: Layer, inverse: np.ndarray, x: np.ndarray, y: np.ndarray, colours: np.ndarray, nearest: np.ndarray
) -> None:
    """Draw one layer into ``colours`` and ``nearest`` (views of the sample grid x by y) where it is nearest."""
    u, v, nearness = ((row[0] * x[None] + (row[1] * y + row[2])[:, None]).astype(np.float32) for row in inverse)
    ahead = (nearness > nearest) & (nearness < 1 / NEAR)
    depth = np.divide(1, nearness, out=np.zeros_like(nearness), where=nearness > 0)
    u *= depth
    v *= depth
    seen = ahead & layer.shape.inside(u, v)
    if not seen.any():
        return
    picture = layer.texture.sample(u, v, _step(inverse, x, y, seen))
    np.copyto(colours, picture, where=seen[..., None])
    np.copyto(nearest, nearness, where=seen)


def _step(inverse: np.ndarray, x: np.ndarray, y: np.ndarray, seen: np.ndarray) -> float:
    """Distance on the plane between neighbouring samples, at the middle of the visible part of a layer."""
    rows, columns = np.flatnonzero(seen.any(axis=1)), np.flatnonzero(seen.any(axis=0))
    centre = np.array([x[columns].mean(), y[rows].mean(), 1.0])
    gap = float(x[1] - x[0]) if len(x) > 1 else 1.0
    around = centre + gap * np.array([[0, 0, 0], [1, 0, 0], [0, 1, 0]])
    scaled = around @ inverse.T
    uv = scaled[:, :2] / scaled[:, 2:]
    return float(np.sqrt(abs(np.linalg.det(uv[1:] - uv[0]))))


def _window(layer: Layer, homography: np.ndarray, size: tuple[int, int], samples: int) -> tuple[slice, slice]:
    """Rows and columns of the sample grid that a layer can cover."""
    whole = slice(0, size[0] * samples), slice(0, size[1] * samples)
    hull = layer.shape.hull()
    if hull is None:
        return whole
    scaled = np.column_stack([hull, np.ones(len(hull))]) @ homography.T
    if (scaled[:, 2] < NEAR).any():  # partly beside or behind the camera, so the outline cannot be projected
        return whole
    xy = scaled[:, :2] / scaled[:, 2:] * samples
    low = np.clip(np.floor(xy.min(axis=0)).astype(int), 0, [size[1] * samples, size[0] * samples])
    high = np.clip(np.ceil(xy.max(axis=0)).astype(int), 0, [size[1] * samples, size[0] * samples])
    return slice(low[1], high[1]), slice(low[0], high[0])
