"""Masks of one object, and crops around them. A mask is logits float32 [H, W] that are positive on the object."""

import zlib
from typing import NamedTuple

import cv2
import numpy as np

from everypoint.correspondences.flow.warps import resized

CERTAIN = 6.0  # the largest logit that is kept
MARGIN = 1.5  # sides of a crop over those of the object's box
SQUARE = 0.7  # the shorter side of a crop over the longer, at least
LEAST = 0.2  # its sides over the frame's longer side, at least
CRUMB = 0.25  # area and thickness of a leftover over those of what was removed, at most
SPECK = 0.008  # radius of a leftover that is always one, over the frame's longer side


class View(NamedTuple):
    """A rectangle in a frame of ``frame`` (H, W) pixels."""

    left: int
    top: int
    width: int
    height: int
    frame: tuple[int, ...]

    @classmethod
    def whole(cls, frame: tuple[int, ...]) -> View:
        """All of the frame."""
        return cls(0, 0, frame[1], frame[0], frame)

    @classmethod
    def around(cls, mask: np.ndarray, least: tuple[float, float] = (0, 0)) -> View:
        """The crop for a mask, at least of a width and height. The whole frame for an empty mask."""
        box = np.array(cv2.boundingRect((mask > 0).view(np.uint8)))
        return cls._of_box(box, mask.shape, least) if box[2] else cls.whole(mask.shape)

    @classmethod
    def of_points(cls, points: np.ndarray, frame: tuple[int, ...]) -> View:
        """The crop for rows (x, y, label) in widths and heights of the frame."""
        return cls._of_box(np.array(cv2.boundingRect((points[:, :2] * frame[::-1]).astype(np.int32))), frame, (0, 0))

    @classmethod
    def _of_box(cls, box: np.ndarray, frame: tuple[int, ...], least: tuple[float, float]) -> View:
        limits = np.array(frame[::-1])
        sides = np.maximum(MARGIN * box[2:], max(MARGIN * SQUARE * box[2:].max(), LEAST * limits.max()))
        sides = np.minimum(np.maximum(sides, least), limits).round().astype(int)
        left, top = np.clip(box[:2] + (box[2:] - sides) // 2, 0, limits - sides).tolist()
        return cls(left, top, int(sides[0]), int(sides[1]), frame)

    def cut(self, image: np.ndarray) -> np.ndarray:
        """Crop an image [H, W, ...] to this rectangle, without a copy."""
        return image[self.top : self.top + self.height, self.left : self.left + self.width]

    def paste(self, logits: np.ndarray) -> np.ndarray:
        """The mask of the frame, from logits [h, w] that tile the view."""
        mask = np.full(self.frame, -CERTAIN, np.float32)
        self.cut(mask)[:] = resized(logits, (self.height, self.width)).clip(-CERTAIN, CERTAIN)
        return mask

    def cuts_off(self, logits: np.ndarray) -> bool:
        """Whether logits [h, w] that tile the view reach one of its edges inside the frame."""
        inner = self.left, self.top, self.frame[1] - self.left - self.width, self.frame[0] - self.top - self.height
        edges = logits[:, 1], logits[1], logits[:, -2], logits[-2]
        return any(room and (edge > 0).any() for room, edge in zip(inner, edges, strict=True))

    def within(self, points: np.ndarray) -> np.ndarray:
        """Convert rows (x, y, label) from coordinates normalised by the frame to those normalised by the view."""
        xy = (points[:, :2] * self.frame[::-1] - (self.left, self.top)) / (self.width, self.height)
        return np.column_stack([xy, points[:, 2]])


def logits_of(inside: np.ndarray) -> np.ndarray:
    """Convert coverage [H, W] from 0 to 1, or bools, to logits."""
    return (2 * CERTAIN * inside - CERTAIN).astype(np.float32)


def area_of(mask: np.ndarray) -> int:
    """The number of its pixels."""
    return int(np.count_nonzero(mask > 0))


def disc(radius: float) -> np.ndarray:
    """A kernel for morphology, with a radius of at least one pixel."""
    return cv2.getStructuringElement(cv2.MORPH_ELLIPSE, (2 * max(1, round(radius)) + 1,) * 2)


def with_part(mask: np.ndarray, other: np.ndarray, part: np.ndarray, margin: float, *, adds: bool) -> np.ndarray:
    """Take the union (``adds``) or intersection of two masks, but only within ``margin`` px of ``part``."""
    near = cv2.dilate(part.view(np.uint8), disc(max(margin, 2)))
    return np.where(near, np.maximum(mask, other) if adds else np.minimum(mask, other), mask)


def depth_of(inside: np.ndarray) -> np.ndarray:
    """The distance transform of bool [H, W]: px to the nearest false pixel or to the border."""
    return cv2.distanceTransform(np.pad(inside.view(np.uint8), 1), cv2.DIST_L2, 5)[1:-1, 1:-1]


def without_crumbs(before: np.ndarray, after: np.ndarray) -> np.ndarray:
    """Remove from ``after`` the small, thin components that are left beside the part removed from ``before``."""
    left, speck = after > 0, SPECK * max(after.shape)
    removed = (before > 0) & ~left
    if not removed.any():
        return after
    count, islands, stats, _ = cv2.connectedComponentsWithStats(left.view(np.uint8))
    near = cv2.dilate(removed.view(np.uint8), disc(2 * speck)) > 0
    thick = depth_of(left) > max(speck, CRUMB * depth_of(removed).max())
    crumbs = stats[:, cv2.CC_STAT_AREA] <= max(np.pi * speck**2, CRUMB * area_of(removed))
    crumbs &= np.bincount(islands[near & left].astype(int), minlength=count) > 0
    crumbs[islands[thick]] = False
    return np.where(crumbs[islands.astype(int)], np.float32(-CERTAIN), after)


def overlap(one: np.ndarray, other: np.ndarray) -> float:
    """The intersection over union of two masks; 1 if both are empty."""
    union = np.count_nonzero((one > 0) | (other > 0))
    return np.count_nonzero((one > 0) & (other > 0)) / union if union else 1.0


def packed(mask: np.ndarray) -> bytes:
    """Quantise a mask to 256 levels and compress it. An empty mask gives empty bytes."""
    return (
        zlib.compress(((mask + CERTAIN) * (127.5 / CERTAIN) + 0.499).astype(np.uint8).data) if mask.max() > 0 else b""
    )


def unpacked(data: bytes, size: tuple[int, int]) -> np.ndarray:
    """The mask of ``size`` (H, W) that was :func:`packed`."""
    levels = np.frombuffer(zlib.decompress(data), np.uint8).reshape(size) if data else np.zeros(size, np.uint8)
    return logits_of(levels / np.float32(255))
