"""The dates and clock times in the names of files, as cameras, phones and scripts write them."""

from __future__ import annotations

import calendar
import datetime
import itertools
import re
import statistics
from collections.abc import Sequence
from typing import NamedTuple

DAY_SECONDS = 86400
MIN_STEADY_SHARE = 0.8  # of the steps between bare digits, which may be a counter as well as a time of day
MIN_ENDINGS = 12  # different last two digits, all below 60, which a counter is unlikely to have
_MONTHS = ["jan", "feb", "mar", "apr", "may", "jun", "jul", "aug", "sep", "oct", "nov", "dec"]
_YEAR, _MONTH = r"(?P<year>19[7-9]\d|20\d\d)", rf"(?P<month>\d\d?|{'|'.join(_MONTHS)})"
_FRACTION = r"(?:s?(?P<point>[-_.,]?)(?P<fraction>\d{1,9}))?"
_TIME = (
    r"(?P<time>(?P<hour>\d\d|\d(?=\D))[-_.:h時时 ]?(?P<minute>\d\d)"
    rf"(?:[-_.:m分 ]?(?P<second>\d\d){_FRACTION})?)(?:[\s_]?(?P<half>[ap])m(?![a-z]))?"
)
_AND_TIME = rf"(?:(?:[d日]?[-_ t]{{0,3}}|[_ ](?:at|um)[_ ]){_TIME})?"
_DATES = (  # the first that fits all names counts
    rf"{_YEAR}(?:[-_.]|(?=\d{{4}}))(?P<month>\d\d)[-_.]?(?P<day>\d\d){_AND_TIME}",
    rf"{_YEAR}[-_. y年]{_MONTH}[-_. m月](?P<day>\d\d?){_AND_TIME}",
    rf"(?P<month>{'|'.join(_MONTHS)})[-_. ]?(?P<day>\d\d?),?[-_. ]{_YEAR}{_AND_TIME}",
    rf"(?P<year_last>)(?=\d{{8}}|\d\d?\D)(?P<day>\d\d?)[-_. ]?{_MONTH}[-_. ]?{_YEAR}{_AND_TIME}",
    rf"(?P<short>)(?P<day>\d\d)[-_.]?(?P<month>\d\d)[-_.]?(?P<year>\d\d)[-_ t]?(?=\d{{6}}|(?:\d\d\D){{2}}){_TIME}",
)
_YEARLESS = (
    rf"(?P<month>{'|'.join(_MONTHS)})[-_. ]?(?P<day>\d\d?){_AND_TIME}",
    rf"(?P<year_last>)(?P<day>\d\d)[-_. ]?(?P<month>\d\d|{'|'.join(_MONTHS)}){_AND_TIME}",
)
_YEARS = 2023, 2024  # that stand in for a missing one; the second has a 29 February
_ORDERS = {  # of a date that may be written in several: the groups that then have its year, month and day
    "year-month": ("day", "month", "year"),
    "day-month": ("year", "month", "day"),
    "month-day": ("year", "day", "month"),
}
_UNIX = r"(?P<whole>1[1-9]\d{8})(?:(?P<point>[-_.,]?)(?P<fraction>\d{1,9}))?"  # from 2004 to 2033


class Clock(NamedTuple):
    """When each of some files was taken."""

    seconds: list[float]  # from any origin
    resolution: float  # seconds; the clock drops what is finer
    rests: Sequence[str] = ()  # the names without their dates and times
    doubt: str = ""  # another reading that gives other times, and the option that decides
    origin: float | None = None  # the local time of 0 in seconds since 1970; None for UTC, or if the date is unknown


def clock_in(stems: Sequence[str], dates: str = "auto") -> Clock | None:
    """The times that all these names contain; None if they have none.

    ``dates`` may be ``day-month``, ``month-day`` or ``year-month``, for dates that do not begin with a full year.

    >>> clock_in(["IMG_20240503_170450", "IMG_20240503_170500"]).seconds
    [0.0, 10.0]
    """
    for pattern in _DATES:
        if (matches := _matches(pattern, stems)) and (clock := _dated(matches, dates)):
            return clock
    if matches := _matches(_UNIX, stems):
        return _clock(matches, [int(match["whole"]) for match in matches], 1)
    for pattern in _YEARLESS:
        if (matches := _matches(pattern, stems)) and (clock := _dated(matches, dates)) and _is_calendar(matches, clock):
            return clock._replace(origin=None)
    return _time_of_day(matches) if (matches := _matches(_TIME, stems)) else None


def _matches(pattern: str, stems: Sequence[str]) -> list[re.Match[str]]:
    """A match in each name, or else none. Of several, the first counts unless it is constant, as a session's is."""
    search = re.compile(rf"(?<!\d){pattern}(?!\d)", re.IGNORECASE).finditer
    found = list(itertools.takewhile(bool, (list(search(stem)) for stem in stems)))
    if len(found) < len(stems):
        return []
    firsts = [matches[0] for matches in found]
    return firsts if len({match[0] for match in firsts}) > 1 else [matches[-1] for matches in found]


def _dated(matches: list[re.Match[str]], dates: str) -> Clock | None:
    """The clock of names with dates. Of several possible orders of their numbers, the shortest recording wins."""
    groups, orders = matches[0].groupdict(), list(_ORDERS)
    if "short" not in groups:
        orders = orders[1:] if "year_last" in groups and groups["month"].isdigit() else ["day-month"]
    orders = [dates] if dates in orders else orders
    years = [None] if "year" in groups else _YEARS
    candidates = ((order, _with_dates(matches, *_ORDERS[order], dates, year)) for order in orders for year in years)
    readings = [(order, clock) for order, clock in candidates if clock]
    if not readings:
        return None
    order, clock = min(readings, key=lambda reading: max(reading[1].seconds))
    others = dict.fromkeys(name for name, other in readings if other.seconds != clock.seconds)
    if not others or max(_steps(sorted(clock.seconds))) < DAY_SECONDS:  # the others would need a pause of days
        return clock
    if list(others) == [order]:
        return clock._replace(doubt="its dates lack the year, which may have a 29 February; add it to the names")
    names = " or ".join(dict.fromkeys([order, *others]))
    return clock._replace(doubt=f"dates such as {matches[0][0]} have several readings; set frames.clock to {names}")


def _is_calendar(matches: list[re.Match[str]], clock: Clock) -> bool:
    """Whether numbers without a year are several dates, rather than counters."""
    if len({(match["month"], match["day"]) for match in matches}) < 2:
        return False
    if matches[0]["month"].isalpha() or (matches[0]["second"] and len(matches) > 2 and not _may_count(matches)):
        return True  # such as 31-Jan, or 31-01_12-00-00
    if matches[0]["time"]:  # such as 31-01_12-00, which could be two counters
        return _is_no_counter(matches, clock)
    as_dates = set(_steps(sorted(clock.seconds)))  # 30-01, 31-01, 01-02 and 02-02 have even steps only as dates
    as_numbers = set(_steps(sorted(int(match["day"] + match["month"]) for match in matches)))
    return len(matches) > 3 and len(as_dates) == 1 and len(as_numbers) > 1


def _with_dates(
    matches: list[re.Match[str]], year: str, month: str, day: str, option: str, assumed_year: int | None
) -> Clock | None:
    """The clock if these groups are the year, the month and the day; None if a date or a time does not exist."""
    try:
        midnights = [_midnight(str(assumed_year or match[year]), match[month], match[day]) for match in matches]
        midnights = (
            _wrapped(midnights, (365 + calendar.isleap(assumed_year)) * DAY_SECONDS) if assumed_year else midnights
        )
        if not any(match["time"] for match in matches):
            is_daily = len(set(midnights)) == len(matches)  # otherwise a counter tells the photos of a day apart
            return _clock(matches, midnights, DAY_SECONDS) if is_daily else None
        seconds = [midnight + _since_midnight(match) for midnight, match in zip(midnights, matches, strict=True)]
    except ValueError:
        return None
    clock = _clock(matches, seconds, 1 if matches[0]["second"] else 60)._replace(origin=min(seconds))
    if option == "auto" and all(match["time"].isdigit() for match in matches) and _may_count(matches):
        if min(int(match["time"]) for match in matches) <= 1:
            return Clock([0.0] * len(matches), 1, [match.string for match in matches])  # a counter, and no time
        if clock.resolution == 60:
            doubt = f"numbers such as {matches[0]['time']} may be times of day or a counter"
            return clock._replace(doubt=f"{doubt}; set frames.clock to names or to none")
    return clock


def _wrapped(seconds: list[int], period: int) -> list[int]:
    """Times within a day or a year, continued beyond its end if they pause for more than half of it."""
    ordered = sorted(seconds)
    pause, early = max(zip(_steps(ordered), ordered, strict=False), default=(0, 0))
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
    """Whether the digits of the times stay within one hundred, and mostly rise by one, as those of a counter do."""
    numbers = _time_digits(matches)
    return numbers[0] // 100 == numbers[-1] // 100 and statistics.median(_steps(numbers) or [0]) == 1


def _time_digits(matches: list[re.Match[str]]) -> list[int]:
    """The times as sorted numbers, such as 170450."""
    return sorted(int(match["hour"] + match["minute"] + (match["second"] or "")) for match in matches)


def _time_of_day(matches: list[re.Match[str]]) -> Clock | None:
    """The clock of names without a date, if that is more likely than counters. It may pass midnight once."""
    try:
        seconds = list(map(_since_midnight, matches))
    except ValueError:
        return None
    is_longer = any(match["fraction"] and match["point"] != "." and len(match["fraction"]) != 3 for match in matches)
    rests = len(set(map(_rest, matches)))  # beside another number that varies, four digits are more likely a date
    if len(matches) < 3 or is_longer or rests not in (1, len(matches) if matches[0]["second"] else 1):
        return None
    clock = _clock(matches, _wrapped(seconds, DAY_SECONDS), 1 if matches[0]["second"] else 60)
    if matches[0]["half"] or re.search("[:h]", matches[0]["time"]):
        return clock
    is_pair = not matches[0]["time"].isdigit() and not matches[0]["second"]  # such as a trial and a frame
    return clock if not is_pair and _is_no_counter(matches, clock) else None


def _is_no_counter(matches: list[re.Match[str]], clock: Clock) -> bool:
    """Whether the digits are times of day rather than a counter.

    They must jump at a carry, as from 1259 to 1300. As times they must also be evenly spaced, or have so many
    different endings below 60 that a counter is unlikely.
    """
    numbers = _time_digits(matches)
    if numbers[0] // 100 == numbers[-1] // 100 or len(set(_steps(numbers))) == 1:
        return False
    steps = _steps(sorted(clock.seconds))
    usual = statistics.median(steps)
    steady = sum(abs(step - usual) <= clock.resolution for step in steps) / len(steps)
    return steady >= MIN_STEADY_SHARE or len({number % 100 for number in numbers}) >= MIN_ENDINGS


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
    steps = _steps([int(own) for _, own in sorted(zip(whole, digits, strict=True))])
    return not point or (len(set(whole)) > 1 and steps.count(1) < len(steps) / 3)


def _rest(match: re.Match[str], counter: str = "") -> str:
    return f"{match.string[: match.start()]}_{counter}{match.string[match.end() :]}"


def _steps(values: Sequence[float]) -> list[float]:
    return [after - before for before, after in itertools.pairwise(values)]
