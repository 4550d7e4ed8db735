"""Which images of a TIFF stack follow each other in time, by the axes that tifffile reports."""

import json
import math
from typing import Any, NamedTuple

from everypoint.errors import InputError, shown

Axes = list[tuple[str, int]]  # tifffile's letter and the length of each axis, from the slowest to the fastest

UNNAMED = "IQ"
_WORDS = {"C": "channels", "Z": "focal planes"}
_OPTIONS = {"Z": "frames.plane", "C": "frames.channel"}
_AXES_CURE = "save it with its axes, such as TYX, or TCYX with channels"
_UNNAMED_CURE = "if time comes first, set frames.channel or frames.plane for the second axis, or both for TZCYX"


class Selection(NamedTuple):
    """The options ``frames.plane`` and ``frames.channel``, from 0."""

    plane: int | None = None
    channel: int | None = None

    @property
    def indices(self) -> dict[str, int]:
        """The options that are set, by the letters of their axes."""
        return {letter: index for letter, index in zip("ZC", self, strict=True) if index is not None}


UNSELECTED = Selection()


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


def choose(axes: Axes, count: int, name: str, selection: Selection = UNSELECTED) -> Choice:
    """The frames among ``count`` images with these axes: all moments of the selected or the first channel and plane.

    Without an axis of time, an unnamed axis or the focal planes serve as one. Raises :class:`InputError` otherwise.
    """
    axes, indices = _named(axes, selection), selection.indices
    letters = [letter for letter, _ in axes]
    times = [place for place, letter in enumerate(letters) if letter in ("T" if "T" in letters else UNNAMED)]
    if not times and (not axes or count >= 2 * length_of(axes)):  # each moment was appended with its own description
        axes, times = [("T", 1), *axes], [0]
    if len(times := times or [place for place, letter in enumerate(letters) if letter == "Z"]) != 1:
        why = f"it has {_in_words(axes)}, and states no axis of time"
        raise InputError(f"{name} cannot be tracked", why, f"{_UNNAMED_CURE}; or {_AXES_CURE}" if times else _AXES_CURE)
    (time,) = times
    if axes[time][0] in indices:
        why = "it has no axis of time, so its focal planes are its frames"
        raise InputError(f"{name} cannot be tracked in one plane", why, "unset frames.plane")
    for letter, index in indices.items():
        check_index(letter, index, dict(axes).get(letter, 1), name)
    first = sum(indices.get(letter, 0) * length_of(axes[place + 1 :]) for place, (letter, _) in enumerate(axes))
    stated, step = axes[time][1], length_of(axes[time + 1 :])
    end = min(count, first + stated * step) if time else count  # a recording may outlast its description
    images, notes = range(first, end, step), []
    if others := [axis for place, axis in enumerate(axes) if place != time and axis[0] not in indices]:
        options = " and ".join(_OPTIONS[letter] for letter, _ in others if letter in _OPTIONS)
        cure = f"; choose with {options}" if options else ""
        notes = [f"it has {_in_words(others)}, and only the first is tracked{cure}"]
    return Choice(images, notes + missing_notes(len(images), stated))


def _named(axes: Axes, selection: Selection) -> Axes:
    """Give unnamed axes the letters of the selection, in the order TZC, if there is exactly one axis for each."""
    letters = iter(missing := [letter for letter in ("T", *selection.indices) if letter not in dict(axes)])
    if not selection.indices or len(missing) != sum(letter in UNNAMED for letter, _ in axes):
        return axes
    return [(next(letters) if letter in UNNAMED else letter, length) for letter, length in axes]


def check_index(letter: str, index: int, length: int, name: str) -> None:
    """Raise :class:`InputError` if a selected channel or plane lies beyond its axis."""
    if index >= length:
        why = f"the number of its {_WORDS[letter]} is {length}"
        raise InputError(f"{_OPTIONS[letter]} is {index}, which {name} lacks", why, "count them from 0")


def missing_notes(found: int, stated: int) -> list[str]:
    """A warning if a file has fewer frames than its header states."""
    return [f"the file is incomplete; {found} of its {stated} frames are used"] if found < stated else []


def _in_words(axes: Axes) -> str:
    unnamed = "channels or planes on an unnamed axis"
    words = (_WORDS.get(letter, unnamed if letter in UNNAMED else f"images along {letter!r}") for letter, _ in axes)
    return " and ".join(f"{length} {word}" for (_, length), word in zip(axes, words, strict=True))
