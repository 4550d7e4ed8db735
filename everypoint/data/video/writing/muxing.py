"""Encode frames and sound into a file with PyAV, which is loaded only by the processes that write videos."""

import itertools
import math
import os
from collections.abc import Iterable, Iterator
from fractions import Fraction
from pathlib import Path
from typing import Any, NamedTuple

import numpy as np

from everypoint.data.video.decoding.colours import BT709, Colours
from everypoint.data.video.writing.sound import SAMPLE_RATE, Sound, samples_of
from everypoint.errors import ResourceError

TICK = Fraction(1, 60_000)  # seconds; exact for milliseconds and the usual rates, and MP4 can hold a frame for 9 hours
MIN_FRAME_SECONDS = Fraction(1, 1000)  # WebM counts milliseconds, and two frames must not share one
_EXACT = 0x4 | 0x2000 | 0x40000 | 0x80000  # the scaler's flags bicubic, full_chroma_int, accurate_rnd and bitexact
_BT709_MATRIX, _LIMITED_RANGE = 1, 1


class Format(NamedTuple):
    """A kind of video file. The encoders and the muxer have FFmpeg's name and options."""

    pixels: str
    video: tuple[str, dict[str, str]]
    audio: tuple[str, dict[str, str]]
    muxer: tuple[str, dict[str, str]]


WITH_ALPHA = {
    ".mov": Format(
        "yuva444p10le",
        # A fixed quantiser, 4 in units of 118, saves the encoder its slow search for one.
        ("prores_ks", {"profile": "4444", "flags": "+qscale", "global_quality": "472", "vendor": "apl0"}),
        ("pcm_s16le", {}),
        ("mov", {"movflags": "+write_colr"}),
    ),
    ".webm": Format(
        "yuva420p",
        # The real-time mode takes half the time, but does not keep clear and opaque areas exact.
        ("libvpx-vp9", {"crf": "15", "b": "0", "cpu-used": "5", "row-mt": "1", "auto-alt-ref": "0"}),
        ("libopus", {"b": "160k"}),
        ("webm", {}),
    ),
}


def h264(crf: int, effort: str, threads: int | None = None) -> Format:
    """An MP4 file that starts to play before it is loaded."""
    repeatable = {"x264-params": "cpu-independent=1"}  # with AVX-512, equal frames otherwise give different files
    video = "libx264", {"preset": effort, "crf": str(crf), "threads": str(threads or 0)} | repeatable
    return Format("yuv420p", video, ("aac", {"b": "192k"}), ("mp4", {"movflags": "+faststart"}))


def live_h264(crf: int) -> Format:
    """An MP4 file in fragments of a second, each of which reaches the disk at once."""
    video = "libx264", {"preset": "ultrafast", "crf": str(crf), "tune": "zerolatency"}
    fragments = {"movflags": "+empty_moov+default_base_moof", "frag_duration": "1000000", "flush_packets": "1"}
    return Format("yuv420p", video, ("aac", {}), ("mp4", fragments))


class Playback(NamedTuple):
    """How players are to show frames."""

    fps: float
    aspect: float
    sound: Sound | None
    colours: Colours = BT709
    is_uneven: bool = False  # each frame has its own time, and ``fps`` only decides the level of H.264

    @property
    def rate(self) -> Fraction:
        """The frames per second as a simple fraction."""
        fps = Fraction(self.fps)
        return 1 / (1 / fps).limit_denominator(1001) if fps < 1 else fps.limit_denominator(1001)

    @property
    def tick(self) -> Fraction:
        """The unit of the time stamps in seconds."""
        return TICK if self.is_uneven else 1 / self.rate


def encode(
    file: Path, name: str, frames: Iterable[tuple[np.ndarray, float, float]], kind: Format, playback: Playback
) -> None:
    """Write contiguous frames uint8 [H, W, 3 or 4], each with its start and end in seconds.

    Raises :class:`ResourceError`, which calls the file ``name``, if the encoder or the disk fails.
    """
    import av

    muxer, options = kind.muxer
    try:
        with av.open(f"file:{os.path.abspath(file)}", "w", muxer, None, {**options, "fflags": "+bitexact"}) as output:
            _fill(output, iter(frames), kind, playback)
    except av.FFmpegError as error:
        why = str(error.strerror)
        raise ResourceError(f"cannot write the video {name}", why, "check the disk, then run again") from error


def _fill(output: Any, frames: Iterator[tuple[np.ndarray, float, float]], kind: Format, playback: Playback) -> None:
    """Add the streams to a file, and encode picture and sound in step."""
    if (first := next(frames, None)) is None:
        return
    video = _add_video(output, first[0].shape, kind, playback)
    sound = _sound_frames(playback.sound)
    heard = next(sound, None)
    audio: Any = heard and output.add_stream(kind.audio[0], SAMPLE_RATE, kind.audio[1], layout="stereo")
    for frame in _video_frames(itertools.chain([first], frames), kind.pixels, playback):
        output.mux(video.encode(frame))
        while heard and heard.time < frame.time:
            output.mux(audio.encode(heard))
            heard = next(sound, None)
    output.mux(video.drain())
    for rest in itertools.chain([heard], sound) if heard else ():
        output.mux(audio.encode(rest))
    if audio:
        output.mux(audio.drain())


def _add_video(output: Any, shape: tuple[int, ...], kind: Format, playback: Playback) -> Any:
    encoder, options = kind.video
    # An MP4 has the right length only if uneven frames are stored in the order in which they are shown.
    order = {"bf": "0"} if playback.is_uneven else {}
    flags = options.get("flags", "") + "+bitexact+frame_duration"
    video = output.add_stream(encoder, playback.rate, {**options, **order, "flags": flags})
    codec = video.cctx
    codec.height, codec.width, codec.pix_fmt, codec.thread_type = shape[0], shape[1], kind.pixels, "AUTO"
    codec.time_base = playback.tick
    codec.colorspace, codec.color_range = _BT709_MATRIX, _LIMITED_RANGE
    codec.color_primaries, codec.color_trc = playback.colours
    if playback.aspect != 1:
        codec.sample_aspect_ratio = Fraction(playback.aspect).limit_denominator(1000)
    return video


def _video_frames(frames: Iterable[tuple[np.ndarray, float, float]], pixels: str, playback: Playback) -> Iterator[Any]:
    """PyAV's frames in the encoder's format, with rising time stamps."""
    import av

    converter: Any = av.video.reformatter.VideoReformatter()
    tick, earliest = playback.tick, 0
    least = math.ceil(MIN_FRAME_SECONDS / tick) if playback.is_uneven else 1
    for image, start, end in frames:
        frame = av.VideoFrame.from_numpy_buffer(image, "rgba" if image.shape[2] == 4 else "rgb24")
        frame = converter.reformat(
            frame, format=pixels, dst_colorspace="ITU709", dst_color_range="MPEG", interpolation=_EXACT
        )
        frame.color_primaries, frame.color_trc = playback.colours
        pts = max(round(start / tick), earliest)
        frame.pts, frame.duration, frame.time_base = pts, max(round(end / tick) - pts, least), tick
        earliest = pts + least
        yield frame


def _sound_frames(sound: Sound | None) -> Iterator[Any]:
    import av

    count = 0
    for samples in samples_of(sound) if sound else ():
        frame = av.AudioFrame.from_ndarray(samples.reshape(1, -1), "s16", "stereo")
        frame.rate, frame.time_base, frame.pts = SAMPLE_RATE, Fraction(1, SAMPLE_RATE), count
        count += len(samples)
        yield frame
