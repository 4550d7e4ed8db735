"""The sound that belongs to the frames in use."""

from __future__ import annotations

import contextlib
import logging
import tempfile
from collections.abc import Iterator
from pathlib import Path
from typing import BinaryIO, NamedTuple, cast

from everypoint.base.artifacts.atomic import write_with
from everypoint.base.artifacts.video import VideoMeta
from everypoint.data.video.decoding.containers import JOINABLE
from everypoint.data.video.decoding.ffmpeg import Stream
from everypoint.data.video.decoding.packets import clock_leaps, index_of
from everypoint.data.video.paths import shown

SAMPLES = "-f", "s16le", "-ar", "48000", "-ac", "2"  # the sound between its decoder and the encoder
MAX_DRIFT_SECONDS = 0.015  # longer gaps in the sound are filled with silence

log = logging.getLogger(__name__)


class Sound(NamedTuple):
    """The sound of a video file from a time on."""

    stream: Stream
    start: float  # seconds; negative if the frames begin before the sound
    seconds: float


def sound_during(stream: Stream | None, meta: VideoMeta) -> Sound | None:
    """What is heard during the frames in use; None if the source is silent."""
    if stream is None or not stream.audio or not meta.timestamps:
        return None
    if clock_leaps(stream):  # ffmpeg closes the gaps of picture and sound apart from each other
        log.warning(
            "the clock of %s restarts or leaps, so the sound may be out of step from there on", shown(stream.path.name)
        )
    first = meta.timestamps[0]
    # In these containers ffmpeg counts time from the start of the stream that it decodes, not from that of the file.
    delay = stream.sound_delay if stream.container in JOINABLE else 0.0
    return Sound(stream, first - delay, _end(stream, meta) - first)


def _end(stream: Stream, meta: VideoMeta) -> float:
    """The time at which the last frame in use disappears. A screen recording may hold it for long."""
    last = meta.timestamps[-1]
    if meta.uneven_times and (index := index_of(stream, meta)):
        following = meta.start + meta.frames * meta.stride
        end = index.stamps[following] / 1e6 if following < len(index.stamps) else stream.duration
        if end and end > last:
            return end
    return last + meta.stride / meta.fps


@contextlib.contextmanager
def decoded(sound: Sound | None) -> Iterator[list[str]]:
    """The options that give an encoder the sound as an input. Only a confined ffmpeg opens the user's file."""
    if sound is None:
        yield []
        return
    delayed = f"asetpts=PTS+{max(0.0, -sound.start):.6f}/TB"
    filled = f"aresample=async=1:first_pts=0:min_hard_comp={MAX_DRIFT_SECONDS}"
    part = ["-af", f"{delayed},{filled}", "-ss", f"{max(0.0, sound.start):.6f}", "-t", f"{sound.seconds:.6f}"]
    source = sound.stream

    def decode(file: BinaryIO) -> None:
        with source.examine("-map", "0:a:0", *part, *SAMPLES, "pipe:1", read=True) as child:
            while data := cast(BinaryIO, child.process.stdout).read(1 << 20):
                file.write(data)
                child.moved()
            if child.finish():
                log.warning("the sound of %s cannot be read: %s", shown(source.path.name), child.log.reason("unknown"))

    with tempfile.TemporaryDirectory() as folder:
        write_with(samples := Path(folder, "sound"), decode)
        yield [*SAMPLES, "-i", f"file:{samples}"] if samples.stat().st_size else []
