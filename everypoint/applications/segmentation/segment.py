"""Segments the objects of a video, one after another."""

import functools
from collections.abc import Callable, Iterator, Sequence
from pathlib import Path

import numpy as np

from everypoint.applications.segmentation.follow import Follower, Ways
from everypoint.applications.segmentation.objects import Objects
from everypoint.applications.segmentation.prompts import Marked
from everypoint.applications.segmentation.sam2 import Sam2
from everypoint.applications.segmentation.stored import files_of, kept_masks, save_masks
from everypoint.base.artifacts.video import VideoMeta
from everypoint.base.host.progress import Progress
from everypoint.data.video.paths import shown

SAVED_STEPS = 3  # the latest ones, beside the first: a table can have a click in every frame


def segment(
    sam: Sam2,
    frames: np.ndarray,
    meta: VideoMeta,
    marked: Sequence[Marked],
    folder: Path | None = None,
    others: Sequence[Path] = (),
) -> Objects:
    """The masks of all objects. Those in ``folder`` or ``others`` are reused, and new ones go into ``folder``."""
    folders = [folder, *others] if folder else others
    found = {}
    for one in marked:
        with Progress(meta.frames, f"object {shown(one.name)}", unit="frames") as bar:
            advance = functools.partial(_advance, bar)
            masks = dict(each_mask(sam, frames, meta, one, folders, save_masks if folder else None, progress=advance))
        found[one.number] = [masks[t] for t in range(meta.frames)]
    return Objects(meta, {one.number: one.name for one in marked}, found)


def each_mask(
    sam: Sam2,
    frames: np.ndarray,
    meta: VideoMeta,
    marked: Marked,
    folders: Sequence[Path] = (),
    save: Callable[[Path, list[bytes]], None] | None = None,
    ways: Ways | None = None,
    progress: Callable[[float], None] = lambda _share: None,
) -> Iterator[tuple[int, bytes]]:
    """Every frame with the packed mask of one object, as it finishes. A frame may come again with a better mask.

    Masks in one of the ``folders`` are not computed again, nor are those from before the latest corrections. ``save``
    gets new ones, with their path in the first. ``progress`` gets the finished share, which is 1 only at the end.
    """
    names = files_of(marked, meta, sam.options)
    done, masks = _resumed(names, folders) or (0, [b""] * meta.frames)
    follower, steps = Follower(sam, frames, meta, marked, ways), range(done, len(names))
    untouched = set(range(meta.frames))
    for step in steps:
        for count, t in enumerate(follower.fill(masks, [step])):
            progress((step - done + min(count, meta.frames - 1) / meta.frames) / len(steps))
            untouched.discard(t)
            yield t, masks[t]
        if save and (step == 0 or step in steps[-SAVED_STEPS:]):
            save(folders[0] / names[step], list(masks))
    yield from ((t, masks[t]) for t in sorted(untouched))
    progress(1)


def _resumed(names: Sequence[str], folders: Sequence[Path]) -> tuple[int, list[bytes]] | None:
    """The latest cached step: how many steps are done, and the masks after them; None if none is cached."""
    for done in range(len(names), 0, -1):
        if masks := kept_masks(*(folder / names[done - 1] for folder in folders)):
            return done, masks
    return None


def _advance(bar: Progress, share: float) -> None:
    bar.advance(round(share * bar.total) - bar.done)
