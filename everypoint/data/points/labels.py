"""What every reader of points returns, and what readers of other programs' files share."""

import contextlib
import functools
import logging
import math
from array import array
from collections.abc import Container, Iterable, Iterator, Mapping
from dataclasses import dataclass
from pathlib import Path
from typing import NamedTuple

import numpy as np

from everypoint import geometry
from everypoint.base.artifacts.points import NO_RANGE, Role
from everypoint.base.artifacts.video import VideoMeta
from everypoint.config.sections import FramesOptions
from everypoint.data.points.numbers import MISSING, Numbers
from everypoint.data.points.query_rows import Rows, frame_of, label_of
from everypoint.data.points.table import Sheet, Table
from everypoint.data.points.visibility import Status, Visibility
from everypoint.data.video.decoding.ffmpeg import header_of
from everypoint.data.video.decoding.pixels import NO_MARGINS, Margins
from everypoint.data.video.decoding.ranges import size_of
from everypoint.data.video.decoding.stills import is_stills, open_stills
from everypoint.data.video.paths import shown
from everypoint.data.video.sources.discover import Entry
from everypoint.errors import InputError, some

OUTSIDE = 0.1  # share of labels that may lie outside the frame; more mean another video or another unit
MIN_SCORE = 0.6  # of a prediction; DeepLabCut's default pcutoff

log = logging.getLogger(__name__)


class Labels(NamedTuple):
    """The points of a file, in raster pixels of the original frames and in frame numbers of the source, from 0."""

    name: str  # of the file, for messages
    rows: Rows
    roles: dict[str, Role]
    converted: bool = True  # False: they are the numbers of ``table``, which can therefore be edited in place
    table: Table | None = None  # if the file is a table of ours
    first_frame: int = 0  # the number that this table gives to the video's first frame


@dataclass(frozen=True)
class Source:
    """A file of points, and the video that it is read for. ``entry`` is None for frames in memory."""

    path: Path
    meta: VideoMeta
    entry: Entry | None = None
    text: str | None = None  # of a table in memory, which ``path`` only names
    predictions: bool = False  # whether predictions count as labels in a file that also has a person's

    @property
    def name(self) -> str:
        """Of the file, for messages."""
        return shown(self.path.name)

    @functools.cached_property
    def sheet(self) -> Sheet:
        """The file as text."""
        return Sheet(self.path, self.text)

    @functools.cached_property
    def last_frame(self) -> int | None:
        """An upper bound of the frame numbers, if any is known.

        A header only estimates the length, so 5 % are added unless the frames in use reach the video's end.
        """
        if (entry := self.entry) is None:
            return None
        if is_stills(entry):
            return len(open_stills(entry, FramesOptions())) - 1
        size, used = size_of(entry), self.meta.start + self.meta.stride * (self.meta.frames - 1)
        if not (expected := size and size.frames):
            return None
        if expected <= used + self.meta.stride:  # there is no further frame that could be in use
            return max(used, expected - 1)
        return max(used, round(expected * 1.05) + 1)

    @functools.cached_property
    def crop(self) -> Margins:
        """The crop that the video's container states. We apply it, but programs that decode with OpenCV ignore it."""
        if self.entry and not is_stills(self.entry):
            with contextlib.suppress(InputError):  # whoever reads its frames explains that
                return header_of(self.entry.path, self.entry.key).crop
        return NO_MARGINS

    @property
    def video(self) -> Path:
        """The video's file, or the folder that has its name."""
        return self.entry.named_path if self.entry else Path(self.meta.source or self.meta.name)


class Cells:
    """Reads the numbers in another program's table. Use it in a ``with`` block, which ends with a check of them all."""

    def __init__(self, table: Table) -> None:
        self._table, self._numbers = table, Numbers()

    def __enter__(self) -> Cells:
        return self

    def __exit__(self, failure: object, *_: object) -> None:
        self._numbers.comma = self._numbers.comma or self._numbers.unclear  # programs do not separate thousands
        if failure is None and (doubt := self._numbers.doubt()):
            raise self._table.wrong(*doubt)

    def rows(self, skipped: Container[int] = ()) -> Iterator[tuple[int, dict[str, str], Status]]:
        """The line, the cells of the known columns, and the status of each row, except in the lines ``skipped``."""
        visibility = Visibility(self._table)
        for line, row in self._table.rows():
            if line not in skipped:
                yield line, {name: row[k].strip() for name, k in self._table.columns.items()}, visibility.of(row, line)
        visibility.warn()

    def number(self, text: str, line: int) -> float:
        """NaN for a missing value; raises :class:`InputError` for any other text."""
        value = self._numbers.read(text.strip(), line)
        if not math.isfinite(value) and text.strip().lower() not in MISSING:
            raise self._table.wrong(line, f"{shown(text.strip())[:40]!r} is not a number")
        return value

    def frame(self, text: str, line: int) -> int:
        """A frame number as written."""
        return frame_of(text, self._numbers, self._table, line)


class Collected:
    """Accumulates the labels that a reader finds. A point is a body part of an individual, which may be unnamed."""

    def __init__(self, source: Source) -> None:
        self._source, self._points = source, dict[tuple[str, str], int]()
        self._values = array("d")

    def point(self, individual: str, part: str) -> int:
        """The number of a point for :meth:`add`. Points keep the order in which they are first named."""
        return self._points.setdefault((label_of(individual), label_of(part)), len(self._points))

    def add(self, point: int, t: int, x: float, y: float, status: Status = Status.VISIBLE, score: float = 1) -> None:
        """Add a label, unless it lacks a position that it needs. The centre of the first pixel is (0, 0)."""
        if status >= Status.OCCLUDED:  # programs park such a point anywhere
            self._values.extend((point, t, math.nan, math.nan, False, math.inf))
        elif status != Status.UNLABELLED and math.isfinite(x + y):
            self._values.extend((point, t, x, y, True, min(1, score) if status == Status.PREDICTED else math.inf))

    def labels(self, bones: Iterable[tuple[str, str]] = (), pixel: tuple[float, float] = (1.0, 1.0)) -> Labels:
        """All labels inside the frame, each point's in the order of time.

        Args:
            bones: the parts that are joined in every individual.
            pixel: its width and height in the unit of the labels.
        """
        given = np.asarray(self._values).reshape(-1, 6)
        values = self._chosen(given)
        self._source.meta.bounds.check_scale(self._source.name, values[values[:, 4] > 0, 2:4] / pixel)
        values[:, 2:4] = geometry.index_to_raster(values[:, 2:4] / pixel)
        values = values[self._inside(values[:, 2:4], values[:, 4] > 0)]
        values = values[np.isin(values[:, 0], values[values[:, 4] > 0, 0])]
        values = values[np.lexsort((values[:, 1], values[:, 0]))]
        if not len(values):
            raise InputError(f"{self._source.name} contains no labels of {self._source.meta.name}")
        numbers, track = np.unique(values[:, 0].astype(int), return_inverse=True)
        every = list(self._points)
        points = [every[number] for number in numbers]
        if lost := ["/".join(filter(None, every[n])) for n in np.setdiff1d(given[:, 0].astype(int), numbers)]:
            log.warning("%s has no usable position of %s, which is left out", self._source.name, shown(some(lost, 3)))
        several = len({individual for individual, _ in points}) > 1
        ids = {(one, part): f"{one}/{part}" if one and several else part for one, part in points}
        t, x, y, visible = values[:, 1:].T
        until = np.where(visible, NO_RANGE, t).astype(int)  # a label speaks of its own frame only
        rows = Rows(list(ids.values()), track, np.zeros(len(t), int), t.astype(int), x, y, visible > 0, until)
        for k in np.flatnonzero((np.diff(track) == 0) & (np.diff(t) == 0))[:1]:
            why = f"it has two labels of {shown(rows.ids[track[k]])!r} in one frame (number {rows.t[k]}, from 0)"
            raise InputError(f"{self._source.name} cannot be used", why, "keep one of them")
        return Labels(self._source.name, rows, _roles(ids, bones))

    def _chosen(self, values: np.ndarray) -> np.ndarray:
        """Choose the labels among rows (point, t, x, y, visible, score), and return them without their score.

        A person's labels have an infinite score, and all count. A prediction needs ``MIN_SCORE``, and a frame in which
        nobody has labelled its point. If the file has a person's labels and predictions were not requested, only points
        that nobody has placed get one: their best.
        """
        manual, predicted = values[np.isinf(values[:, 5])], values[np.isfinite(values[:, 5])]
        labelled = set(map(tuple, manual[:, :2].tolist()))
        is_free = np.array([tuple(point_and_t) not in labelled for point_and_t in predicted[:, :2].tolist()], bool)
        used = predicted[is_free & (predicted[:, 5] >= MIN_SCORE)]
        why = f"those with a score of at least {MIN_SCORE}"
        if len(manual) and not self._source.predictions:
            placed_points = manual[manual[:, 4] > 0, 0]
            used = used[~np.isin(used[:, 0], placed_points)]
            best_first = used[np.argsort(-used[:, 5], kind="stable")]
            used = best_first[np.unique(best_first[:, 0], return_index=True)[1]]
            why = "one for each point that nobody has placed; `everypoint import --predictions` takes more"
        if len(predicted):
            message = "%s: %d of %d predictions are used as labels, %s"
            log.warning(message, self._source.name, len(used), len(predicted), why)
        return np.concatenate([manual, used])[:, :5]

    def _inside(self, xy: np.ndarray, visible: np.ndarray) -> np.ndarray:
        meta, name = self._source.meta, self._source.name
        inside = np.asarray(((xy >= 0) & (xy <= meta.original_size[::-1])).all(axis=1))
        if count := int((visible & ~inside).sum()):
            size = f"{meta.original_width}x{meta.original_height}"
            why = f"{count} of {visible.sum()} labels lie outside the frame of {size} pixels"
            if count > max(1, OUTSIDE * visible.sum()) or count == visible.sum():
                raise InputError(f"{name} does not fit {meta.name}", why, "is it of another video, or in another unit")
            log.warning("%s: %s and are left out", name, why)
        return inside | ~visible


def _roles(ids: Mapping[tuple[str, str], str], bones: Iterable[tuple[str, str]]) -> dict[str, Role]:
    ends: dict[str, list[str]] = {}
    for start, end in dict.fromkeys(bones):
        ends.setdefault(label_of(start), []).append(label_of(end))
    roles = {
        name: Role(one, tuple(ids[one, end] for end in ends.get(part, ()) if (one, end) in ids))
        for (one, part), name in ids.items()
    }
    return {name: role for name, role in roles.items() if any(role)}
