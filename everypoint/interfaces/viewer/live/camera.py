"""A camera of this machine, which OpenCV reads."""

import contextlib
import logging
import math
import platform
import time
from pathlib import Path

import cv2
import numpy as np

from everypoint.errors import InputError
from everypoint.interfaces.viewer.live.base import RETRY_SECONDS, Images, LiveSource

PERMISSION_SECONDS = 60.0  # for an answer to the dialog of macOS
READ_SECONDS = 3.0  # of failing reads, after which the camera is opened again
READ_PAUSE_SECONDS = 0.02  # an unplugged camera fails at once

logger = logging.getLogger(__name__)


class Camera(LiveSource):
    """Opens a device at once, and requests a ``size`` (H, W) and a rate from it. Raises :class:`InputError`.

    Create it in the main thread, since macOS asks for permission only there.
    """

    def __init__(
        self,
        device: int | Path,
        size: tuple[int, int] | None = None,
        fps: float | None = None,
        patience: float = math.inf,
    ) -> None:
        super().__init__(f"camera-{device}" if isinstance(device, int) else device.name, patience)
        height, width = size or (None, None)
        mode = {cv2.CAP_PROP_FRAME_WIDTH: width, cv2.CAP_PROP_FRAME_HEIGHT: height, cv2.CAP_PROP_FPS: fps}
        self._device, self._mode = device, {key: value for key, value in mode.items() if value}
        capture = self._open_with_permission() if platform.system() == "Darwin" else self._open()
        self._unread: cv2.VideoCapture | None = capture
        if (rate := capture.get(cv2.CAP_PROP_FPS)) > 0:
            self.fps = rate
        if not self._has_mode(capture):
            granted = "{:g}x{:g} at {:g} frames per second".format(*map(capture.get, mode))
            self.warnings.append(f"it does not offer the requested mode, and uses {granted}")

    def _connection(self) -> Images:
        capture, self._unread = self._unread or self._open(), None
        try:
            while True:
                yield self._read(capture), None
        finally:
            capture.release()  # or Linux gives the camera another number when it is plugged in again

    def _read(self, capture: cv2.VideoCapture) -> np.ndarray:
        deadline = time.perf_counter() + READ_SECONDS
        while time.perf_counter() < deadline:
            with contextlib.suppress(cv2.error):  # a damaged JPEG
                has_frame, image = capture.read()
                if has_frame:
                    return cv2.cvtColor(image, cv2.COLOR_BGR2RGB)
            time.sleep(READ_PAUSE_SECONDS)
        cure = "check its cable, and close other programs that use it"
        raise InputError(f"camera {self._device} delivers no frames", cure=cure)

    def _open_with_permission(self) -> cv2.VideoCapture:
        """On macOS, OpenCV requests permission and then fails without waiting for the answer."""
        with contextlib.suppress(InputError):
            return self._open()
        logger.warning(
            "Waiting for the camera. Allow it in the dialog, or under Privacy & Security in System Settings."
        )
        deadline = time.perf_counter() + PERMISSION_SECONDS
        while time.perf_counter() < deadline:
            time.sleep(RETRY_SECONDS)
            with contextlib.suppress(InputError):
                return self._open()
        return self._open()

    def _open(self) -> cv2.VideoCapture:
        device = self._device
        capture = cv2.VideoCapture(device) if isinstance(device, int) else cv2.VideoCapture(str(device), cv2.CAP_V4L2)
        if not capture.isOpened():
            capture.release()
            cure = "check that it is connected, that no other program uses it, and that this terminal may use it"
            raise InputError(f"camera {device} cannot be opened", cure=cure)
        self._request_mode(capture)
        if not self._has_mode(capture):  # USB 2 carries large, fast modes only if they are compressed
            capture.set(cv2.CAP_PROP_FOURCC, cv2.VideoWriter.fourcc(*"MJPG"))
            self._request_mode(capture)
        return capture

    def _request_mode(self, capture: cv2.VideoCapture) -> None:
        for key, value in self._mode.items():
            capture.set(key, value)

    def _has_mode(self, capture: cv2.VideoCapture) -> bool:
        return all(abs(capture.get(key) - value) < 0.5 for key, value in self._mode.items())  # 29.97 counts as 30
