"""The ``Store`` of a document's points: ``NAME.queries.csv``, or whichever file beside the video has them."""

from collections.abc import Mapping, Sequence
from dataclasses import dataclass, field
from pathlib import Path

from everypoint.base.artifacts.video import VideoMeta
from everypoint.data.points.labels import Labels
from everypoint.data.points.queries_csv import queries_file, table_beside
from everypoint.data.points.reading import read_labels
from everypoint.data.points.saving import PendingSave, prepare_save
from everypoint.data.video.paths import bytes_of
from everypoint.data.video.sources.discover import Entry
from everypoint.interfaces.viewer.deleted import is_missing, note_saved
from everypoint.interfaces.viewer.document.files import Sidecar, back_up, saved_beside
from everypoint.interfaces.viewer.document.items import Item, Marked, checked_point, point_items, points_in
from everypoint.interfaces.viewer.document.point_edits import apply_changes


@dataclass
class _Original:
    """The file as its user has left it, and the last result of saving changes to it.

    Each Save applies all changes to this version. Saving after an undo therefore restores every byte.
    """

    file: Path
    labels: Labels | None  # None if it did not exist
    items: Mapping[str, Item]
    saved: PendingSave | None = None
    backed_up_lines: set[int] = field(default_factory=set)  # the lines of deleted rows that a copy has

    def is_current(self, file: Path) -> bool:
        """Whether the file with the points is still as the last Save has left it."""
        data = bytes_of(file) if file.exists() else None
        return self.saved is not None and (self.saved.path, self.saved.data) == (file, data)


class PointsFile(Sidecar):
    """The points with their labels in all frames, whichever frames are in use.

    While the source or the file is missing, it has the points that were ``tracked`` by a run.
    """

    checked = staticmethod(checked_point)

    def __init__(self, entry: Entry | None, meta: VideoMeta, tracked: Sequence[Marked] = ()) -> None:
        super().__init__(entry, meta)
        self._tracked = list(tracked) if self.path is None or is_missing(self.path) else []
        self._labels: Labels | None = None  # as they were read last
        self._original: _Original | None = None

    def _path_of(self, entry: Entry) -> Path:
        return queries_file(entry)

    def read(self) -> list[Item]:
        """The points as they are saved now."""
        path = self.path
        self._labels = read_labels(path, self._meta, self._entry) if path and path.is_file() else None
        self._tracked = [] if self._labels else self._tracked
        self.is_behind = bool(self._tracked and path)
        self.beside = table_beside(path, self._entry) if path and self._labels and self._labels.converted else None
        return point_items(points_in(self._labels) if self._labels else self._tracked)

    def write(self, before: Mapping[str, Item], after: Mapping[str, Item]) -> str:
        """Write what has changed. Returns the file's name, and tells of other files that matter."""
        entry = self._source("points")
        file, original = queries_file(entry), self._original
        if original is None or not original.is_current(file):
            original = _Original(file, self._labels, {} if self.is_behind else before)
        labels, items = original.labels, original.items
        result = prepare_save(
            original.file, labels, lambda table: apply_changes(table, items, after), self._meta, entry
        )
        if file != original.file:  # an earlier Save has written beside it, and runs read that table
            result = result._replace(path=file)
        result.check()
        note = self._back_up_if_needed(original, result) if result.path == file else ""
        result.write()
        original.saved = result
        self._original, self._tracked = original, []
        note_saved(result.path)
        return saved_beside(file, result.path) + note

    def _back_up_if_needed(self, original: _Original, result: PendingSave) -> str:
        """Back up the table if Save deletes it, or rows that the page does not show. Returns a note for the user."""
        if not result.path.exists():
            return ""
        lines = result.table.deleted_lines_with_hidden_data(self._meta.used_range)
        lines.discard(0)  # a row that was added in this edit
        if result.data and lines <= original.backed_up_lines:
            return ""
        note = back_up(result.path) if result.data else back_up(result.path, "no point is left, so it was deleted")
        original.backed_up_lines |= lines
        return note
