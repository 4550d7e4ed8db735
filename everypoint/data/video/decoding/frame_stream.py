"""Decode a video file in a worker process, and receive its frames one at a time."""

from collections.abc import Iterator

import numpy as np

from everypoint.data.video.decoding.colours import tone_mapped
from everypoint.data.video.decoding.ffmpeg import Stream
from everypoint.data.video.decoding.pixels import check_pixels, over_black, resize_frame
from everypoint.data.video.decoding.process import Log, WorkerCalls
from everypoint.data.video.paths import shown
from everypoint.errors import InputError

DECODE_SECONDS = 3600.0  # without a new frame
EXACT = "accurate_rnd+full_chroma_int+full_chroma_inp+bitexact"  # the same colours on any processor
ROUGH = "in_color_matrix=bt601:flags=bilinear"  # with this matrix the usual luma of RGB is the one that is stored


class FrameStream:
    """Decode the frames of a video file one at a time, in a worker process.

    Iterate to get uint8 [H, W, 3] RGB arrays, upright, with alpha composited over black. ``stamps`` has the times of
    the frames so far, and ``log`` is complete after the last one.

    Args:
        stream: what to read.
        first: the first frame in use.
        stride: every n-th frame is used.
        count: the largest number of frames.
        size: (H, W) of the frames; by default they stay as they are.
        seek: jump to the last keyframe before (seconds), and use frames from the time (seconds) on; ``first`` counts
            from there. FFmpeg may land later than asked for, so compare ``stamps`` with the expected times.
        rough: take a third of the time for 4K, for frames that are only compared with each other. Their luma is right
            to a few levels, which depend on the processor; their hues may be off, and HDR is not tone-mapped.
        fps: repeat and drop frames to reach this rate, before they are counted.

    Raises:
        InputError: while iterating, if the decoder hangs or crashes.
    """

    def __init__(
        self,
        stream: Stream,
        first: int = 0,
        stride: int = 1,
        count: int | None = None,
        size: tuple[int, int] | None = None,
        seek: tuple[float, float] | None = None,
        *,
        rough: bool = False,
        fps: float | None = None,
    ) -> None:
        self.stream, self.first, self.stride, self.count, self.seek = stream, first, stride, count, seek
        self.size, self.rough, self.fps = size, rough, fps
        self.log = Log()
        self.stamps: list[int] = []  # microseconds, one per frame
        self._is_hdr = stream.tone_mapped and not rough
        self.request: WorkerCalls | None = None
        self._stopped = False

    def __iter__(self) -> Iterator[np.ndarray]:
        end = None if self.count is None else self.first + (self.count - 1) * self.stride + 1
        filters = {"before": list(self._filters_of_all_frames()), "after": list(self._conversion())}
        choice = {"chosen": (self.first, end, self.stride), "seek": self.seek}
        calls = {"frames": {"decoder": self.stream.decoder, **filters, **choice}}
        self.request = self.stream.request(calls, DECODE_SECONDS)
        name, self.log = shown(self.stream.path.name), self.request.log
        if self._stopped:
            self.request.stop()
        for message in self.request:
            check_pixels(name, *message["size"])
            self.stamps.append(message["stamp"])
            frame = np.frombuffer(message["pixels"], "<u2" if self._is_hdr else "u1").reshape(*message["size"], -1)
            frame = over_black(tone_mapped(frame, self.stream.colours) if self._is_hdr else frame)
            yield resize_frame(frame, self.size) if self.size else frame
        if self.log.failure:
            raise InputError(f"{name} cannot be read", self.log.failure)
        if self.seek:  # a decoder complains about the frames before the one at which it starts
            self.log.messages.clear()

    def stop(self) -> None:
        """End the decoder at once, and with it the iteration. Any thread may call this."""
        self._stopped = True
        if self.request is not None:
            self.request.stop()

    def _filters_of_all_frames(self) -> Iterator[tuple[str, str]]:
        if self.stream.fields:  # the two halves of a picture were taken one after the other: keep the first
            yield "bwdif", f"mode=send_frame:parity={self.stream.fields}:deint=all"
        if self.fps:
            yield "fps", str(self.fps)

    def _conversion(self) -> Iterator[tuple[str, str]]:
        """The filters that give upright frames their size and their colours. HDR keeps 16 bits."""
        stream = self.stream
        if stream.levels:
            low, high = stream.levels
            spread = f"'clip((val-{low})*65535/{high - low},0,65535)'"
            yield from [("format", stream.deep_pixels), ("lut", f"c0={spread}:c1={spread}:c2={spread}")]
        (height, width), shrinks = self._scaled_size()
        matrix = "in_color_matrix=bt709:" if stream.untagged_hd else ""
        method = ROUGH if self.rough else f"{matrix}flags={'area+' * shrinks}{EXACT}"
        yield "scale", f"{_fitting(stream, height, width)}:{method}" if width else method
        if self._is_hdr:
            yield "format", "rgba64le" if stream.alpha else "rgb48le"
        else:
            yield "format", "rgba" if stream.alpha else "rgb24"
        if width:
            yield "pad", f"w={width}:h={height}:x=-1:y=-1"

    def _scaled_size(self) -> tuple[tuple[int, int], bool]:
        """The size that FFmpeg gives frames, and whether it shrinks them: that is much cheaper before they are RGB."""
        stored = self.stream.size
        height, width = self.size or stored
        shrinks = (height, width) != stored and height <= stored[0] and width <= stored[1]
        gains = not (self.rough or self.stream.alpha) and self.stream.pixels.startswith(("yuv", "nv", "gray"))
        return ((height, width), True) if shrinks and gains else (stored, False)


def _fitting(stream: Stream, height: int, width: int) -> str:
    """Options of the filter ``scale`` that fit each frame into this size, even if the video changes its shape."""
    first_height, first_width = stream.size
    first_aspect = first_width * stream.pixel_aspect / first_height
    is_as_first = f"eq(iw,{first_width})*eq(ih,{first_height})"  # FFmpeg evaluates these expressions for each frame
    aspect_change = f"if({is_as_first},1,dar/{first_aspect})"
    return f"w='ceil({width}*min(1,{aspect_change}))':h='ceil({height}/max(1,{aspect_change}))'"
