"""Read the marks of a video from a file or a folder of any known format."""

import contextlib
import json
from collections.abc import Iterator, Sequence
from dataclasses import replace
from pathlib import Path
from typing import Any, NamedTuple

from everypoint.base.artifacts.video import VideoMeta
from everypoint.config.reading.text import decoded
from everypoint.data.marks.columns import find_table, no_header
from everypoint.data.marks.formats import coco, labelme, mot, yolo
from everypoint.data.marks.formats.numeric import rows_in
from everypoint.data.marks.identities import identified, name_of
from everypoint.data.marks.mark import Mark
from everypoint.data.marks.shapes import MALFORMED
from everypoint.data.marks.source import Detection, MarkSource
from everypoint.data.marks.table import MarkTable
from everypoint.data.points.table import MOST_MB
from everypoint.data.video.paths import bytes_of, shown
from everypoint.data.video.sources.beside import frame_files
from everypoint.data.video.sources.discover import Entry
from everypoint.errors import InputError

NO_VIDEO = VideoMeta("the video", "", "", 1.0, 0, 0, 0, 0, 0)


class MarkFile(NamedTuple):
    """What a file contains. Each detection has the name of its object."""

    detections: list[Detection]
    table: MarkTable | None = None


def read_marks(
    path: Path, meta: VideoMeta = NO_VIDEO, entry: Entry | None = None, text: str | None = None
) -> list[Mark]:
    """The marks in a table, or in files of MOT, YOLO, COCO or labelme. Only a table in pixels needs no video.

    ``text`` takes the place of the file's content.
    Raises :class:`InputError` for a file that is malformed, ambiguous or too large, or does not fit the video.
    """
    return [one.mark for one in read_file(MarkSource(path, meta, entry, text)).detections]


def read_file(source: MarkSource) -> MarkFile:
    """Read a file or folder of marks of any known format. For a table, also return the parsed table."""
    if source.path.is_dir():
        return MarkFile(identified(source, _of_folder(source)))
    if source.path.suffix.lower() == ".json":
        return MarkFile(identified(source, _of_json(source)))
    if not (found := find_table(source.sheet)):
        return MarkFile(identified(source, _of_numbers(source)))
    table = MarkTable(source, *found)
    if not table.literal:
        return MarkFile(identified(source, table.detections), table)
    return MarkFile(
        [one._replace(mark=one.mark._replace(object=name_of(one) or "1")) for one in table.detections], table
    )


def _of_numbers(source: MarkSource) -> list[Detection]:
    if not (rows := rows_in(source)):
        raise no_header(source.sheet)
    return yolo.read(source, [source.path]) if yolo.fits(rows.values()) else mot.read(source, rows)


def _of_folder(source: MarkSource) -> list[Detection]:
    if not (files := frame_files(source.path)):
        raise InputError(f"{source.name} contains no files of YOLO or labelme", cure="name each like its frame")
    return _of_labelme(source, files) if files[0].suffix.lower() == ".json" else yolo.read(source, files)


def _of_labelme(source: MarkSource, files: Sequence[Path]) -> list[Detection]:
    frames = source.frames_of([file.name for file in files])
    found = []
    for file in files:
        with _opened(file) as data:
            found += labelme.read(replace(source, path=file), data, frames[file.name])
        source.check_count(len(found))
    return found


def _of_json(source: MarkSource) -> list[Detection]:
    with _opened(source.path) as data:
        if "shapes" not in data:
            return coco.read(source, data)
        (t,) = source.frames_of([data.get("imagePath") or source.path.name]).values()
        return labelme.read(source, data, t)


@contextlib.contextmanager
def _opened(path: Path) -> Iterator[Any]:
    """Parse a JSON file. Missing keys and wrong types within the block become an :class:`InputError`."""
    name = shown(path.name)
    if path.exists() and path.stat().st_size > MOST_MB * 1e6:
        raise InputError(f"{name} is too large", f"it may have up to {MOST_MB} MB", "keep only this video's images")
    text, _ = decoded(bytes_of(path), name, InputError)
    try:
        yield json.loads(text)
    except MALFORMED as error:
        why = f"it lacks the key {error}" if isinstance(error, KeyError) else str(error)
        raise InputError(f"{name} is not a valid file of COCO or labelme", shown(why)[:200]) from error
