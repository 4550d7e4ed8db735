"""The sound that belongs to the frames in use."""

import logging
from collections.abc import Iterator
from typing import NamedTuple

import numpy as np

from everypoint.base.artifacts.video import VideoMeta
from everypoint.data.video.decoding.ffmpeg import Stream
from everypoint.data.video.decoding.joined import JoinedVideo
from everypoint.data.video.decoding.packets import index_of
from everypoint.data.video.paths import shown

SAMPLE_RATE = 48000

log = logging.getLogger(__name__)


class Piece(NamedTuple):
    """The sound of a video file from a time on."""

    stream: Stream
    start: float  # seconds; negative if the frames begin before the sound
    seconds: float


Sound = list[Piece]  # that play one after the other


def sound_during(stream: Stream | None, meta: VideoMeta) -> Sound | None:
    """What is heard during the frames in use; None if the source is silent."""
    if stream is None or not stream.audio or not meta.timestamps:
        return None
    return [Piece(stream, meta.timestamps[0], _end(stream, meta) - meta.timestamps[0])]


def joined_sound(video: JoinedVideo) -> Sound | None:
    """The same for a recording in several files, which play end to end."""
    sound = []
    for chapter, start in zip(video.chapters, video.starts.values(), strict=True):
        bounds, end = [*chapter.times, chapter.seconds], video.chosen[-1] + video.chosen.step
        since, until = (bounds[min(max(0, t - start), len(chapter.times))] for t in (video.chosen[0], end))
        sound.append(Piece(chapter.stream, chapter.first_time + since, until - since))
    return [piece for piece in sound if piece.seconds] if any(piece.stream.audio for piece in sound) else None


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
    """Blocks of the sound, int16 [N, 2] at 48 kHz. Silence fills a piece that ends early, so the next is in step."""
    count, seconds = 0, 0.0
    for piece in sound:
        while (missing := min(round(seconds * SAMPLE_RATE) - count, SAMPLE_RATE)) > 0:
            count += missing
            yield np.zeros((missing, 2), np.int16)
        for samples in _decoded(piece) if piece.stream.audio else ():
            count += len(samples)
            yield samples
        seconds += piece.seconds


def _decoded(piece: Piece) -> Iterator[np.ndarray]:
    """Only a limited process opens the user's file."""
    request = piece.stream.request({"sound": {"since": piece.start, "seconds": piece.seconds}})
    name = shown(piece.stream.path.name)
    for message in request:
        yield np.frombuffer(message["samples"], "<i2").reshape(-1, 2)
    if request.log.restarts:
        log.warning("the sound of %s ends where its clock restarts, since it would be out of step", name)
    elif request.log.errors or request.log.failure:
        log.warning("the sound of %s cannot be read completely: %s", name, request.log.reason())
