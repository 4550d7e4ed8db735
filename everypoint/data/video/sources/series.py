"""What the names of images tell: their order in time, and whether they form several series, such as two cameras."""

import collections
import os
import re
from collections.abc import Sequence
from decimal import Decimal

_INTEGER = re.compile(r"([0-9]+)")
_DECIMAL = re.compile(r"((?:(?<![A-Za-z0-9])-)?(?<![0-9][.,])(?<![0-9])[0-9]+(?:[.,][0-9]+)?(?![0-9]|[.,][0-9]))")
_WORDS = "cam|camera|ch|chan|channel|view|eye|sensor|pos|position|xy|well|stage|slice|plane|series|scene|trial|take"
_COUNTS_SERIES = re.compile(rf"(?i:(?<![a-z])(?:(?:{_WORDS})[ _-]?|[cpswz]))$|(?<=[a-z])(?:Cam|Camera|Ch)$")
_HALF_OF_DAY = re.compile(r"(?<=[0-9])[\s_]?[AP]M(?![A-Za-z])")  # of a clock with twelve hours
CAMERAS = 4  # at most, if only a last digit tells them apart
MOST_IMAGES = 0.8  # share of the images that belong to some series
MAX_CAMERAS = 100  # in a rig whose images start with their camera's number
COUNTER_DIGITS = 5  # a shorter number may be minutes and seconds, or a fraction of a second
LIKELY = 8  # series at most that we suspect in a full table of two numbers

Parts = list[str]  # a name: text, number, text, ..., text


def decimal_parts(stems: Sequence[str]) -> list[Parts] | None:
    """The names split at decimal numbers, if these have several lengths, as in ``t_0.25`` and ``t_0.5``; else None.

    ``take1.9`` and ``take1.10`` are counters: no program that shortens 0.50 to 0.5 writes 1.10.
    """
    if not any(re.search(r"[0-9][.,][0-9]", stem) for stem in stems):
        return None
    split = [_DECIMAL.split(stem) for stem in stems]
    fractions: dict[int, set[str]] = collections.defaultdict(set)  # by the place of their number in the names
    for parts in split:
        for place, number in enumerate(parts[1::2]):
            fractions[place].add(number.replace(",", ".").partition(".")[2])
    uneven = [found for found in fractions.values() if len(set(map(len, found))) > 1]
    counters = any(len(digits) > 1 and digits.endswith("0") for found in uneven for digits in found)
    return split if uneven and not counters else None


def decimal_key(parts: Parts) -> tuple[tuple[int, Decimal, str], ...]:
    """Sort key of a name of :func:`decimal_parts`."""
    return tuple(
        (1, Decimal(part.replace(",", ".")), "") if place % 2 else (0, Decimal(0), part)
        for place, part in enumerate(parts)
    )


def series_of(stems: Sequence[str]) -> dict[str, list[int]]:
    """The series that images form side by side in time, as indices by their pattern; empty if they are one video.

    Series differ in a word (``left_001``), in a number after a word for cameras, channels or places (``cam0_001``,
    ``t001_c0``), in a last digit (``specimen_001_0``), or in a number before a long counter (``1_00027``). A few other
    images may belong to none.

    >>> series_of(["t1_c0", "t1_c1", "t2_c0", "t2_c1"])
    {'t#_c0': [0, 2], 't#_c1': [1, 3]}
    """
    if len(stems) < 4 or _one_number(stems):
        return {}
    stems = [_HALF_OF_DAY.sub("", stem) for stem in stems]
    groups: dict[str, dict[int, tuple[Decimal, ...]]] = collections.defaultdict(dict)  # pattern -> index -> time
    for named in _by_text(stems):
        times = _time_places(list(named.values()))
        for index, parts in named.items():
            pattern = "".join("#" if place in times else part for place, part in enumerate(parts))
            groups[pattern][index] = tuple(Decimal(parts[place].replace(",", ".")) for place in times)
    longest = max(groups.values(), key=len).values()
    first, last = min(longest), max(longest)
    found = {
        pattern: list(group)
        for pattern, group in groups.items()
        if len(group) > 1 and min(group.values()) < last and max(group.values()) > first
    }
    return found if len(found) > 1 and sum(map(len, found.values())) >= MOST_IMAGES * len(stems) else {}


def labels_of(patterns: Sequence[str]) -> list[str]:
    """For each pattern, the words that not all patterns share; this label may be empty.

    >>> labels_of(["well_t#_c0", "well_t#_c1"])
    ['c0', 'c1']
    """
    words = [re.findall(r"[^\W_]+", pattern) for pattern in patterns]
    shared = set(words[0]).intersection(*words)
    return ["-".join(word for word in own if word not in shared) for own in words]


def suspected_series(stems: Sequence[str]) -> int:
    """Into how many series the names would fall if one of their two numbers counted cameras; 0 if that is unlikely."""
    named = [] if len(stems) < 4 or _one_number(stems) else _by_text(stems)
    if len(named) != 1 or re.search(r"[0-9][.,][0-9]", stems[0]):
        return 0
    names = list(named[0].values())
    if len(columns := _varying(names)) != 2:
        return 0
    (first, second), counts = columns, sorted(map(len, columns.values()))
    full = counts[0] * counts[1] == len(stems) and counts[1] != 60  # those are seconds
    with_gaps = min(map(len, columns[second])) > 2 and _start_again(names, first, second)
    return counts[0] if (full or with_gaps) and counts[0] <= LIKELY else 0


def _start_again(names: list[Parts], first: int, second: int) -> bool:
    """Whether the number at the place ``second`` repeats its values for each of a few values at the place ``first``."""
    groups = collections.defaultdict(set)
    for parts in names:
        groups[parts[first]].add(parts[second])
    longest = max(groups.values(), key=len)
    repeats = all(len(own & longest) >= MOST_IMAGES * len(own) for own in groups.values())
    return repeats and len(groups) <= min(MAX_CAMERAS, len(longest))


def _one_number(stems: Sequence[str]) -> bool:
    """Whether the names differ in one run of digits alone, as most do. That is quick to tell."""
    backwards = [stem[::-1] for stem in stems]
    start, end = (len(os.path.commonprefix(texts)) for texts in (stems, backwards))  # noqa: RUF071 (no paths)
    return "".join(stem[start : len(stem) - end] for stem in stems).isdigit()


def _by_text(stems: Sequence[str]) -> list[dict[int, Parts]]:
    """The split names by their index, in groups that differ only in numbers."""
    groups: dict[tuple[str, ...], dict[int, Parts]] = collections.defaultdict(dict)
    for index, parts in enumerate(decimal_parts(stems) or map(_INTEGER.split, stems)):
        groups[tuple(parts[::2])][index] = parts
    return list(groups.values())


def _varying(names: list[Parts]) -> dict[int, set[str]]:
    """The values of the numbers that differ between names of equal text, by their place."""
    columns = {place: {parts[place] for parts in names} for place in range(1, len(names[0]), 2)}
    return {place: values for place, values in columns.items() if len(values) > 1}


def _time_places(names: list[Parts]) -> list[int]:
    """The places of the numbers that count time, in names of equal text."""
    columns, text = _varying(names), names[0]
    times = [place for place in columns if not _COUNTS_SERIES.search(text[place - 1])]
    if not times:  # such as the planes of several channels
        return sorted(columns, key=lambda place: len(columns[place]))[-1:]
    if len(times) == 2 and text[times[1] - 1] in ("_", "-"):
        is_counter = all(len(number) >= COUNTER_DIGITS for number in columns[times[1]])
        if is_counter and _start_again(names, *times) and not text[0] and times[0] == 1:  # such as 1_00027
            return times[1:]
        moments, digits = len(columns[times[0]]), "".join(sorted(columns[times[1]]))
        cameras = len(columns[times[1]])
        counted = cameras == len(digits) and "012345".find(digits) in (0, 1)
        if counted and cameras <= min(CAMERAS, moments) and len(names) >= MOST_IMAGES * moments * cameras:
            return times[:1]
    return times
