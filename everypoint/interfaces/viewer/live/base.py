"""What all sources of frames share, and how cameras of any kind number their frames and reconnect."""

import contextlib
import logging
import time
from abc import ABC, abstractmethod
from collections.abc import Generator
from typing import Any, NamedTuple

import numpy as np

from everypoint.data.video.decoding.stills import STILL_FPS
from everypoint.errors import InputError

RETRY_SECONDS = 0.5  # between two attempts to connect
STALL_SECONDS = 1.5  # without a frame, after which the page reports it

logger = logging.getLogger(__name__)

Images = Generator[tuple[np.ndarray, float | None]]  # each with the sender's time stamp, if it has one


class LoginError(InputError):
    """A camera has refused the login. It is not tried again, because that could lock the account."""


class Frame(NamedTuple):
    """An image uint8 [H, W, 3] RGB, with its number and time in the source."""

    number: int
    seconds: float
    image: np.ndarray
    is_cut: bool = False  # it does not continue the frame before: the source has reconnected, or a loop starts again


class Source(ABC):
    """Delivers each frame at its time. ``meta`` describes it in recordings."""

    def __init__(self, name: str, fps: float = STILL_FPS) -> None:
        self.name, self.fps = name, fps
        self.meta: dict[str, Any] = {"video": name}
        self.warnings: list[str] = []

    @property
    def notice(self) -> str:
        """A sentence for the page while frames are missing."""
        return ""

    @abstractmethod
    def frames(self) -> Generator[Frame]:
        """Yield frames until the source ends. Raises :class:`InputError` if it fails."""

    def stop(self) -> None:  # noqa: B027 (most sources have none)
        """End the child processes that would outlive the command. Any thread may call this."""


class LiveSource(Source):
    """A source that sets its own pace. Numbers and times count from its first frame, through all reconnections.

    It tries to reconnect for ``patience`` seconds. Frames without a time stamp are timed by their arrival.
    """

    def __init__(self, name: str, patience: float) -> None:
        super().__init__(name)
        self._patience, self._is_lost = patience, False
        self._last: Frame | None = None
        self._arrival = 0.0  # of that frame

    @abstractmethod
    def _connection(self) -> Images:
        """Yield the images of one connection. Raises :class:`InputError` if it breaks, and returns at a regular end."""

    @property
    def notice(self) -> str:
        """Reports a stall or a lost connection."""
        silence = time.perf_counter() - self._arrival
        if self._is_lost:
            return f"The camera has been disconnected for {silence:.0f} s. Reconnecting; the points are kept."
        return f"No frame has arrived for {silence:.0f} s." if self._last and silence > STALL_SECONDS else ""

    def frames(self) -> Generator[Frame]:
        """Yield the frames of one connection after another. A source that has never worked is not tried again."""
        while True:
            try:
                with contextlib.closing(self._connection()) as images:
                    yield from self._numbered(images)
                return
            except InputError as error:
                is_late = time.perf_counter() - self._arrival >= self._patience
                if self._last is None or is_late or isinstance(error, LoginError):
                    raise
                if not self._is_lost:
                    logger.warning("%s; reconnecting", error.what)
                self._is_lost = True
                time.sleep(RETRY_SECONDS)

    def _numbered(self, images: Images) -> Generator[Frame]:
        last_stamp = None
        for image, stamp in images:
            now, frame = time.perf_counter(), Frame(0, 0.0, image)
            if self._last:
                interval = now - self._arrival
                if stamp is not None and last_stamp is not None and stamp > last_stamp:
                    interval = stamp - last_stamp
                frame = Frame(self._last.number + 1, self._last.seconds + interval, image, self._is_lost)
            if self._is_lost:
                logger.warning("%s is back after %.1f s", self.name, now - self._arrival)
            self._last, self._arrival, self._is_lost, last_stamp = frame, now, False, stamp
            yield frame
