"""The number by which each object appears in label images."""

import itertools
import re
from collections.abc import Collection, Iterable, Mapping, Sequence

from everypoint.data.marks.mark import Mark


def numbers_of(marks: Sequence[Mark], drawn: Iterable[str] = ()) -> dict[str, int]:
    """The number of each object by name, for these marks and the names of the objects in drawn masks.

    A name that is a number is that number. Another name gets its ``mask_number`` if that is free, and else the next
    free number in the order of the first marks.
    """
    names = dict.fromkeys([*drawn, *(mark.object for mark in marks)])
    numbers = {name: int(name) for name in names if _is_number(name)}
    taken = set(numbers.values())
    for mark in marks:
        if mark.mask_number and mark.object not in numbers and mark.mask_number not in taken:
            numbers[mark.object] = mark.mask_number
            taken.add(mark.mask_number)
    free = itertools.filterfalse(taken.__contains__, itertools.count(1))
    return {name: numbers.get(name) or next(free) for name in names}


def with_numbers(marks: Sequence[Mark], wanted: Mapping[str, int], drawn: Collection[str] = ()) -> list[Mark]:
    """The same marks with a ``mask_number`` for each object that would otherwise not get its ``wanted`` number."""
    marks = list(marks)
    left = {name: number for name, number in wanted.items() if not _is_number(name)}
    while True:  # a number that has been set is no longer free, which may change that of another object
        numbers = numbers_of(marks, drawn)
        moved = {name: left.pop(name) for name in list(left) if numbers[name] != left[name]}
        if not moved:
            return marks
        marks = [mark._replace(mask_number=None) if mark.object in moved else mark for mark in marks]
        for k, mark in enumerate(marks):
            if mark.object in moved and not mark.ends:  # the row of an end has no further cells
                marks[k] = mark._replace(mask_number=moved.pop(mark.object))


def _is_number(name: str) -> bool:
    """Whether a name can be the value of a label. ``0`` and ``007`` are names like any other."""
    return bool(re.fullmatch("[1-9][0-9]{0,9}", name)) and int(name) < 2**31
