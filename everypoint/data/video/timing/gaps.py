"""The time that passes between two files of a recording, by the first clock that tells it."""

from collections.abc import Iterator
from typing import NamedTuple

from everypoint.data.video.decoding.ffmpeg import Stream
from everypoint.data.video.paths import shown
from everypoint.data.video.timing.chapters import chapter_of
from everypoint.data.video.timing.intervals import HOUR_SECONDS, is_change_of_clocks
from everypoint.data.video.timing.name_clocks import clock_in

SLACK_FRAMES = 0.5  # by which time stamps may miss each other in a seamless recording
CLOCK_SLACK_SECONDS = 1.5  # the same for a clock that counts whole seconds, and that may be read late
MAX_DELAY_SECONDS = 1.5  # by which MPEG-TS muxers delay the first time stamp of a new clock
SEAMLESS = "if the files follow each other without a gap, set frames.clock to none"
_CREATION = "creation times"


class Gap(NamedTuple):
    """What lies between the end of a file and the start of the next."""

    seconds: float = 0.0  # negative if they overlap
    slack: float = 0.0  # by which its clock may be off; a shorter gap is none
    note: str = ""  # what the clock tells
    conflict: str = ""  # why the gap is unknown


class _Reading(NamedTuple):
    """What one clock tells about two successive files."""

    clock: str
    between_starts: float  # seconds
    slack: float  # by which it may be off
    doubt: str = ""  # why it is unreliable


def gap_between(before: Stream, after: Stream, seconds: float, clock: str) -> Gap:
    """The gap after a file that lasts for ``seconds``. ``clock`` is the option ``frames.clock``.

    Files follow each other seamlessly unless a clock contradicts that.
    """
    first, second = chapter_of(before.path), chapter_of(after.path)
    chapters_on = second[1] - first[1] if first and second and first[0] == second[0] else None
    if clock == "none" or chapters_on == 1:  # also in a time-lapse, whose clock runs faster than its frames
        return Gap()
    names = f"{shown(before.path.name)} and {shown(after.path.name)}"
    for source, step, slack, doubt in _clock_readings(before, after, seconds, clock):
        gap = step - seconds
        told = f"{gap:.6g} s pass between {names}" if gap > 0 else f"{names} overlap by {-gap:.3g} s"
        told += f" by their {source}"
        if abs(gap) > slack and source == _CREATION and clock != "exif":  # an editor notes the time of its export
            return Gap(conflict=f"{told}; if a camera has noted these, set frames.clock to exif, and {SEAMLESS}")
        if step < 0:
            return Gap(conflict=f"{names} are in reverse order by their {source}; {SEAMLESS}")
        return Gap(gap, slack, told, doubt if gap > slack else "")
    if chapters_on is not None:
        return Gap(conflict=f"the chapters {names} are not consecutive; join all chapters in order, or {SEAMLESS}")
    return Gap()


def _clock_readings(before: Stream, after: Stream, seconds: float, clock: str) -> Iterator[_Reading]:
    """What each clock that differs between two files tells, the best first. The first file lasts for ``seconds``."""
    frame = 1 / (before.fps or 25)
    if clock in ("auto", "exif") and (step := after.start - before.start) > min(MAX_DELAY_SECONDS, seconds / 2):
        yield _Reading("time stamps", step, SLACK_FRAMES * frame)
    named = clock_in([before.path.stem, after.path.stem], clock) if clock != "exif" else None
    if named and (step := named.seconds[1] - named.seconds[0]):
        (before_at, after_at), slack, leap = named.seconds, max(CLOCK_SLACK_SECONDS, named.resolution), step - seconds
        if abs(abs(leap) - HOUR_SECONDS) <= slack and is_change_of_clocks(named.origin, before_at, after_at, leap):
            step -= HOUR_SECONDS if leap > 0 else -HOUR_SECONDS  # daylight saving time has begun or ended
        yield _Reading("names", step, slack, named.doubt)
    if clock in ("auto", "exif") and before.created and after.created and (step := after.created - before.created) > 0:
        if abs(step - (after.duration or 0)) < CLOCK_SLACK_SECONDS:  # phones note the end of a video, not its start
            step = seconds
        yield _Reading(_CREATION, step, CLOCK_SLACK_SECONDS)
