"""The sound that belongs to the frames in use."""

from __future__ import annotations

import logging
from collections.abc import Iterator
from typing import NamedTuple

import numpy as np

from everypoint.base.artifacts.video import VideoMeta
from everypoint.data.video.decoding.ffmpeg import Stream
from everypoint.data.video.decoding.packets import index_of
from everypoint.data.video.paths import shown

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
    return Sound(stream, meta.timestamps[0], _end(stream, meta) - meta.timestamps[0])


def _end(stream: Stream, meta: VideoMeta) -> float:
    """The time at which the last frame in use disappears. A screen recording may hold it for long."""
    last = meta.timestamps[-1]
    if meta.uneven_times and (index := index_of(stream, meta)):
        following = meta.start + meta.frames * meta.stride
        end = index.stamps[following] / 1e6 if following < len(index.stamps) else stream.duration
        if end and end > last:
            return end
    return last + meta.stride / meta.fps


def samples_of(sound: Sound) -> Iterator[np.ndarray]:
    """Pieces of the sound, int16 [N, 2] at 48 kHz. Only a limited process opens the user's file."""
    request = sound.stream.request({"sound": {"since": sound.start, "seconds": sound.seconds}})
    name = shown(sound.stream.path.name)
    for message in request:
        yield np.frombuffer(message["samples"], "<i2").reshape(-1, 2)
    if request.log.restarts:
        log.warning("the sound of %s ends where its clock restarts, since it would be out of step", name)
    elif request.log.errors or request.log.failure:
        log.warning("the sound of %s cannot be read completely: %s", name, request.log.reason())
