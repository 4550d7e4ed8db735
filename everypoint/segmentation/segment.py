"""Segments the objects of a video, one after another."""

from __future__ import annotations

from collections.abc import Sequence
from pathlib import Path

import numpy as np

from everypoint.artifacts.video import VideoMeta
from everypoint.host.progress import Progress
from everypoint.segmentation.follow import Follower
from everypoint.segmentation.objects import Objects
from everypoint.segmentation.prompts import Marked
from everypoint.segmentation.sam2 import Sam2
from everypoint.segmentation.stored import file_of, kept_masks, save_masks
from everypoint.video.paths import shown


def segment(
    sam: Sam2, frames: np.ndarray, meta: VideoMeta, marked: Sequence[Marked], folder: Path | None = None
) -> Objects:
    """The masks of all objects. Those in ``folder`` are not computed again, and new ones are kept there."""
    found = {}
    for one in marked:
        path = folder and folder / file_of(one, meta, sam.options)
        if not (masks := path and kept_masks(path)):
            masks = [b""] * meta.frames
            with Progress(meta.frames, f"object {shown(one.name)}", unit="frames") as bar:
                for _ in Follower(sam, frames, meta, one).fill(masks):
                    bar.advance(int(bar.done < bar.total))
            if path:
                save_masks(path, masks)
        found[one.number] = masks
    return Objects(meta, {one.number: one.name for one in marked}, found)
