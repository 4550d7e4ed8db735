"""Apply the changes of a document's points to their table. A point is known by its key, whatever its name is."""

import copy
from collections.abc import Collection, Mapping
from typing import NamedTuple

from everypoint.base.artifacts.points import Role
from everypoint.data.points.table_editor import Cells, RemovedTrack, TableEditor
from everypoint.interfaces.viewer.document.items import Item, content, point_of


class _Removal(NamedTuple):
    item: Item
    track: RemovedTrack


class PointEdits:
    """Remembers what earlier saves have deleted, so that saving after an undo brings it back."""

    def __init__(self) -> None:
        self._removals: dict[str, _Removal] = {}  # by key
        self._spare_cells: dict[str, dict[int, Cells]] = {}  # of deleted rows, by key and frame
        self._continued: set[str] = set()  # keys of the points that had only labels in other frames at first

    def apply_to(self, table: TableEditor, before: Mapping[str, Item], after: Mapping[str, Item]) -> PointEdits:
        """Change a table from ``before`` to ``after``: deletions, renames, restorations, positions, then roles.

        Returns the new undo state, which the caller keeps only if it can write the table.
        """
        edits = copy.deepcopy(self)
        in_other_frames = table.roles.keys() - {item["name"] for item in before.values()}
        for key in before.keys() - after.keys():
            edits._remove(table, key, before[key])
        names = {key: item["name"] for key, item in before.items() if key in after}
        continued = _continued(before, after, in_other_frames)
        edits._continued |= continued.keys()
        renamed = {old: after[key]["name"] for key, old in (names | continued).items() if old != after[key]["name"]}
        table.rename(renamed)
        restored = {key: edits._removals.pop(key) for key in reversed(list(edits._removals)) if key in after}
        restored = {key: removal for key, removal in restored.items() if after[key]["name"] not in table.roles}
        for key, removal in restored.items():
            table.restore(after[key]["name"], removal.track)
        for key, item in after.items():
            if key not in before or item["places"] != before[key]["places"]:
                point = point_of(item)
                table.set_places(point.id, point.places, edits._spare_cells.setdefault(key, {}))
        for key, item in after.items():
            old = restored[key].item if key in restored else before.get(key)
            if key in restored or content(item) != old:
                table.set_role(item["name"], _new_role(table, old, item, renamed))
        for key, removal in restored.items():
            for other in in_other_frames.intersection(removal.track.linked_from, table.roles):
                role = table.roles[other]
                table.set_role(other, role._replace(lines=(*role.lines, after[key]["name"])))
        return edits

    def deletes_other_frames(self, table: TableEditor, before: Mapping[str, Item], after: Collection[str]) -> bool:
        """Whether a change removes a point that has labels in frames which are not in use."""
        removed = before.keys() - after - self._continued
        return any(table.has_other_frames(before[key]["name"]) for key in removed)

    def _remove(self, table: TableEditor, key: str, item: Item) -> None:
        """Delete a point in all frames. One that was only continued here returns to its labels in the other frames."""
        if key in self._continued:
            table.set_places(item["name"], [], self._spare_cells.setdefault(key, {}))
        else:
            self._removals[key] = _Removal(item, table.remove(item["name"]))


def _continued(
    before: Mapping[str, Item], after: Mapping[str, Item], in_other_frames: Collection[str]
) -> dict[str, str]:
    """By key, the id in the table of each new point that continues one with labels only in other frames."""
    new = {key: item for key, item in after.items() if key not in before}
    names = {key: item.get("view", {}).get("continues", item["name"]) for key, item in new.items()}
    return {key: name for key, name in names.items() if name in in_other_frames}


def _new_role(table: TableEditor, old: Item | None, item: Item, renamed: Mapping[str, str]) -> Role:
    """The role in the table with the changes from ``old`` to ``item``. Lines that the page does not show stay."""
    present, wanted = table.roles[item["name"]], point_of(item).role
    former = point_of(old).role if old else Role()
    removed = {renamed.get(end, end) for end in former.lines}.difference(wanted.lines)
    lines = dict.fromkeys(end for end in (*present.lines, *wanted.lines) if end in table.roles and end not in removed)
    keeps_group = wanted.group == former.group and item["name"] not in renamed.values()
    colour = present.colour if wanted.colour == former.colour else wanted.colour
    return Role(present.group if keeps_group else wanted.group, tuple(lines), colour)
