"""Augmentations that change tracks: erased patches, time reversal, random scaling and cropping, and flips.

Frames are lists of uint8 [H, W, 3]. Resizing keeps the frame's corners in place, so an index position x becomes
(x + 0.5) * W' / W - 0.5. ``compat`` restores the published code's x * W' / W, and its flips about W / 2 instead of
(W - 1) / 2.
"""

from __future__ import annotations

from collections.abc import Sequence

import cv2
import numpy as np

from everypoint.data.video.decoding.pixels import resize_frame
from everypoint.geometry import index_to_raster, raster_to_index
from everypoint.pips_training.data.sampling import Trajectories

ERASED = (20, 300)  # sides of an erased rectangle in pixels, without the upper bound
MARGIN = 16  # pixels by which a frame must be larger than its crop
PAD = 64  # black pixels per side, without the upper bound
SCALES = (0.25, 1.5)
SCALE_LIMITS = (0.2, 2.0)
SCALE_STEP = 0.1
DRIFT = 20  # pixels per frame that the crop may move

Frames = list[np.ndarray]


def erase(frames: Sequence[np.ndarray], tracks: Trajectories, rng: np.random.Generator) -> tuple[Frames, Trajectories]:
    """Fill 1 to 10 rectangles in one frame of five (never the first) with their mean colour, and hide points inside."""
    frames, seen = list(frames), tracks.seen.copy()
    height, width = frames[0].shape[:2]
    for s in range(1, len(frames)):
        if rng.random() >= 0.2:
            continue
        frames[s] = frames[s].copy()
        for _ in range(rng.integers(1, 11)):
            middle = rng.integers([width, height])
            half = rng.integers(*ERASED, size=2) // 2
            x0, y0 = np.maximum(middle - half, 0)
            x1, y1 = np.minimum(middle + half, [width, height])
            part = frames[s][y0:y1, x0:x1]
            part[:] = np.rint(part.mean(axis=(0, 1)))
            x, y = tracks.xy[s].T
            seen[s] &= ~((x >= x0 - 0.5) & (x < x1 - 0.5) & (y >= y0 - 0.5) & (y < y1 - 0.5))
    return frames, tracks._replace(seen=seen)


def reverse(frames: Sequence[np.ndarray], tracks: Trajectories, *, compat: bool = False) -> tuple[Frames, Trajectories]:
    """Reverse the clip. With ``compat``, the validity of positions is not reversed, as published."""
    known = tracks.known if compat else tracks.known[::-1]
    return list(frames[::-1]), Trajectories(tracks.xy[::-1], tracks.seen[::-1], known)


def flip(frames: Sequence[np.ndarray], xy: np.ndarray, axis: int, *, compat: bool = False) -> tuple[Frames, np.ndarray]:
    """Mirror frames and positions along x (``axis`` 0) or y (1)."""
    length = frames[0].shape[1 - axis]
    xy = xy.copy()
    xy[..., axis] = (length if compat else length - 1) - xy[..., axis]
    return [np.ascontiguousarray(frame[:, ::-1] if axis == 0 else frame[::-1]) for frame in frames], xy


def resize(
    frame: np.ndarray, xy: np.ndarray, size: tuple[int, int], *, compat: bool = False
) -> tuple[np.ndarray, np.ndarray]:
    """Resize one frame and its points [N, 2] to ``size`` (H, W)."""
    scale = np.array([size[1] / frame.shape[1], size[0] / frame.shape[0]])
    moved = xy * scale if compat else raster_to_index(index_to_raster(xy) * scale)
    return resize_frame(frame, size), moved.astype(np.float32)


def plain_crop(
    frames: Sequence[np.ndarray], tracks: Trajectories, size: tuple[int, int], rng: np.random.Generator, *, compat: bool
) -> tuple[Frames, Trajectories]:
    """Crop a fixed random window of ``size`` in half of the cases, otherwise resize the whole frame.

    Frames smaller than ``size`` are always resized.
    """
    height, width = frames[0].shape[:2]
    if rng.random() < 0.5 and height >= size[0] and width >= size[1]:
        y0, x0 = (int(rng.integers(whole - part + 1)) for whole, part in zip((height, width), size, strict=True))
        cropped = [np.ascontiguousarray(frame[y0 : y0 + size[0], x0 : x0 + size[1]]) for frame in frames]
        return cropped, tracks._replace(xy=tracks.xy - np.float32([x0, y0]))
    done = [resize(frame, xy, size, compat=compat) for frame, xy in zip(frames, tracks.xy, strict=True)]
    return [frame for frame, _ in done], tracks._replace(xy=np.stack([xy for _, xy in done]))


def walk(
    frames: Sequence[np.ndarray],
    tracks: Trajectories,
    size: tuple[int, int],
    resized: tuple[int, int],
    rng: np.random.Generator,
    *,
    compat: bool = False,
) -> tuple[Frames, Trajectories]:
    """Imitate a hand-held camera: resize, pad, scale by a random walk, crop by a drifting window, and maybe mirror.

    Args:
        frames: all of the same size.
        tracks: the window starts around the mean of those that are visible in the first frame.
        size: (H, W) of the result.
        resized: (H, W) before padding, at least ``MARGIN`` more than ``size``.
        rng: source of the random draws. Their number does not depend on the frames.
        compat: compute positions as published.
    """
    S, source = len(frames), frames[0].shape[:2]
    left, right, top, bottom = rng.integers(0, PAD, size=4)
    border = np.array([left, top])
    padded_size = np.array([resized[1], resized[0]]) + border + [right, bottom]
    scales, drifts = scale_walk(S, rng), drift_walk(S, rng)
    sides = np.maximum((padded_size * scales).astype(int), np.array(size[::-1]) + MARGIN)  # [S, 2] (width, height)
    first = np.array([resized[1] / source[1], resized[0] / source[0]])
    out: Frames = []
    xy = np.empty_like(tracks.xy, dtype=np.float32)
    corner = np.zeros(2, int)
    for s in range(S):
        second = sides[s] / padded_size
        shift = border * second
        points = raster_to_index(index_to_raster(tracks.xy[s]) * (first * second) + shift)
        if s == 0:
            corner = _first_corner(points[tracks.seen[0]], size)
        corner = np.clip(corner + drifts[s], 0, sides[s] - np.array(size[::-1]))
        out.append(_warped(frames[s], first * second, shift - corner, size))
        if compat:  # both resizes as x * W' / W
            points = (tracks.xy[s] * first + border) * second
        xy[s] = points - corner
    for axis in (0, 1):
        if rng.random() < 0.5:
            out, xy = flip(out, xy, axis, compat=compat)
    return out, tracks._replace(xy=xy)


def _warped(frame: np.ndarray, scale: np.ndarray, shift: np.ndarray, size: tuple[int, int]) -> np.ndarray:
    """Apply the raster transform (x, y) -> (x, y) * scale + shift and crop to ``size`` (H, W). The rest is black.

    This combines two resizes, padding and cropping. The frame is interpolated only once, after averaging if it shrinks,
    and only the crop is computed.
    """
    height, width = frame.shape[:2]
    small = np.maximum(np.minimum(np.rint(scale * [width, height]), [width, height]).astype(int), 1)
    frame = resize_frame(frame, (int(small[1]), int(small[0])))
    rest = scale * [width, height] / small
    matrix = np.array([[rest[0], 0, rest[0] / 2 - 0.5 + shift[0]], [0, rest[1], rest[1] / 2 - 0.5 + shift[1]]])
    return cv2.warpAffine(frame, matrix, (size[1], size[0]), flags=cv2.INTER_LINEAR, borderMode=cv2.BORDER_CONSTANT)


def scale_walk(S: int, rng: np.random.Generator) -> np.ndarray:
    """Scales (x, y) of every frame, float64 [S, 2].

    Both axes start with the same scale from U(0.25, 1.5). Then each axis changes by a smoothed random step, and both
    move halfway to their mean, so that frames are never stretched for long.
    """
    scales = np.empty((S, 2))
    scales[0] = rng.uniform(*SCALES)
    step = np.zeros(2)
    for s in range(1, S):
        step = 0.9 * step + 0.1 * rng.uniform(-SCALE_STEP, SCALE_STEP, size=2)
        moved = scales[s - 1] + step
        scales[s] = np.clip((moved + moved.mean()) / 2, *SCALE_LIMITS)
    return scales


def drift_walk(S: int, rng: np.random.Generator) -> np.ndarray:
    """Movement (x, y) of the window before each frame in whole pixels, int64 [S, 2]; zero for the first frame."""
    drifts = np.zeros((S, 2), np.int64)
    for s in range(1, S):
        if s == 1:
            drifts[s] = rng.integers(-DRIFT, DRIFT, size=2)
        else:
            drifts[s] = (0.8 * drifts[s - 1] + 0.2 * rng.integers(-DRIFT, DRIFT + 1, size=2)).astype(int)
    return drifts


def _first_corner(points: np.ndarray, size: tuple[int, int]) -> np.ndarray:
    """Upper left corner (x, y) of a window around the mean of the points."""
    half = np.array([size[1] // 2, size[0] // 2])
    return (points.mean(axis=0) if len(points) else half).astype(int) - half
