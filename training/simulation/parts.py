"""Rigid parts, their materials, and the smooth random paths on which they move. Lengths are metres, and z is up."""

import colorsys
from collections.abc import Sequence
from dataclasses import dataclass
from typing import NamedTuple

import cv2
import numpy as np
from scipy.interpolate import CubicSpline
from scipy.spatial.transform import Rotation

TEXELS = 384  # side of a texture


@dataclass(frozen=True, eq=False)
class Material:
    """A colour, or a square image uint8 [TEXELS, TEXELS, 3] that covers each face."""

    colour: tuple[float, float, float]
    image: np.ndarray | None
    specular: float


class Shape(NamedTuple):
    """A primitive of MuJoCo, or the convex hull of ``vertices`` if its kind is "mesh"."""

    kind: str
    size: Sequence[float]  # as MuJoCo defines it: radii and half lengths
    material: Material
    offset: Sequence[float] = (0, 0, 0)
    vertices: np.ndarray | None = None


class Part(NamedTuple):
    """Shapes that move as one, with a pose for each of T times. A single pose means that they rest."""

    shapes: list[Shape]
    position: np.ndarray  # [T, 3] or [3]
    rotation: Rotation


class Materials:
    """Draws the materials of one scene. ``plain`` is the share without a texture, and ``photos`` are RGB images."""

    def __init__(self, random: np.random.Generator, plain: float, photos: Sequence[np.ndarray]) -> None:
        self._random, self._plain, self._photos = random, plain, photos
        self._grey = random.uniform(0.1, 0.8)  # share of colourless materials, which are hard to tell apart

    def draw(self, zoom: float = 1.0) -> Material:
        """A new material. A ``zoom`` above 1 gives the coarser texture of a small thing."""
        random = self._random
        saturation = random.uniform(0, 0.15) if random.random() < self._grey else random.uniform(0.3, 1)
        colour = colorsys.hsv_to_rgb(random.random(), saturation, random.uniform(0.2, 1))
        specular = random.uniform(0, 0.8) ** 2
        if random.random() < self._plain:
            return Material(colour, None, specular)
        if self._photos and random.random() < 0.6:
            return Material((1, 1, 1), self._photo(zoom), specular / 2)
        contrast = log_uniform(random, 0.02, 0.35)
        image = 255 * np.multiply(colour, 0.85) * (1 + contrast * self._pattern(zoom)[..., None])
        return Material((1, 1, 1), image.clip(0, 255).astype(np.uint8), specular)

    def _photo(self, zoom: float) -> np.ndarray:
        photo = self._photos[self._random.integers(len(self._photos))]
        side = round(min(photo.shape[:2]) * self._random.uniform(0.5, 1) / zoom)
        top, left = (self._random.integers(length - side + 1) for length in photo.shape[:2])
        crop = photo[top : top + side, left : left + side, self._random.permutation(3)]
        return cv2.resize(np.ascontiguousarray(crop), (TEXELS, TEXELS), interpolation=cv2.INTER_CUBIC)

    def _pattern(self, zoom: float) -> np.ndarray:
        """Clouds, wood grain or tiles, with a standard deviation of about 1."""
        random, kind = self._random, self._random.choice(["clouds", "grain", "tiles"], p=[0.5, 0.3, 0.2])
        cells = max(2, round(log_uniform(random, 6, 48) / zoom))
        octaves = [(count, 2 + count // 12 if kind == "grain" else count) for count in (cells, 2 * cells, 4 * cells)]
        noises = [cv2.resize(random.normal(size=of), (TEXELS, TEXELS), interpolation=cv2.INTER_CUBIC) for of in octaves]
        noise = np.sum(noises, axis=0) / np.sqrt(len(octaves))
        if kind != "tiles":
            return noise
        tile = np.arange(TEXELS) * cells // TEXELS
        return 2.0 * ((tile[:, None] + tile) % 2) - 1 + 0.2 * noise


def log_uniform(random: np.random.Generator, low: float, high: float) -> float:
    """A number whose logarithm is uniform."""
    return float(np.exp(random.uniform(np.log(low), np.log(high))))


def wander(random: np.random.Generator, times: np.ndarray, period: float, dimensions: int = 3) -> np.ndarray:
    """A smooth random path [T, dimensions] with a deviation of about 1, which changes its course once per period."""
    knots = period * np.arange(-1, times.max() / period + 3)
    return np.asarray(CubicSpline(knots, random.normal(size=(len(knots), dimensions)))(times))


def with_pauses(random: np.random.Generator, times: np.ndarray) -> np.ndarray:
    """A clock [T] that runs unevenly, and may stand still for a while."""
    rate = (random.uniform(0.2, 1.5) + wander(random, times, random.uniform(6, 20), 1)[:, 0]).clip(0, 1.5)
    return np.cumsum(rate * np.diff(times, prepend=times[0]))


def about_z(angle: np.ndarray | float) -> Rotation:
    """Turns about the vertical axis, in radians."""
    return Rotation.from_rotvec(np.multiply.outer(angle, [0, 0, 1]))


def link(start: np.ndarray, end: np.ndarray, axis: np.ndarray, shapes: list[Shape]) -> Part:
    """A part midway between two joints [T, 3], with its z along them and its x as near to ``axis`` as can be."""
    z = unit(end - start)
    y = unit(np.cross(z, axis))
    return Part(shapes, (start + end) / 2, Rotation.from_matrix(np.stack([np.cross(y, z), y, z], -1)))


def unit(vectors: np.ndarray) -> np.ndarray:
    """Vectors [..., 3] of length 1."""
    return np.asarray(vectors / np.linalg.norm(vectors, axis=-1, keepdims=True))


def thing(random: np.random.Generator, materials: Materials, size: float) -> list[Shape]:
    """The shapes of a block, can, ball, stone or tool, which reach about ``size`` from its centre."""
    kind = random.choice(["box", "cylinder", "ellipsoid", "mesh", "tool"])
    sides, material = size * random.uniform(0.5, 1.3, 3), materials.draw(3)
    if kind == "mesh":
        return [Shape(kind, sides, material, vertices=1.2 * sides * unit(random.normal(size=(14, 3))))]
    if kind == "tool":
        handle = Shape("box", (2.5 * size, *(size * random.uniform(0.1, 0.4, 2))), material)
        return [handle, Shape(random.choice(["box", "ellipsoid"]), 0.8 * sides, materials.draw(3), (2.3 * size, 0, 0))]
    label = Shape("box", sides * (0.5, 1.02, 0.4), materials.draw(4))
    return [Shape(kind, sides, material), *([label] if random.random() < 0.3 else [])]
