"""Finds the columns of a list that hold its ranges, and their unit: frames, seconds or time stamps."""

import itertools
import logging
import re
from collections.abc import Collection, Sequence
from typing import Any, NamedTuple

from everypoint.config.base import TIME, seconds_in
from everypoint.config.sources import ListOptions
from everypoint.data.video.sources.notices import Notice, report
from everypoint.errors import InputError, nearest, shown, some
from everypoint.pipeline.plan.lists.list_tables import ListTable, Record

FRAMES, SECONDS, MILLISECONDS = "frames", "seconds", "milliseconds"
ROLES = {"start": "start|begin|first|from|onset", "end": "end|stop|to|offset", "last": "last", "duration": "duration"}
UNITS = {
    FRAMES: "frames?(?:idx|index|id|number|num|no)?",
    SECONDS: "(?:time(?:stamp)?)?(?:in)?(?:seconds?|secs?|s)|time(?:stamp)?|ts?",
    MILLISECONDS: "(?:time(?:stamp)?)?(?:in)?(?:milliseconds?|msecs?|ms)",
}
MIN_FRACTION_SHARE = 0.2  # of the values of columns without a unit; fewer fractions are mistakes among frames
MAX_TIME = 1e9  # larger values are dates, in seconds since 1970
_ONLY_WITH_UNIT = ("from", "to", "begin", "onset", "offset")
# Words such as "stops", "send" and "tot", which only look like a role with a unit of one letter.
_ORDINARY_WORD = re.compile("(?:{0})[st]|s(?:{0})".format("|".join(ROLES.values())))
_RANGE_WORDS = re.compile("start|end|stop|begin|first|last|from|to|until|in|out|onset|offset|[tf][012]|length|len")
_FRAME = re.compile(r"([0-9]{1,9})(?:[.,]0{0,2})?")  # pandas writes 10.0 in columns with gaps; 1.000 may be a thousand
_THOUSANDS = re.compile(r"[1-9][0-9]{0,2}[.,][0-9]{3}")
_BOUND = r"""\s*["']?\d[\d:.]*s?["']?\s*"""
_PAIR = re.compile(rf"[\[(\s]+{_BOUND},{_BOUND}[\])]|(?=\d+[:.]){_BOUND}-{_BOUND}(?:$|[,;])|\[?{{.*\bstart")
_OTHER_PAIRS = re.compile("size|shape|resolution|label|class|point|position|cent(er|re)|xy", re.IGNORECASE)
SAMPLED_CELLS = 20  # that tell whether a column has whole ranges

logger = logging.getLogger(__name__)


class RangeColumn(NamedTuple):
    """A column with one end of the ranges. Its ``unit`` is empty if its name has none."""

    name: str
    role: str
    unit: str


def range_columns(table: ListTable, options: ListOptions, taken: Collection[str]) -> list[RangeColumn]:
    """The columns from which ranges are read, those in frames first. Raises :class:`InputError` if they are unclear.

    Args:
        table: the list.
        options: may name the columns and their unit.
        taken: columns with another meaning. If a range is part of the path, as in Kinetics, the file is cut already.
    """
    if options.unit == "ignore":
        return []
    free = [name for name in table.header if name not in taken]
    configured = _configured(table, options)
    found = configured + [column for column in map(_recognised, free) if column and not (options.start and options.end)]
    columns = found
    if options.unit != "auto":
        columns = _in_unit(found, options.unit)
    elif bare := [column for column in found if not column.unit and column.role != "duration"]:
        unit = _inferred_unit(table, bare)
        columns = [column._replace(unit=unit) if column in bare else column for column in found]
    columns = _one_per_end(columns)
    others = [name for name in free if name not in (column.name for column in found)]
    if not (options.start or options.end) and len({column.role for column in columns}) < 2:
        _refuse_unread(table, others, len(columns))
    reason = f"{table.name}: these columns are not read as ranges; write one row per range, with its start and end"
    report(Notice(reason, name) for name in others if _has_pairs(table, name))
    return sorted(columns, key=lambda column: column.unit != FRAMES)


def _in_unit(columns: Sequence[RangeColumn], unit: str) -> list[RangeColumn]:
    """The columns that can be in the unit which the user has set. If all names contradict it, it overrules them."""
    fitting = [column for column in columns if not column.unit or (column.unit == FRAMES) == (unit == FRAMES)]
    if not fitting:
        return [column._replace(unit=unit) for column in columns]
    return [column if column.unit == MILLISECONDS else column._replace(unit=unit) for column in fitting]


def _configured(table: ListTable, options: ListOptions) -> list[RangeColumn]:
    columns = []
    for role, name in (("start", options.start), ("end", options.end)):
        if name:
            if name not in table.header:
                raise InputError(f"{table.name} has no column {name!r}", cure=shown(nearest(name, table.header)))
            units = (unit for word in _words(name)[::-1] for unit in UNITS if re.fullmatch(UNITS[unit], word))
            columns.append(RangeColumn(name, role, next(units, "")))
    return columns


def _words(name: str) -> list[str]:
    return re.findall(r"[^\W_]+", re.sub(r"(?<=[a-z])(?=[A-Z])", " ", name).casefold())


def _recognised(name: str) -> RangeColumn | None:
    """The meaning of a name such as ``stop_frame``, ``time_start`` or ``Start (s)``."""
    plain = "".join(_words(name))
    if _ORDINARY_WORD.fullmatch(" ".join(_words(name))):
        return None
    for role, role_words in ROLES.items():
        if re.fullmatch(role_words, plain):
            return None if plain in _ONLY_WITH_UNIT else RangeColumn(name, role, "")
        for unit, unit_words in UNITS.items():
            if re.fullmatch(f"(?:{role_words})(?:{unit_words})|(?:{unit_words})(?:{role_words})", plain):
                return RangeColumn(name, role, unit)
    return None


def _refuse_unread(table: ListTable, others: Sequence[str], ends_read: int) -> None:
    """Raise :class:`InputError` if a list from which no whole range is read seems to have one in ``others``."""
    pairs = [name for name in others if _has_pairs(table, name)]
    named = (name for name in others if any(map(_RANGE_WORDS.fullmatch, _words(name)[-2:])))
    ends = [name for name in named if (cells := _first_cells(table, name)) and all(map(TIME.fullmatch, cells))]
    if pairs or (ends and len(ends) + ends_read > 1):
        cure = "write one row per range" if pairs else "name its columns with lists.start and lists.end"
        what = f"{table.name}: the column {shown(some(pairs or ends, 4))} is not read as a range"
        raise InputError(what, cure=f"{cure}, or set lists.unit to ignore to track whole videos")
    report(Notice(f"{table.name}: these columns are not read as a range; lists.start names one", name) for name in ends)


def _first_cells(table: ListTable, column: str) -> list[str]:
    """The first cells of a column that are not empty."""
    return list(itertools.islice(filter(None, (record.text(column) for record in table.records)), SAMPLED_CELLS))


def _has_pairs(table: ListTable, column: str) -> bool:
    """Whether cells look like whole ranges: video2dataset's ``[[0.5, 1.5], [2, 3]]``, or ``0:05-0:10``."""
    return not _OTHER_PAIRS.search(column) and any(_PAIR.match(cell[:200]) for cell in _first_cells(table, column))


def _one_per_end(columns: Sequence[RangeColumn]) -> list[RangeColumn]:
    """The first column for each role, in frames and in time. A duration counts only with a start and without an end."""
    chosen: dict[tuple[str, bool], RangeColumn] = {}
    for column in columns:
        chosen.setdefault((column.role, column.unit == FRAMES), column)
    has_end = any(role in ("end", "last") for role, _ in chosen)
    return [
        column._replace(unit=column.unit or chosen["start", in_frames].unit)
        for (role, in_frames), column in chosen.items()
        if role != "duration" or (("start", in_frames) in chosen and not has_end)
    ]


def _inferred_unit(table: ListTable, bare: Sequence[RangeColumn]) -> str:
    """The unit of columns whose names have none. Whole numbers are frames."""
    if all(record.text(column.name).isdigit() for record in table.records for column in bare):
        return FRAMES
    cells = [record.text(column.name) for record in table.records if not record.problem for column in bare]
    valid = [text for text in cells if TIME.fullmatch(text)]
    fractions = [text for text in valid if not _FRAME.fullmatch(text)]
    names = shown(" and ".join(column.name for column in bare))
    if fractions and len(fractions) >= MIN_FRACTION_SHARE * len(valid):
        may_be_grouped = table.separator and (table.separator != "," or "," in fractions[0])
        if may_be_grouped and all(map(_THOUSANDS.fullmatch, fractions)):
            why = f"{fractions[0]!r} may be seconds or thousands of frames"
            cure = "set lists.unit to seconds, or write frames in digits alone"
            raise InputError(f"{names} of {table.name} cannot be read", why, cure)
    elif not valid or any(map(str.isdigit, valid)):
        return FRAMES
    elif not fractions:  # pandas writes frames so in a column with gaps, and seconds always
        why = f"{valid[0]!r} may be seconds, or a frame that was converted to a decimal number"
        raise InputError(f"{names} of {table.name} cannot be read", why, "set lists.unit to seconds or frames")
    if not any(":" in text for text in fractions):
        logger.warning("%s: %s are read as seconds; set lists.unit if they are frames.", table.name, names)
    return SECONDS


def range_of(
    record: Record, columns: Sequence[RangeColumn]
) -> tuple[int | None, int | None, float | None, float | None]:
    """The start and end of a row in frames, and in seconds; raises :class:`InputError` for a wrong cell."""
    frames: dict[str, Any] = {}
    times: dict[str, Any] = {}
    for name, role, unit in columns:
        if not (text := record.text(name)):
            continue
        if unit == FRAMES and (match := _FRAME.fullmatch(text)):
            frames[role] = int(match[1])
        elif unit == FRAMES:
            cure = "write a frame's number, from 0 and in digits alone, or set lists.unit"
            raise InputError(f"{shown(name)} is {shown(text)!r}", cure=cure)
        elif unit == MILLISECONDS and _THOUSANDS.fullmatch(text):
            raise InputError(f"{shown(name)} is {text!r}", cure="write milliseconds in digits alone")
        elif TIME.fullmatch(text) and seconds_in(text) <= MAX_TIME:
            times[role] = seconds_in(text) / (1000 if unit == MILLISECONDS and ":" not in text else 1)
        elif not frames:  # beside frames, it may be the date of the recording
            raise InputError(f"{shown(name)} is {shown(text)!r}", cure="write seconds, or a time such as 00:01:15.5")
    in_frames = frames.get("start"), _end(frames, 1)
    in_seconds = times.get("start"), _end(times, 0)
    if frames and any(frame is None and time for frame, time in zip(in_frames, in_seconds, strict=True)):
        raise InputError("one end of its range is a frame, and the other a time", cure="give both in the same unit")
    return *in_frames, *in_seconds


def _end(values: dict[str, Any], step: int) -> Any:
    """The exclusive end of a range, from its end, its last frame or its duration."""
    if "end" in values:
        return values["end"]
    if "last" in values:
        return values["last"] + step
    return values.get("start", 0) + values["duration"] if "duration" in values else None
