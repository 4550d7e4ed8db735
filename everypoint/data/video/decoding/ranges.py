"""Finds the frames of a range in its video. A file is probed and indexed once, however many ranges it has."""

import bisect
from collections.abc import Sequence
from pathlib import Path
from typing import NamedTuple

from everypoint.config.cost import Size
from everypoint.config.sections import FramesOptions
from everypoint.data.video.cache import cached_per_file
from everypoint.data.video.calibration import of_stills
from everypoint.data.video.decoding.ffmpeg import probe
from everypoint.data.video.decoding.joined import JoinedVideo
from everypoint.data.video.decoding.packets import FrameIndex, range_index
from everypoint.data.video.decoding.seek import agrees
from everypoint.data.video.decoding.stills import PICTURE_KINDS, STILL_FPS, is_stills, open_stills
from everypoint.data.video.paths import source_name
from everypoint.data.video.sizes import source_sizes
from everypoint.data.video.sources.archives.reading import open_pictures
from everypoint.data.video.sources.discover import Entry
from everypoint.errors import InputError, shown

TIME_SLACK_SECONDS = 0.25  # by which a list's times may be off, besides two frames

cached_stream = cached_per_file(256)(probe)


@cached_per_file(16)
def cached_index(path: Path, member: str) -> FrameIndex | None:
    """The index of a video, if a seek by it gives the same frames as decoding from the start."""
    stream = cached_stream(path, member)
    index = range_index(stream)
    return index if index and index.keys[:1] == [0] and agrees(stream, index) else None


def size_of(entry: Entry) -> Size | None:
    """The size of any source, also of a container's member; None if its header is unreadable or has no length."""
    try:
        if entry.kind in PICTURE_KINDS:
            pictures = open_pictures(entry.kind, entry.path, entry.key)
            return Size(pictures.length, *pictures.decoded(0).shape[:2]) if pictures.length else None
        if is_stills(entry) or entry.further:
            return source_sizes([entry])[entry.name]
        stream = cached_stream(entry.path, entry.key)
    except InputError, OSError:
        return None
    return Size(stream.expected_frames, *stream.size) if stream.expected_frames else None


class Timeline(NamedTuple):
    """The times of a video's frames in microseconds. Beyond the known ones, frames follow at the rate ``fps``."""

    stamps: Sequence[float]
    fps: float

    def frame_at(self, seconds: float, origin: int = 0) -> int:
        """The frame that starts nearest to a time, which counts from the frame ``origin``."""
        step, last = 1e6 / self.fps, len(self.stamps) - 1
        stamp = self.stamps[min(origin, last)] + max(0, origin - last) * step + seconds * 1e6
        if stamp > self.stamps[-1]:
            return last + round((stamp - self.stamps[-1]) / step)
        after = bisect.bisect_left(self.stamps, stamp)
        return after - (after > 0 and stamp - self.stamps[after - 1] < self.stamps[after] - stamp)


def timeline_of(entry: Entry) -> Timeline | None:
    """The timeline of a source; None for images without a rate."""
    if is_stills(entry):
        calibration = of_stills(entry)
        stamps = [time * 1e6 for time in calibration.times or [0]]
        return Timeline(stamps, 1 / calibration.interval) if calibration.interval else None
    if entry.further:
        video = JoinedVideo(entry)
        return Timeline([time * 1e6 for time in video.times], video.stream.fps or STILL_FPS)
    index = cached_index(entry.path, entry.key)
    return Timeline(index.stamps if index else [0], cached_stream(entry.path, entry.key).fps or STILL_FPS)


def in_frames(entry: Entry, options: FramesOptions, fps: float | None = None) -> FramesOptions:
    """The same options with ``start`` and ``max_frames`` in place of times. ``fps`` is the rate of an array."""
    if options.start_time is None and options.end_time is None:
        return options
    timeline = Timeline([0], fps) if fps else timeline_of(entry)
    if timeline is None:
        raise InputError(f"{entry.name} has no frame rate", cure="give its range in frames, not in seconds")
    origin = entry.listing.start or entry.listing.episode_start or 0  # times count within a listed range of frames
    end, count = entry.listing.end, options.max_frames
    start = options.start + timeline.frame_at(options.start_time or 0, origin) - origin
    for stop in (end, None if options.end_time is None else timeline.frame_at(options.end_time, origin)):
        if stop is not None:
            inside = max(1, len(range(start, stop, options.stride)))
            count = min(inside, count or inside)
    return options.model_copy(update={"start": start, "max_frames": count, "start_time": None, "end_time": None})


def check_listing(entry: Entry) -> None:
    """Raise :class:`InputError` if a clip's row is wrong, or if its frames and its times contradict each other."""
    listing = entry.listing
    if listing.problem:
        raise InputError(listing.problem)
    if not (listing.has_frames and listing.has_times and (timeline := timeline_of(entry))):
        return
    for frame, seconds in ((listing.start, listing.start_time), (listing.end, listing.end_time)):
        if frame is None or seconds is None:
            continue
        found = timeline.frame_at(seconds, listing.episode_start or 0)
        if abs(found - frame) > 2 + TIME_SLACK_SECONDS * timeline.fps:
            why = f"{seconds:g} s is frame {found} of {shown(entry.path.name)}, not frame {frame}"
            cure = "set lists.unit to seconds or to frames"
            raise InputError(f"the frames and the times of {entry.name} disagree", why, cure)


def range_notes(entry: Entry, options: FramesOptions, count: int) -> list[str]:
    """A warning if the listed range ends beyond its video, of which ``count`` frames were read with these options.

    Raises :class:`InputError` if it also starts there.
    """
    listing = entry.listing
    if not listing.is_range:
        return []
    if is_stills(entry):
        total = len(open_stills(entry, FramesOptions()))
    elif entry.further:
        if count == options.max_frames:
            return []
        total = len(JoinedVideo(entry, options).times)
    elif index := cached_index(entry.path, entry.key):
        total = len(index.stamps)
    elif count == options.max_frames:
        return []
    else:
        expected = cached_stream(entry.path, entry.key).expected_frames or options.start
        total = options.start + count * options.stride if count else min(expected, options.start)
    beyond = f"beyond the {total} frames of {source_name(entry.kind, entry.path, entry.key)}"
    cure = "check the unit and the frame rate of the list"
    if options.start >= total:
        raise InputError(f"{entry.name} starts at frame {options.start}, {beyond}", cure=cure)
    end, slack = listing.end, 0
    if not listing.has_frames and listing.end_time is not None and (timeline := timeline_of(entry)):
        end, slack = timeline.frame_at(listing.end_time), 1  # durations are rounded
    return [f"its range ends at frame {end}, {beyond}; {cure}"] if end and end > total + slack else []
