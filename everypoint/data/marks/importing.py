"""``everypoint import BOXES``: turn another program's boxes or outlines into the marks beside their video."""

import contextlib
import logging
from pathlib import Path

from everypoint.base.artifacts.users_files import Key, merging
from everypoint.data.marks.columns import find_table
from everypoint.data.marks.formats.numeric import rows_in
from everypoint.data.marks.mark import Mark
from everypoint.data.marks.reading import NO_VIDEO, read_marks
from everypoint.data.marks.saving import marks_file, read_for_saving, update_marks
from everypoint.data.marks.source import MarkSource
from everypoint.data.points.importing import described
from everypoint.data.video.frame_names import FrameNames
from everypoint.data.video.paths import shown
from everypoint.data.video.sources.beside import TABLES, frame_files
from everypoint.data.video.sources.discover import only_entry
from everypoint.errors import InputError

log = logging.getLogger(__name__)


def has_objects(path: Path) -> bool:
    """Whether a file or folder has boxes or outlines. A table with x and y has points, unless it is named otherwise."""
    if path.is_dir():
        return bool(frame_files(path))
    if path.suffix.lower() == ".json" or path.stem.lower().endswith(".objects"):
        return True
    if path.suffix.lower() in TABLES:
        source = MarkSource(path, NO_VIDEO)
        with contextlib.suppress(InputError):  # its reader explains that
            if not (found := find_table(source.sheet)):
                return 1 in rows_in(source)
            table, layout = found
            if layout.kind != "point" and "x" in table.columns:
                log.warning("%s: x and y are read as points to track; for its boxes, add --objects", table.name)
            return layout.kind != "point" and "x" not in table.columns
    return False


def import_marks(path: Path, video: Path, *, overwrite: bool = False) -> str:
    """Merge marks into the ``NAME.objects.csv`` of a video. Returns a summary."""
    entry = only_entry(video)
    meta = described(entry)
    if not (marks := read_marks(path, meta, entry)):
        raise InputError(f"{shown(path.name)} marks no object")
    frames = {mark.t for mark in marks if not mark.ends}
    if 0 < (count := FrameNames(entry).count) <= max(frames, default=0):
        why = f"it has marks in frame {max(frames)}, counted from 0, but the last frame of the video is {count - 1}"
        raise InputError(f"{shown(path.name)} does not fit {meta.name}", why)
    names = {mark.object for mark in marks}
    file = marks_file(entry)
    before, table = read_for_saving(file, meta, entry)
    with merging(table, _by_key(before), path, _by_key(marks), overwrite=overwrite) as rows:
        file = update_marks(file, before, [mark for own in rows.values() for mark in own], meta, entry)
    objects = f"{len(names)} object{'s' * (len(names) != 1)}"
    return f"{shown(file)}: {objects}, marked in {len(frames)} frame{'s' * (len(frames) != 1)}"


def _by_key(marks: list[Mark]) -> dict[Key, list[Mark]]:
    """The marks of each object and frame. Clicks are apart from boxes, since they correct them."""
    rows: dict[Key, list[Mark]] = {}
    for mark in marks:
        rows.setdefault((mark.object, mark.t, "end" if mark.ends else "box" if mark.box else "click"), []).append(mark)
    return rows
