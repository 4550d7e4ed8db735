"""Backward warps that apply to images of any size, and a filter that lays soft values along an image's edges."""

from __future__ import annotations

from typing import NamedTuple

import cv2
import numpy as np

from everypoint.config.flow import Dis
from everypoint.flow.dis import DisSession

RADIUS, SPACING = 6, 2  # px of the filter's window, and between its samples
COLOUR = 12.0  # standard deviation of the colours that it mixes, of 255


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
    way = cv2.INTER_AREA if 2 * size[0] <= len(image) else cv2.INTER_LINEAR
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


def along_edges(values: np.ndarray, image: np.ndarray) -> np.ndarray:
    """A joint bilateral filter of values float32 [H, W, K] in 0..1, guided by the colours [H, W, 3]."""
    spread = cv2.morphologyEx(values, cv2.MORPH_GRADIENT, np.ones((RADIUS + 1, RADIUS + 1))).reshape(values.shape)
    y, x = np.nonzero(spread.max(-1) > 0.1)  # elsewhere it would change little
    (height, width), colours = image.shape[:2], image.reshape(-1, 3).astype(np.float32)
    own, flat = colours[y * width + x], values.reshape(len(colours), -1)
    total, weights = np.zeros((len(y), flat.shape[1]), np.float32), np.zeros((len(y), 1), np.float32)
    for down in range(-RADIUS, RADIUS + 1, SPACING):
        for across in range(-RADIUS, RADIUS + 1, SPACING):
            there = (y + down).clip(0, height - 1) * width + (x + across).clip(0, width - 1)
            apart = colours.take(there, 0) - own
            weight = np.exp(np.einsum("nc,nc->n", apart, apart) / (-2 * COLOUR**2))[:, None]
            total += weight * flat.take(there, 0)
            weights += weight
    found = values.copy()
    found[y, x] = total / weights
    return found
