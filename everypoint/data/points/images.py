"""Compares labelled images with frames. Other programs seek by time, so their frame numbers can differ from ours."""

import contextlib
import itertools
from collections.abc import Callable, Mapping

import cv2
import numpy as np

from everypoint.config.sections import FramesOptions
from everypoint.data.points.labels import Source
from everypoint.data.video.decoding.stills import is_stills
from everypoint.data.video.paths import shown
from everypoint.data.video.reader import Reader
from everypoint.errors import InputError

# Grey levels by which two decoders differ at most: over the whole frame, and in the details of any small spot.
OVERALL, DETAIL = 10.0, 20.0
BLOCK_FRAMES = 50_000  # that one reader opens
CURE = (
    "if the recorder has dropped frames, fill them in with `ffmpeg -i IN -fps_mode cfr OUT`; "
    "if only the video's colours have changed, use the labels without their images"
)

LabelledImage = tuple[str, Callable[[], np.ndarray], int, int]  # its name, its reader, and its corner in the frame


def shows(image: np.ndarray, frame: np.ndarray) -> bool:
    """Whether two pictures uint8 [H, W, C] are the same frame. An animal that stands elsewhere makes them differ."""
    first, second = (of.mean(axis=2, dtype=np.float32) for of in (image, frame))
    details = np.abs(first - second - cv2.GaussianBlur(first - second, (0, 0), 4))
    return bool(np.abs(first - second).mean() < OVERALL and cv2.blur(details, (5, 5)).max() < DETAIL)


def _overlap(image: np.ndarray, frame: np.ndarray, left: int, top: int) -> tuple[np.ndarray, np.ndarray]:
    """The common part of a frame and an image with this corner in it. The image may extend beyond the frame."""
    image, frame = image[max(-top, 0) :, max(-left, 0) :], frame[max(top, 0) :, max(left, 0) :]
    height, width = np.minimum(image.shape[:2], frame.shape[:2])
    return image[:height, :width], frame[:height, :width]


def check_images(source: Source, images: Mapping[int, LabelledImage]) -> None:
    """Raise :class:`InputError` if an image does not show the frame of a video file that it is taken for."""
    if source.entry is None or is_stills(source.entry):
        return
    for _, block in itertools.groupby(sorted(images), lambda t: t // BLOCK_FRAMES):
        numbers = list(block)
        start = max(0, numbers[0] - 1)  # a reader needs two frames
        options = FramesOptions(start=start, max_frames=numbers[-1] - start + 2, max_side=None, on_cut="ignore")
        with contextlib.closing(Reader(source.entry, options, megabytes=0)) as frames:
            for t in (t for t in numbers if t - start < len(frames)):  # labels beyond the end get their own error
                name, read, left, top = images[t]
                if not shows(*_overlap(read(), frames[t - start], left, top)):
                    why = f"the labelled image {shown(name)} does not show frame {t}"
                    raise InputError(f"{source.name} does not fit {source.meta.name}", why, CURE)
