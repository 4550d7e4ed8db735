"""The dates and clock times in the names of files, as cameras, phones and scripts write them.

Only a date with its year, or a Unix time with a fraction, states a time. For other digits, ``frames.clock`` decides.
"""

import calendar
import datetime
import itertools
import re
from collections.abc import Sequence
from typing import NamedTuple

import numpy as np

from everypoint.data.video.paths import skips_like_a_clock

DAY_SECONDS = 86400
_MONTHS = ["jan", "feb", "mar", "apr", "may", "jun", "jul", "aug", "sep", "oct", "nov", "dec"]
_YEAR, _MONTH = r"(?P<year>19[7-9]\d|20\d\d)", rf"(?P<month>\d\d?|{'|'.join(_MONTHS)})"
_FRACTION = r"(?:s?(?P<point>[-_.,]?)(?P<fraction>\d{1,9}))?"
_TIME = (
    r"(?P<time>(?P<hour>\d\d|\d(?=\D))[-_.:h時时 ]?(?P<minute>\d\d)"
    rf"(?:[-_.:m分 ]?(?P<second>\d\d){_FRACTION})?)(?:[\s_]?(?P<half>[ap])m(?![a-z]))?"
)
_AND_TIME = rf"(?:(?:[d日]?[-_ t]{{0,3}}|[_ ](?:at|um)[_ ]){_TIME})"
_NOT_UNIX = r"(?!1[3-9]\d{8}(?:\d{3})*(?!\d))"  # 1520600400000 is not 1 May 2060
_DATES = (  # the first that fits all names counts
    rf"{_YEAR}(?:[-_.]|(?=\d{{4}}))(?P<month>\d\d)[-_.]?(?P<day>\d\d){_AND_TIME}?",
    rf"{_YEAR}[-_. y年]{_MONTH}[-_. m月](?P<day>\d\d?){_AND_TIME}?",
    rf"(?P<month>{'|'.join(_MONTHS)})[-_. ]?(?P<day>\d\d?),?[-_. ]{_YEAR}{_AND_TIME}?",
    rf"(?P<year_last>){_NOT_UNIX}(?=\d{{8}}|\d\d?\D)(?P<day>\d\d?)[-_. ]?{_MONTH}[-_. ]?{_YEAR}{_AND_TIME}?",
    rf"(?P<short>){_NOT_UNIX}(?P<day>\d\d)[-_.]?(?P<month>\d\d)[-_.]?(?P<year>\d\d)"
    rf"[-_ t]?(?=\d{{6}}|(?:\d\d\D){{2}}){_TIME}",
)
_YEARLESS = rf"(?P<year_last>)(?P<day>\d\d)[-_. ]?(?P<month>\d\d|{'|'.join(_MONTHS)}){_AND_TIME}"
_NAMED_MONTH = rf"(?<![a-z])(?P<month>{'|'.join(_MONTHS)})[-_. ]?(?P<day>\d\d?){_AND_TIME}?"
_ORDERS = {  # of a date that may be written in several: the groups that then have its year, month and day
    "year-month": ("day", "month", "year"),
    "day-month": ("year", "month", "day"),
    "month-day": ("year", "day", "month"),
}
_UNIX = r"(?P<whole>1[3-9]\d{8})(?:(?P<point>[-_.,]?)(?P<fraction>\d{1,9}))?"  # from 2011 to 2033


class Clock(NamedTuple):
    """When each of some files was taken."""

    seconds: list[float]  # from any origin
    resolution: float  # seconds; the clock drops what is finer
    rests: Sequence[str] = ()  # the names without their dates and times
    doubt: str = ""  # another reading that gives other times, and the option that decides
    origin: float | None = None  # the local time of 0 in seconds since 1970; None for UTC, or if the date is unknown


def clock_in(stems: Sequence[str], option: str = "auto") -> Clock | None:
    """The times that all these names state; None if they have none. ``option`` is ``frames.clock``.

    With ``names``, a time needs no year or no date. With an order such as ``day-month``, a date needs no time either.

    >>> clock_in(["IMG_20240503_170450", "IMG_20240503_170500"]).seconds
    [0.0, 10.0]
    """
    is_told = option in ("names", *_ORDERS)
    for pattern in _DATES:
        if (matches := _matches(pattern, stems)) and (clock := _dated(matches, option)):
            return clock if is_told or not _may_count(matches) else None
    if matches := _matches(_UNIX, stems):
        return _unix(matches, is_told=is_told)
    for pattern in (_NAMED_MONTH, f"{_YEARLESS}?" if option in _ORDERS else _YEARLESS) if is_told else ():
        if (matches := _matches(pattern, stems)) and (clock := _dated(matches, option)):
            return clock
    if is_told and (matches := _matches(_TIME, stems)) and not _may_count(matches):  # names also serves to ignore EXIF
        return _with_dates(matches, None)
    return None


def likely_order(stems: Sequence[str]) -> tuple[list[int], str] | None:
    """The order of names that may be a clock, with the value of ``frames.clock`` that reads them so.

    None unless that differs from the order of their numbers, as after midnight or at the end of a month. It must also
    be plausible: the names have a month's name or a date with a time, or the gap in time where the numbers
    wrap around is at most twice the largest other gap.
    """
    for option in ("names", "day-month"):
        if clock := clock_in(stems, option):
            order = np.argsort(clock.seconds, kind="stable")
            steps, is_seam = np.diff(np.take(clock.seconds, order)), np.diff(order) < 0
            is_dated = _matches(_YEARLESS, stems) or _matches(_NAMED_MONTH, stems)
            longest = np.inf if is_dated else 2 * steps[~is_seam].max(initial=0)
            if is_seam.any() and steps[is_seam].max() <= longest:
                return order.tolist(), option
    return None


def _matches(pattern: str, stems: Sequence[str]) -> list[re.Match[str]]:
    """A match in each name, or else none. Of several, the first counts unless it is constant, as a session's is."""
    search = re.compile(rf"(?<!\d){pattern}(?!\d)", re.IGNORECASE).finditer
    found = list(itertools.takewhile(bool, (list(search(stem)) for stem in stems)))
    if len(found) < len(stems):
        return []
    firsts = [matches[0] for matches in found]
    return firsts if len({match[0] for match in firsts}) > 1 else [matches[-1] for matches in found]


def _unix(matches: list[re.Match[str]], *, is_told: bool) -> Clock | None:
    """The clock of Unix times.

    Unless ``frames.clock`` or a decimal point confirms it, consecutive numbers are none, and whole seconds get a doubt.
    """
    clock = _clock(matches, [int(match["whole"]) for match in matches], 1)
    if is_told or matches[0]["point"] == ".":
        return clock
    numbers = sorted(int(re.sub(r"\D", "", match[0])) for match in matches)
    if {late - early for early, late in itertools.pairwise(numbers)} == {1}:
        return None
    doubt = f"{matches[0]['whole']} in its names may be a Unix time or a number; set frames.clock to names or to none"
    return clock if clock.resolution < 1 else clock._replace(doubt=doubt)


def _dated(matches: list[re.Match[str]], option: str) -> Clock | None:
    """The clock of names with dates. Readings that differ get a doubt, and the shortest one orders the files."""
    groups, orders = matches[0].groupdict(), list(_ORDERS)
    if "short" not in groups:
        orders = orders[1:] if "year_last" in groups and groups["month"].isdigit() else ["day-month"]
    orders = [option] if option in orders else orders
    readings = {order: clock for order in orders if (clock := _with_dates(matches, _ORDERS[order]))}
    clock = min(readings.values(), key=lambda reading: max(reading.seconds), default=None)
    if clock is None or all(other.seconds == clock.seconds for other in readings.values()):
        return clock
    if option == "names" and np.diff(sorted(clock.seconds)).max() < DAY_SECONDS:  # the others need a pause of days
        return clock
    doubt = f"dates such as {matches[0][0]} have several readings"
    return clock._replace(doubt=f"{doubt}; set frames.clock to {' or '.join(readings)}")


def _with_dates(matches: list[re.Match[str]], groups: Sequence[str] | None) -> Clock | None:
    """The clock if these groups are the year, the month and the day; None if a date or a time does not exist.

    Without a date, it may pass midnight once, and without a year, New Year.
    """
    dates = [[match.groupdict().get(group, "") for group in groups or ()] for match in matches]
    has_year = bool(groups) and all(date[0] for date in dates)
    is_leap = any(date[1].lower() in ("02", "feb") and date[2] == "29" for date in dates if date)
    try:
        midnights = [_midnight(date[0] or str(2023 + is_leap), date[1], date[2]) if groups else 0 for date in dates]
        has_times = any(match["time"] for match in matches)
        seconds = [day + (has_times and _since_midnight(of)) for day, of in zip(midnights, matches, strict=True)]
    except ValueError:
        return None
    if not has_year:
        seconds = _wrapped(seconds, DAY_SECONDS * (365 + is_leap if groups else 1))
    if not has_times:  # a counter may tell the photos of a day apart
        return _clock(matches, seconds, DAY_SECONDS) if len(set(seconds)) == len(matches) else None
    return _clock(matches, seconds, 1 if matches[0]["second"] else 60)._replace(
        origin=min(seconds) if has_year else None
    )


def _wrapped(seconds: list[int], period: int) -> list[int]:
    """Times within a day or a year, continued beyond its end if they pause for more than half of it."""
    pause, early = max(((late - early, early) for early, late in itertools.pairwise(sorted(seconds))), default=(0, 0))
    return [second + period * (pause > period / 2 and second <= early) for second in seconds]


def _midnight(year: str, month: str, day: str) -> int:
    number = int(month) if month.isdigit() else _MONTHS.index(month.lower()) + 1
    return calendar.timegm(datetime.date(int(year.rjust(3, "0").rjust(4, "2")), number, int(day)).timetuple())


def _since_midnight(match: re.Match[str]) -> int:
    """Raises ValueError if the match has no time, or one that does not exist."""
    hour, minute, second = int(match["hour"] or -1), int(match["minute"] or -1), int(match["second"] or 0)
    if match["half"]:
        hour = hour % 12 + 12 * (match["half"].lower() == "p")
    datetime.time(hour, minute, second)
    return 3600 * hour + 60 * minute + second


def _may_count(matches: list[re.Match[str]]) -> bool:
    """Whether the times may be a counter: small numbers that begin near 0 or mostly rise by one."""
    if not all((match["time"] or "").isdigit() for match in matches):
        return False
    numbers = sorted({int(match["time"]) for match in matches})
    days = len({(groups.get("month"), groups.get("day")) for groups in (match.groupdict() for match in matches)})
    if len(numbers) < 2 or numbers[-1] >= 10_000 or days == len(matches) or skips_like_a_clock(numbers):
        return False
    return numbers[0 if days == 1 else -1] < 100 or bool(np.median(np.diff(numbers)) == 1)


def _clock(matches: list[re.Match[str]], whole: Sequence[int], resolution: float) -> Clock:
    """Add the fractions of seconds, unless the digits after the seconds are a counter."""
    first, digits = min(whole), [match["fraction"] or "" for match in matches]
    if not _are_fractions(digits, matches[0]["point"], whole):
        rests = [_rest(match, own) for match, own in zip(matches, digits, strict=True)]
        return Clock([float(second - first) for second in whole], resolution, rests)
    seconds = [second - first + float(f"0.{own}0") for second, own in zip(whole, digits, strict=True)]
    return Clock(seconds, 10.0 ** -max(map(len, digits)), list(map(_rest, matches)))


def _are_fractions(digits: list[str], point: str | None, whole: Sequence[int]) -> bool:
    if not all(digits) or len(set(digits)) == 1:
        return False
    if point in (".", ","):
        return True
    if len(set(map(len, digits))) > 1 or len(digits[0]) not in (3, 6, 9):
        return False
    steps = np.diff([int(own) for _, own in sorted(zip(whole, digits, strict=True))])
    return not point or (len(set(whole)) > 1 and bool(np.mean(steps == 1) < 1 / 3))


def _rest(match: re.Match[str], counter: str = "") -> str:
    return f"{match.string[: match.start()]}_{counter}{match.string[match.end() :]}"
