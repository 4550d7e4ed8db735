"""Stage objects: the masks of the objects that are marked beside a video, and what is made of them."""

import logging
from pathlib import Path

from everypoint.base.artifacts import atomic
from everypoint.base.artifacts.runs.notes import noted
from everypoint.config.applications.segmentation import Segmentation
from everypoint.data.assets.hub import link_or_copy
from everypoint.data.video.sources.discover import Entry
from everypoint.errors import shown
from everypoint.pipeline.clip.footage import Footage
from everypoint.pipeline.clip.objects import marked_objects, segmented
from everypoint.pipeline.jobs.device import prepare
from everypoint.pipeline.stages.framework.declaration import Stage
from everypoint.pipeline.stages.framework.video import job_footage

VERSION = 6

logger = logging.getLogger(__name__)


def run(
    *,
    entry: Entry,
    meta: Path,
    options: Segmentation,
    output: Path,
    device: str,
    threads: int,
    frames: Path | None = None,
    shot: int = 0,
    footage: Footage | None = None,
    earlier: Path | None = None,
) -> None:
    """Write ``objects.json`` (``output``), and the results beside it.

    ``earlier`` is a result of the same frames, code and weights. Its masks of unchanged objects are reused.
    """
    from everypoint.applications.segmentation.objects import save_as_results
    from everypoint.applications.segmentation.stored import file_of, files_of
    from everypoint.data.marks.reading import read_marks

    prepare(device, threads)
    footage = job_footage(footage, meta, frames, entry, device=device, objects=options)
    video, folder, chosen = footage.meta, output.parent, footage.config.objects
    with noted(folder):
        if entry.drawn_objects and entry.drawn_objects.is_file() and entry.listing.is_range and video.start:
            name = shown(entry.drawn_objects.name)
            logger.warning("%s is taken for frame %d, where this range starts, and not for frame 0", name, video.start)
        marks = read_marks(entry.objects, video, entry) if entry.objects else []
        marked = marked_objects(marks, entry.drawn_objects, video, entry, some=not shot)
    if earlier:
        names = [Path("stored", name) for one in marked for name in files_of(one, video, chosen)]
        for file in (name for name in names if (earlier / name).is_file()):
            with atomic.atomic_path(folder / file) as temporary:
                link_or_copy(earlier / file, temporary)
    found = segmented(footage, marked, folder / "stored")
    rows = [{"number": one.number, "name": one.name, "file": file_of(one, video, chosen)} for one in marked]
    save_as_results(found, folder, cutouts=chosen.cutouts, videos=chosen.videos)
    # The viewer needs the marks where the results have travelled without their file.
    atomic.write_json(output, {"objects": rows, "marks": [mark._asdict() for mark in marks]})


STAGE = Stage(
    __name__,
    outputs=("objects.json",),
    weights=lambda step: [step.options],
    gpu_speed=30.0,
    cost=lambda step: step.options.cost(step.video.size),
    imports=("torch",),
)
