"""Writes objects: masks, mattes, the table, and the cut-out as images or as a video with alpha."""

import functools
import math
from collections.abc import Callable, Iterable, Iterator, Mapping, Sequence
from pathlib import Path
from typing import NamedTuple

import cv2
import numpy as np

from everypoint.applications.exports.boxes import BoxWriter
from everypoint.applications.exports.formats import check_replaceable
from everypoint.applications.exports.layers import save_layers
from everypoint.applications.segmentation.masks import ObjectMasks
from everypoint.applications.segmentation.matting import cut_out
from everypoint.applications.segmentation.measures import MEASURES
from everypoint.base.artifacts import atomic
from everypoint.base.artifacts.folder import FolderWriter
from everypoint.base.artifacts.object_files import BOXES, TABLE, remove_cutouts
from everypoint.base.artifacts.stored_tracks import csv_cell
from everypoint.data.video.frame_names import FrameNames
from everypoint.data.video.masks import decoded
from everypoint.data.video.sources.discover import Entry
from everypoint.data.video.writing.encode import write_like_source
from everypoint.errors import InputError


class Format(NamedTuple):
    """One kind of export."""

    title: str
    suffix: str  # empty for a folder


FORMATS = {
    "prores": Format("Cut-out as ProRes 4444", ".mov"),
    "webm": Format("Cut-out as WebM", ".webm"),
    "cutout": Format("Cut-out as PNG images", ""),
    "mattes": Format("Mattes as PNG images", ""),
    "masks": Format("Masks as PNG images", ""),
    "table": Format("Table of areas, centres and boxes", ".csv"),
    "mot": Format("Boxes for MOT", ".txt"),
    "coco": Format("Masks and boxes for COCO", ".json"),
}
VIDEOS = ("prores", "webm")


def export_objects(objects: ObjectMasks, path: Path, kind: str | None, frames: Iterable[np.ndarray]) -> None:
    """Write one of the :data:`FORMATS`, by default that of the path's suffix."""
    kind = _format_of(path, kind)
    if kind == "table":
        _write_table(objects, path)
    elif kind == "mot":
        _boxes(objects, frames).write_mot(path)
    elif kind == "coco":
        _boxes(objects, frames).write_coco(path)
    elif kind == "masks":
        save_layers(path, objects, frames, objects.meta, _entry(objects))
    elif kind == "mattes":
        _write_images(objects, frames, _matte_folders(objects, path), None)
        remove_cutouts(path, keep=[path / "cutout", *_matte_folders(objects, path).values()])
    elif kind == "cutout":
        _write_images(objects, frames, {}, path)
    else:
        cutouts = (objects.cutout(t, frame) for t, frame in enumerate(frames))
        write_like_source(path, cutouts, objects.meta, _entry(objects))


def save_objects(
    objects: ObjectMasks, folder: Path, frames: Callable[[], Iterator[np.ndarray]], cutouts: bool, videos: Sequence[str]
) -> None:
    """Write all results, and delete outdated ones. The caller checks whether the table may be replaced."""
    if unknown := [kind for kind in videos if kind not in VIDEOS]:
        raise InputError(f"{unknown[0]!r} is no format for a video with alpha", cure="choose prores or webm")
    mattes = _matte_folders(objects, folder) if cutouts else {}
    wanted = [folder / "cutout", *mattes.values()] if cutouts or videos else []
    for path in (*wanted, folder / BOXES):
        check_replaceable(path)
    save_layers(folder / "masks", objects, frames(), objects.meta, _entry(objects))
    _write_table(objects, folder / TABLE)
    _write_boxes(objects, folder / BOXES)
    if wanted:
        _write_images(objects, frames(), mattes, folder / "cutout", videos)
    remove_cutouts(folder, keep=wanted)


def _format_of(path: Path, kind: str | None) -> str:
    suffix = path.suffix.lower()
    kind = kind or next((name for name, one in FORMATS.items() if suffix and one.suffix == suffix), None)
    if kind is None or kind not in FORMATS:
        raise InputError(
            f"objects cannot be exported as {kind or path.name!r}", cure=f"name one of {', '.join(FORMATS)}"
        )
    if kind in VIDEOS and suffix != FORMATS[kind].suffix:
        raise InputError(f"{path.name} cannot hold {kind}", cure=f"end its name with {FORMATS[kind].suffix}")
    return kind


def _entry(objects: ObjectMasks) -> Entry | None:
    return objects.source if isinstance(objects.source, Entry) else None


def _matte_folders(objects: ObjectMasks, folder: Path) -> dict[int, Path]:
    return {number: folder / f"matte-{number}" for number in objects.names}


def _write_table(objects: ObjectMasks, path: Path) -> None:
    rows = objects.table()
    lines = [",".join(rows[0] if rows else ["object", "number", "t", "time_s", *MEASURES, "frame"])]
    for row in rows:
        cells = (csv_cell(of) if isinstance(of, str) else "" if math.isnan(of) else round(of, 4) for of in row.values())
        lines.append(",".join(map(str, cells)))
    atomic.write_text(path, "\n".join(lines) + "\n")


def _boxes(objects: ObjectMasks, frames: Iterable[object]) -> BoxWriter:
    """Collect all masks in a box writer. ``frames`` is iterated only to report progress."""
    boxes = BoxWriter(objects.names, objects.meta, _entry(objects))
    for t, _ in enumerate(frames):
        for number in objects.names:
            if objects.packed[number][t]:
                boxes.add(number, t, objects.mask(number, t))
    return boxes


def _write_boxes(objects: ObjectMasks, folder: Path) -> None:
    boxes = _boxes(objects, range(objects.meta.frames))
    writer = FolderWriter(folder, "boxes")
    writer.add("mot.txt", boxes.write_mot, resumable=False)
    writer.add("coco.json", boxes.write_coco, resumable=False)
    writer.publish()


def _write_images(
    objects: ObjectMasks,
    frames: Iterable[np.ndarray],
    mattes: Mapping[int, Path],
    cutout: Path | None,
    videos: Sequence[str] = (),
) -> None:
    """Write the folders of the mattes and of the cut-out in one pass. The cut-out's videos are made of its images."""
    meta, names = objects.meta, FrameNames(_entry(objects))
    files = [names[meta.start + meta.stride * t] + ".png" for t in range(meta.frames)]
    folders = [*mattes.values(), *([cutout] if cutout else [])]
    for path in folders:
        check_replaceable(path)
    writers = [FolderWriter(path, "cutouts") for path in folders]
    for t, frame in enumerate(frames):
        images = list(objects.mattes(t, frame).values()) if mattes else []
        if cutout:
            joined = cut_out(images[0], frame) if len(images) == 1 else objects.cutout(t, frame)
            images.append(cv2.cvtColor(joined, cv2.COLOR_RGBA2BGRA))
        for writer, image in zip(writers, images, strict=True):
            data = cv2.imencode(".png", image)[1].tobytes()
            writer.add(files[t], functools.partial(atomic.write_bytes, data=data), resumable=False)
    for kind in videos:
        written = (decoded((writers[-1].work / name).read_bytes()) for name in files)
        write = functools.partial(write_like_source, frames=written, meta=meta, entry=_entry(objects))
        writers[-1].add("video" + FORMATS[kind].suffix, write, resumable=False)
    for writer in writers:
        writer.publish()
