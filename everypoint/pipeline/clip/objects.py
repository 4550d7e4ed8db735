"""The objects of a video: their marks, their masks by SAM 2, and whether they belong to it."""

import operator
import os
from collections.abc import Callable, Mapping, Sequence
from dataclasses import replace
from pathlib import Path
from typing import TYPE_CHECKING, Any

import numpy as np

from everypoint.base.artifacts.long_tracks import Labels
from everypoint.base.artifacts.video import VideoMeta, hashes_conflict
from everypoint.data.video.sizes import source_sizes
from everypoint.data.video.sources.discover import Entry
from everypoint.errors import AssetError, InputError, MissingPackageError
from everypoint.pipeline.clip.footage import Footage
from everypoint.pipeline.jobs.device import torch_device

if TYPE_CHECKING:
    from everypoint.applications.propagate.annotations import Annotations
    from everypoint.applications.propagate.result import Propagated
    from everypoint.applications.segmentation.objects import Objects
    from everypoint.applications.segmentation.prompts import Marked
    from everypoint.applications.segmentation.sam2 import Sam2
    from everypoint.data.marks.mark import Mark

SEGMENTED = 10  # objects up to which the method auto uses SAM 2, which takes its time for each
THUMBNAIL = (32, 32)
SAME_LEVELS = 24  # by which a pixel of a thumbnail differs at most when a video is scaled or compressed again


def marked_objects(
    marks: Sequence[Mark], masks: Any, meta: VideoMeta, entry: Entry | None, *, some: bool = True
) -> list[Marked]:
    """The objects of marks, and of drawn masks: None, a file, a folder, an array, or several by frame in use.

    Raises :class:`InputError` for those that do not fit the video, and if there must be ``some`` but are none.
    """
    from everypoint.applications.propagate.annotations import by_name, in_use, read_annotations
    from everypoint.applications.segmentation.prompts import objects_of

    if isinstance(masks, (str, os.PathLike)):
        files = by_name([Path(masks)], meta, entry)
        masks = in_use(files, meta) if some or files.keys() & set(meta.used_range) else None
    pictures = masks if isinstance(masks, Mapping) else {0: masks}
    drawn = {} if masks is None else read_annotations(pictures, meta, mask=True).images
    source = entry and source_sizes([entry])[entry.name]
    found = objects_of(marks, drawn, meta, max(source.frames if source else 0, meta.used_range[-1] + 1))
    if some and not found:
        raise InputError(f"no object is marked in the frames of {meta.name} that are in use", cure="click one")
    return found


def objects_in(listing: str | Path | None, meta: VideoMeta) -> Objects | None:
    """Load the objects that ``objects.json`` lists; None if the job has no such input."""
    if not listing:
        return None
    from everypoint.applications.segmentation.stored import load_objects

    return load_objects(listing, meta)


def labels_in(listing: Path | None, video: VideoMeta) -> Labels | None:
    """The label images of the objects that their stage has listed, if it has."""
    found = objects_in(listing, video)
    return None if found is None else found.coarse


def network_for(footage: Footage) -> Sam2:
    """SAM 2 with the options in force. Its weights are loaded when it is first used."""
    from everypoint.applications.segmentation.sam2 import Sam2

    return Sam2(footage.config.objects, torch_device(footage.config.device))


def masks_of_run(footage: Footage) -> list[Path]:
    """The folder in which the workflow has stored the masks of a video, if it was opened from results."""
    return [footage.results / "objects" / "stored"] if footage.results else []


def segmented(footage: Footage, marked: Sequence[Marked], folder: Path | None = None) -> Objects:
    """Segment the marked objects. ``folder`` caches their masks, and those of the run are reused too."""
    from everypoint.applications.segmentation.segment import segment

    found = segment(network_for(footage), footage.frames, footage.meta, marked, folder, masks_of_run(footage))
    return with_source(found, footage)


def with_source(objects: Objects, footage: Footage) -> Objects:
    """Attach the video to objects, which need it for mattes and exports."""
    return replace(objects, source=footage.entry or footage.originals())


def segmented_masks(
    footage: Footage, given: Annotations, method: str, tell: Callable[[str], None]
) -> Propagated | None:
    """Masks that SAM 2 has carried through the video; None if a preset is to carry these images instead.

    ``method`` is the option ``paint.mask_method``. ``tell`` gets the reason why ``auto`` does without SAM 2.
    """
    from everypoint.applications.propagate.result import Propagated, completed
    from everypoint.data.video.masks import encoded

    images = {t: image for t, image in given.images.items() if t >= 0}  # the others belong to other shots
    if given.paint or method == "motion" or not any(image.any() for image in images.values()):
        return None
    numbers = np.unique(np.concatenate([*map(np.unique, images.values())]))
    if method == "auto" and np.count_nonzero(numbers) > SEGMENTED:
        tell(f"A motion model carries the masks, because SAM 2 is slow for more than {SEGMENTED} objects.")
        return None
    try:
        found = segmented(footage, marked_objects([], images, footage.meta, footage.entry))
    except (AssetError, MissingPackageError) as error:
        if method != "auto":
            raise
        tell(f"A motion model carries the masks. SAM 2 is more accurate, but {error}")
        return None
    layers = (completed(images[t], labels) if t in images else labels for t, labels in enumerate(found))
    return Propagated(footage, [encoded(layer)[0] for layer in layers], given.palette, footage.entry)


def checked_objects(objects: Objects | None, footage: Footage) -> Objects | None:
    """Return the objects; raises :class:`InputError` if they belong to another video or to other frames."""
    used = operator.attrgetter("frames", "start", "stride", "original_size")
    if objects is not None and (used(objects.meta) != used(footage.meta) or not _same_pictures(objects, footage)):
        cure = "segment the same video, with the same start, stride and max_frames"
        raise InputError(f"these are not the objects of {footage.meta.name}", cure=cure)
    return objects


def _same_pictures(objects: Objects, footage: Footage) -> bool:
    """A file, a copy in another format and an array of its frames have different hashes, so frames are compared."""
    from everypoint.data.video.decoding.pixels import resize_frame
    from everypoint.data.video.lazy import LazyFrames

    meta = footage.meta
    if objects.meta.source_hash in ("", meta.source_hash) or not meta.source_hash:
        return True
    if objects.source is None:
        return not hashes_conflict(objects.meta.source_hash, meta.source_hash)
    theirs = LazyFrames(objects.source, objects.meta) if isinstance(objects.source, Entry) else objects.source
    for t in (0, meta.frames // 2, meta.frames - 1):
        a, b = (resize_frame(resize_frame(frames[t], meta.size), THUMBNAIL) for frames in (theirs, footage.frames))
        if np.abs(a.astype(int) - b).max() > SAME_LEVELS:
            return False
    return True
