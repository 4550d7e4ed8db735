"""The files beside a video that hold its points, measures and objects. Each is a ``Store`` of the document."""

from __future__ import annotations

from collections.abc import Callable, Collection, Iterable, Sequence
from pathlib import Path
from typing import Any

from everypoint.applications.segmentation.numbering import numbers_of, with_numbers
from everypoint.base.artifacts import atomic
from everypoint.base.artifacts.points import NO_RANGE, Corrections, Role
from everypoint.base.artifacts.video import VideoMeta
from everypoint.data.marks.mark import Mark
from everypoint.data.marks.reading import read_marks
from everypoint.data.marks.saving import marks_file, update_marks
from everypoint.data.points.labels import Labels
from everypoint.data.points.queries_csv import (
    Place,
    measure_file,
    queries_file,
    queries_of,
    writable_file,
    write_tracks,
)
from everypoint.data.points.reading import read_labels
from everypoint.data.video.paths import shown
from everypoint.data.video.sources.discover import Entry
from everypoint.errors import InputError
from everypoint.interfaces.viewer.document.items import (
    Item,
    Marked,
    checked_object,
    checked_point,
    marks_of,
    object_items,
    point_items,
    point_of,
)
from everypoint.interfaces.viewer.kept import identity


class Sidecar:
    """Base class for a file beside a video. It has no path if the source is missing or part of a data set."""

    def __init__(self, entry: Entry | None, meta: VideoMeta) -> None:
        self._entry = entry if entry and entry.kind != "tapvid" else None
        self._meta = meta

    def _path_of(self, entry: Entry) -> Path:
        raise NotImplementedError

    @property
    def path(self) -> Path | None:
        """Where it is, or would be."""
        return self._path_of(self._entry) if self._entry else None

    def stamp(self) -> object:
        """The file's path, size and modification time, to detect changes."""
        return self.path and identity(self.path)

    def _source(self, what: str) -> Entry:
        if self._entry is None:
            raise InputError(f"{what} of {self._meta.name} cannot be saved", "its source is missing", "export them")
        return self._entry


class PointsFile(Sidecar):
    """``NAME.queries.csv``. ``unseen`` has the names of those points that have no place in the frames in use.

    Without a source, it has the points that were ``tracked`` by a run.
    """

    unseen: Sequence[str] = ()
    checked = staticmethod(checked_point)

    def __init__(self, entry: Entry | None, meta: VideoMeta, tracked: Sequence[Marked] = ()) -> None:
        super().__init__(entry, meta)
        self._tracked = [] if entry else list(tracked)

    def _path_of(self, entry: Entry) -> Path:
        return queries_file(entry)

    def labels(self) -> Labels | None:
        """The points of all frames, if there is a file."""
        files = [file for file in (self.path, self._entry and self._entry.queries) if file and file.is_file()]
        return read_labels(files[0], self._meta, self._entry) if files else None

    def marked(self, labels: Labels) -> list[Marked]:
        """The points that are visible in the frames in use, with their places there."""
        points = points_of(*queries_of(labels, self._meta))
        return [point._replace(role=labels.roles.get(point.id, Role())) for point in points]

    def read(self) -> list[Item]:
        """Read the points that are visible in the frames in use as items, and update ``unseen``."""
        labels = self.labels()
        points = self.marked(labels) if labels else self._tracked
        self.unseen = sorted(set(labels.rows.ids if labels else ()) - {point.id for point in points})
        return point_items(points)

    def write(self, before: Sequence[Item], after: Sequence[Item]) -> str:
        """Write the points that have changed, and return the file's name. Other points in it stay as they are."""
        old = {item["name"]: item for item in before}
        changed = [point_of(item) for item in after if item != old.pop(item["name"], None)]
        points = changed + [Marked(name, []) for name in old]
        path = writable_file(self._source("points"), self._meta)
        write_tracks(path, self._meta, {one.id: one.places for one in points}, {one.id: one.role for one in points})
        return shown(path.name)


def points_of(queries: Any, ids: Iterable[str], corrections: Corrections) -> list[Marked]:
    """Queries [N, 3] with their corrections, as points."""
    found = [Marked(str(name), [Place(int(t), x, y)]) for name, (t, x, y) in zip(ids, queries.tolist(), strict=True)]
    parts = *corrections[:3], corrections.ranges()
    for column, (t, x, y), visible, until in zip(*(part.tolist() for part in parts), strict=True):
        found[column].places.append(Place(int(t), x, y, visible, None if until == NO_RANGE else until))
    return found


class MeasureFile(Sidecar):
    """``NAME.measure.yaml``."""

    def _path_of(self, entry: Entry) -> Path:
        return measure_file(entry)

    def checked(self, item: Item) -> Item:
        """Raises :class:`ConfigError` for impossible options."""
        return {"kind": "measure", "name": "", "options": checked_measure(item.get("options"))}

    def options(self) -> dict[str, Any]:
        """The options in the file; empty if there is no file."""
        if self.path is None or not self.path.is_file():
            return {}
        from everypoint.config.load import read_measure

        return read_measure(self.path)

    def read(self) -> list[Item]:
        """The file's options as a list of one item."""
        return [{"kind": "measure", "name": "", "options": self.options()}]

    def write(self, before: Sequence[Item], after: Sequence[Item]) -> str:
        """Write the file, or delete it if there are no options. Returns its name."""
        import yaml

        options = after[0]["options"] if after else {}
        path = measure_file(self._source("measures"))
        if options:
            text = yaml.safe_dump(options, sort_keys=False, default_flow_style=None, allow_unicode=True)
            atomic.write_text(path, text)
        else:
            path.unlink(missing_ok=True)
        return shown(path.name)


def checked_measure(options: Any) -> dict[str, Any]:
    """Options of the section ``measure``; raises :class:`ConfigError` with a sentence for the user."""
    from everypoint.config.load import MeasureOptions, checked

    return checked(MeasureOptions, options, "this cannot be measured").model_dump(mode="json", exclude_unset=True)


class MarksFile(Sidecar):
    """``NAME.objects.csv``, or a detector's file until the first Save. ``drawn`` is that of the document."""

    _rows: Sequence[Mark] = ()
    checked = staticmethod(checked_object)

    def __init__(self, entry: Entry | None, meta: VideoMeta, drawn: Callable[[], Collection[str]] = tuple) -> None:
        super().__init__(entry, meta)
        self._drawn = drawn

    def _path_of(self, entry: Entry) -> Path:
        return marks_file(entry)

    def read(self) -> list[Item]:
        """The objects with their marks of all frames."""
        path = self.path
        self._rows = read_marks(path, self._meta, self._entry) if path and path.exists() else []
        return object_items(self._rows)

    def write(self, before: Sequence[Item], after: Sequence[Item]) -> str:
        """Write the marks that have changed."""
        entry = self._source("objects")
        drawn = self._drawn()
        marks = with_numbers(self._in_order(after), numbers_of(marks_of(after), drawn), drawn)  # order sets numbers
        return shown(update_marks(marks_file(entry), self._rows, marks, self._meta, entry).name)

    def _in_order(self, items: Sequence[Item]) -> list[Mark]:
        """Marks in the order of the file, whose objects may alternate. A new one follows the one that preceded it."""
        rows = {mark: k for k, mark in reversed(list(enumerate(self._rows)))}
        placed = []
        row = -1
        for item in items:
            marks = marks_of([item])
            row = min([row, *(rows[mark] for mark in marks if mark in rows)])
            for mark in marks:
                row = max(row, rows.get(mark, -1))
                placed.append((row, mark))
        return [mark for _, mark in sorted(placed, key=lambda pair: pair[0])]
