"""Save points in their table. A file that cannot be edited in place stays as it is, and gets a table beside it."""

from collections.abc import Callable, Mapping, Sequence
from pathlib import Path
from typing import NamedTuple

import numpy as np

from everypoint.base.artifacts.points import Role
from everypoint.base.artifacts.users_files import rewrite
from everypoint.base.artifacts.video import VideoMeta
from everypoint.data.points.labels import Labels
from everypoint.data.points.queries_csv import Place, places_of, table_beside
from everypoint.data.points.reading import own_cells, read_labels
from everypoint.data.points.table_editor import TableEditor
from everypoint.data.video.paths import shown
from everypoint.data.video.sources.beside import EDITED, alternatives_to
from everypoint.data.video.sources.discover import Entry
from everypoint.errors import InputError

Edit = Callable[[TableEditor], None]


class PendingSave(NamedTuple):
    """The result of an edit, which has not been written yet."""

    source: Path  # the file that had the points
    path: Path  # the file that gets them
    table: TableEditor
    data: bytes | None  # None if no point is left. The file is then deleted, since a run refuses an empty table

    def check(self) -> None:
        """Raise :class:`InputError` if no point is left, but a run would then read those of another file."""
        if self.data is None:
            others = alternatives_to(self.path, "queries") if self.path == self.source else [self.source]
            for name in (shown(other.name) for other in others):
                why = f"those of {name} would be read again"
                raise InputError("the points cannot all be removed", why, f"move {name} away, or keep one point")

    def write(self) -> None:
        """Write the table atomically, or delete it."""
        self.check()
        if self.data is None:
            self.path.unlink(missing_ok=True)
        else:
            rewrite(self.path, self.data)


def prepare_save(
    file: Path, labels: Labels | None, edit: Edit, meta: VideoMeta, entry: Entry | None = None
) -> PendingSave:
    """Apply an edit in memory, and choose the file to save it in. ``labels`` is None if ``file`` does not exist.

    The result goes into a new table beside ``file`` in three cases: ``file`` has another format or other units, its
    encoding lacks a character, or the edit would change how its other rows are read.
    """
    if labels is None or not labels.converted:
        table, data, keeps_encoding = _edit_and_encode(TableEditor(labels, meta), edit)
        if labels is None or data is None or _reads_back(table, file, meta, entry):
            return PendingSave(file, file if keeps_encoding else table_beside(file, entry), table, data)
    if (beside := table_beside(file, entry)) == file:
        raise not_editable(file)
    table, data, _ = _edit_and_encode(_converted(labels, meta), edit)
    return PendingSave(file, beside, table, data)


def not_editable(file: Path) -> InputError:
    """The error about a table that has the name of an edited copy, but cannot be edited in place itself."""
    cure = f"end its name with .csv instead of {EDITED}"
    return InputError(f"{shown(file.name)} cannot be edited in place", "it is not a table of ours in pixels", cure)


def _edit_and_encode(table: TableEditor, edit: Edit) -> tuple[TableEditor, bytes | None, bool]:
    """Edit a table. Returns it, its bytes (None if no track is left), and whether they keep the original encoding."""
    edit(table)
    table.name_moved_rows()
    return (table, *table.text.data()) if table.roles else (table, None, True)


def _reads_back(table: TableEditor, file: Path, meta: VideoMeta, entry: Entry | None) -> bool:
    """Whether reading an edited table gives its labels. Rows can decide, for example, whether frames count from 1."""
    try:
        labels = read_labels(file, meta, entry, table.text.text())
    except InputError:
        return False
    found, wanted = places_of(labels), table.places
    return not labels.converted and found.keys() == wanted.keys() and all(_equal(found[k], wanted[k]) for k in wanted)


def _equal(first: Sequence[Place], second: Sequence[Place]) -> bool:
    return np.array_equal(np.array(first, np.float32), np.array(second, np.float32), equal_nan=True)


def _converted(labels: Labels, meta: VideoMeta) -> TableEditor:
    """A new table of ours with these labels, and with the user's own columns."""
    table = TableEditor(None, meta)
    _set_tracks(table, places_of(labels), labels.roles)
    for name, cells in own_cells(labels).items():
        table.add_cells(name, cells)
    return table


def write_tracks(
    file: Path,
    meta: VideoMeta,
    tracks: Mapping[str, Sequence[Place]],
    roles: Mapping[str, Role] | None = None,
    entry: Entry | None = None,
) -> Path:
    """Write the labels of some tracks into a file of points, a new or an existing one. Returns the file that has them.

    Args:
        file: see :func:`everypoint.data.points.queries_csv.queries_file`.
        meta: of the video.
        tracks: by id, the query and then the corrections, in frames of the source. An empty sequence removes the track.
        roles: by id; their columns are added when they are first needed.
        entry: the video.

    Raises:
        InputError: the file cannot be read, or a track would be visible in no frame or outside the frame.
    """
    labels = read_labels(file, meta, entry) if file.exists() else None
    result = prepare_save(file, labels, lambda table: _set_tracks(table, tracks, roles or {}), meta, entry)
    result.write()
    return result.path


def _set_tracks(table: TableEditor, tracks: Mapping[str, Sequence[Place]], roles: Mapping[str, Role]) -> None:
    """Set the places and roles of tracks. Lines to tracks that ``roles`` does not name stay."""
    for name, places in tracks.items():
        if places:
            table.set_places(name, places)
        if places and (role := roles.get(name)):
            others = (end for end in table.roles[name].lines if end not in roles)
            table.set_role(name, role._replace(lines=tuple(dict.fromkeys([*role.lines, *others]))))
    table.remove({name for name, places in tracks.items() if not places})
