"""A three-way merge of concurrent changes from tabs, undo, files and crash recovery.

Both changes apply. If they concern the same value, the edit in the page wins. An edit wins over a deletion.

Files are not locked instead, because that would shut out a text editor.
"""

from collections.abc import Callable, Hashable
from typing import Any

from everypoint.interfaces.viewer.document.items import Item, content

IDENTITIES: dict[str, Callable[[Any], Hashable]] = {  # what makes two entries of a list the same thing
    "places": lambda place: place["t"],
    "marks": lambda mark: (mark["t"], mark["x"], mark["y"], mark["ends"]) if mark["x2"] is None else mark["t"],
    "lines": str,
    "distances": tuple,
    "angles": tuple,
}


def merged(base: Item | None, ours: Item | None, theirs: Item | None) -> Item | None:
    """The three-way merge of two versions of ``base``; None if it is deleted. In a conflict, ``ours`` wins."""
    if ours is None or theirs is None:
        left = ours or theirs
        return None if content(left) == content(base) else left
    item = _fields(base or {}, ours, theirs)
    if item["kind"] == "point":
        query = next((place for place in item.get("places", ()) if place["visible"]), None)
        if query is None:
            return ours
        item["places"] = [query, *(place for place in item["places"] if place is not query)]
    return None if item["kind"] == "object" and "marks" not in item else item


def _fields(base: dict[Any, Any], ours: dict[Any, Any], theirs: dict[Any, Any]) -> dict[Any, Any]:
    values = {key: _value(key, base.get(key), ours.get(key), theirs.get(key)) for key in theirs | ours}
    return {key: value for key, value in values.items() if value is not None}


def _value(field: Hashable, base: Any, ours: Any, theirs: Any) -> Any:
    if ours == base:
        return theirs
    if theirs == base:
        return ours
    if field == "options":
        return _fields(base or {}, ours, theirs)
    if identity := IDENTITIES.get(str(field)):
        lists = [{identity(entry): entry for entry in entries or ()} for entries in (base, ours, theirs)]
        return list(_fields(*lists).values()) or None
    return theirs if ours is None else ours
