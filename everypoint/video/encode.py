"""Write videos that every browser plays: H.264 in an MP4 file."""

from __future__ import annotations

import contextlib
import errno
import functools
import itertools
import logging
import os
import subprocess
import tempfile
from collections.abc import Iterable, Iterator, Mapping
from fractions import Fraction
from pathlib import Path
from typing import Any, BinaryIO, NamedTuple

import numpy as np

from everypoint.artifacts.atomic import atomic_path, write_with
from everypoint.artifacts.rates import EARLY, steady_rate
from everypoint.artifacts.video import VideoMeta
from everypoint.errors import InputError, ResourceError
from everypoint.video.discover import Entry
from everypoint.video.ffmpeg import Stream, examine, probe
from everypoint.video.paths import shown
from everypoint.video.process import Child, environment, ffmpeg_path
from everypoint.video.stills import is_stills

ENCODE_SECONDS = 3600.0  # without a new frame
MOST_REPEATS = 8  # of a frame on average
SAMPLES = "-f", "s16le", "-ar", "48000", "-ac", "2"  # the sound between its decoder and the encoder

log = logging.getLogger(__name__)


class Sound(NamedTuple):
    """The sound of a video file from a time on."""

    stream: Stream
    start: float  # seconds
    seconds: float


def sound_of(entry: Entry | None, meta: VideoMeta) -> Sound | None:
    """What is heard during the frames in use; None if the source is silent or gone."""
    with contextlib.suppress(InputError, OSError):
        if entry and not is_stills(entry) and meta.timestamps and (stream := probe(entry.path)).audio:
            first, last = meta.timestamps[0], meta.timestamps[-1]
            return Sound(stream, max(0.0, first), last - first + meta.stride / meta.fps)
    return None


def write_as_played(
    path: str | os.PathLike[str],
    frames: Iterable[np.ndarray],
    fps: float,
    recorded: Mapping[str, Any],
    sound: Sound | None = None,
    aspect: float = 1.0,
) -> None:
    """Encode pictures of the frames in use, so that they play like their source; see :func:`write_mp4`.

    ``fps`` is their real rate, and ``recorded`` is ``VideoMeta.for_tracks``. A time-lapse plays like any other images.
    Where the rate varies, frames are repeated to keep their times, unless they would be mostly repetitions.
    """
    if "playback_fps" in recorded:
        fps = recorded["playback_fps"] / recorded.get("stride", 1)
    elif len(times := recorded.get("times", ())) > 1 and (rate := steady_rate(times)) <= MOST_REPEATS * fps:
        delays = np.maximum.accumulate(np.ceil(np.multiply(times, rate) - EARLY).astype(int) - np.arange(len(times)))
        repeats = 1 + np.diff(delays, append=delays[-1])
        frames, fps = (frame for frame, count in zip(frames, repeats, strict=True) for _ in range(count)), rate
    write_mp4(path, frames, fps, crf=19, effort="veryfast", aspect=aspect, sound=sound)


def write_mp4(
    path: str | os.PathLike[str],
    frames: Iterable[np.ndarray],
    fps: float,
    size: tuple[int, int] | None = None,
    *,
    crf: int = 20,
    effort: str = "fast",
    threads: int | None = None,
    aspect: float = 1.0,
    sound: Sound | None = None,
) -> None:
    """Encode frames uint8 [H, W, 3] RGB to an MP4 file. The file appears only when it is complete.

    If a side is odd, its last row or column is repeated. Equal frames give equal bytes on the same machine, and with
    ``threads`` on every machine with the same ffmpeg.

    Args:
        path: the file, ending in ``.mp4``.
        frames: at least one frame, all of the same size. They are read one at a time.
        fps: frames per second.
        size: (H, W) that the frames must have; by default the size of the first frame.
        crf: quality of H.264, from 0 (lossless) to 51; about 18 is visually lossless.
        effort: a preset of x264.
        threads: encoder threads, which affect the bytes; by default one per processor.
        aspect: width of a pixel over its height, as players are to show it.
        sound: is added in stereo. If it cannot be decoded, the video is silent, with a warning.

    Raises:
        ResourceError: ffmpeg failed or the disk is full; the message contains ffmpeg's reason.
        ValueError: there are no frames, or a frame has another shape or type.
    """
    path = Path(path)
    iterator = iter(frames)
    first = next(iterator, None)
    if first is None:
        raise ValueError(f"no frames for {path}")
    size = size or first.shape[:2]
    height, width = size[0] + size[0] % 2, size[1] + size[1] % 2
    with atomic_path(path) as temporary, _decoded(sound) as second_input:
        command = _command(temporary, height, width, fps, _codec(crf, effort), threads, aspect, second_input)
        with Child(command, ENCODE_SECONDS, write=True) as child:
            try:
                for frame in itertools.chain([first], iterator):
                    child.process.stdin.write(_even(frame, size, path))
                    child.moved()
                child.process.stdin.close()
            except OSError as error:  # if ffmpeg has stopped, its messages explain why
                if error.errno not in (errno.EPIPE, errno.EINVAL) or error.filename:  # Windows reports EINVAL
                    raise
            status = child.finish()
        if status != 0:
            why = "it took too long" if child.timed_out else (child.log.errors or [f"ffmpeg failed ({status})"])[-1]
            raise ResourceError(f"cannot write the video {shown(path)}", shown(why), "check the disk, then run again")


@contextlib.contextmanager
def _decoded(sound: Sound | None) -> Iterator[list[str]]:
    """The options that add a sound to the encoder. Only a confined ffmpeg opens the user's file."""
    if sound is None:
        yield []
        return
    part = ["-af", "aresample=async=1:first_pts=0", "-ss", f"{sound.start:.6f}", "-t", f"{sound.seconds:.6f}"]
    source = sound.stream

    def decode(file: BinaryIO) -> None:
        with examine(source.path, source.container, "-map", "0:a:0", *part, *SAMPLES, "pipe:1", read=True) as child:
            while data := child.process.stdout.read(1 << 20):
                file.write(data)
                child.moved()
            if child.finish():
                log.warning("the sound of %s cannot be read: %s", shown(source.path.name), child.log.reason("unknown"))

    with tempfile.TemporaryDirectory() as folder:
        write_with(samples := Path(folder, "sound"), decode)
        yield [*SAMPLES, "-i", f"file:{samples}", "-c:a", "aac", "-b:a", "192k"] if samples.stat().st_size else []


def _even(frame: np.ndarray, size: tuple[int, int], path: Path) -> np.ndarray:
    if frame.dtype != np.uint8 or frame.shape != (*size, 3):
        raise ValueError(f"a frame {frame.dtype} {frame.shape} does not fit {path} of size {size}")
    if size[0] % 2 or size[1] % 2:
        frame = np.pad(frame, ((0, size[0] % 2), (0, size[1] % 2), (0, 0)), mode="edge")
    return np.ascontiguousarray(frame)


def _command(
    temporary: Path,
    height: int,
    width: int,
    fps: float,
    codec: list[str],
    threads: int | None,
    aspect: float,
    sound: list[str],
) -> list[str]:
    rate = 1 / Fraction(1 / fps).limit_denominator(1001) if 0 < fps < 1 else Fraction(fps).limit_denominator(1001)
    shape = f",setsar={aspect}:max=1000" if aspect != 1 else ""
    colours = "scale=flags=accurate_rnd+full_chroma_int+bitexact:out_color_matrix=bt709:out_range=tv,format=yuv420p"
    return [
        ffmpeg_path(), "-hide_banner", "-nostdin", "-nostats", "-loglevel", "repeat+level+error", "-y",
        "-f", "rawvideo", "-pix_fmt", "rgb24", "-video_size", f"{width}x{height}",
        "-framerate", f"{rate.numerator}/{rate.denominator}", "-i", "pipe:0", *sound,
        "-vf", colours + shape,
        *codec, *(["-threads", str(threads)] if threads else []),
        "-colorspace", "bt709", "-color_primaries", "bt709", "-color_trc", "bt709", "-color_range", "tv",
        "-fflags", "+bitexact", "-flags:v", "+bitexact", "-map_metadata", "-1",
        "-movflags", "+faststart", "-f", "mp4", f"file:{os.path.abspath(temporary)}",
    ]  # fmt: skip


def _codec(crf: int, effort: str) -> list[str]:
    if "libx264" in encoders():
        return ["-c:v", "libx264", "-preset", effort, "-crf", str(crf)]
    log.warning("this ffmpeg has no libx264, so videos are written as MPEG-4, which some browsers do not play")
    return ["-c:v", "mpeg4", "-q:v", "3"]


@functools.cache
def encoders() -> frozenset[str]:
    """Names of the encoders in this ffmpeg."""
    done = subprocess.run(
        [ffmpeg_path(), "-hide_banner", "-nostdin", "-encoders"],
        stdin=subprocess.DEVNULL,
        capture_output=True,
        env=environment(),
        timeout=30,
        check=False,
    )
    lines = (line.split() for line in done.stdout.decode("utf-8", "replace").splitlines())
    return frozenset(cells[1] for cells in lines if len(cells) >= 2)
