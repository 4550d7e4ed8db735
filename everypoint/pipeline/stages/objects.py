"""Stage objects: the masks of the objects that are marked beside a video, and what is made of them."""

from __future__ import annotations

import logging
from collections.abc import Mapping
from pathlib import Path
from typing import Any

from everypoint.base.artifacts import atomic
from everypoint.base.artifacts.runs.notes import noted
from everypoint.data.video.sources.discover import Entry
from everypoint.errors import shown
from everypoint.pipeline.clip.footage import Footage
from everypoint.pipeline.clip.objects import marked_objects, segmented
from everypoint.pipeline.jobs.device import prepare
from everypoint.pipeline.stages.framework.declaration import ENTRY, SHOT, Frames, Stage
from everypoint.pipeline.stages.framework.video import job_footage

VERSION = 6

logger = logging.getLogger(__name__)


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
    footage: Footage | None = None,
) -> None:
    """Write ``objects.json`` (``output``), and the results beside it. Unchanged objects are not segmented again."""
    from everypoint.applications.segmentation.stored import file_of, files_of
    from everypoint.data.marks.reading import read_marks

    prepare(device, threads)
    footage = job_footage(footage, meta, frames, entry, device=device, objects=options)
    video, folder, chosen = footage.meta, Path(output).parent, footage.config.objects
    with noted(folder):
        if entry.drawn_objects and entry.drawn_objects.is_file() and entry.listing.is_range and video.start:
            name = shown(entry.drawn_objects.name)
            logger.warning("%s is taken for frame %d, where this range starts, and not for frame 0", name, video.start)
        marks = read_marks(entry.objects, video, entry) if entry.objects else []
        marked = marked_objects(marks, entry.drawn_objects, video, entry, some=not shot)
    found = segmented(footage, marked, folder / "stored")
    rows = [{"number": one.number, "name": one.name, "file": file_of(one, video, chosen)} for one in marked]
    current = {folder / "stored" / name for one in marked for name in files_of(one, video, chosen)}
    for old in set(folder.glob("stored/*.npz")) - current:
        old.unlink()
    found.save(folder, cutouts=chosen.cutouts, videos=chosen.videos)
    atomic.write_json(output, {"objects": rows})


STAGE = Stage(
    __name__,
    wanted=lambda step: step.video.entry and step.files(),
    frames=Frames.ON_DEMAND,
    outputs={"listing": "objects.json"},
    options={"options": lambda step: step.config.objects.depends()},
    files=lambda step: [step.entry.objects, step.entry.drawn_objects],
    arguments=ENTRY | SHOT,
    weights=lambda config, _: [config.objects],
    gpu_speed=30.0,
    cost=lambda step: step.config.objects.cost(step.video.size),
    imports=("torch",),
)
