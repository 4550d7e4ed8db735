"""Stage objects: the masks of the objects that are marked beside a video, and what is made of them."""

from __future__ import annotations

import os
import shutil
from collections.abc import Mapping, Sequence
from dataclasses import replace
from pathlib import Path
from typing import TYPE_CHECKING, Any

from everypoint.artifacts import atomic
from everypoint.artifacts.notes import noted
from everypoint.artifacts.video import VideoMeta, load_meta
from everypoint.config.segmentation import Segmentation
from everypoint.errors import InputError
from everypoint.jobs.device import prepare
from everypoint.stages.frames import frames_for
from everypoint.video.discover import Entry
from everypoint.video.sizes import source_sizes

if TYPE_CHECKING:
    from everypoint.segmentation.objects import Objects
    from everypoint.segmentation.prompts import Mark, Marked

VERSION = 3


def marked_objects(
    marks: Sequence[Mark], masks: Any, meta: VideoMeta, entry: Entry | None, *, some: bool = True
) -> list[Marked]:
    """The objects of marks, and of drawn masks: None, a file, a folder, an array, or several by frame in use.

    Raises :class:`InputError` for those that do not fit the video, and if there must be ``some`` but are none.
    """
    from everypoint.propagate.annotations import by_name, frames_in_use, in_use, read_annotations
    from everypoint.segmentation.prompts import objects_of

    if isinstance(masks, (str, os.PathLike)):
        files = by_name([Path(masks)], meta, entry)
        masks = in_use(files, meta) if some or files.keys() & set(frames_in_use(meta)) else None
    pictures = masks if isinstance(masks, Mapping) else {0: masks}
    drawn = {} if masks is None else read_annotations(pictures, meta, mask=True).images
    source = entry and source_sizes([entry])[entry.name]
    found = objects_of(marks, drawn, meta, max(source.frames if source else 0, frames_in_use(meta)[-1] + 1))
    if some and not found:
        raise InputError(f"no object is marked in the frames of {meta.name} that are in use", cure="click one")
    return found


def objects_in(listing: str | None, meta: VideoMeta) -> Objects | None:
    """This stage's result, for a later stage that may have ``objects.json`` among its inputs."""
    if not listing:
        return None
    from everypoint.segmentation.stored import load_objects

    return load_objects(listing, meta)


def run(
    *,
    entry: Entry,
    options: Mapping[str, Any],
    meta: str,
    output: str,
    device: str,
    threads: int,
    frames: str | None = None,
    shot: int = 0,
) -> None:
    """Write ``objects.json`` (``output``), and the results beside it. Unchanged objects are not segmented again."""
    from everypoint.segmentation.prompts import read_marks
    from everypoint.segmentation.sam2 import Sam2
    from everypoint.segmentation.segment import segment
    from everypoint.segmentation.stored import file_of

    video, folder, chosen = load_meta(Path(meta).parent), Path(output).parent, Segmentation.model_validate(options)
    with noted(folder):
        marks = read_marks(entry.objects) if entry.objects else []
        marked = marked_objects(marks, entry.drawn_objects, video, entry, some=not shot)
    sam, images = Sam2(chosen, prepare(device, threads)), frames_for(meta, frames, entry)
    found = segment(sam, images, video, marked, folder / "stored")
    rows = [{"number": one.number, "name": one.name, "file": file_of(one, video, chosen)} for one in marked]
    for old in set(folder.glob("stored/*.npz")) - {folder / "stored" / str(row["file"]) for row in rows}:
        old.unlink()
    for old in (*folder.glob("matte-*"), *folder.glob("cutout")):
        shutil.rmtree(old)
    replace(found, source=entry).save(folder, cutouts=chosen.cutouts)
    atomic.write_json(output, {"objects": rows})
