"""Pictures that bend, turn, change their light and cover each other, with the exact tracks of their points."""

from collections.abc import Sequence
from dataclasses import dataclass

import cv2
import numpy as np
from scipy.ndimage import gaussian_filter1d

from everypoint.geometry import index_to_raster, inside_index, inside_mask
from training.live.augment import Video
from training.simulation.parts import log_uniform

POINTS_PER_FRAME = 40  # that start in each of three frames
MAX_BLUR_PX = 5
MAX_LONGITUDE_RAD = 1.35  # on a round thing, beyond which a point has turned away
CANVAS_PX = 384  # side of a square canvas whose pixels are the unit of all sizes


@dataclass(frozen=True)
class Chance:
    """Draws the pictures and motions of a video with so many ``frames`` of ``size`` (H, W)."""

    random: np.random.Generator
    frames: int
    photos: Sequence[np.ndarray]
    size: tuple[int, int] = (CANVAS_PX, CANVAS_PX)

    @property
    def sides(self) -> np.ndarray:
        """Width and height."""
        return np.array(self.size[::-1])

    @property
    def unit(self) -> float:
        """The factor of all sizes on this canvas."""
        return float(np.sqrt(self.sides.prod())) / CANVAS_PX

    def between(self, low: float, high: float) -> float:
        """A log-uniform number."""
        return log_uniform(self.random, low, high)

    def happens(self, probability: float) -> bool:
        """True with this probability."""
        return self.random.random() < probability

    def noise(self, period: float, *shape: int) -> np.ndarray:
        """Smooth noise [T, *shape] with a deviation of 1, which changes within about ``period`` frames."""
        white = self.random.normal(size=(self.frames + 120, *shape))
        return gaussian_filter1d(white, period, axis=0)[60:-60] * np.sqrt(2 * np.sqrt(np.pi) * period)

    def pose(self, amount: float, period: float) -> np.ndarray:
        """Matrices [T, 2, 2] that zoom, turn and foreshorten."""
        scale = np.exp(amount * (0.24 * self.noise(max(period, 12), 1, 1) + 0.17 * self.noise(period, 1, 2)))
        return rotations(0.25 * amount * self.noise(period)) * scale

    def picture(self, width: float, height: float, kind: str) -> np.ndarray:
        """A picture uint8 [H, W, 4] of a wall, a body, a limb or foliage. Some have no texture, or a repeated one."""
        random, sides = self.random, (max(int(width), 4), max(int(height), 4))
        part = self._pattern(sides) if self.happens(0.12) else self._crop(sides)
        mean = np.float32(cv2.mean(part)[:3])
        colour = mean if self.happens(0.6) else np.float32(random.uniform(20, 235) + random.normal(0, 40, 3))
        contrast = self.between(0.05, 0.4) if self.happens(0.15) else random.uniform(0.7, 1.4)
        colours = cv2.transform(part, np.column_stack([contrast * np.eye(3), colour - contrast * mean]))
        if kind == "wall":
            return cv2.cvtColor(colours, cv2.COLOR_RGB2RGBA)
        down = np.linspace(-1, 1, sides[1])[:, None] ** (3 if kind == "limb" else 1)
        radius = np.hypot(down, np.linspace(-1, 1, sides[0]))
        bumps = random.normal(size=(16, 16) if kind == "foliage" else (4, 4))
        bumps = cv2.resize(bumps, sides, interpolation=cv2.INTER_CUBIC)
        inside = np.minimum(bumps - 0.3, 1 - radius) if kind == "foliage" else 0.9 - radius + 0.15 * bumps
        return np.dstack([colours, (255 * (inside * min(sides) / 2 + 0.5).clip(0, 1)).astype(np.uint8)])

    def _crop(self, sides: tuple[int, int]) -> np.ndarray:
        photo = self.photos[self.random.integers(len(self.photos))]
        crop = np.minimum(np.multiply(sides, self.between(0.7, 3) / self.unit) + 1, photo.shape[1::-1]).astype(int)
        left, top = (self.random.beta(3, 3, 2) * (photo.shape[1::-1] - crop)).astype(int)
        part = photo[top : top + crop[1], left : left + crop[0]]
        return cv2.resize(part, sides, interpolation=cv2.INTER_AREA if crop[0] > sides[0] else cv2.INTER_CUBIC)

    def _pattern(self, sides: tuple[int, int]) -> np.ndarray:
        """Tiles or a chessboard, with a trace of a photograph."""
        side = round(self.unit * self.between(14, 70))
        tile = self._crop((side, side))
        if self.happens(0.4):
            is_second_half = np.arange(side) >= side / 2
            tile[:] = np.where(is_second_half[:, None] ^ is_second_half, *self.random.uniform(0, 255, 2))[..., None]
        tiles = np.tile(tile, (sides[1] // side + 1, sides[0] // side + 1, 1))[: sides[1], : sides[0]]
        trace = self.between(0.03, 0.5)
        return cv2.addWeighted(tiles, 1 - trace, self._crop(sides), trace, 0)


class Layer:
    """A picture that two wavy shears ``bend``, so that the map has an exact inverse, and that affine maps place.

    Three attributes may be set afterwards. ``turn`` [T] wraps the colours around a cylinder that turns by these angles
    within the outline. ``tilt`` [T, 2] adds perspective about the canvas's middle. ``becomes`` is a second picture
    of the same size and its shares [T] of the pattern, as angles.
    """

    def __init__(self, chance: Chance, picture: np.ndarray, linear: np.ndarray, shift: np.ndarray, bend: float) -> None:
        self.picture, self.linear, self.shift = picture, linear, shift
        self.sides = np.array(picture.shape[1::-1])
        self.turn: np.ndarray | None = None
        self.tilt: np.ndarray | None = None
        self.becomes: tuple[np.ndarray, np.ndarray] | None = None
        self._middle = (chance.sides / 2).tolist()
        self._frequency = chance.random.uniform(3, 9, 2) / self.sides.max()
        self._amplitude = bend * chance.noise(chance.between(2, 9), 2) / self._frequency
        self._phase = chance.random.uniform(0, 7, 2) + chance.noise(7, 2)
        self._lights = [np.exp(chance.noise(5, 6, 6) * chance.between(0.01, 0.2)).astype(np.float32)]

    def crease(self, chance: Chance, strength: float) -> None:
        """Add small shadows and highlights that come and go, as on clothes, faces and fur."""
        cells = (self.sides[::-1] / (chance.unit * chance.random.uniform(5, 16, 2))).astype(int).clip(2, 60)
        self._lights.append(np.exp(strength * chance.noise(chance.between(2, 12), *cells)).astype(np.float32))

    def forward(self, points: np.ndarray) -> tuple[np.ndarray, np.ndarray]:
        """Where points [N, 2] of the picture are on the canvas, [T, N, 2], and whether they face the camera [T, N]."""
        u, v = np.broadcast_to(points - self.sides / 2, (len(self.shift), *points.shape)).transpose(2, 0, 1)
        longitude = np.zeros_like(u)
        if self.turn is not None:
            longitude = u / (self.sides[0] / 2) + self.turn[:, None]
            u = np.sin(longitude) * self.sides[0] / 2
        return self.placed(u, v), np.abs(longitude) < MAX_LONGITUDE_RAD

    def placed(self, u: np.ndarray, v: np.ndarray) -> np.ndarray:
        """The points [T, N, 2] on the canvas of offsets [N] or [T, N] from the middle of the outline."""
        u = u + self._amplitude[:, :1] * np.sin(self._frequency[0] * v + self._phase[:, :1])
        v = v + self._amplitude[:, 1:] * np.sin(self._frequency[1] * u + self._phase[:, 1:])
        xy = np.stack([u, v], -1) @ self.linear.swapaxes(1, 2) + self.shift[:, None]
        if self.tilt is None:
            return xy
        return self._middle + (xy - self._middle) / (1 + (xy - self._middle) @ self.tilt[..., None]).clip(0.05)

    def backward(self, t: int, x: np.ndarray, y: np.ndarray) -> tuple[np.ndarray, np.ndarray, np.ndarray]:
        """What points of the canvas show in frame t: the column and row of the colours, and the column of alpha."""
        if self.tilt is not None:
            (across, down), (x0, y0) = self.tilt[t].tolist(), self._middle
            depth = 1 - across * (x - x0) - down * (y - y0)
            x, y = x0 + (x - x0) / depth, y0 + (y - y0) / depth
        (a, b), (c, d) = np.linalg.inv(self.linear[t]).tolist()
        x, y = x - float(self.shift[t, 0]), y - float(self.shift[t, 1])
        u = a * x + b * y
        v = c * x + d * y - self._shear(t, 1, u)
        u, (radius, half_height) = u - self._shear(t, 0, v), (self.sides / 2).tolist()
        turned = u if self.turn is None else radius * (np.arcsin((u / radius).clip(-1, 1)) - float(self.turn[t]))
        return turned + radius, v + half_height, u + radius

    def draw(self, canvas: np.ndarray, owners: np.ndarray, number: int, shutter: float) -> None:
        """Paint all frames, and write its ``number`` into ``owners`` [T, H, W]. Layer 0 is endless."""
        grid = self.placed(*((np.indices((7, 7)).reshape(2, -1).T / 6 - 0.5) * self.sides).T)
        margin = 8 if number else np.inf
        boxes = np.hstack([grid.min(1) - margin, grid.max(1) + margin]).clip(0, 2 * owners.shape[:0:-1]).astype(int)
        smears = (shutter * np.gradient(self.shift, axis=0) / 2).clip(-MAX_BLUR_PX, MAX_BLUR_PX)
        outline = self.picture[..., 3] / np.float32(255)
        for t, (left, top, right, bottom) in enumerate(boxes):
            if min(right - left, bottom - top) < 2:
                continue
            x, y = np.arange(left, right, dtype=np.float32), np.arange(top, bottom, dtype=np.float32)
            (u, v, outline_u), box = self.backward(t, x, y[:, None]), np.s_[t, top:bottom, left:right]
            part = cv2.remap(self._picture_at(t), u, v, cv2.INTER_LINEAR, borderMode=cv2.BORDER_REFLECT)
            lit = smeared(self._lit(t, cv2.cvtColor(part, cv2.COLOR_RGBA2RGB)), smears[t])
            if number:
                alpha = cv2.remap(outline, outline_u, v, cv2.INTER_LINEAR)
                owners[box][alpha > 0.5] = number
                alpha = smeared(alpha, smears[t])
                lit = cv2.blendLinear(lit, canvas[box], alpha, 1 - alpha)
            canvas[box] = lit

    def _picture_at(self, t: int) -> np.ndarray:
        if self.becomes is None:
            return self.picture
        other, angles = self.becomes
        own, new = float(np.cos(angles[t])), float(np.sin(angles[t]))  # these keep the contrast
        return cv2.addWeighted(self.picture, own, other, new, 115 * (1 - own - new))

    def _lit(self, t: int, colours: np.ndarray) -> np.ndarray:
        gains = [cv2.resize(light[t], colours.shape[1::-1], interpolation=cv2.INTER_CUBIC) for light in self._lights]
        return cv2.multiply(colours, cv2.merge([np.prod(gains, 0)] * 3), dtype=cv2.CV_8U)

    def _shear(self, t: int, axis: int, other: np.ndarray) -> np.ndarray:
        wave = np.sin(float(self._frequency[axis]) * other + float(self._phase[t, axis]))
        return float(self._amplitude[t, axis]) * wave


def smeared(image: np.ndarray, half_step: np.ndarray) -> np.ndarray:
    """An image with the motion blur of a path from ``-half_step`` to ``half_step`` [2]."""
    if not (reach := round(abs(half_step).max())):
        return image
    kernel = np.zeros((2 * reach + 1, 2 * reach + 1), np.float32)
    x, y = np.rint(np.linspace(-half_step, half_step, 8 * reach)).astype(int).T + reach
    np.add.at(kernel, (y, x), 1 / len(x))
    return cv2.filter2D(image, -1, kernel)


def rotations(angles: np.ndarray) -> np.ndarray:
    """The matrices [T, 2, 2] of angles [T]."""
    return np.stack([np.cos(angles), -np.sin(angles), np.sin(angles), np.cos(angles)], -1).reshape(-1, 2, 2)


def composed(chance: Chance, back: Layer | Video, front: Sequence[Layer]) -> Video:
    """Layers, from back to front, before an endless layer or a video. The tracks are in random order."""
    owners, shutter = np.zeros((chance.frames, *chance.size), np.uint8), chance.random.uniform(0, 0.7)
    layers = dict(enumerate(front, 1)) if isinstance(back, Video) else dict(enumerate([back, *front]))
    canvas = back.frames.copy() if isinstance(back, Video) else np.zeros((*owners.shape, 3), np.uint8)
    for number, layer in layers.items():
        layer.draw(canvas, owners, number, shutter)
    tracks = [of for t in (0, chance.frames // 2, -1) for of in _tracks(layers, owners, t, chance.random)]
    if isinstance(back, Video):
        is_covered = [inside_mask(xy, owner > 0, chance.size) for xy, owner in zip(back.xy, owners, strict=True)]
        tracks.append((back.xy, back.visible & ~np.array(is_covered)))
    xy, visible = map(np.hstack, zip(*tracks, strict=True))
    order = chance.random.permutation(np.flatnonzero(visible.any(0)))
    return Video(canvas, xy[:, order], visible[:, order])


def _tracks(
    layers: dict[int, Layer], owners: np.ndarray, t: int, random: np.random.Generator
) -> list[tuple[np.ndarray, np.ndarray]]:
    """Per layer, the raster points [T, N, 2] that start in frame t, and their visibility. Small layers get more."""
    is_inner = cv2.morphologyEx(owners[t], cv2.MORPH_GRADIENT, np.ones((3, 3))) == 0
    weight = (((np.bincount(owners[t].ravel()) + 50.0) ** -0.6)[owners[t]] * is_inner).ravel()
    y, x = np.divmod(random.choice(len(weight), POINTS_PER_FRAME, p=weight / weight.sum()), owners.shape[2])
    tracks, (height, width) = [], owners.shape[1:]
    for number in sorted(layers.keys() & set(owners[t, y, x].tolist())):
        layer, own = layers[number], owners[t, y, x] == number
        xy, faces = layer.forward(np.column_stack(layer.backward(t, x[own], y[own])[:2]))
        column, row = np.moveaxis(np.rint(xy).clip(0, (width - 1, height - 1)).astype(int), -1, 0)
        is_on_top = owners[np.arange(len(xy))[:, None], row, column] == number
        tracks.append((index_to_raster(xy), inside_index(xy, height, width) & faces & is_on_top))
    return tracks
