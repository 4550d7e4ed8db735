"""The states of a label, and the columns of a table that mark a row with one. docs/conventions.md lists them."""

import logging
import re
from enum import IntEnum

from everypoint.base.artifacts.stored_tracks import DOUBTFUL
from everypoint.data.points.numbers import MISSING, Numbers
from everypoint.data.points.table import Table
from everypoint.errors import InputError, shown


class Status(IntEnum):
    """What a label tells about its point in its own frame. Of several columns, the highest value counts."""

    VISIBLE = 0  # a person has placed it
    PREDICTED = 1
    UNLABELLED = 2  # nothing, so the point is tracked there
    OCCLUDED = 3
    ABSENT = 4  # occluded, and its position means nothing


FLAG_PAIRS = (  # the words for yes and no
    ("1", "0"),
    ("true", "false"),
    ("yes", "no"),
    ("y", "n"),
    ("wahr", "falsch"),
    ("ja", "nein"),
    ("vrai", "faux"),
    ("oui", "non"),
)
FLAGS = {word: word == pair[0] for pair in FLAG_PAIRS for word in pair}
_WORDS = {  # for each status, the words that affirm it and those that deny it
    Status.UNLABELLED: ("unsure ignore", "valid"),
    Status.OCCLUDED: ("occluded occlusion hidden", "visible visibility"),
    Status.ABSENT: ("absent outside lost missing", "present found"),
}
MEANINGS = {  # for each word, the status that it is about, and whether it affirms it
    prefix + word: (status, (words is sides[0]) == (not prefix))
    for status, sides in _WORDS.items()
    for words in sides
    for word in words.split()
    for prefix in ("", "not")
}
_UNREAD = re.compile("oc+lu|occul|visib|^(occ|vis|score|conf|prob|probability)$")  # these only get a warning
_SYNONYM = re.compile(  # cells of the column status that seem to mark their row, but not with a documented word
    "(was|partly|partially|fully)*"
    "(uncertain|doubtful|ignored?|invalid|hid+en|obscured|covered|absent|missing|lost|outside|offscreen|outof(frame|view)"
    "|(not|non|un)(sure|certain|confident|valid|vis|seen|present|found|detected|inframe|inview))"
)

log = logging.getLogger(__name__)


class Visibility:
    """Tells the status of each row of a table. Raises :class:`InputError` for a cell that is unclear.

    A table of a ``detector`` has a threshold of its own for scores, and may state the visible share of a box.
    """

    def __init__(self, table: Table, *, detector: bool = False) -> None:
        self._table, self._detector = table, detector
        self._names = names = dict(enumerate(map(bare, table.header)))
        read = {*MEANINGS, "status", *(() if detector else ("confidence", "likelihood"))}
        self.columns = [k for k, name in names.items() if name in read]
        self.marking: set[int] = set()  # the columns that have marked a row so far

    def of(self, cells: list[str], line: int) -> Status:
        """The status of a row."""
        found = {k: self.of_cell(k, cells[k], line) for k in self.columns}
        self.marking.update(k for k, status in found.items() if status)
        return max(found.values(), default=Status.VISIBLE)

    def warn(self) -> None:
        """Name the columns that the user may have meant otherwise. Call it after the last row."""
        for k, name in self._names.items():
            column = self._table.name, shown(self._table.header[k].strip())[:40]
            if k in self.marking and MEANINGS.get(name, (None,))[0] != Status.OCCLUDED:
                log.warning("%s: rows that the column %r marks are no labels; rename it to keep them", *column)
            elif k not in self.columns and _UNREAD.search(name) and not self._detector:
                log.warning("%s: the column %r is ignored; to mark rows, call it occluded or confidence", *column)

    def of_cell(self, column: int, cell: str, line: int) -> Status:
        """The status that one cell gives its row: by a word such as ``hidden``, by a flag, or by a confidence.

        The column ``status`` may also have the user's own words, such as ``grooming``, which mark nothing.
        Neither does an empty cell.
        """
        if (text := cell.strip().lower()) in MISSING:
            return Status.VISIBLE
        name, word = self._names[column], bare(text)
        if word in MEANINGS and (name == "status" or name in MEANINGS):
            status, affirms = MEANINGS[word]
            return status if affirms else Status.VISIBLE
        if name == "status":
            if _UNREAD.search(word) or _SYNONYM.fullmatch(word):
                raise self._unclear(column, text, line, "visible, occluded, absent or unsure")
            return Status.VISIBLE
        value = Numbers().read(text.removesuffix("%"), line) / (100 if text.endswith("%") else 1)
        if name in MEANINGS:
            status, affirms = MEANINGS[name]
            value = FLAGS.get(text, 1 if affirms and text == "x" else value)
            if value in (0, 1) or (self._detector and 0 < value < 1):
                return status if (value >= 0.5) == affirms else Status.VISIBLE
        elif 0 <= value <= 1:
            return Status.UNLABELLED if value < DOUBTFUL else Status.VISIBLE
        raise self._unclear(column, text, line, "1 or 0" if name in MEANINGS else "from 0 to 1")

    def _unclear(self, column: int, text: str, line: int, right: str) -> InputError:
        why = f"{shown(self._table.header[column].strip())[:40]} is {shown(text)[:40]!r}, but it must be {right}"
        return self._table.wrong(line, why, "rename the column if it does not tell whether the point is visible")


def bare(name: str) -> str:
    """The letters of a name, without a leading "is" and without an explanation in brackets."""
    return re.sub(r"[(\[].*|[\W_]", "", name[:200].casefold()).removeprefix("is")
