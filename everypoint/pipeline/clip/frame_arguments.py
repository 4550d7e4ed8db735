"""Validates the frames that Python passes: an array, a tensor, or any iterable of images."""

import itertools
from collections.abc import Iterable
from typing import Any

import numpy as np

from everypoint.base.numerics.conversion import to_numpy
from everypoint.data.video.memory import GrowingFrames
from everypoint.errors import InputError

OVERSHOOT = 0.2  # share of their range by which interpolated floats may leave it
MAX_CHANNELS = 4  # a grey frame that is no wider is rather one row of a colour image
MIN_BRIGHTEST_LEVEL = 16  # of floats that count up to 255; darker ones are probably normalised in another way


def checked_frames(video: Any, limit: int | None = None) -> np.ndarray:
    """Frames uint8 [T, H, W, 3]; raises :class:`InputError` with the first one that is wrong.

    Channels may come first, and floats go from 0 to 1 or to 255. An iterable is read only up to ``limit`` frames.
    """
    white = 0.0  # the value of floats that becomes 255; 0 while all have been black
    if hasattr(video, "__array__") or isinstance(video, memoryview) or not hasattr(video, "__iter__"):
        video = to_numpy(video)
        if video.ndim != 4:
            raise _refused(f"they are {video.dtype} {list(video.shape)}")
        if video.dtype == np.uint8 and video.shape[3] == 3:
            return np.asarray(video)
        white = _white_of(video) if video.dtype.kind == "f" else white
    return _collected(itertools.islice(video, limit), white)


def _collected(images: Iterable[Any], white: float) -> np.ndarray:
    held, size = GrowingFrames(""), None
    for number, image in enumerate(images):
        frame, white = checked_frame(image, number, white)
        size = size or list(frame.shape)
        if list(frame.shape) != size:
            raise _refused(f"frame {number} has the shape {list(frame.shape)}, and the earlier ones {size}")
        held.add(frame)
    if size is None:
        raise _refused("there are none; an iterator can be read only once")
    return held.frames()


def checked_frame(image: Any, number: int, white: float) -> tuple[np.ndarray, float]:
    """One frame as uint8 [H, W, 3], and the ``white`` to pass with the next one. Raises :class:`InputError`.

    ``white`` is the value of floats that becomes 255, or 0 while all frames have been black.
    """
    frame = _channels_last(image, number)
    if frame.dtype.kind == "f":
        white = white or _white_of(frame)
        if not -OVERSHOOT * white <= frame.min() <= frame.max() <= (1 + OVERSHOOT) * white:  # also for NaN
            span = f"the values of frame {number} go from {frame.min():g} to {frame.max():g}"
            raise _refused(f"{span}, but the first frames suggest floats from 0 to {white or 1:g}")
        frame = np.rint(frame * np.float32(255 / (white or 1))).clip(0, 255).astype(np.uint8)
    return frame, white


def _channels_last(image: Any, number: int) -> np.ndarray:
    """An image as [H, W, 3]; raises :class:`InputError` unless it has one or three channels of bytes or floats."""
    try:
        frame = to_numpy(image)
    except TypeError, ValueError:  # such as the pair that OpenCV's read() returns
        frame = np.array(None)
    if frame.dtype.kind not in "buif":
        raise _refused(f"frame {number} is {'None' if image is None else f'a {type(image).__name__}'}, not an image")
    layouts = [frame, frame.transpose(1, 2, 0)] if frame.ndim == 3 else [frame[..., None]]
    colour = [of for of in layouts if of.shape[2:] == (3,)]
    grey = [of for of in layouts if of.shape[2:] == (1,) and of.shape[1] > MAX_CHANNELS]
    if not (frame.size and (colour or grey)) or (frame.dtype != np.uint8 and frame.dtype.kind != "f"):
        raise _refused(f"frame {number} is {frame.dtype} {list(frame.shape)}")
    return colour[0] if colour else np.dstack([grey[0]] * 3)


def _white_of(floats: np.ndarray) -> float:
    brightest = np.nanmax(floats, initial=0)
    return 255.0 if brightest >= MIN_BRIGHTEST_LEVEL else float(brightest > 0)


def _refused(why: str) -> InputError:
    return InputError("these frames cannot be tracked", why, "pass uint8 [H, W, 3] in RGB for each frame")
