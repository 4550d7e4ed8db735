"""Reads the columns that mark a row of a table as occluded, absent or unsure. Any one of them is enough."""

from __future__ import annotations

import functools
import re
from enum import IntEnum

from everypoint.base.artifacts.stored_tracks import DOUBTFUL
from everypoint.data.points.numbers import MISSING, Numbers
from everypoint.data.points.table import Table
from everypoint.errors import InputError, shown


class Status(IntEnum):
    """What a row tells about its point. Of several columns, the highest value counts."""

    VISIBLE = 0
    UNSURE = 1  # the row is no label
    OCCLUDED = 2
    ABSENT = 3  # occluded, and its position means nothing


FLAGS = dict.fromkeys(("1", "true", "yes", "y", "wahr", "ja", "vrai", "oui"), True)
FLAGS |= dict.fromkeys(("0", "false", "no", "n", "falsch", "nein", "faux", "non"), False)
_WORDS = {  # for each status, the words that state it and those that deny it
    Status.UNSURE: ("unsure|uncertain|doubtful|ignored?|invalid", "sure|certain|confident|valid"),
    Status.OCCLUDED: ("occ|occluded|occlusions?|hidden|obscured|covered|invisible", "vis|visible|visibility|seen"),
    Status.ABSENT: ("absent|missing|lost|outside|offscreen|outof(frame|view)", "present|found|detected|in(frame|view)"),
}
_FILLERS = re.compile(r"^(is|was|(key)?point|marker|partly|partially|fully)+|(flag|status|state)$")
_SCORE = re.compile("conf|confidence|likelihood|score|prob|probability")
_NOTE = re.compile("|notes?|comments?|remarks?|quality")  # empty: the name is only a filler, such as "status"
_UNCLEAR = re.compile("oc+lu|occul|visib")


class Visibility:
    """Tells the status of each row of a table. Raises :class:`InputError` for a column or cell that is unclear.

    A table of a ``detector`` has a threshold of its own for scores, and may state the visible share of a box.
    """

    def __init__(self, table: Table, *, detector: bool = False) -> None:
        self._table, self._detector = table, detector
        names = dict(enumerate(map(_bare, table.header)))
        self._flags = {k: meaning for k, name in names.items() if (meaning := _meaning(name))}
        self._scores = [k for k, name in names.items() if _SCORE.fullmatch(name) and not detector]
        self._notes = [k for k, name in names.items() if _NOTE.fullmatch(name) and k not in table.columns.values()]
        self.marking: set[int] = set()  # the columns that have marked a row so far
        if unclear := [table.header[k] for k in names if _UNCLEAR.search(names[k]) and k not in self._flags]:
            cure = "call it occluded or visible if it marks whole rows with 1 or 0; otherwise rename or delete it"
            raise InputError(f"the column {shown(unclear[0])[:40]!r} of {table.name} is unclear", cure=cure)

    def of(self, cells: list[str], line: int) -> Status:
        """The status of a row. An empty cell marks nothing."""
        found = {k: _stated(cells[k]) for k in self._notes}
        for k in (*self._flags, *self._scores):
            if (text := cells[k].strip().lower()) not in MISSING:
                found[k] = self._flag(k, text, line) if k in self._flags else self._score(k, text, line)
        self.marking.update(k for k, status in found.items() if status)
        return max(found.values(), default=Status.VISIBLE)

    def _flag(self, column: int, text: str, line: int) -> Status:
        status, marks = self._flags[column]
        if text in FLAGS or (marks and text == "x"):
            return status if FLAGS.get(text, True) == marks else Status.VISIBLE
        value = Numbers().read(text, line)
        if value in (0, 1) or (self._detector and 0 < value < 1):
            return status if (value >= 0.5) == marks else Status.VISIBLE
        if _meaning(_bare(text)):
            return _stated(text)
        raise self._wrong(column, text, line, "1 or 0")

    def _score(self, column: int, text: str, line: int) -> Status:
        value = Numbers().read(text.removesuffix("%"), line) / (100 if text.endswith("%") else 1)
        if not 0 <= value <= 1:
            raise self._wrong(column, text, line, "from 0 to 1")
        return Status.UNSURE if value < DOUBTFUL else Status.VISIBLE

    def _wrong(self, column: int, text: str, line: int, right: str) -> InputError:
        why = f"{shown(self._table.header[column].strip())[:40]} is {shown(text)[:40]!r}, but it must be {right}"
        return self._table.wrong(line, why, "rename the column if it does not tell whether the point is visible")


def _bare(name: str) -> str:
    """The letters of a name, without fillers and without an explanation in brackets."""
    return _FILLERS.sub("", re.sub(r"[(\[].*|[\W\d_]", "", name[:200].casefold()))


@functools.lru_cache(256)
def _meaning(word: str) -> tuple[Status, bool] | None:
    """The status that a word is about, and whether it states or denies it."""
    for status, (stating, denying) in _WORDS.items():
        if match := re.fullmatch(f"(?P<negated>not|non|un)?(?:(?P<stating>{stating})|{denying})", word):
            return status, bool(match["stating"]) != bool(match["negated"])
    return None


def _stated(cell: str) -> Status:
    """The status that a cell names in a word, such as ``hidden``."""
    status, marks = _meaning(_bare(cell)) or (Status.VISIBLE, False)
    return status if marks else Status.VISIBLE
