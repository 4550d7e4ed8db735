"""The subject of a video whose frames are stored, for the stages that draw matches."""

from pathlib import Path
from typing import TYPE_CHECKING

from everypoint.base.artifacts.long_tracks import Labels
from everypoint.base.artifacts.video import load_frames, load_meta
from everypoint.data.video.sources.discover import Entry
from everypoint.pipeline.clip.objects import labels_in
from everypoint.pipeline.clip.queries import masks_of

if TYPE_CHECKING:
    from everypoint.supervision.subject import Subject


def subject_of(folder: Path, entry: Entry | None, objects: Path | None, labels: Labels | None) -> Subject:
    """The mask beside the video, else its objects, else what moves in the frames in ``folder``.

    Objects come from their stage's listing ``objects``, or as ``labels``.
    """
    from everypoint.supervision.subject import find_subject

    frames, meta = load_frames(folder), load_meta(folder)
    if entry and entry.mask:
        return find_subject(frames, meta.cuts, masks_of(entry.mask, entry, meta))
    if labels := labels or labels_in(objects, meta):
        return find_subject(frames, meta.cuts, labels(range(meta.frames)).__getitem__)
    return find_subject(frames, meta.cuts)
