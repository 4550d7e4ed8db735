"""Text files as people save them: with Windows' editors, spreadsheets and tools on other systems."""

import json
from typing import NamedTuple

from everypoint.errors import EverypointError

_WORKBOOKS = (b"PK\x03\x04", b"\xd0\xcf\x11\xe0")  # .xlsx, .ods and .numbers; .xls
WESTERN = "windows-1252"  # what programs on Windows write that do not write Unicode


class Text(NamedTuple):
    """The content of a text file."""

    text: str
    encoding: str


def decoded(data: bytes, name: str, error: type[EverypointError], form: str = "text in UTF-8") -> Text:
    """The text of a file in UTF-8, UTF-16 or Windows-1252; raises ``error`` if it is none. ``form`` is the cure."""
    if data.startswith(_WORKBOOKS):
        why = "it is a workbook or an archive, not text"
        raise error(f"{name} cannot be read", why, f"open it in its program and save it as {form}")
    encoding = json.detect_encoding(data)  # any kind of Unicode
    for known in dict.fromkeys((encoding, WESTERN if encoding == "utf-8" else encoding)):
        try:
            return Text(data.decode(known), known)
        except UnicodeDecodeError:
            continue
    raise error(f"{name} is not text in UTF-8", cure=f"save it again as {form}")
