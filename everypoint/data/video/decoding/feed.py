"""Decode a video while it arrives, from a pipe or a network camera, with as little delay as FFmpeg allows."""

import contextlib
import itertools
import math
import re
import threading
import time
from collections.abc import Iterable, Iterator

import numpy as np

from everypoint.data.video.decoding.containers import CONTAINERS, HEAD, container_starting
from everypoint.data.video.decoding.ffmpeg import MAX_RATE, decoder_threads
from everypoint.data.video.decoding.multipart import regular_parts
from everypoint.data.video.decoding.pixels import MAX_PIXELS, resize_frame
from everypoint.data.video.decoding.process import Input, WorkerCalls
from everypoint.errors import InputError

MEMORY_BYTES = 6 * 2**30  # not the usual limit, so a feed has a worker of its own
WITHOUT_TIMES = ("mpjpeg", "mjpeg", "h264", "hevc")  # demuxers that invent their time stamps
MULTIPART = rb"(?i)\s*(--|content-)"  # the first boundary or header of JPEG images in multipart/x-mixed-replace
PROBE_MICROSECONDS = "200000"  # of the stream, which FFmpeg reads before the first frame; its default is 5 s
# Frame threads would lag.
_DECODER = {"name": "", "threads": decoder_threads(), "thread_type": "SLICE", "max_pixels": MAX_PIXELS}
_TO_RGB = ("scale", "flags=bilinear"), ("format", "rgb24")
_CALLS: dict[str, object] = {
    "header": {},
    "frames": {"decoder": _DECODER, "before": [], "after": _TO_RGB, "chosen": (0, None, 1), "seek": None},
}


class Feed:
    """One connection. Iterate to get new arrays uint8 [H, W, 3] RGB, each with its time stamp in seconds or None.

    All frames get the size of the first.

    Args:
        source: what the decoder opens.
        chunks: what it reads at ``pipe:0``.
        patience: seconds without a frame after which the feed ends.
        has_times: whether the time stamps are the sender's.

    Attributes:
        fps: the rate that the stream declares, once it has delivered a frame.
    """

    def __init__(self, source: Input, chunks: Iterable[bytes], patience: float, *, has_times: bool) -> None:
        self._request = WorkerCalls(source, _CALLS, patience, MEMORY_BYTES)
        self.log, self.has_times = self._request.log, has_times
        self.fps: float | None = None
        self.backlog_seconds = 0.0  # rises while the input waits for the decoder, and falls while there is none
        threading.Thread(target=self._copy, args=(chunks,), daemon=True).start()

    @classmethod
    def of_bytes(
        cls, chunks: Iterator[bytes], name: str, patience: float = math.inf, *, is_multipart: bool = False
    ) -> Feed:
        """Decode a stream of bytes. As for files, its start decides the demuxer, which may open nothing else."""
        head = b""
        while len(head) < HEAD and (chunk := next(chunks, b"")):
            head += chunk
        if not head:
            raise InputError(f"{name} has sent no data")
        chunks = itertools.chain([head], chunks)
        if is_multipart or re.match(MULTIPART, head):
            demuxer, chunks = "mpjpeg", regular_parts(chunks)
        elif container := container_starting(head):
            demuxer = CONTAINERS[container].demuxer
        else:
            cure = "it must send MJPEG, H.264, MPEG-TS, Matroska or the like, not a web page, a playlist or raw pixels"
            raise InputError(f"{name} sends no video", cure=cure)
        has_times = demuxer not in WITHOUT_TIMES
        probe = {"analyzeduration": PROBE_MICROSECONDS} if has_times else {"probesize": "32"}
        source = Input("pipe:0", demuxer, {"protocol_whitelist": "pipe", "max_pixels": str(MAX_PIXELS), **probe})
        return cls(source, chunks, patience, has_times=has_times)

    @classmethod
    def of_rtsp(cls, address: str, patience: float) -> Feed:
        """Decode RTSP over TCP. The address, with its password, reaches the worker through a pipe."""
        options = {"protocol_whitelist": "tcp", "rtsp_transport": "tcp", "allowed_media_types": "video"}
        options |= {"analyzeduration": PROBE_MICROSECONDS, "max_pixels": str(MAX_PIXELS)}
        return cls(Input(address, "rtsp", options), [], patience, has_times=True)

    def __iter__(self) -> Iterator[tuple[np.ndarray, float | None]]:
        size = None
        for message in self._request:
            if "stamp" in message:
                size = size or tuple(message["size"])
                image = resize_frame(np.frombuffer(message["pixels"], np.uint8).reshape(*message["size"], 3), size)
                yield image, message["stamp"] / 1e6 if self.has_times else None
            elif self.has_times and 0 < (rate := message["fps"] or message["guessed_fps"]) <= MAX_RATE:
                self.fps = round(rate, 2)

    def stop(self) -> None:
        """End the decoder at once, and with it the iteration. Any thread may call this."""
        self._request.stop()

    def _copy(self, chunks: Iterable[bytes]) -> None:
        """Feed the worker until either side ends."""
        worker, written = self._request.worker, time.perf_counter()
        try:
            with contextlib.suppress(OSError):
                for chunk in filter(None, chunks):
                    received = time.perf_counter()
                    backlog = max(0, self.backlog_seconds - (received - written))
                    worker.feed(chunk)
                    written = time.perf_counter()
                    self.backlog_seconds = backlog + written - received
                    if worker.process.poll() is not None:
                        return
        finally:
            worker.feed(b"")
