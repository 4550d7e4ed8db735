"""Hands frames from the thread that reads them to the tracker's, and decides which ones are skipped."""

import threading
from collections import deque
from typing import NamedTuple

from everypoint.interfaces.viewer.live.base import Frame
from everypoint.interfaces.viewer.live.kept_video import BACKLOG_BYTES, NO_IMAGE

MAX_WAITING_FRAMES = 2  # that may not be skipped; then the source has to wait


class Delivery(NamedTuple):
    """A frame to track, after those that were skipped before it."""

    frame: Frame
    skipped: list[Frame]
    is_required: bool


class Inbox:
    """The frames that wait for the tracker. A new frame replaces the last one, unless that is required."""

    def __init__(self) -> None:
        self._waiting: deque[Delivery] = deque()
        self._changed = threading.Condition()

    def put(self, frame: Frame, *, is_required: bool, keep_image: bool) -> bool:
        """Queue a frame. Returns False if it replaces a waiting one, whose image is kept only with ``keep_image``.

        It blocks while the queue is full of required frames.
        """
        with self._changed:
            if self._waiting and not self._waiting[-1].is_required:
                replaced, skipped, _ = self._waiting.pop()
                fits = keep_image and len(skipped) * replaced.image.nbytes < BACKLOG_BYTES
                skipped.append(replaced if fits else replaced._replace(image=NO_IMAGE))
            else:
                self._changed.wait_for(lambda: len(self._waiting) < MAX_WAITING_FRAMES)
                skipped = []
            self._waiting.append(Delivery(frame, skipped, is_required))
            return not skipped

    def take(self) -> Delivery:
        """Remove the oldest frame."""
        with self._changed:
            self._changed.notify()
            return self._waiting.popleft()
