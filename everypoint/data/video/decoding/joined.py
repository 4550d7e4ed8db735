"""Several video files that are read in place as one recording, with continuous frame numbers and times."""

import bisect
import dataclasses
import math
from collections.abc import Generator, Iterator
from pathlib import Path
from typing import NamedTuple

import numpy as np

from everypoint.base.artifacts.folder import fingerprint_of
from everypoint.config.sections import FramesOptions
from everypoint.data.video.cache import cached_per_file
from everypoint.data.video.decoding.ffmpeg import Stream, probe
from everypoint.data.video.decoding.frame_stream import FrameStream
from everypoint.data.video.decoding.notes import damage, format_notes, gap_notes
from everypoint.data.video.decoding.packets import FrameIndex, frame_index
from everypoint.data.video.decoding.pixels import size_text
from everypoint.data.video.decoding.process import Log
from everypoint.data.video.decoding.seek import Seekable, SeekableVideo, agrees, decode_from
from everypoint.data.video.decoding.stills import STILL_FPS, files_hash
from everypoint.data.video.paths import shown
from everypoint.data.video.sizes import chosen_frames, working_size
from everypoint.data.video.sources.discover import Entry
from everypoint.data.video.timing.gaps import SEAMLESS, Gap, gap_between
from everypoint.data.video.timing.repeats import MAX_SIDE, place_of, thumbnail
from everypoint.errors import InputError

CACHED_FILES = 1024
MAX_NOTES = 10
COMPARED_FRAMES = 4  # at the start of a file that may overlap with the one before
MAX_OVERLAP_SECONDS = 30.0


class Chapter(NamedTuple):
    """One file of a recording."""

    stream: Stream
    frame_index: FrameIndex | None
    times: list[float]  # of its frames, in seconds from the first
    notes: list[str]
    restarts: int  # of its clock
    first_time: float  # of its first frame in the file, whose sound may begin earlier

    @property
    def seconds(self) -> float:
        """How long it lasts. Its last frame stays as long as most others."""
        steps = np.diff(self.times)
        usual, declared = float(np.median(steps)) if len(steps) else 0.0, 1 / (self.stream.fps or STILL_FPS)
        return self.times[-1] + (declared if not usual or abs(usual - declared) < 0.002 else usual)


@cached_per_file(CACHED_FILES)
def _chapter(path: Path) -> Chapter:
    """Count the frames of a file by its packets, or else by decoding it."""
    stream, log = probe(path), Log()
    if (index := frame_index(stream)) and index.keys[:1] == [0] and agrees(stream, index):
        times = [stamp / 1e6 for stamp in index.stamps]
    else:
        index, reader = None, FrameStream(stream, size=(16, 16), rough=True)
        times, log = [reader.stamps[-1] / 1e6 for _ in reader], reader.log
    if not times:
        raise InputError(f"{shown(path.name)} cannot be joined", log.reason("it has no frame"), "leave it out")
    own_seconds = stream.duration and stream.duration - stream.start  # Matroska's includes the time before its start
    notes = damage(log, dataclasses.replace(stream, duration=own_seconds), times, FramesOptions())
    notes += gap_notes(stream, times, FramesOptions())
    named = [f"{shown(path.name)}: {one}" for one in notes]
    return Chapter(stream, index, [time - times[0] for time in times], named, log.restarts, times[0])


def _repeated(last: Chapter, chapter: Chapter, gap: Gap) -> int:
    """How many of the last frames of a file the next one shows again. Pictures are compared if a clock suggests it."""
    frame = 1 / (last.stream.fps or STILL_FPS)
    least, most = -gap.seconds - gap.slack - frame, min(gap.slack - gap.seconds + frame, MAX_OVERLAP_SECONDS)
    is_suggested = gap.seconds < -frame / 2 and least < most
    return _overlap(last.stream.path, chapter.stream.path, least, most) if is_suggested else 0


@cached_per_file(CACHED_FILES)
def _overlap(path: Path, following: Path, least: float, most: float) -> int:
    """How many last frames, of ``least`` to ``most`` seconds, the ``following`` file repeats. Pictures must match."""
    before, after = _chapter(path), _chapter(following)
    first, end = (bisect.bisect_left(before.times, before.seconds - seconds) for seconds in (most, least))
    size = working_size(*before.stream.size, FramesOptions(max_side=2 * MAX_SIDE))
    tail = decode_from(before.stream, before.frame_index, range(first, len(before.times)), size)[1]
    head = FrameStream(after.stream, count=COMPARED_FRAMES, size=size)
    place = place_of(list(map(thumbnail, head)), list(map(thumbnail, tail)))
    start = 0 if place is None else first + place  # from frame 0 on, it would be a copy and no continuation
    return len(before.times) - start if 0 < start <= end else 0


class JoinedVideo:
    """The files of an entry, as far as the frames in use reach. Later files are not opened.

    Attributes:
        chapters: these files, without the last frames if the next file shows them again.
        starts: the number of the first frame of each.
        times: of all their frames, in seconds.
        chosen: the numbers of the frames in use.
        has_gaps: whether time passes between some of the files.
        conflict: why that time is unknown; else empty.
        notes: warnings.

    Raises:
        InputError: a file cannot be read, its frames have another size than those of the first, or it overlaps with
            the one before in an unknown place.
    """

    def __init__(self, entry: Entry, options: FramesOptions | None = None) -> None:
        options = options or FramesOptions()
        needed = options.start + (options.max_frames - 1) * options.stride + 1 if options.max_frames else math.inf
        self.chapters: list[Chapter] = []
        self.starts: dict[Path, int] = {}
        self.times: list[float] = []
        self.has_gaps, self.conflict, self._dropped, notes = False, "", 0, list[str]()
        for path in entry.files:
            chapter, begin = _chapter(path), 0.0
            if self.chapters:
                chapter = self._like_the_first(chapter)
                begin = self._join(chapter, entry.clock, notes)
            self.chapters.append(chapter)
            self.starts[path] = len(self.times)
            self.times += [round(begin + time, 6) for time in chapter.times]
            notes += chapter.notes
            if len(self.times) >= needed:
                break
        self.chosen = chosen_frames(len(self.times), options)
        self.stream = self.chapters[0].stream
        more = [f"{len(notes) - MAX_NOTES} more warnings concern its later files"] if len(notes) > MAX_NOTES else []
        self.notes = format_notes(self.stream) + notes[:MAX_NOTES] + more

    def source_hash(self) -> str:
        """Hex sha256 of the files. It differs if frames of theirs are left out."""
        whole = files_hash(list(self.starts))
        return fingerprint_of([whole, self._dropped]) if self._dropped else whole

    def _join(self, chapter: Chapter, clock: str, notes: list[str]) -> float:
        """Return the second at which a further file begins. Drops the frames that it repeats, and adds to ``notes``."""
        last = self.chapters[-1]
        gap, begin = gap_between(last.stream, chapter.stream, last.seconds, clock), self.times[-len(last.times)]
        self.conflict = self.conflict or gap.conflict
        if gap.seconds > gap.slack:
            self.has_gaps = True
            notes.append(f"{gap.note}, and count in its times")
            return begin + last.seconds + gap.seconds
        if count := _repeated(last, chapter, gap):
            self.chapters[-1], self._dropped = last._replace(times=last.times[:-count]), self._dropped + count
            del self.times[-count:]
            return begin + last.times[-count]
        if gap.seconds < -gap.slack:
            what = f"{shown(chapter.stream.path.name)} cannot be joined"
            raise InputError(what, f"{gap.note}, but their pictures do not tell where", f"trim one of them; {SEAMLESS}")
        return begin + last.seconds

    def _like_the_first(self, chapter: Chapter) -> Chapter:
        """A chapter with the range of 16-bit values of the first, so that its brightness does not jump."""
        first, stream = self.chapters[0].stream, chapter.stream
        if stream.size != first.size:
            why = f"its frames have {size_text(stream.size)} pixels, not {size_text(first.size)}"
            raise InputError(f"{shown(stream.path.name)} cannot be joined with {shown(first.path.name)}", why)
        if stream.pixels != first.pixels:
            return chapter
        return chapter._replace(stream=dataclasses.replace(stream, levels=first.levels))


class SeekableJoined(Seekable):
    """The frames in use of a joined video. For ``rough`` see :class:`FrameStream`."""

    jump = SeekableVideo.jump

    def __init__(self, video: JoinedVideo, size: tuple[int, int], *, rough: bool = False) -> None:
        self._firsts: list[int] = []  # among the frames in use, for each file that has some
        self._sources: list[SeekableVideo] = []
        for chapter, start in zip(video.chapters, video.starts.values(), strict=True):
            first, end = (bisect.bisect_left(video.chosen, at) for at in (start, start + len(chapter.times)))
            if end > first:
                own = FramesOptions.model_validate({"start": video.chosen[first] - start, "stride": video.chosen.step})
                self._firsts.append(first)
                self._sources.append(
                    SeekableVideo(chapter.stream, own, end - first, size, chapter.frame_index, rough=rough)
                )

    def frames(self, first: int) -> Generator[np.ndarray]:
        for offset, source in self._from(first):
            yield from source.frames(max(0, first - offset))

    def key(self, t: int) -> int:
        offset, source = next(self._from(t))
        return offset + max(0, source.key(t - offset))

    def stop(self) -> None:
        for source in self._sources:
            source.stop()

    def _from(self, t: int) -> Iterator[tuple[int, SeekableVideo]]:
        place = max(0, bisect.bisect_right(self._firsts, t) - 1)
        return zip(self._firsts[place:], self._sources[place:], strict=True)
