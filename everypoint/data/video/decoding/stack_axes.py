"""Which images of a TIFF stack follow each other in time, by the axes that tifffile reports."""

from __future__ import annotations

import json
import math
from typing import Any, NamedTuple

from everypoint.errors import InputError, shown

Axes = list[tuple[str, int]]  # tifffile's letter and the length of each axis, from the slowest to the fastest

UNNAMED = "IQ"
_WORDS = {"C": "channels", "Z": "focal planes"}


class Choice(NamedTuple):
    """The images that are frames, as indices into the images of a file."""

    images: range
    notes: list[str]  # warnings


def axes_of(file: Any) -> Axes:
    """The axes of a ``tifffile.TiffFile``, even if its end is missing; empty if it is a plain sequence of pages."""
    page = file.pages.first
    if (page.shaped_description or "").startswith("{"):  # its series take quadratic time if pages were appended
        stated = json.loads(page.shaped_description)
        shape, letters = list(map(int, stated["shape"])), stated.get("axes") or ""
        if len(letters) != len(shape):
            shape = [length for length in shape if length > 1]
            letters = page.axes.rjust(len(shape), "Q")
        return list(zip(letters.upper(), shape, strict=False))
    if not any(getattr(file, f"is_{kind}") for kind in ("imagej", "stk", "scanimage", "fluoview", "lsm", "sis")):
        return []
    series = file.series[0]
    if file.is_imagej and series.kind != "imagej":  # tifffile ignores the description of an incomplete file
        lengths = (int(file.imagej_metadata.get(name, 1)) for name in ("frames", "slices", "channels"))
        return [*zip("TZC", lengths, strict=True), *zip(page.axes, page.shape, strict=True)]
    return list(zip(series.axes, series.shape, strict=True))


def page_axes(axes: Axes, page_size: int, name: str) -> tuple[Axes, str]:
    """The axes that run across the pages of a file, and the letter of the axis of channels within a page."""
    outer, inner = [axis for axis in axes if axis[1] > 1], list[tuple[str, int]]()
    while outer and length_of(inner) < page_size:
        inner.append(outer.pop())
    if length_of(inner) != page_size:  # another program has changed the pages, and kept their description
        return [], "S"
    if any(letter in "YX" for letter, _ in outer):
        why = f"its axes are {shown(''.join(letter for letter, _ in axes))}, so its pages are no images"
        raise InputError(f"{name} cannot be read", why, "save it with time first and the channels before Y, as TCYX")
    return outer, next((letter for letter, _ in inner if letter not in "YX"), "S")


def length_of(axes: Axes) -> int:
    """How many elements these axes have together."""
    return math.prod(length for _, length in axes)


def choose(axes: Axes, count: int, name: str) -> Choice:
    """The frames among ``count`` images with these axes: all moments of the first channel and plane.

    Without an axis of time, an unnamed axis or the focal planes serve as one. Raises :class:`InputError` otherwise.
    """
    letters = [letter for letter, _ in axes]
    times = [place for place, letter in enumerate(letters) if letter in ("T" if "T" in letters else UNNAMED)]
    if not times and (not axes or count >= 2 * length_of(axes)):  # each moment was appended with its own description
        axes, times = [("T", 1), *axes], [0]
    if len(times := times or [place for place, letter in enumerate(letters) if letter == "Z"]) != 1:
        why = f"it has {_in_words(axes)}, and states no axis of time"
        raise InputError(f"{name} cannot be tracked", why, "save it with its axes, such as TYX, or TCYX with channels")
    (time,) = times
    stated, step = axes[time][1], length_of(axes[time + 1 :])
    images = range(0, min(count, stated * step) if time else count, step)  # a recording may outlast its description
    others = [axis for place, axis in enumerate(axes) if place != time]
    notes = [f"it has {_in_words(others)}, and only the first is tracked"] if others else []
    return Choice(images, notes + missing_notes(len(images), stated))


def missing_notes(found: int, stated: int) -> list[str]:
    """A warning if a file has fewer frames than its header states."""
    return [f"the file is incomplete; {found} of its {stated} frames are used"] if found < stated else []


def _in_words(axes: Axes) -> str:
    unnamed = "channels or planes on an unnamed axis"
    words = (_WORDS.get(letter, unnamed if letter in UNNAMED else f"images along {letter!r}") for letter, _ in axes)
    return " and ".join(f"{length} {word}" for (_, length), word in zip(axes, words, strict=True))
