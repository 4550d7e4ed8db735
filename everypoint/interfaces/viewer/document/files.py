"""The files beside a video that hold its measures and objects. Each is a ``Store`` of the document."""

import contextlib
from collections.abc import Callable, Collection, Mapping, Sequence
from pathlib import Path
from typing import Any

from everypoint.applications.segmentation.numbering import numbers_of, with_numbers
from everypoint.base.artifacts.users_files import keep_copy, rewrite
from everypoint.base.artifacts.video import VideoMeta
from everypoint.config.reading.text import decoded
from everypoint.data.marks.mark import Mark
from everypoint.data.marks.saving import marks_file, read_for_saving, update_marks
from everypoint.data.points.queries_csv import measure_file
from everypoint.data.video.paths import bytes_of, shown
from everypoint.data.video.sources.discover import Entry
from everypoint.errors import ConfigError, InputError
from everypoint.interfaces.viewer.deleted import is_missing, note_saved
from everypoint.interfaces.viewer.document.items import Item, checked_object, marks_of, object_items
from everypoint.interfaces.viewer.kept import identity


class Sidecar:
    """Base class for a file beside a video. It has no path if the source is missing or part of a data set."""

    is_behind = False
    beside: Path | None = None  # the table that Save writes instead, if the file cannot be edited in place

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


def saved_beside(file: Path, saved: Path) -> str:
    """The name of the table in which the content of a file was saved, with the reason if that is another one."""
    why = f" ({shown(file.name)} cannot be edited in place, so runs read this table instead)"
    return shown(saved.name) + why * (saved != file)


def back_up(table: Path, why: str = "rows were deleted") -> str:
    """Keep a copy of a table, and return the note that names it."""
    return f" ({why}; the former table is {shown(keep_copy(table).name)})"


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
        """Change the values in the file, or delete it if nothing is left. Returns its name, and that of a copy."""
        options: dict[str, Any] = next((item["options"] for item in after.values()), {})
        path = measure_file(self._source("measures"))
        old = decoded(bytes_of(path), shown(path.name), ConfigError).text if path.is_file() else ""
        text = _with_options(old, self.options(), options)
        note = back_up(path, "comments were deleted") if text.count("#") < old.count("#") else ""
        if text.strip():
            rewrite(path, text.encode())
        else:
            path.unlink(missing_ok=True)
        return shown(path.name) + note


def _with_options(text: str, old: dict[str, Any], new: dict[str, Any]) -> str:
    """The text of a file of measures with other options: edited in place if that reads back, or else a new one."""
    import yaml

    from everypoint.config.reading.yaml_edits import edited_yaml

    with contextlib.suppress(yaml.YAMLError, ConfigError):
        edited = edited_yaml(text, old, new)
        if checked_measure(yaml.safe_load(edited) or {}) == new:
            return edited
    return edited_yaml("", {}, new)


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
        self._rows, table = (
            read_for_saving(path, self._meta, self._entry) if path and exists else (self._segmented, path)
        )
        self.beside = table if table != path else None
        return object_items(self._rows)

    def write(self, before: Mapping[str, Item], after: Mapping[str, Item]) -> str:
        """Write the marks that have changed."""
        entry = self._source("objects")
        drawn, items = self._drawn(), list(after.values())
        marks = with_numbers(self._in_order(items), numbers_of(marks_of(items), drawn), drawn)  # order sets numbers
        file, rows, notes = marks_file(entry), () if self.is_behind else self._rows, list[str]()
        path = update_marks(file, rows, marks, self._meta, entry, lambda table: notes.append(back_up(table)))
        self._segmented = ()
        note_saved(path)
        return saved_beside(file, path) + "".join(notes)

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
