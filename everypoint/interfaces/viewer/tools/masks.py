"""The masks on screen: a new mark changes its frame at once, and then each object is followed through the video."""

import functools
from collections.abc import Collection, Sequence
from dataclasses import dataclass, field
from pathlib import Path
from typing import Any

import cv2
import numpy as np

from everypoint.applications.exports.layers import TINTS, tinted
from everypoint.applications.segmentation.follow import Follower, Ways, reusable
from everypoint.applications.segmentation.objects import Objects
from everypoint.applications.segmentation.prompts import Marked
from everypoint.applications.segmentation.segment import each_mask
from everypoint.applications.segmentation.stored import file_of, kept_masks, save_masks
from everypoint.base.artifacts import atomic
from everypoint.data.marks.mark import Mark
from everypoint.errors import InputError
from everypoint.interfaces.viewer import tasks
from everypoint.interfaces.viewer.kept import Kept
from everypoint.interfaces.viewer.tracking.board import runs
from everypoint.pipeline.clip.footage import Footage
from everypoint.pipeline.clip.objects import marked_objects, masks_of_run, network_for, with_source

REMEMBERED = 20  # finished objects that stay in memory for undo
ALONG, MOST_POINTS = 8, 200  # of the grid on an object: along its longer side, and in all


@dataclass
class Shown:
    """One object on screen. Until it is ``final``, some of its packed masks come from its earlier marks."""

    marked: Marked
    file: str  # names all that its masks depend on
    masks: list[bytes]
    final: bool = False
    error: str = ""
    previews: set[int] = field(default_factory=set)  # frames that are ahead of the following

    def presence(self) -> list[tuple[int, int]]:
        """The runs of frames that show it."""
        return runs(np.fromiter(map(bool, self.masks), bool))

    final_presence = functools.cached_property(presence)


def _listed_in(listing: Path) -> list[Shown]:
    """The objects that a run has stored, without their marks. Those whose masks cannot be read are left out."""
    rows, folder = atomic.read_json(listing)["objects"], listing.with_name("stored")
    return [
        Shown(Marked(row["number"], row["name"], {}), row["file"], masks, final=True)
        for row in rows
        if (masks := kept_masks(folder / row["file"]))
    ]


class Masks:
    """The masks of one video's objects. SAM 2 is loaded only if some are not cached.

    ``stored`` is the ``objects.json`` of a run whose marks are not at hand. Its objects are shown as they are.
    """

    def __init__(self, footage: Footage, kept: Kept, stored: Path | None = None) -> None:
        self._footage = footage
        self._kept = kept
        self._folders = [kept.folder, *masks_of_run(footage)]
        self._sam = network_for(footage)
        self._ways: Ways = {}
        self._finished: dict[str, list[bytes]] = {}  # by file
        entry = footage.entry
        drawn = marked_objects([], entry and entry.drawn_objects, footage.meta, entry, some=False)
        self._drawn = {one.name for one in drawn}
        self._stored = _listed_in(stored) if stored else []
        self.shown: list[Shown] = []
        self.objects = Objects(footage.meta, {}, {})  # the same
        self.version = 0  # changes with any mask

    def state(self) -> dict[str, Any]:
        """What the page lists."""
        rows = [
            {
                "number": one.marked.number,
                "name": one.marked.name,
                "colour": "#" + TINTS[(one.marked.number - 1) % 254 + 1].tobytes().hex(),
                "present": one.final_presence if one.final else one.presence(),
                "final": one.final,
                "error": one.error,
                "drawn": one.marked.name in self._drawn,
                "stored": any(one is other for other in self._stored),
            }
            for one in self.shown
        ]
        return {"rows": rows, "version": self.version}

    def look(self, t: int) -> None:
        """Encode a frame, so that a click on it is answered at once."""
        self._load()
        self._sam.encode(self._footage.frames[t], keep=True)

    def _load(self) -> None:
        with tasks.step("Loading SAM 2"):
            _ = self._sam.network
        tasks.report()

    def take(self, marks: Sequence[Mark], t: int = -1) -> None:
        """Replace all marks, and preview frame t, which has the newest. After an exception the earlier ones stay."""
        entry, meta = self._footage.entry, self._footage.meta
        found = marked_objects(marks, entry and entry.drawn_objects, meta, entry, some=False)
        taken = {value for one in found for value in (one.name, one.number)}
        shown = [one for one in self._stored if taken.isdisjoint((one.marked.name, one.marked.number))]
        shown += [self._shown(one, t) for one in found]
        if not all(one.final for one in shown):
            self._load()
        self._ways = reusable(self._ways, found, meta)
        names = {one.marked.number: one.marked.name for one in shown}
        masks = {one.marked.number: one.masks for one in shown}
        self.objects = with_source(Objects(meta, names, masks), self._footage)
        self.shown = shown
        self.version += 1

    def _shown(self, marked: Marked, t: int) -> Shown:
        """An object with its cached masks, or else with its previous masks and a preview of frame t."""
        meta = self._footage.meta
        file = file_of(marked, meta, self._sam.options)
        same = next((one for one in self.shown if one.file == file), None)
        if same and same.final:
            return Shown(marked, file, same.masks, final=True)
        if masks := self._finished.get(file) or kept_masks(*(folder / file for folder in self._folders)):
            return Shown(marked, file, masks, final=True)
        new = Shown(marked, file, [b""] * meta.frames)
        if before := same or next((one for one in self.shown if one.marked.name == marked.name), None):
            new.previews = set(before.previews if same or t >= 0 else ())
            for span in marked.spans(meta):
                new.masks[span.start : span.stop] = before.masks[span.start : span.stop]
        if not same and t in marked.prompts:
            self._load()
            new.masks[t] = Follower(self._sam, self._footage.frames, meta, marked).preview(t, new.masks[t])
            new.previews.add(t)
        return new

    def follow(self) -> None:
        """Finish the masks of all objects. One that fails does not hold up the others."""
        waiting = [one for one in self.shown if not one.final]
        for count, one in enumerate(waiting, 1):
            counted = f" ({count} of {len(waiting)})" if len(waiting) > 1 else ""
            try:
                with tasks.step(f"Following {'object ' * one.marked.name.isdecimal()}{one.marked.name}{counted}"):
                    self._follow(one)
            except InputError as error:
                one.error = str(error)

    def _follow(self, one: Shown) -> None:
        frames, meta = self._footage.frames, self._footage.meta
        masks = [b""] * meta.frames
        each = each_mask(
            self._sam, frames, meta, one.marked, self._folders, self._keep, self._ways, progress=tasks.report
        )
        for t, mask in each:
            masks[t] = mask
            if t not in one.previews:
                one.masks[t] = mask
                self.version += 1
            tasks.report()
        one.masks[:] = masks
        one.previews = set()
        self._finished = dict([*self._finished.items(), (one.file, masks)][-REMEMBERED:])
        self.version += 1
        one.final = True

    def _keep(self, path: Path, masks: list[bytes]) -> None:
        self._kept.write(lambda: save_masks(path, masks))

    def image(self, t: int, hidden: Collection[int], *, cutout: bool) -> np.ndarray:
        """The objects of a frame as uint8 [H, W, 4]: tinted, or cut out with their matte."""
        objects = self.objects
        objects = objects.select(number for number in objects.names if number not in hidden)
        return objects.cutout(t, self._footage.frames[t]) if cutout else tinted(objects.labels(t))

    def grid(self, number: int, t: int) -> list[list[float]]:
        """Rows (x, y, t) of a grid on an object, refilled wherever ``draft`` loses points."""
        from everypoint.pipeline.clip.clip import DRAFT, Clip  # the first mask does not wait for it

        masks, meta = self.objects.packed.get(number), self._footage.meta
        if masks is None or not masks[t]:
            raise InputError("the object is not in this frame", cure="go to a frame that shows it")
        one = Objects(meta, {number: ""}, {number: masks})
        side = max(cv2.boundingRect(one.mask(number, t).view(np.uint8))[2:])
        count = min(128, round(ALONG * max(meta.original_size) / max(side, 1)))
        found = Clip.of(self._footage, DRAFT).track(grid=count, query_frame=t, refill=MOST_POINTS, objects=one)
        return found.queries[:, [1, 2, 0]].tolist()
