"""The unsaved points, measures and objects that earlier releases have left in the cache folder."""

import contextlib
import os
from collections.abc import Sequence
from pathlib import Path
from typing import Any, NamedTuple

from everypoint.base.artifacts import atomic
from everypoint.data.marks.mark import Mark
from everypoint.data.video.cache import recall
from everypoint.errors import EverypointError
from everypoint.interfaces.viewer.document.frames_in_use import in_source
from everypoint.interfaces.viewer.document.items import Item, Pair, checked_point, labels_of, object_items, point_items
from everypoint.interfaces.viewer.kept import Kept

ABSENT = (EverypointError, KeyError, TypeError, ValueError)


class FormerOwner(NamedTuple):
    """How earlier releases recognised a video, of whose content they recorded nothing."""

    folder: str  # the name of its folder of unsaved work
    signature: str  # a digest of the names and sizes of its files, and of the frames in use

    def covers(self, folder: Path) -> bool:
        """Whether a folder that they have written has the work of the video, which may have been moved."""
        path, signature = recall(folder / "source.json", tuple[str, str]) or ("", "")
        return folder.name == self.folder or (signature == self.signature and not os.path.exists(path))


def former_changes(kept: Kept) -> list[Pair]:
    """Read an earlier release's unsaved work as pairs (saved item, edited item)."""
    page = kept.page
    pairs = []
    with contextlib.suppress(*ABSENT):
        pairs += _paired([checked_point(point | {"name": point["id"]}) for point in page["saved"]], _points(page))
    with contextlib.suppress(*ABSENT):
        pairs += _measure(page["study"])
    with contextlib.suppress(*ABSENT):
        lists = atomic.read_json(kept.folder / "marks.json")
        pairs += _paired(*(object_items(Mark(*row) for row in rows) for rows in lists))
    return [(saved, item) for saved, item in pairs if saved != item]


def with_source_frames(pairs: Sequence[Pair], start: int, stride: int) -> list[Pair]:
    """Unsaved work whose points count the frames in use, with the frame numbers of the source.

    A new point continued the saved one of its name, if that had labels only in other frames.
    """

    def converted(item: Item | None) -> Item | None:
        if item is None or item["kind"] != "point":
            return item
        return item | {"places": point_items([in_source(labels_of(item), start, stride)])[0]["places"]}

    def continued(item: Item | None) -> Item | None:
        if item is None or item["kind"] != "point":
            return None
        return {"kind": "point", "name": item.get("view", {}).get("continues", item["name"]), "places": []}

    return [(converted(saved) or continued(item), converted(item)) for saved, item in pairs]


def _points(page: Any) -> list[Item]:
    names = {point["id"]: point["name"] for point in page["points"]}
    items = []
    for point in page["points"]:
        lines = [names[end] for end in point.get("lines", ()) if end in names]
        view = {field: point[field] for field in ("colour", "replaces") if field in point}
        colour = view.pop("colour") if point["colour"].startswith("#") else ""
        items.append(checked_point(point | {"lines": lines, "colour": colour}) | {"view": view})
    return items


def _measure(study: Any) -> list[Pair]:
    options = dict(study["options"])
    for field, count in (("distances", 2), ("angles", 3)):
        if listed := [curve["ids"] for curve in study["curves"] if len(curve["ids"]) == count]:
            options[field] = listed
    item: Item = {"kind": "measure", "name": ""}
    return [(item | {"options": study["saved"]}, item | {"options": options})]


def _paired(saved: Sequence[Item], left: Sequence[Item]) -> list[Pair]:
    before, after = ({item["name"]: item for item in items} for items in (saved, left))
    return [(before.get(name), after.get(name)) for name in before | after]
