"""Read the frames of a video file, a folder of images, a TAP-Vid pickle or an array into one array.

Frames are the stored ones in presentation order, upright. None is duplicated or dropped to reach a constant rate, and
``fps`` is the rate of the source, whatever the ``stride``. docs/clips.md has the rules for each kind of source.
"""

import hashlib
import os
from collections.abc import Callable, Iterable, Iterator, Mapping
from dataclasses import replace
from pathlib import Path
from typing import NamedTuple

import numpy as np

from everypoint.base.artifacts.video import VideoMeta, cut_notes, interruption_notes
from everypoint.base.host.progress import Progress
from everypoint.base.host.threads import in_threads
from everypoint.config.sections import FramesOptions
from everypoint.data.video.calibration import Calibration, calibrated, of_stills, of_stream
from everypoint.data.video.decoding.bars import BarDetector
from everypoint.data.video.decoding.cuts.detector import CutDetector
from everypoint.data.video.decoding.episodes import within_episode
from everypoint.data.video.decoding.ffmpeg import Stream
from everypoint.data.video.decoding.frame_stream import FrameStream
from everypoint.data.video.decoding.joined import JoinedVideo, SeekableJoined
from everypoint.data.video.decoding.notes import damage, format_notes, gap_notes, size_notes
from everypoint.data.video.decoding.packets import frame_index
from everypoint.data.video.decoding.pixels import resize_frame, size_text
from everypoint.data.video.decoding.process import Log
from everypoint.data.video.decoding.ranges import cached_index, cached_stream, check_listing, in_frames, range_notes
from everypoint.data.video.decoding.seek import decode_from
from everypoint.data.video.decoding.stills import STILL_FPS, Stills, check_selection, is_stills, open_stills
from everypoint.data.video.memory import SHORTEN, GrowingFrames, check_fits
from everypoint.data.video.paths import UNREADABLE, shown, source_name
from everypoint.data.video.signature import SignatureRecorder
from everypoint.data.video.sizes import MAX_FRAMES, chosen_frames, working_size
from everypoint.data.video.sources.discover import Entry
from everypoint.data.video.sources.growth import has_only_grown, snapshot_of
from everypoint.data.video.sources.identity import video_hash
from everypoint.data.video.timing.repeats import RepeatDetector
from everypoint.errors import InputError, ResourceError

DECODED_AHEAD = 4  # images
MANY = 400  # frames that take long enough for a progress bar
NEAR_FRAMES = 50  # that are decoded sooner than a file is indexed
LONG = 5000  # frames from which on counting them first is worth its time, which is that of reading the file


def read_frames(entry: Entry, options: FramesOptions) -> tuple[np.ndarray, VideoMeta]:
    """Read the chosen frames of an entry at working size, uint8 [T, H, W, 3] RGB, and their description.

    Raises:
        InputError: fewer than two frames are readable, or the source is refused (see :mod:`.decoding.ffmpeg`).
        ResourceError: the frames do not fit in memory.
    """
    held = GrowingFrames(entry.name)
    meta = stream_frames(entry, options, held.add, in_memory=True)
    return held.frames(), meta


def stream_frames(
    entry: Entry, options: FramesOptions, keep: Callable[[np.ndarray], None], *, in_memory: bool = False
) -> VideoMeta:
    """Read the same frames one at a time; ``keep`` gets each, uint8 [H, W, 3] RGB. Memory stays that of a few frames.

    An error may come after some frames, because headers are not trusted. If ``keep`` holds them ``in_memory``, a long
    video that will surely not fit is refused before it is decoded.
    """
    check_listing(entry)
    check_selection(entry)
    options, mismatches = within_episode(entry, in_frames(entry, options))
    if is_stills(entry):
        stills = open_stills(entry, options)
        threads = None if entry.kind == "images" else 1  # the others share one open file
        images = in_threads(stills.__getitem__, range(len(stills)), threads, ahead=DECODED_AHEAD)
        seen = _pass_on(entry, options, _counted(images, len(stills)), keep)
        meta = described_stills(entry, options, stills, seen.size, seen)
        return replace(meta, source_hash=stills.source_hash(), warnings=[*mismatches, *meta.warnings])
    if entry.further:
        return _read_joined(entry, options, keep, in_memory=in_memory)
    snapshot, stream = snapshot_of([entry.path]), cached_stream(entry.path, entry.key)
    if len(chosen_frames(stream.expected_frames or 0, options)) > LONG and (index := frame_index(stream)):
        count = len(chosen_frames(len(index.stamps), options))
        if count > MAX_FRAMES:
            raise too_many(entry)
        if in_memory:
            check_fits(entry.name, count, working_size(*stream.size, options))
    meta = _read_video(entry, stream, options, keep)
    if meta.frames != options.max_frames and has_only_grown([entry.path], snapshot):
        mismatches.append(f"it is unfinished, and still being written; the {meta.frames} frames so far are used")
    return replace(meta, warnings=[*mismatches, *meta.warnings])


def read_array(array: np.ndarray, options: FramesOptions, fps: float) -> tuple[np.ndarray, VideoMeta]:
    """The same as :func:`read_frames`, for frames uint8 [T, H, W, 3] RGB in memory. They are copied."""
    entry = Entry("frames", "images", Path("frames")).with_options(options)
    check_selection(entry)
    options = in_frames(entry, options, fps)
    chosen = chosen_frames(len(array), options)
    held = GrowingFrames(entry.name)
    seen = _pass_on(entry, options, (array[index] for index in chosen), held.add)
    meta = _described(entry, options, seen.size, fps, [number / fps for number in chosen], [], seen)
    meta = replace(meta, source_hash=hashlib.sha256((frames := held.frames()).data).hexdigest())
    return frames, calibrated(meta, Calibration(assumed_rate=fps is STILL_FPS))  # the default, not a 25 that was passed


def _counted(frames: Iterable[np.ndarray], expected: int) -> Iterator[np.ndarray]:
    """The same frames. If many are expected, their progress is reported."""
    if expected < MANY:
        yield from frames
        return
    with Progress(expected, "decoding", unit="frames") as bar:
        for frame in frames:
            yield frame
            bar.advance(int(bar.done < expected))  # a header's number is an estimate


class Seen(NamedTuple):
    """What a pass through the frames has found."""

    frames: int
    size: tuple[int, int]  # in which they came
    cuts: list[int]
    interruptions: list[list[int]]
    bars: BarDetector
    repeats: RepeatDetector
    samples: SignatureRecorder


def _pass_on(
    entry: Entry, options: FramesOptions, frames: Iterable[np.ndarray], keep: Callable[[np.ndarray], None]
) -> Seen:
    """Hand every frame at working size to ``keep``."""
    detector = None if options.on_cut == "ignore" else CutDetector()
    size, count, bars, repeats = (0, 0), 0, BarDetector(), RepeatDetector()
    samples = SignatureRecorder()
    for frame in frames:
        if count == MAX_FRAMES:
            raise too_many(entry)
        size = size if count else frame.shape[:2]
        if frame.shape[:2] != size:
            why = f"{size_text(frame.shape)} after {size_text(size)}"
            raise InputError(f"the frames of {entry.name} differ in size", why)
        small = resize_frame(frame, working_size(*size, options))
        if detector is not None:
            detector.add(small)
        bars.add(small)
        repeats.add(small)
        samples.add(small)
        keep(small)
        count += 1
    if detector is None:
        return Seen(count, size, [], [], bars, repeats, samples)
    threshold = options.cut_threshold
    return Seen(count, size, detector.cuts(threshold), detector.interruptions(threshold), bars, repeats, samples)


def _described(
    entry: Entry,
    options: FramesOptions,
    original: tuple[int, int],
    fps: float,
    times: list[float],
    notes: list[str],
    seen: Seen | None = None,
) -> VideoMeta:
    """Describe the frames in use, which have these ``times``; raises an error if they are too few or too many."""
    if len(times) < 2:
        raise _too_few(entry, len(times), options)
    if len(times) > MAX_FRAMES:
        raise too_many(entry)
    cuts, interruptions = (seen.cuts, seen.interruptions) if seen else ([], [])
    if options.on_cut == "warn":
        numbers = range(options.start, options.start + options.stride * len(times), options.stride)  # in the source
        spans = [[numbers[first], numbers[end - 1] + 1] for first, end in interruptions]
        notes = [*notes, *cut_notes([numbers[cut] for cut in cuts]), *interruption_notes(spans)]
    repeats, is_converted = seen.repeats.repeats() if seen and entry.clock != "none" else ([], False)
    height, width = working_size(*original, options)
    return VideoMeta(
        name=entry.name,
        source=source_name(entry.kind, entry.path, entry.key),
        source_hash="",
        fps=fps,
        frames=len(times),
        height=height,
        width=width,
        original_height=original[0],
        original_width=original[1],
        start=options.start,
        stride=options.stride,
        timestamps=times,
        cuts=cuts,
        interruptions=interruptions,
        warnings=notes,
        picture=seen.bars.picture(original) if seen else None,
        clock=entry.clock,
        channel=entry.selection.channel,
        plane=entry.selection.plane,
        title=entry.title,
        repeats=[options.start + t * options.stride for t in repeats],
        converted_rate=is_converted,
        signature=seen.samples.signature(options.start, options.stride) if seen else [],
    )


def _with_files(meta: VideoMeta, entry: Entry, starts: Mapping[Path, int]) -> VideoMeta:
    """A description that names the files of a joined recording, which have these first frames."""
    try:
        names = [Path(os.path.relpath(path, entry.path.parent)).as_posix() for path in starts]
    except ValueError:  # several drives of Windows
        names = [path.absolute().as_posix() for path in starts]
    return replace(meta, files=names, file_starts=list(starts.values()))


def too_many(entry: Entry) -> ResourceError:
    """The error for a video with more than ``MAX_FRAMES`` frames."""
    return ResourceError(f"video {entry.name} is too large", f"it has more than {MAX_FRAMES} frames", SHORTEN)


def _too_few(entry: Entry, count: int, options: FramesOptions) -> InputError:
    what, number = f"video {entry.name} cannot be tracked", "one frame" if count == 1 else "no frame"
    if options.start or options.stride > 1 or options.max_frames == 1:
        why = f"start {options.start}, stride {options.stride} and max_frames {options.max_frames} leave {number}"
        return InputError(what, why, "change these options so that at least 2 frames remain")
    return InputError(what, f"it has {number} and needs at least 2 frames")


# ------------------------------------------------------------------------------------------------ video files


def _read_video(entry: Entry, stream: Stream, options: FramesOptions, keep: Callable[[np.ndarray], None]) -> VideoMeta:
    limit = min(options.max_frames or MAX_FRAMES + 1, MAX_FRAMES + 1)
    index = cached_index(entry.path, entry.key) if entry.listing.is_range or options.start > NEAR_FRAMES else None
    if index and options.start >= len(index.stamps):
        range_notes(entry, options, 0)
        raise _too_few(entry, 0, options)
    wanted = range(options.start, options.start + limit * options.stride, options.stride)
    reader, frames = decode_from(stream, index, wanted, working_size(*stream.size, options))
    if stream.container == "gif" and stream.cut_off:  # which has no index, so its decoder has not started yet
        frames = _whole(reader, limit)
    expected = len(chosen_frames(stream.expected_frames or 0, options))
    seen = _pass_on(entry, options, _counted(frames, expected), keep)  # these have their working size already
    count = seen.frames
    if count < 2 and (reason := reader.log.reason("its end is missing" if stream.cut_off else "")):
        why = f"it is damaged and only {count} of its frames can be read ({reason})"
        raise InputError(f"{shown(entry.path.name)} cannot be used", why, UNREADABLE)
    meta = described_video(entry, options, stream, reader.stamps[:count], reader.log, seen)
    return replace(meta, source_hash=video_hash(entry, options))


def described_video(
    entry: Entry, options: FramesOptions, stream: Stream, stamps: list[int], log: Log, seen: Seen | None = None
) -> VideoMeta:
    """Describe the frames in use of a video file, which have these microseconds, without its hash."""
    times = [stamp / 1e6 for stamp in stamps]
    notes = format_notes(stream) + size_notes(log, stream) + range_notes(entry, options, len(times))
    notes += damage(log, stream, times, options) + gap_notes(stream, times, options)
    fps = rate_of(times, stream.fps or STILL_FPS, options.stride)
    meta = _described(entry, options, stream.size, fps, times, notes, seen)
    return calibrated(meta, of_stream(entry, stream, times, options.stride, log.restarts))


def described_stills(
    entry: Entry, options: FramesOptions, stills: Stills, size: tuple[int, int], seen: Seen | None = None
) -> VideoMeta:
    """Describe the images in use, which have this size (H, W), without their hash."""
    notes = stills.notes + range_notes(entry, options, len(stills))
    meta = _described(entry, options, size, STILL_FPS, stills.times, notes, seen)
    return calibrated(_with_files(meta, entry, stills.files), of_stills(entry))


def _read_joined(
    entry: Entry, options: FramesOptions, keep: Callable[[np.ndarray], None], *, in_memory: bool
) -> VideoMeta:
    video = JoinedVideo(entry, options)
    count, size = described_joined(entry, options, video).frames, working_size(*video.stream.size, options)
    if in_memory:
        check_fits(entry.name, count, size)
    seen = _pass_on(entry, options, _counted(SeekableJoined(video, size).frames(0), count), keep)
    return replace(described_joined(entry, options, video, seen), source_hash=video.source_hash())


def described_joined(entry: Entry, options: FramesOptions, video: JoinedVideo, seen: Seen | None = None) -> VideoMeta:
    """Describe the frames in use of a recording in several files, without its hash. Gaps do not lower its rate."""
    times, first = [video.times[number] for number in video.chosen], video.chapters[0]
    notes = video.notes + range_notes(entry, options, len(times))
    fps = rate_of(first.times, video.stream.fps or STILL_FPS, 1)
    meta = _described(entry, options, video.stream.size, fps, times, notes, seen)
    stated = of_stream(entry, video.stream, times, options.stride, sum(one.restarts for one in video.chapters))
    stated = stated._replace(time_conflict=video.conflict or stated.time_conflict)
    meta = calibrated(_with_files(meta, entry, video.starts), stated)
    return replace(meta, timed_by="gaps between files", playback_fps=fps) if video.has_gaps else meta


def _whole(reader: FrameStream, limit: int) -> Iterator[np.ndarray]:
    """The frames of a GIF that is cut off, without the incomplete last picture, which FFmpeg returns as a frame."""
    last, count = None, 0
    for frame in reader:
        if last is not None:
            yield last
        last, count = frame, count + 1
    if last is not None and not (reader.log.reason() and count < limit):
        yield last


def rate_of(times: list[float], declared: float, stride: int) -> float:
    """Frames per second: the declared rate, unless the average of the time stamps differs by 1 % or more."""
    span = times[-1] - times[0] if len(times) > 1 else 0.0
    if span <= 0:
        return declared
    average = (len(times) - 1) * stride / span
    return declared if abs(average / declared - 1) < 0.01 else average
