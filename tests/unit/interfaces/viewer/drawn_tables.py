"""Random tables of points as people and their programs write them, known byte by byte."""

import codecs
import random
import re
from collections.abc import Collection
from dataclasses import dataclass

from tests.unit.interfaces.viewer import made

ENCODINGS = [(b"", "utf-8"), (codecs.BOM_UTF8, "utf-8"), (b"", "cp1252"), (codecs.BOM_UTF16_BE, "utf-16-be")]
FLAGS = {  # the cells of a visible and of an occluded row
    "visible": ("1", "0"),
    "Visibility": ("TRUE", "FALSE"),
    "occluded": ("no", "yes"),
    "hidden": ("", "x"),
    "status": ("visible", "hidden"),
}
UNSURE = {"confidence": ("0.950", "0.5"), "unsure": ("0", "1")}  # the cells of a label, and of a row that is none
OPTIONAL = ("until", "group", "line_to", "colour", "score", "video")


@dataclass
class Line:
    """A row with its cells as written, by title. ``point`` is empty for the header and for rows of other videos."""

    cells: dict[str, str]
    end: str
    point: str = ""
    frames: range = range(0)  # that it concerns


class DrawnTable:
    """Five points whose rows alternate, in a random dialect and with random columns.

    Attributes:
        lines: the header, the rows, and as plain texts all other lines.
        labelling: the titles of the columns in which a label is written.
    """

    def __init__(self, draw: random.Random) -> None:
        self._draw = draw
        self.separator, self._end = draw.choice(",;\t"), draw.choice(["\n", "\r\n", "\r"])
        self._mark, self._encoding = draw.choice(ENCODINGS)
        self._quotes, self._space = draw.choice(["all", "texts", "needed"]), draw.choice(["", "", " "])
        self._sign = draw.choice(".,") if self.separator != "," else "."
        self._frame = draw.choice(["t", "frame", "frame (from 1)"])
        self._flags, self._unsure = draw.sample([*FLAGS], draw.randrange(3)), draw.sample([*UNSURE], draw.randrange(3))
        self.labelling = {"x", "y", "until", *self._flags, *self._unsure}
        self.titles = [self._frame, "x", "y", "id", "note", *self._flags, *self._unsure]
        self.titles += draw.sample(OPTIONAL, draw.randrange(len(OPTIONAL) + 1))
        draw.shuffle(self.titles)
        rows = sorted((row for n in range(5) for row in self._rows_of(n)), key=lambda row: row.frames[0])
        if "video" in self.titles:
            rows.insert(3, self._line({self._frame: "2", "x": "1", "y": "1", "id": "p0", "video": "other.mp4"}))
        self.lines: list[Line | str] = [self._line({title: title for title in self.titles}), *rows]
        for blank in draw.sample(["", " ", self.separator * 2], draw.randrange(3)):
            self.lines.insert(draw.randrange(1, len(self.lines)), blank + self._end)
        self.lines[:0] = ["Mäuse, 3. Mai" + self._end] * draw.randrange(2)
        rows[-1].end = draw.choice([self._end, ""])

    def _rows_of(self, n: int) -> list[Line]:
        draw, rows, first = self._draw, [], int("from 1" in self._frame)
        group, line = draw.choice(["", "mouse"]), draw.choice(["", f"p{(n + 1) % 5}"])
        for k, t in enumerate(frames := sorted(draw.sample(range(made.FRAMES), 4))):
            is_occluded, is_unsure = (k == 2 and bool(self._flags), k == 1) if draw.random() < 0.6 else (False, False)
            last = frames[3] - 1 if is_occluded and "until" in self.titles else t
            x, y = f"{draw.uniform(2, 40):.1f}0", f"{draw.randrange(2, 40)}.0"
            cells = {self._frame: str(t + first), "id": f"p{n}", "video": "clip", "score": "0.50"}
            cells |= {"x": x.replace(".", self._sign), "y": y.replace(".", self._sign)}
            cells |= {title: FLAGS[title][is_occluded] for title in self._flags}
            cells |= {title: UNSURE[title][is_unsure] for title in self._unsure}
            cells |= {"until": str(last + first) * is_occluded, "group": group * (k < 2), "line_to": line * (k == 1)}
            cells["note"] = draw.choice(["größer", 'the "left"; or, not', "two\nlines"]) + f" {n}-{k}"
            rows.append(self._line(cells, f"p{n}", range(t, last + 1)))
        return rows

    def _line(self, cells: dict[str, str], point: str = "", frames: range = range(0)) -> Line:
        written = {title: self.written(title, cells.get(title, "")) for title in self.titles}
        return Line(written, self._end, point, frames)

    def written(self, title: str, cell: str) -> str:
        """A cell of a column in the table's dialect."""
        is_text = bool(re.search("[a-z]", cell))
        if re.search(f'["\n{self.separator}]', cell) or self._quotes == "all" or (self._quotes == "texts" and is_text):
            cell = '"' + cell.replace('"', '""') + '"'
        return self._space * (title != self.titles[0]) + cell

    def data(self) -> bytes:
        """The file."""
        texts = (of if isinstance(of, str) else self.separator.join(of.cells.values()) + of.end for of in self.lines)
        return self._mark + "".join(texts).encode(self._encoding)

    def text_of(self, data: bytes) -> str:
        """The text of a file that must have the table's encoding."""
        assert data.startswith(self._mark)
        return data.removeprefix(self._mark).decode(self._encoding)

    def pattern(self, line: Line | str, edited: Collection[str], added: int) -> str:
        """The regular expression of a line in which only some cells have changed, and some columns were added."""
        if isinstance(line, str):
            return f"(?:^|(?<=[\r\n])){re.escape(line)}"
        anything = f"[^{self.separator}\r\n]*"
        cells = [anything if title in edited else re.escape(cell) for title, cell in line.cells.items()]
        end = re.escape(line.end) or f"(?:{self._end}|\\Z)"
        return "(?:^|(?<=[\r\n]))" + self.separator.join([*cells, *[anything] * added]) + end
