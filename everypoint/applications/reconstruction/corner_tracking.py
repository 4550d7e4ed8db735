"""Follows corners by pyramidal Lucas-Kanade, and chooses the key frames on which cameras are solved.

Each frame is matched with the last key frame, and becomes one itself once the picture has moved. So tracks neither
drift nor age while the camera rests.
"""

from collections.abc import Container, Iterable
from typing import Any, NamedTuple

import cv2
import numpy as np
from scipy.spatial import KDTree

from everypoint.applications.reconstruction.corners import MAX_TRACK_FRAMES, CornerTracks
from everypoint.geometry import inside_index, length

CORNERS = 500  # per frame, at most
MIN_PIXELS_PER_CORNER = 80  # in a small frame
SPACING = 0.6  # between corners, relative to that of an even grid of so many
MIN_QUALITY = 0.002  # of a corner, relative to the frame's best
DETECT_EVERY = 2  # key frames
DETECT_BELOW = 0.9  # and at once, if less than this share of the corners is left
SEARCH_WINDOW_PX, PYRAMID_LEVELS = 16, 4  # a wide window follows fast and blurred motion
WINDOW_PX = 11  # a narrow one then places the corner
STEPS = cv2.TERM_CRITERIA_COUNT | cv2.TERM_CRITERIA_EPS, 12, 0.02  # the most per level, and the shortest in px
MAX_CYCLE_PX = 0.6  # of the forward-backward error
EXPOSURE_WINDOW_PX = 15  # within which brightness and contrast are normalised
FLAT_LEVELS = 6.0  # a lower contrast is mostly noise, and is amplified less
NORMAL_LEVELS = 48.0  # the contrast after normalisation
NEIGHBOUR_RANKS = 1, 6, 2  # by distance, of the corners whose motion a poor match tries in turn
GOOD_ERROR, MAX_ERROR = 0.3, 0.6  # of a match, relative to the contrast in its window
KEY_MOTION_PX, KEY_MOVED_SHARE = 0.7, 0.45  # in a key frame, this share of the corners has moved so far
KEY_SURVIVING_SHARE = 0.7  # or less than this share is left


class Image(NamedTuple):
    """A frame uint8 [H, W] as it is, and with its local brightness and contrast normalised."""

    grey: np.ndarray
    normalised: np.ndarray
    contrast: np.ndarray  # float32, of the normalised frame within the narrow window

    @classmethod
    def of(cls, grey: np.ndarray) -> Image:
        """Normalise a frame. Lucas-Kanade assumes constant brightness, but a swinging camera changes its exposure."""
        window, levels = (EXPOSURE_WINDOW_PX,) * 2, grey.astype(np.float32)
        detail = levels - cv2.blur(levels, window)
        detail *= NORMAL_LEVELS / (cv2.blur(np.abs(detail), window) + FLAT_LEVELS)
        return cls(grey, (detail + 128).clip(0, 255).astype(np.uint8), cv2.blur(np.abs(detail), (WINDOW_PX,) * 2))


def track_corners(
    frames: Iterable[np.ndarray], free: Iterable[np.ndarray], cuts: Container[int] = ()
) -> tuple[CornerTracks, np.ndarray]:
    """Tracks in index coordinates through grey frames uint8 [H, W], and the key frames int64 [K].

    ``free`` has a mask uint8 [H, W] per frame. Tracks start and stay only where it is not 0. They end at ``cuts``.
    """
    in_key, ids, ages = np.zeros((0, 2), np.float32), np.zeros(0, np.int64), np.zeros(0, np.int64)
    seen: list[tuple[np.ndarray, np.ndarray]] = []
    keys: list[int] = []
    key_image, started = None, 0
    for t, (frame, mask) in enumerate(zip(frames, free, strict=False)):
        image, xy = Image.of(frame), in_key
        if key_image is not None and len(xy):
            xy, kept = _followed(key_image, image, in_key)
            kept[kept] = mask[*xy[kept].round().astype(int).T[::-1]] > 0
            kept &= ages < MAX_TRACK_FRAMES - 1 - ids % (MAX_TRACK_FRAMES // 4)  # they must not all end at once
            kept &= t not in cuts
            xy, in_key, ids, ages = xy[kept], in_key[kept], ids[kept], ages[kept]
        if not len(xy) or _is_key(xy - in_key, len(seen[keys[-1]][0])):
            ages = ages + 1
            if len(keys) % DETECT_EVERY == 0 or len(xy) < DETECT_BELOW * len(seen[keys[-1]][0]) + 1:  # or none is left
                new = _detected(frame, mask, xy)
                xy, ids = np.concatenate([xy, new]), np.append(ids, started + np.arange(len(new)))
                ages, started = np.append(ages, np.zeros(len(new), np.int64)), started + len(new)
            key_image, in_key = image, xy
            keys.append(t)
        seen.append((ids, xy))
    times = np.repeat(np.arange(len(seen)), [len(ids) for ids, _ in seen])
    ids, xy = (np.concatenate(of) for of in zip(*seen, strict=True))
    return CornerTracks.from_observations(ids, times, xy, len(seen)), np.array(keys)


def _is_key(motion: np.ndarray, count: int) -> bool:
    """Whether a frame becomes a key frame, by the motion [n, 2] of what is left of the last one's ``count`` corners."""
    return len(motion) < KEY_SURVIVING_SHARE * count or bool(np.mean(length(motion) > KEY_MOTION_PX) > KEY_MOVED_SHARE)


def _most(frame: np.ndarray) -> int:
    """How many corners are tracked in a frame of this size."""
    return min(CORNERS, frame.size // MIN_PIXELS_PER_CORNER + 1)


def _detected(frame: np.ndarray, mask: np.ndarray, taken: np.ndarray) -> np.ndarray:
    """New corners float32 [n, 2] away from the points [m, 2] that are being tracked."""
    spacing, mask = round(SPACING * np.sqrt(frame.size / _most(frame))), mask.copy()
    for x, y in taken.round().astype(int).tolist():
        cv2.circle(mask, (x, y), spacing, 0, -1)
    found = None
    if len(taken) < _most(frame):
        found = cv2.goodFeaturesToTrack(frame, _most(frame) - len(taken), MIN_QUALITY, spacing, mask=mask, blockSize=5)
    return np.zeros((0, 2), np.float32) if found is None else found[:, 0]


def _followed(source: Image, target: Image, xy: np.ndarray) -> tuple[np.ndarray, np.ndarray]:
    """Where points [n, 2] of one frame are in another, and which of them were found.

    At the coarse levels of the pyramid, a passer-by or a subtitle drags along the corners around it. So those that
    match poorly are tried again with the motion of neighbours that match well.
    """
    guess, _ = _aligned(source.grey, target.grey, xy, xy, SEARCH_WINDOW_PX, PYRAMID_LEVELS)
    there, errors = _placed(source, target, xy, guess, 0)
    for rank in NEIGHBOUR_RANKS:
        poor, good = np.flatnonzero(errors > GOOD_ERROR), np.flatnonzero(errors <= GOOD_ERROR)
        if len(poor) and len(good) >= rank:
            neighbours = good[KDTree(xy[good]).query(xy[poor], [rank])[1][:, 0]]
            again, new_errors = _placed(source, target, xy[poor], xy[poor] + (there - xy)[neighbours], 1)
            better = new_errors < errors[poor]
            there[poor[better]], errors[poor[better]] = again[better], new_errors[better]
    return there, np.isfinite(errors)


def _placed(
    source: Image, target: Image, xy: np.ndarray, guess: np.ndarray, levels: int
) -> tuple[np.ndarray, np.ndarray]:
    """Places [n, 2] by the narrow window, and their errors relative to its contrast; inf for a mismatch."""
    there, errors = _aligned(source.normalised, target.normalised, xy, guess, WINDOW_PX, levels)
    errors /= source.contrast[*xy.round().astype(int).T[::-1]] + 1
    found = (errors < MAX_ERROR) & inside_index(there, *target.grey.shape)
    if found.any():
        back, back_errors = _aligned(target.normalised, source.normalised, there[found], xy[found], WINDOW_PX, 0)
        found[found] = np.isfinite(back_errors) & (length(back - xy[found]) < MAX_CYCLE_PX)
    return there, np.where(found, errors, np.inf)


def _aligned(
    source: np.ndarray, target: np.ndarray, xy: np.ndarray, guess: np.ndarray, window_px: int, levels: int
) -> tuple[np.ndarray, np.ndarray]:
    """The places [n, 2] of points in another frame from a ``guess``, and their errors in grey levels; inf if lost."""
    options: dict[str, Any] = {"winSize": (window_px,) * 2, "maxLevel": levels, "flags": cv2.OPTFLOW_USE_INITIAL_FLOW}
    there, found, errors = cv2.calcOpticalFlowPyrLK(source, target, xy, guess.copy(), criteria=STEPS, **options)
    return there, np.where(found.ravel() > 0, errors.ravel(), np.inf)
