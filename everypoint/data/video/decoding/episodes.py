"""Compares the frames of an episode with the length and the rate that its container declares."""

import math

from everypoint.config.sections import FramesOptions
from everypoint.data.video.calibration import RATE_TOLERANCE
from everypoint.data.video.decoding.ranges import cached_index, cached_stream, timeline_of
from everypoint.data.video.decoding.stills import PICTURE_KINDS
from everypoint.data.video.sources.archives.reading import open_pictures
from everypoint.data.video.sources.discover import Entry
from everypoint.errors import InputError, shown


def within_episode(entry: Entry, options: FramesOptions) -> tuple[FramesOptions, list[str]]:
    """The options that read no video beyond the end of its episode, and warnings of what contradicts the metadata.

    Raises :class:`InputError` if the frames cannot be paired with the steps of the episode.
    """
    if entry.kind in PICTURE_KINDS:
        return options, _picture_notes(entry)
    length, fps, first = entry.listing.episode_length, entry.listing.episode_fps, entry.listing.episode_start
    if length is None:
        return options, []
    if first is not None:
        _check_times(entry, (first, first + length - 1))
        return options, []
    stream, notes = cached_stream(entry.path, entry.key), []
    stored = stream.expected_frames or length
    if stored != length and (index := cached_index(entry.path, entry.key)):  # a header's number is an estimate
        stored = len(index.stamps)
    if stored != length and fps and stream.fps and not math.isclose(fps, stream.fps, rel_tol=RATE_TOLERANCE):
        rates = f"its video has a rate of {stream.fps:g} frames per second, but its data set declares {fps:g}"
        raise _unpaired(entry, f"{rates}, and {_other_length(stored, length)}")
    if stored > length:
        if (count := len(range(options.start, length, options.stride))) < 2:
            raise InputError(f"{entry.name} has fewer than two frames in use", _other_length(stored, length))
        options = options.model_copy(update={"max_frames": min(count, options.max_frames or count)})
        notes.append(f"{_other_length(stored, length)}; the later frames are left out")
    elif stored < length:
        notes.append(_other_length(stored, length))
    return options, notes


def _picture_notes(entry: Entry) -> list[str]:
    pictures = open_pictures(entry.kind, entry.path, entry.key)
    length = pictures.steps if entry.listing.episode_length is None else entry.listing.episode_length
    if length is None or length == pictures.length:
        return []
    if not pictures.length:
        raise InputError(f"no data file has the {length} frames of {entry.name}", cure="download the data set again")
    return [_other_length(pictures.length, length)]


def _check_times(entry: Entry, frames: tuple[int, int]) -> None:
    """Refuse a shared video in which these frames are not at the times where LeRobot looks for them."""
    if (fps := entry.listing.episode_fps) and (timeline := timeline_of(entry)):
        for frame in frames:
            if (found := timeline.frame_at(frame / fps)) != frame:
                expected = f"at the declared rate of {fps:g} frames per second, {frame / fps:g} s is frame {frame}"
                raise _unpaired(entry, f"{expected}, but in {shown(entry.path.name)} it is frame {found}")


def _other_length(stored: int, length: int) -> str:
    return f"{stored} frames are stored, but the length of its episode is {length}"


def _unpaired(entry: Entry, why: str) -> InputError:
    cure = "encode the video at the declared rate, or correct the metadata"
    return InputError(f"the frames of {entry.name} do not fit its actions", why, cure)
