"""Text that has rows of numbers and no header, as MOT and YOLO write it."""

import math

from everypoint.data.marks.source import MarkSource
from everypoint.data.points.numbers import Numbers
from everypoint.data.points.table import TITLE_LINES
from everypoint.data.video.paths import shown
from everypoint.errors import InputError

MIN_COLUMNS = 5


def rows_in(source: MarkSource) -> dict[int, list[float]]:
    """The numbers of each line by its number, below any title; empty if the file is of another kind."""
    rows: dict[int, list[float]] = {}
    numbers = Numbers()
    for line, text in enumerate(source.sheet.lines(), 1):
        separator = next((sign for sign in ";\t|," if sign in text.strip()), None)
        cells = [cell.strip(' "') for cell in text.strip().rstrip(",;|").split(separator)]
        if not any(cells):
            continue
        row = [numbers.read(cell, line) for cell in cells]
        if len(row) >= MIN_COLUMNS and all(map(math.isfinite, row)):
            rows[line] = row
            source.check_count(len(rows))
        elif rows or sum(map(math.isfinite, row)) >= MIN_COLUMNS - 1:
            why = f"{shown(text.strip())[:60]!r} is not a row of numbers, as in MOT or YOLO"
            raise InputError(f"line {line} of {source.name} is wrong", why)
        elif line > TITLE_LINES or (separator and sum(map(bool, cells)) >= MIN_COLUMNS):
            break  # a header that we do not know
    if numbers.point and (doubt := numbers.doubt()):  # both decimal signs
        raise InputError(f"line {doubt[0]} of {source.name} is wrong", *doubt[1:])
    return rows
