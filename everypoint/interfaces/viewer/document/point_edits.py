"""Apply the changes of a document's points to their table. A point is known by its key, whatever its name is."""

from collections.abc import Mapping

from pydantic import TypeAdapter

from everypoint.data.points.table_editor import TableEditor
from everypoint.interfaces.viewer.document.items import Item, content, point_of

_CELLS = TypeAdapter(dict[int, dict[str, str]])  # of the user's columns in an opened table, by frame and title


def apply_changes(table: TableEditor, before: Mapping[str, Item], after: Mapping[str, Item]) -> None:
    """Change a table that has the points ``before``: deletions, renames, labels, then roles."""
    table.remove({item["name"] for key, item in before.items() if key not in after})
    names = {item["name"]: after[key]["name"] for key, item in before.items() if key in after}
    table.rename({old: new for old, new in names.items() if old != new})
    changed = {key: point_of(item) for key, item in after.items() if content(item) != before.get(key)}
    for key, point in changed.items():
        if key not in before or after[key]["places"] != before[key]["places"]:
            table.set_places(point.id, point.places)
            table.add_cells(point.id, _CELLS.validate_python(after[key].get("view", {}).get("cells", {})))
    for name, _, role, _ in changed.values():
        table.set_role(name, role._replace(lines=tuple(end for end in role.lines if end in table.roles)))
