"""Write videos: H.264 in an MP4 file, which every browser plays, and ProRes 4444 or VP9 with alpha."""

import contextlib
import itertools
import os
from collections.abc import Iterable, Iterator, Mapping
from pathlib import Path
from typing import Any

import numpy as np

from everypoint.base.artifacts.atomic import atomic_path
from everypoint.base.artifacts.rates import steady_rate
from everypoint.base.artifacts.video import VideoMeta
from everypoint.data.video.decoding.colours import BT709, Colours
from everypoint.data.video.decoding.ffmpeg import Stream, header_of
from everypoint.data.video.decoding.joined import JoinedVideo
from everypoint.data.video.decoding.stills import is_stills
from everypoint.data.video.lazy import options_of
from everypoint.data.video.paths import shown
from everypoint.data.video.sources.discover import Entry
from everypoint.data.video.writing.muxing import WITH_ALPHA, Format, Playback, encode, h264, live_h264
from everypoint.data.video.writing.sound import Sound, joined_sound, sound_during
from everypoint.errors import InputError

CRF = 19  # of H.264, in videos that show a result


def sound_of(entry: Entry | None, meta: VideoMeta) -> Sound | None:
    """What is heard during the frames in use; None if the source is silent or gone."""
    if (stream := _stream_of(entry)) and entry and entry.further:
        with contextlib.suppress(InputError, OSError):
            return joined_sound(JoinedVideo(entry, options_of(meta, None)))
        return None
    return sound_during(stream, meta)


def colours_of(entry: Entry | None) -> Colours:
    """The tags with which the decoded frames of a source look like it."""
    stream = _stream_of(entry)
    return BT709 if stream is None or stream.tone_mapped else stream.colours


def _stream_of(entry: Entry | None) -> Stream | None:
    with contextlib.suppress(InputError, OSError):
        if entry and not is_stills(entry):
            return header_of(entry.path, entry.key)
    return None


def write_like_source(
    path: str | os.PathLike[str], frames: Iterable[np.ndarray], meta: VideoMeta, entry: Entry | None, *, crf: int = CRF
) -> None:
    """Encode one picture per frame in use, with the times, sound, pixel aspect and colour tags of the source.

    Args:
        path: the file, which appears only when it is complete.
        frames: read one at a time. RGB uint8 [H, W, 3] becomes H.264, as in :func:`write_mp4`. RGBA uint8 [H, W, 4]
            with straight alpha becomes ProRes 4444 in a ``.mov``, or VP9 in a ``.webm``. VP9 shares hues between
            neighbours, so clear pixels at an edge should have the colour of that edge.
        meta: describes the frames.
        entry: their source; None for an array.
        crf: quality of H.264.
    """
    fps = meta.fps / meta.stride
    sound = sound_of(entry, meta)
    write_as_played(path, frames, fps, meta.for_tracks, sound, meta.pixel_aspect, colours=colours_of(entry), crf=crf)


def write_as_played(
    path: str | os.PathLike[str],
    frames: Iterable[np.ndarray],
    fps: float,
    recorded: Mapping[str, Any],
    sound: Sound | None = None,
    aspect: float = 1.0,
    *,
    colours: Colours = BT709,
    crf: int = CRF,
) -> None:
    """Encode pictures of the frames in use, so that they play like their source; see :func:`write_like_source`.

    ``fps`` is their real rate, and ``recorded`` is ``VideoMeta.for_tracks``. A time-lapse plays like any other images.
    Where the rate varies, each frame keeps its own time.
    """
    path = Path(path)
    playback, bounds = Playback(fps, aspect, sound, colours), None
    if "playback_fps" in recorded:
        playback = playback._replace(fps=recorded["playback_fps"] / recorded.get("stride", 1))
    elif len(times := recorded.get("times", ())) > 1:
        end = sum(piece.seconds for piece in sound) if sound else times[-1] + np.median(np.diff(times))
        bounds = [*times, end]
        playback = playback._replace(fps=steady_rate(bounds), is_uneven=True)
    shape, frames = _peek(frames, path)
    if shape[2:] == (4,):
        _write(path, frames, shape, _with_alpha(path), playback, bounds)
    else:
        _write(path, frames, (*shape[:2], 3), h264(crf, "veryfast"), playback, bounds)


def write_mp4(
    path: str | os.PathLike[str],
    frames: Iterable[np.ndarray],
    fps: float,
    *,
    crf: int = 20,
    effort: str = "fast",
    threads: int | None = None,
) -> None:
    """Encode frames uint8 [H, W, 3] RGB to an MP4 file. The file appears only when it is complete.

    If a side is odd, its last row or column is repeated. Equal frames give equal bytes on the same machine, and with
    ``threads`` on every machine with the same PyAV.

    Args:
        path: the file, ending in ``.mp4``.
        frames: at least one frame, all of the same size. They are read one at a time.
        fps: frames per second.
        crf: quality of H.264, from 0 (lossless) to 51; about 18 is visually lossless.
        effort: a preset of x264.
        threads: encoder threads, which affect the bytes; by default one per processor.

    Raises:
        ResourceError: the encoder failed or the disk is full.
        ValueError: there are no frames, or a frame has another shape or type.
    """
    path = Path(path)
    shape, frames = _peek(frames, path)
    _write(path, frames, (*shape[:2], 3), h264(crf, effort, threads), Playback(fps, 1.0, None))


def write_live(
    path: Path, frames: Iterable[tuple[np.ndarray, float]], size: tuple[int, int], fps: float, aspect: float = 1.0
) -> None:
    """Encode frames of ``size`` (H, W) with their seconds from 0 to an MP4 file as they arrive, at the least effort.

    The file grows under its final name, and can be played at any time. A kill loses about its last second.
    """
    timed = ((_stored(frame, (*size, 3), path), seconds, seconds + 1 / fps) for frame, seconds in frames)
    path.parent.mkdir(parents=True, exist_ok=True)
    encode(path, shown(path), timed, live_h264(CRF), Playback(fps, aspect, None, is_uneven=True))


def _peek(frames: Iterable[np.ndarray], path: Path) -> tuple[tuple[int, ...], Iterator[np.ndarray]]:
    """The shape of the first frame, and all frames."""
    iterator = iter(frames)
    first = next(iterator, None)
    if first is None:
        raise ValueError(f"no frames for {path}")
    return first.shape, itertools.chain([first], iterator)


def _write(
    path: Path,
    frames: Iterable[np.ndarray],
    shape: tuple[int, ...],
    kind: Format,
    playback: Playback,
    bounds: list[float] | None = None,
) -> None:
    """Write a whole file. If the rate varies, ``bounds`` are the seconds of each frame, and of the end."""
    spans = itertools.pairwise(bounds or (float(t * playback.tick) for t in itertools.count()))
    timed = ((_stored(frame, shape, path), *span) for frame, span in zip(frames, spans, strict=bool(bounds)))
    with atomic_path(path) as temporary:
        encode(temporary, shown(path), timed, kind, playback)


def _stored(frame: np.ndarray, shape: tuple[int, ...], path: Path) -> np.ndarray:
    """A frame as the encoder takes it. H.264 needs even sides; the formats with alpha take any."""
    if frame.dtype != np.uint8 or frame.shape != shape:
        raise ValueError(f"a frame {frame.dtype} {frame.shape} does not fit {path} of size {shape[:2]}")
    height, width, channels = shape
    if channels == 3 and (height % 2 or width % 2):
        frame = np.pad(frame, ((0, height % 2), (0, width % 2), (0, 0)), mode="edge")
    return np.ascontiguousarray(frame)


def _with_alpha(path: Path) -> Format:
    if (kind := WITH_ALPHA.get(path.suffix.lower())) is None:
        cure = f"end its name with {' or '.join(WITH_ALPHA)}"
        raise InputError(f"cannot write the video {shown(path)}", "this format has no transparency", cure)
    return kind
