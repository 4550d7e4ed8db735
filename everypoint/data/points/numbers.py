"""Parses numbers with a decimal point or a decimal comma: 30.5 or 30,5."""

import math
import re
import unicodedata

MISSING = ("", "nan", "na", "n/a", "#n/a", "none", "null", "<na>", "-")  # cells without a value, in lower case
_THOUSANDS = re.compile(r"[+-]?[1-9]\d?,\d{3}")  # 1,234 is 1234 for some and 1.234 for others


def with_comma(number: str) -> str:
    """A number with a decimal comma that nobody takes for a separator of thousands.

    >>> with_comma("30.5"), with_comma("1.234")
    ('30,5', '1,2340')
    """
    number = number.replace(".", ",")
    return number + "0" if _THOUSANDS.fullmatch(number) else number


class Numbers:
    """Reads the numbers of one table, which must all have the same decimal sign.

    Attributes:
        point: line and text of the first number with a decimal point.
        comma: the same with a decimal comma.
        unclear: the same of the first one whose comma may as well separate thousands.
    """

    def __init__(self) -> None:
        self.point: tuple[int, str] | None = None
        self.comma: tuple[int, str] | None = None
        self.unclear: tuple[int, str] | None = None

    def read(self, text: str, line: int) -> float:
        """One number; NaN for any other text."""
        if not text.isascii():
            text = unicodedata.normalize("NFKC", text).replace("\N{MINUS SIGN}", "-").strip()
        if "," in text:
            if "." in text:
                return math.nan
            if _THOUSANDS.fullmatch(text):
                self.unclear = self.unclear or (line, text)
            else:
                self.comma = self.comma or (line, text)
            text = text.replace(",", ".")
        elif self.point is None and "." in text:
            self.point = line, text
        try:
            return float(text) if "_" not in text else math.nan
        except ValueError:
            return math.nan

    def doubt(self) -> tuple[int, str, str] | None:
        """The line, cause and remedy if the decimal sign is mixed or ambiguous. Call it after the last number."""
        comma = self.comma or self.unclear
        if comma and self.point:
            line, text = comma
            why = f"{text!r} has a comma, but line {self.point[0]} has a point ({self.point[1]})"
            return line, why, "write all numbers with a point and without separators of thousands"
        if self.unclear and not self.comma:
            line, text = self.unclear
            return (
                line,
                f"{text!r} may mean {text.replace(',', '')} or {text.replace(',', '.')}",
                "write it without a comma",
            )
        return None
