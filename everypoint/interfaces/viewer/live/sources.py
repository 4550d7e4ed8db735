"""Cameras, and files that are played like one. Both deliver each frame at its time."""

from __future__ import annotations

import contextlib
import itertools
import threading
import time
from collections.abc import Generator, Iterator
from dataclasses import replace
from pathlib import Path
from typing import Any, NamedTuple

import cv2
import numpy as np

from everypoint.config.sections import FramesOptions
from everypoint.data.video.decoding.stills import STILL_FPS
from everypoint.data.video.paths import shown
from everypoint.data.video.reader import Reader
from everypoint.data.video.sources.discover import only_entry
from everypoint.errors import InputError

CACHE_MB = 100  # of a file's decoded frames
MAX_LAG_SECONDS = 0.25  # a decoder that falls further behind does not catch up
MAX_CAMERA_NUMBER = 9999  # OpenCV takes the hundreds for a back-end
READ_ATTEMPTS = 3  # cameras fail on single frames, above all while they start


class Frame(NamedTuple):
    """An image uint8 [H, W, 3] RGB, with its number and time in the source."""

    number: int
    seconds: float
    image: np.ndarray


class Camera:
    """A camera that OpenCV reads. Numbers and times count from the first frame, as frames arrive."""

    def __init__(self, device: int | Path) -> None:
        self._device = device
        self.name = f"camera-{device}" if isinstance(device, int) else device.name
        self.meta: dict[str, Any] = {"video": self.name}
        self.warnings: list[str] = []
        with self._opened() as capture:  # closed again, or its buffer would hold old frames when tracking starts
            self.fps = rate if (rate := capture.get(cv2.CAP_PROP_FPS)) > 0 else STILL_FPS

    def frames(self) -> Generator[Frame, None, None]:
        """Yield frames until the camera fails, which raises :class:`InputError`."""
        with self._opened() as capture:
            image, began = self._read(capture), time.perf_counter()
            yield Frame(0, 0.0, image)
            for number in itertools.count(1):
                image = self._read(capture)
                yield Frame(number, time.perf_counter() - began, image)

    def _read(self, capture: cv2.VideoCapture) -> np.ndarray:
        for _ in range(READ_ATTEMPTS):
            with contextlib.suppress(cv2.error):  # a damaged JPEG
                has_frame, image = capture.read()
                if has_frame:
                    return cv2.cvtColor(image, cv2.COLOR_BGR2RGB)
        cure = "check its cable, and close other programs that use it"
        raise InputError(f"camera {self._device} delivers no frames", cure=cure)

    @contextlib.contextmanager
    def _opened(self) -> Iterator[cv2.VideoCapture]:
        device = self._device
        capture = cv2.VideoCapture(device) if isinstance(device, int) else cv2.VideoCapture(str(device), cv2.CAP_V4L2)
        try:
            if not capture.isOpened():
                cure = "check that it is connected, that no other program uses it, and that this terminal may use it"
                raise InputError(f"camera {device} cannot be opened", cure=cure)
            yield capture
        finally:
            capture.release()


class Playback:
    """A video at its own size and pace. After its first frame, it advances only while ``playing`` is set."""

    def __init__(self, path: Path, options: FramesOptions, *, loop: bool = False) -> None:
        self._reader = Reader(only_entry(path), options.model_copy(update={"max_side": None}), CACHE_MB)
        self._loop, self.playing = loop, threading.Event()
        video = replace(self._reader.meta, source_hash="")  # a hash would read the whole file
        self.name, self.fps, self.warnings = video.name, video.fps, video.warnings
        self.meta = {key: value for key, value in video.for_tracks.items() if key not in ("source_hash", "times")}

    def frames(self) -> Generator[Frame, None, None]:
        """Yield each frame when it is due. A time-lapse plays at the rate of other images."""
        speed = (self._reader.meta.playback_fps or self.fps) / self.fps
        with contextlib.closing(self._reader):
            decoded = self._decoded()
            yield (last := next(decoded))
            due = time.perf_counter()
            for frame in decoded:
                due = max(due + (frame.seconds - last.seconds) / speed, time.perf_counter() - MAX_LAG_SECONDS)
                time.sleep(max(0, due - time.perf_counter()))
                if not self.playing.is_set():
                    self.playing.wait()
                    due = time.perf_counter()
                yield (last := frame)

    def _decoded(self) -> Iterator[Frame]:
        """All frames without delay. In a loop, their numbers and times keep rising."""
        video = self._reader.meta
        duration = video.timestamps[-1] - video.timestamps[0] + 1 / self.fps
        for count in itertools.count() if self._loop else range(video.frames):
            repeats, t = divmod(count, video.frames)
            self._reader.look(t)
            yield Frame(video.start + count, repeats * duration + video.timestamps[t], self._reader.get(t))


Source = Camera | Playback


def camera_device(name: str) -> int | Path | None:
    """The number or device that the argument SOURCE names; None for a file. Raises :class:`InputError` for a URL."""
    if "://" in name:
        raise InputError("network streams are not supported", cure="pass their frames to everypoint.Stream in Python")
    if name.isdecimal():
        if int(name) > MAX_CAMERA_NUMBER:
            raise InputError(f"there is no camera {name}", cure=f"write ./{name} for a folder of images")
        return int(name)
    if not (path := Path(name)).exists():
        raise InputError(f"{shown(path)} does not exist", cure="name a video, or a camera by its number, such as 0")
    return path if path.is_char_device() else None
