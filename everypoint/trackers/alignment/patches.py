"""Patches that belong to a point's own surface, aligned with other frames to a small fraction of a pixel.

A pixel counts by how much its colour is like the point's, so a patch on a cable ignores the wall behind it. Pixels that
do not fit after the alignment count less again: they show another surface, or something covers them.

The alignment is inverse compositional (Baker and Matthews, 2004). A *warp* [2, 3] maps an offset (x, y, 1) in the patch
to an index position in a frame; its last column is the point. Points never change each other's results.
"""

import functools
import math
from typing import NamedTuple

import numpy as np

from everypoint.base.numerics import bilinear

# Colours are luma and two differences of colours, in levels of 255.
COLOURS = np.array([[0.299, 0.587, 0.114], [0.75, -0.6285, -0.1215], [-0.2535, -0.4965, 0.75]], np.float32)
_SURFACE = np.array([0.35, 1, 1], np.float32) ** 2  # luma says less about the surface, since shading changes it
WIDE = 20.0, 0.8  # standard deviations of the weights of an alignment: in colour, and in radii from the point
CORE = 12.0, 0.7  # likewise, of the weights by which its result is judged
OTHERS = 0.02  # weight of other colours: the outline of a plain thing is all that places it
NOISE = 2.0  # levels by which a pixel may always differ
OUTLIER = 2.0  # times the typical difference, at which a pixel's weight is a quarter
PLAIN = 4.0  # levels that are added to every contrast, so that noise on a plain surface is no misfit
STIFFNESS = 0.3  # resists changes of shape where the patch has little texture
STEPS = 12  # of an alignment at most. It ends sooner ...
SETTLED = 0.04  # ... if a step moves the patch by fewer pixels,
HOPE = 3.0  # ... or if its misfit times the number of steps is larger


class Patches(NamedTuple):
    """Square patches of P pixels around N points, all float32."""

    colours: np.ndarray  # [N, 3, P]
    changes: np.ndarray  # [N, 8, P]: what the six numbers of a warp, brightness and contrast do to the luma
    weight: np.ndarray  # [N, P], in the alignment
    core: np.ndarray  # [N, P], in the judgement; sums to 1
    contrast: np.ndarray  # [N], standard deviation of the core's colours

    @property
    def radius(self) -> int:
        """Pixels on each side of the point."""
        return math.isqrt(self.core.shape[1]) // 2

    def of(self, rows: np.ndarray) -> Patches:
        """Copies of some."""
        return Patches(*(array[rows] for array in self))

    def put(self, rows: np.ndarray, others: Patches) -> None:
        """Replace some."""
        for mine, theirs in zip(self, others, strict=True):
            mine[rows] = theirs

    def correlation(self, colours: np.ndarray) -> np.ndarray:
        """The weighted correlation [N] of the luma with that of colours [N, 3, P]."""
        weight = self.weight / self.weight.sum(1, keepdims=True)
        own, other = (of[:, 0] - np.vecdot(of[:, 0], weight)[:, None] for of in (self.colours, colours))
        variances = np.vecdot(own * own, weight) * np.vecdot(other * other, weight)
        return np.vecdot(own * other, weight) / np.sqrt(variances + 1e-6)

    def misfit(self, colours: np.ndarray) -> np.ndarray:
        """The typical difference [N] from colours [N, 3, P], relative to the contrast: 0 is equal, 1 is unrelated."""
        return _typical(_squared(colours - self.colours), self.core) / (self.contrast + PLAIN)


class Aligned(NamedTuple):
    """Where N patches lie in a frame."""

    warp: np.ndarray  # [N, 2, 3]
    colours: np.ndarray  # [N, 3, P], of the frame there
    misfit: np.ndarray  # [N], see Patches.misfit
    relit: np.ndarray  # [N], the same without what a change of the light explains
    fits: np.ndarray  # [N, P], 0..1, how well each pixel does
    deviation: np.ndarray  # [N], standard deviation of the place, in pixels of the patch, if the misfit were noise

    @property
    def xy(self) -> np.ndarray:
        """The points [N, 2]."""
        return self.warp[..., 2]


def warps(xy: np.ndarray, shape: np.ndarray | None = None) -> np.ndarray:
    """Warps float32 [..., 2, 3] to points [..., 2], with the shapes [..., 2, 2] or without any change of shape."""
    warp = np.empty((*xy.shape, 3), np.float32)
    warp[..., :2], warp[..., 2] = np.eye(2) if shape is None else shape, xy
    return warp


def turned(shape: np.ndarray, by: np.ndarray | float) -> np.ndarray:
    """Shapes [n, 2, 2] turned by angles in radians."""
    cos, sin = np.cos(by), np.sin(by)
    return np.moveaxis(np.array([[cos, -sin], [sin, cos]], np.float32), (0, 1), (-2, -1)) @ shape


def angle(before: np.ndarray, after: np.ndarray) -> np.ndarray:
    """The turn [n] in radians that brings shapes [n, 2, 2] nearest to others."""
    (a, b), (c, d) = (after @ before.swapaxes(1, 2)).transpose(1, 2, 0)
    return np.arctan2(c - b, a + d)


def cut(image: np.ndarray, warp: np.ndarray, radius: int, kept: np.ndarray | None = None) -> Patches:
    """The patches at warps [N, 2, 3] of a frame uint8 [H, W, 3], or of an earlier one whose windows were ``kept``."""
    count, (x, y) = len(warp), grid(radius)[:2] / radius
    wider = _colours(windows(image, warp, radius) if kept is None else kept).reshape(count, 3, 2 * radius + 3, -1)
    right = (wider[:, 0, 1:-1, 2:] - wider[:, 0, 1:-1, :-2]).reshape(count, -1) / 2
    down = (wider[:, 0, 2:, 1:-1] - wider[:, 0, :-2, 1:-1]).reshape(count, -1) / 2
    colours, away = wider[..., 1:-1, 1:-1].reshape(count, 3, -1), x * x + y * y
    own = colours[..., away * radius**2 < 1.5].mean(-1, keepdims=True)
    unlike, shown = np.vecmat(_SURFACE, (colours - own) ** 2), inside(image, warp, radius)
    weight = (_bell(unlike, WIDE[0]) + OTHERS) * _bell(away, WIDE[1]) * shown
    core = _bell(unlike, CORE[0]) * _bell(away, CORE[1]) * shown
    core /= core.sum(1, keepdims=True)
    varies = colours - np.matvec(colours, core)[..., None]
    changes = [right * x, right * y, right, down * x, down * y, down, np.ones_like(down), varies[:, 0] / 20]
    return Patches(colours, np.stack(changes, 1), weight, core, np.sqrt(np.vecdot(_squared(varies), core)))


def sample(image: np.ndarray, warp: np.ndarray, radius: int) -> np.ndarray:
    """The colours [N, 3, P] of a frame at warps [N, 2, 3]."""
    return _colours(pixels(image, warp, radius))


def windows(image: np.ndarray, warp: np.ndarray, radius: int) -> np.ndarray:
    """All that :func:`cut` reads of a frame, in a fifteenth of the memory of the patches."""
    return pixels(image, warp, radius + 1)


def pixels(image: np.ndarray, warp: np.ndarray, radius: int) -> np.ndarray:
    """The values uint8 [N, P] or [N, P, 3] of a frame at warps [N, 2, 3]."""
    return bilinear.read(image, *(warp @ grid(radius)).swapaxes(0, 1))


def _colours(pixels: np.ndarray) -> np.ndarray:
    return COLOURS @ pixels.astype(np.float32).swapaxes(1, 2)


def align(patches: Patches, image: np.ndarray, warp: np.ndarray, stiffness: float = STIFFNESS) -> Aligned:
    """Find patches in a frame, starting about two of their pixels away at most."""
    radius, warp, light = patches.radius, warp.copy(), np.zeros((len(warp), 2), np.float32)
    per_pixel, spread = np.array([radius, radius, 1], np.float32), np.empty(len(warp), np.float32)
    rows, moving = np.arange(len(warp)), patches._replace(weight=patches.weight * inside(image, warp, radius))
    for step in range(1, STEPS + 1):
        luma, typical, fits = _compared(moving, sample(image, warp[rows], radius), light[rows])
        weight = moving.weight * fits
        weight /= weight.sum(1, keepdims=True)
        weighted = moving.changes * weight[:, None]
        inverse = np.linalg.inv(weighted @ moving.changes.swapaxes(1, 2) + np.diag(damping(stiffness)))
        change = np.matvec(inverse, np.matvec(weighted, luma))
        light[rows] += change[:, 6:]
        warp[rows] -= warp[rows, :, :2] @ (change[:, :6].reshape(-1, 2, 3) / per_pixel)
        spread[rows] = np.sqrt(np.abs(inverse[:, 2, 2] + inverse[:, 5, 5]) * np.vecdot(weight, weight))
        goes_on = (np.abs(change[:, :6]).max(1) > SETTLED) & (step * typical < HOPE * (moving.contrast + PLAIN))
        if not goes_on.any():
            break
        if not goes_on.all():
            rows, moving = rows[goes_on], moving.of(goes_on)
    colours = sample(image, warp, radius)
    _, typical, fits = _compared(patches, colours, light)
    deviation = np.maximum(typical, 0.5) * spread  # frames are rounded to whole levels
    return Aligned(warp, colours, patches.misfit(colours), typical / (patches.contrast + PLAIN), fits, deviation)


def damping(stiffness: float) -> np.ndarray:
    """What resists a step of each of the eight numbers of an alignment."""
    return np.array([stiffness, stiffness, 0.02] * 2 + [0.02] * 2, np.float32)


def _compared(patches: Patches, colours: np.ndarray, light: np.ndarray) -> tuple[np.ndarray, np.ndarray, np.ndarray]:
    """How colours differ from patches in another light [N, 2]: in luma [N, P], typically [N], and which fit [N, P]."""
    residual = colours - patches.colours
    residual[:, 0] -= np.vecmat(light, patches.changes[:, 6:])
    squared = _squared(residual)
    typical = _typical(squared, patches.core)
    return residual[:, 0], typical, 1 / (1 + squared / ((OUTLIER * typical[:, None]) ** 2 + NOISE**2)) ** 2


@functools.cache
def grid(radius: int) -> np.ndarray:
    """The offsets (x, y, 1) of a patch's pixels, [3, P]."""
    y, x = np.mgrid[-radius : radius + 1, -radius : radius + 1].reshape(2, -1)
    return np.array([x, y, np.ones_like(x)], np.float32)


def inside(image: np.ndarray, warp: np.ndarray, radius: int) -> np.ndarray:
    """Weights [N, P]: 1 in the frame and nearly 0 outside, so that no sum of them is 0."""
    x, y = (warp @ grid(radius)).swapaxes(0, 1)
    return ((x >= 0) & (y >= 0) & (x <= image.shape[1] - 1) & (y <= image.shape[0] - 1)) + np.float32(1e-4)


def _bell(squared: np.ndarray, deviation: float) -> np.ndarray:
    return np.exp(np.maximum(squared / (-2 * deviation**2), -15))  # smaller numbers would become subnormal, and slow


def _squared(differences: np.ndarray) -> np.ndarray:
    return np.einsum("ncp,ncp->np", differences, differences)


def _typical(squared: np.ndarray, weight: np.ndarray) -> np.ndarray:
    """A mean [N] of distances, given their squares [N, P], in which a few large ones count little."""
    return np.vecdot(np.sqrt(np.sqrt(squared)), weight) ** 2
