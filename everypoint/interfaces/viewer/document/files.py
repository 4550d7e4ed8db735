"""The files beside a video that hold its points, measures and objects. Each is a ``Store`` of the document."""

from collections.abc import Callable, Collection, Iterable, Mapping, Sequence
from pathlib import Path
from typing import Any

from everypoint.applications.segmentation.numbering import numbers_of, with_numbers
from everypoint.base.artifacts import atomic
from everypoint.base.artifacts.points import NO_RANGE, Corrections, Role
from everypoint.base.artifacts.users_files import keep_copy
from everypoint.base.artifacts.video import VideoMeta
from everypoint.data.marks.mark import Mark
from everypoint.data.marks.reading import read_marks
from everypoint.data.marks.saving import marks_file, update_marks
from everypoint.data.points.labels import Labels
from everypoint.data.points.queries_csv import (
    Place,
    editor_of,
    measure_file,
    queries_file,
    queries_of,
    writable_file,
)
from everypoint.data.points.reading import read_labels
from everypoint.data.video.paths import shown
from everypoint.data.video.sources.discover import Entry
from everypoint.errors import InputError
from everypoint.interfaces.viewer.deleted import is_missing, note_saved
from everypoint.interfaces.viewer.document.items import (
    Item,
    Marked,
    checked_object,
    checked_point,
    marks_of,
    object_items,
    point_items,
)
from everypoint.interfaces.viewer.document.point_edits import PointEdits
from everypoint.interfaces.viewer.kept import identity


class Sidecar:
    """Base class for a file beside a video. It has no path if the source is missing or part of a data set."""

    is_behind = False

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

    While the source or the file is missing, it has the points that were ``tracked`` by a run.
    """

    unseen: Sequence[str] = ()
    checked = staticmethod(checked_point)

    def __init__(self, entry: Entry | None, meta: VideoMeta, tracked: Sequence[Marked] = ()) -> None:
        super().__init__(entry, meta)
        self._tracked = list(tracked) if self.path is None or is_missing(self.path) else []
        self._edits = PointEdits()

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
        self._tracked = [] if labels else self._tracked
        self.is_behind = bool(self._tracked and self.path)
        points = self.marked(labels) if labels else self._tracked
        self.unseen = sorted(set(labels.rows.ids if labels else ()) - {point.id for point in points})
        return point_items(points)

    def write(self, before: Mapping[str, Item], after: Mapping[str, Item]) -> str:
        """Write what has changed, and return the file's name. A copy keeps deleted labels that the page cannot show."""
        path = writable_file(self._source("points"), self._meta)
        table, before = editor_of(path, self._meta), {} if self.is_behind else before
        needs_copy = self._edits.deletes_other_frames(table, before, after)
        edits = self._edits.apply_to(table, before, after)
        note = f" (removed points had labels in other frames; see {keep_copy(path).name})" if needs_copy else ""
        table.write(path)
        self._edits, self._tracked = edits, []
        note_saved(path)
        return shown(path.name + note)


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

    def write(self, before: Mapping[str, Item], after: Mapping[str, Item]) -> str:
        """Write the file, or delete it if there are no options. Returns its name."""
        import yaml

        options: dict[str, Any] = next((item["options"] for item in after.values()), {})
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
    """``NAME.objects.csv``, or a detector's file until the first Save.

    ``drawn`` is that of the document. While the file is missing, it has the marks that a run has ``segmented``.
    """

    _rows: Sequence[Mark] = ()
    checked = staticmethod(checked_object)

    def __init__(
        self,
        entry: Entry | None,
        meta: VideoMeta,
        drawn: Callable[[], Collection[str]] = tuple,
        segmented: Sequence[Mark] = (),
    ) -> None:
        super().__init__(entry, meta)
        self._segmented = segmented if self.path and is_missing(self.path) else ()
        self._drawn = drawn

    def _path_of(self, entry: Entry) -> Path:
        return marks_file(entry)

    def read(self) -> list[Item]:
        """The objects with their marks of all frames."""
        path = self.path
        exists = path is not None and path.exists()
        self._segmented = () if exists else self._segmented
        self.is_behind = bool(self._segmented)
        self._rows = read_marks(path, self._meta, self._entry) if path and exists else self._segmented
        return object_items(self._rows)

    def write(self, before: Mapping[str, Item], after: Mapping[str, Item]) -> str:
        """Write the marks that have changed."""
        entry = self._source("objects")
        drawn, items = self._drawn(), list(after.values())
        marks = with_numbers(self._in_order(items), numbers_of(marks_of(items), drawn), drawn)  # order sets numbers
        path = update_marks(marks_file(entry), () if self.is_behind else self._rows, marks, self._meta, entry)
        self._segmented = ()
        note_saved(path)
        return shown(path.name)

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
