"""Backward warps that apply to images of any size, and a filter that lays soft values along an image's edges."""

from typing import NamedTuple

import cv2
import numpy as np

from everypoint.base.numerics.compiled import compiled
from everypoint.config.flow import Dis
from everypoint.correspondences.flow.dis import DisSession

RADIUS, SPACING = 6, 2  # px of the filter's window, and between its samples
COLOUR = 12.0  # standard deviation of the colours that it mixes, of 255
CYCLE, CHANGE = 2.0, 20.0  # the cycle error in cells, and the colour change in levels, that halve the trust


class Warp(NamedTuple):
    """From where cells that tile a frame take their values."""

    shift: np.ndarray  # float32 [h, w, 2], (x, y) in widths and heights of the frame

    @classmethod
    def of(cls, pixels: np.ndarray, size: tuple[int, ...]) -> Warp:
        """From displacements [h, w, 2] in px of a frame of ``size`` (H, W)."""
        return cls((pixels / np.array(size[1::-1])).astype(np.float32))

    def pull(self, image: np.ndarray) -> np.ndarray:
        """The warped image [H, W, ...], bilinear and with its edges extended."""
        places = self._places(image.shape[:2])
        return cv2.remap(image, places, None, cv2.INTER_LINEAR, borderMode=cv2.BORDER_REPLICATE).reshape(image.shape)  # type: ignore[call-overload]

    def pull_ids(self, ids: np.ndarray) -> np.ndarray:
        """The warped ids [H, W], each from the nearest pixel."""
        x, y = np.moveaxis(self._places(ids.shape).round().astype(int), -1, 0)
        return ids[y.clip(0, ids.shape[0] - 1), x.clip(0, ids.shape[1] - 1)]

    def then(self, earlier: Warp) -> Warp:
        """The warp that goes on from this one's places by another."""
        return Warp(self.shift + self.pull(resized(earlier.shift, self.shift.shape[:2])))

    @property
    def inside(self) -> np.ndarray:
        """Whether the cells' places lie in the frame, bool [h, w]."""
        places = self._places(self.shift.shape[:2]) + 0.5
        return ((places >= 0) & (places <= self.shift.shape[1::-1])).all(-1)

    def _places(self, size: tuple[int, ...]) -> np.ndarray:
        places = resized(self.shift * np.array(size[::-1], np.float32), size)
        places[..., 0] += np.arange(size[1], dtype=np.float32)
        places[..., 1] += np.arange(size[0], dtype=np.float32)[:, None]
        return places


def resized(image: np.ndarray, size: tuple[int, ...]) -> np.ndarray:
    """An image [H, W, ...] at another size (h, w): means where it shrinks, and bilinear where it grows."""
    height, width = image.shape[:2]
    way = cv2.INTER_AREA if 2 * size[0] <= height or 2 * size[1] <= width else cv2.INTER_LINEAR
    if way == cv2.INTER_AREA and (size[0] > height or size[1] > width):  # OpenCV takes no means if one side grows
        return resized(resized(image, (min(size[0], height), min(size[1], width))), size)
    if way == cv2.INTER_AREA and image[0, 0].size > 4:  # OpenCV takes the means of four channels at most
        return np.dstack([resized(image[..., k : k + 4], size) for k in range(0, image.shape[2], 4)])
    return cv2.resize(image, size[1::-1], interpolation=way).reshape(*size[:2], *image.shape[2:])


def flows(target: np.ndarray, source: np.ndarray) -> tuple[np.ndarray, np.ndarray]:
    """The flow [H, W, 2] from a frame uint8 [H, W, 3] to another, and the px [H, W] that its way back misses."""
    session = DisSession(np.stack([target, source]), Dis(quality="lean"))
    forth, back = session.flows(0, [1])[0], session.flows(1, [0])[0]
    return forth, np.linalg.norm(forth + Warp.of(forth, forth.shape).pull(back), axis=-1)


def steps(one: np.ndarray, other: np.ndarray) -> list[tuple[Warp, np.ndarray]]:
    """The warp with which each of two frames uint8 [H, W, 3] pulls from the other, and its errors float32 [H, W, 2].

    These are the px that its way back misses, and the levels of colour that change along it.
    """
    images, found = np.stack([one, other]), []
    session = DisSession(images, Dis(quality="lean"))
    both = [session.flows(k, [1 - k])[0] for k in (0, 1)]
    for k, flow in enumerate(both):
        warp = Warp.of(flow, flow.shape)
        cycle = cv2.magnitude(*cv2.split(flow + warp.pull(both[1 - k])))
        change = cv2.absdiff(images[k], warp.pull(images[1 - k])) @ np.full(3, 1 / 3, np.float32)
        found.append((warp, np.dstack([cycle, cv2.blur(change, (3, 3))])))
    return found


def trust_in(errors: np.ndarray) -> np.ndarray:
    """The reliability [h, w], 0 to 1, of flows with these cycle and colour errors [h, w, 2]."""
    return 1e-4 + 1 / (1 + (errors[..., 0] / CYCLE) ** 2) / (1 + (errors[..., 1] / CHANGE) ** 2)


def along_edges(values: np.ndarray, image: np.ndarray) -> np.ndarray:
    """A joint bilateral filter of values float32 [H, W, K] in 0..1, guided by the colours [H, W, 3]."""
    spread = cv2.morphologyEx(values, cv2.MORPH_GRADIENT, np.ones((RADIUS + 1, RADIUS + 1))).reshape(values.shape)
    y, x = np.nonzero(spread.max(-1) > 0.1)  # elsewhere it would change little
    found = np.array(values, np.float32, order="C")
    _filter(
        found.copy(), np.array(image, np.float32, order="C").reshape(*values.shape[:2], 3), y.copy(), x.copy(), found
    )
    return found


@compiled
def _filter(values: np.ndarray, image: np.ndarray, ys: np.ndarray, xs: np.ndarray, out: np.ndarray) -> None:
    sums = np.empty(values.shape[2] + 1, np.float32)
    for n in range(len(ys)):
        y, x = ys[n], xs[n]
        sums[:] = 0
        for down in range(y - RADIUS, y + RADIUS + 1, SPACING):
            for across in range(x - RADIUS, x + RADIUS + 1, SPACING):
                i, j = min(max(down, 0), len(image) - 1), min(max(across, 0), image.shape[1] - 1)
                r, g, b = (
                    image[i, j, 0] - image[y, x, 0],
                    image[i, j, 1] - image[y, x, 1],
                    image[i, j, 2] - image[y, x, 2],
                )
                weight = np.exp((r * r + g * g + b * b) * np.float32(-0.5 / COLOUR**2))
                sums[-1] += weight
                for k in range(values.shape[2]):
                    sums[k] += weight * values[i, j, k]
        for k in range(values.shape[2]):
            out[y, x, k] = sums[k] / sums[-1]
