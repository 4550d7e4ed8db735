"""The order and the times of the photos in a folder, from their EXIF data and their names.

Each reading gives a list of indices into the files, which come in the order of their numbers.
"""

import itertools
import os
import re
from collections.abc import Sequence
from pathlib import Path
from typing import NamedTuple

import numpy as np

from everypoint.data.video.paths import image_files, places_of, shown
from everypoint.data.video.timing.exif import exif_clock
from everypoint.data.video.timing.intervals import true_times, without_summer_time
from everypoint.data.video.timing.name_clocks import Clock, clock_in, likely_order
from everypoint.errors import InputError

MAX_LOST_AT_WRAP = 100  # photos that may be missing where a counter starts again
MIN_LEAP = 10  # usual steps, between the numbers of the last and the first photo of a counter that has started again
MAX_DRIFT_SECONDS = 3.0  # between the times in names and in EXIF, since a camera names a photo when it saves it
MAX_SILENT_CHANGE = 0.1  # share by which undoing the rounding of a clock may change a step without a warning
EXIF, NAMES = "EXIF", "file names"


class Photos(NamedTuple):
    """Photos in the order in which they were taken."""

    files: list[Path]
    places: list[int]  # from 0; they skip the photos that a counter shows to be missing
    times: list[float] | None = None  # seconds from the first one, if a clock tells them
    timed_by: str = ""  # that clock
    notes: Sequence[str] = ()  # warnings
    conflict: str = ""  # why the times are withheld, and which option decides


class _Counter(NamedTuple):
    """A number in the names that mostly rises by one, if there is any."""

    order: list[int]
    numbers: list[int] | None = None  # by file, continued beyond a wrap
    doubt: str = ""


def photos_in(path: Path, clock: str = "auto") -> Photos:
    """The images of a folder or a series; see :func:`in_time`."""
    return in_time(image_files(path), clock)


def in_time(files: list[Path], clock: str = "auto") -> Photos:
    """Give photos their order and their times. ``clock`` is the option ``frames.clock``.

    A clock decides, unless it runs backwards between consecutive numbers of a counter. That is a conflict, and so are
    names and EXIF with other intervals. Raises :class:`InputError` if ``clock`` is ``exif`` and a photo lacks its time.
    """
    stems = [file.stem for file in files]
    if clock == "none" or len(files) < 2:
        return _counted(files, _Counter(list(range(len(files)))), [])
    named = clock_in(stems, clock)
    counter = _counter_in(named.rests if named else stems, wraps=clock == "wrap")
    if named and not counter.numbers:
        counter = _Counter(list(range(len(files))))
    taken, notes = _capture_times(files, clock)
    named = named if named and len(set(named.seconds)) > 1 else None
    named, taken = (found and _steadied(found, counter) for found in (named, taken))
    source, timed_by = (taken, EXIF) if taken else (named, NAMES)
    if source is None and clock == "auto" and (likely := likely_order(stems)):
        why = f"its names seem to be times, so {shown(files[likely[0][0]].name)} is the first photo"
        cure = f"set frames.clock to {likely[1]} if they are, or to none to read them by their numbers"
        return Photos([files[index] for index in likely[0]], list(range(len(files))), notes=[*notes, f"{why}; {cure}"])
    if source is None:
        return _counted(files, counter, notes)
    if clock == "auto" and (conflict := _reversal(files, counter, source, timed_by)):
        return _counted(files, counter, notes)._replace(conflict=conflict)
    order = sorted(counter.order, key=source.seconds.__getitem__)
    photos = _timed(files, order, counter.numbers, source, timed_by, notes, clock)
    return photos._replace(conflict=source.doubt or (_drift(files, named, taken) if clock == "auto" else ""))


def _capture_times(files: list[Path], clock: str) -> tuple[Clock | None, list[str]]:
    """EXIF's clock if it is to be used and does advance, and a warning if only some photos have it."""
    found = exif_clock(files) if clock in ("auto", "exif") else None
    if isinstance(found, Clock):
        return found if len(set(found.seconds)) > 1 else None, []
    lacking = f"{shown((found or files[0]).name)} has no capture time in EXIF"
    if clock == "exif":
        raise InputError(lacking, cure="set frames.clock to names")
    return None, [f"{lacking}, so those of the other photos are not used"] if found else []


def _steadied(clock: Clock, counter: _Counter) -> Clock:
    """A clock without the leaps of summer time. A counter tells in which order the photos of a doubled hour belong."""
    read = np.array(clock.seconds)
    for places in (np.array(counter.numbers or np.argsort(counter.order)), read.argsort(kind="stable").argsort()):
        order = places.argsort()
        steadied = without_summer_time(read[order], places[order], clock.origin, clock.resolution)
        if (np.diff(steadied) >= 0).all():
            return clock._replace(seconds=steadied[order.argsort()].tolist())
    return clock


def _reversal(files: list[Path], counter: _Counter, clock: Clock, source: str) -> str:
    """The conflict if a clock runs backwards between consecutive numbers; else empty."""
    for a, b in itertools.pairwise(counter.order):
        if counter.numbers and counter.numbers[b] - counter.numbers[a] == 1 and clock.seconds[b] < clock.seconds[a]:
            why = f"{shown(files[a].name)} comes before {shown(files[b].name)} by its number, but after it by the time"
            return f"{why} in {source}; set frames.clock to {'exif' if source == EXIF else 'names'} or to none"
    return ""


def _drift(files: list[Path], named: Clock | None, taken: Clock | None) -> str:
    """The conflict if the names and EXIF have other intervals; else empty."""
    if named is None or taken is None or named.doubt:
        return ""
    drift = np.subtract(named.seconds, taken.seconds)
    if np.ptp(drift) <= MAX_DRIFT_SECONDS + named.resolution:
        return ""
    worst = int(np.abs(drift - drift[0]).argmax())
    by_name, by_exif = (clock.seconds[worst] - clock.seconds[0] for clock in (named, taken))
    readings = f"{shown(files[worst].name)} is {by_name:g} s after {shown(files[0].name)} by its name"
    return f"{readings}, but {by_exif:g} s by EXIF; set frames.clock to names or to exif"


def _timed(
    files: list[Path],
    order: list[int],
    numbers: list[int] | None,
    clock: Clock,
    timed_by: str,
    notes: list[str],
    option: str,
) -> Photos:
    """Photos in the order of a clock. One that the user has chosen is taken literally, unless photos share a time."""
    ordered, evenly = [files[index] for index in order], list(range(len(files)))
    counted = np.take(numbers, order) if numbers else np.array(evenly)
    read = np.take(clock.seconds, order) - min(clock.seconds)
    times = true_times(read, clock.resolution, counted if (np.diff(counted) > 0).all() else np.array(evenly))
    steps = np.diff(read)
    if steps.all() and (option != "auto" or times is None):
        times = read.round(6)
    if times is None or (np.diff(times) <= 0).any():
        note = f"many photos share a time in {timed_by}, so they count as evenly spaced"
        return Photos(ordered, evenly, notes=[*notes, note])
    if steps.all() and (change := np.abs(np.diff(times) / steps - 1)).max() > MAX_SILENT_CHANGE:
        worst, own = change.argmax(), "exif" if timed_by == EXIF else "names"
        readings = f"steps such as {steps[worst]:g} s in {timed_by} are read as a rounded {np.diff(times)[worst]:.3g} s"
        notes = [*notes, f"{readings}; to take them literally, set frames.clock to {own}"]
    return Photos(ordered, evenly, times.tolist(), timed_by, notes)


def _counted(files: list[Path], counter: _Counter, notes: list[str]) -> Photos:
    """Photos without a clock. Where a counter wraps, its two stretches follow each other."""
    ordered, wrap = [files[index] for index in counter.order], counter.order.index(0) if files else 0
    if counter.order != [*range(len(files) - wrap, len(files)), *range(len(files) - wrap)]:
        wrap = 0
    before, after = (places_of([file.stem for file in part]) for part in (ordered[:wrap], ordered[wrap:]))
    places = before[0] + [place + (before[0][-1] + 1 if wrap else 0) for place in after[0]]
    if missing := ", ".join(filter(None, (before[1], after[1]))):
        notes = [*notes, f"images are missing: {missing}; times and exports keep the numbers of the others"]
    return Photos(ordered, places, notes=[*notes, *filter(None, [counter.doubt])])


def _counter_in(stems: Sequence[str], *, wraps: bool) -> _Counter:
    """The counter of names that differ in one number. It may start again, as in 9999, 0001; ``wraps`` removes doubt."""
    as_listed = list(range(len(stems)))
    split = [re.split("([0-9]{1,18})", stem) for stem in stems]
    if len(set(map(len, split))) > 1:
        return _Counter(as_listed)
    varying = [column for column in zip(*split, strict=True) if len(set(column)) > 1]
    if len(varying) != 1 or not all(re.fullmatch("[0-9]+", text) for text in varying[0]):
        return _Counter(as_listed)
    digits, numbers = varying[0], list(map(int, varying[0]))
    rising = sorted(numbers)
    steps = np.diff(rising)
    if steps.min() == 0:
        return _Counter(as_listed)
    is_steady = np.mean(steps == 1) >= 0.5
    unwrapped = _Counter(as_listed, numbers if is_steady else None)
    period, leap = _period_of(digits), int(steps.argmax())
    low, high = rising[leap : leap + 2]  # a wrap would make the one the last photo and the other the first
    lost = rising[0] + period - rising[-1]  # the step across that wrap
    if high - low < MIN_LEAP * steps.min() or (not wraps and (not period or lost >= high - low)):
        return unwrapped
    early, late = (shown(stems[numbers.index(number)]) for number in (high, low))
    if not wraps and (not is_steady or lost > min(MAX_LOST_AT_WRAP, period // 10)):
        order = f"its numbers leap from {late} to {early}, and are read in this order"
        return unwrapped._replace(doubt=f"{order}; if their counter has started again, set frames.clock to wrap")
    round_length = (period or rising[-1] + 1) - (1 if rising[0] else 0)  # most cameras skip 0
    numbers = [number + round_length if number <= low else number for number in numbers]
    doubt = f"its counter seems to start again, so {early} is the first photo and {late} the last"
    doubt += "; set frames.clock to wrap if that is right, or to none to read them by their numbers"
    return _Counter(sorted(as_listed, key=numbers.__getitem__), numbers, "" if wraps else doubt)


def _period_of(digits: Sequence[str]) -> int:
    """The number at which a counter would start again, or 0. Equal first digits count something else."""
    width, shared = max(map(len, digits)), len(os.path.commonprefix(list(digits)))  # noqa: RUF071 (no paths)
    is_padded = len(set(map(len, digits))) == 1
    is_counter = width - shared >= (3 if is_padded and not shared else 4)
    return int(10 ** (width - shared)) if is_counter else 0
