"""Lays out the panels of a pair of frames with their legends as one image."""

import itertools
import textwrap
from collections.abc import Sequence

from PIL import Image, ImageDraw, ImageFont

from everypoint.applications.inspection.panels import Panel

COLUMNS = 2
MARGIN_PX, LINE_PX, FONT_PX = 12, 20, 14
MIN_COLUMN_PX = 440  # which the longest line of a legend needs
LETTER_PX = 7.5  # more than the mean width of a letter
BACKGROUND, TEXT = "#15181d", "#e8ebf0"


def sheet_of(panels: Sequence[Panel], notes: Sequence[str]) -> Image.Image:
    """Two panels per row, each between its title and its legend, and the notes below them."""
    column_px = max([MIN_COLUMN_PX, *(panel.image.shape[1] for panel in panels)]) + MARGIN_PX
    width, rows = COLUMNS * column_px + MARGIN_PX, list(itertools.batched(panels, COLUMNS, strict=False))
    lines = [line for note in notes for line in textwrap.wrap(note, int(width / LETTER_PX))]
    tops = list(itertools.accumulate((max(map(_height, row)) + MARGIN_PX for row in rows), initial=MARGIN_PX))
    sheet = Image.new("RGB", (width, tops[-1] + LINE_PX * len(lines) + MARGIN_PX), BACKGROUND)
    for top, row in zip(tops, rows, strict=False):
        for column, panel in enumerate(row):
            _draw_panel(sheet, panel, MARGIN_PX + column * column_px, top)
    for number, line in enumerate(lines):
        _write(sheet, line, MARGIN_PX, tops[-1] + number * LINE_PX)
    return sheet


def _height(panel: Panel) -> int:
    return len(panel.image) + LINE_PX * (1 + len(panel.legend)) + MARGIN_PX // 2


def _draw_panel(sheet: Image.Image, panel: Panel, left: int, top: int) -> None:
    _write(sheet, panel.title, left, top)
    sheet.paste(Image.fromarray(panel.image), (left, top + LINE_PX))
    top += LINE_PX + len(panel.image) + MARGIN_PX // 2
    for number, entry in enumerate(panel.legend):
        y = top + number * LINE_PX
        ImageDraw.Draw(sheet).rectangle((left, y + 3, left + 11, y + 14), entry.colour)
        _write(sheet, f"{entry.label}: {entry.amount}", left + LINE_PX, y)


def _write(sheet: Image.Image, text: str, left: int, top: int) -> None:
    ImageDraw.Draw(sheet).text((left, top), text, TEXT, ImageFont.load_default(FONT_PX))
