"""The columns group, line_to and colour of a table of points. They never change which points are tracked, or how."""

import logging
import re
from collections.abc import Collection, Mapping

from everypoint.base.artifacts.points import Role
from everypoint.data.points.query_rows import rows_of, text_in
from everypoint.data.points.table import Table
from everypoint.errors import some

ROLE_COLUMNS = ("group", "line_to", "colour")
MAX_BARS = 16  # in one id, which bounds the time to split a cell
COLOUR = re.compile("#[0-9a-fA-F]{6}")

log = logging.getLogger(__name__)


def roles_in(table: Table) -> dict[str, Role]:
    """The roles of the tracks that have any, by id. Of the rows of a track, the first that fills a cell counts."""
    columns = {name: table.columns[name] for name in ROLE_COLUMNS if name in table.columns}
    texts: dict[str, dict[str, str]] = {}
    for _, name, cells in rows_of(table) if columns else ():
        own = texts.setdefault(name, {})
        for column, number in columns.items():
            if (text := text_in(cells[number])) and own.setdefault(column, text) != text and column == "group":
                log.warning(
                    "%s: the rows of %r are one track; for another, write the id %r", table.name, name, f"{text}/{name}"
                )
    if odd := [own["colour"] for own in texts.values() if not COLOUR.fullmatch(own.get("colour", "#000000"))]:
        listed = some([repr(colour[:40]) for colour in dict.fromkeys(odd)], 3)
        log.warning("%s: the colour %s is not used; write colours like #ff8800", table.name, listed)
    roles = {name: _role(own, texts, table.name) for name, own in texts.items()}
    return {name: role for name, role in roles.items() if any(role)}


def _role(texts: Mapping[str, str], ids: Collection[str], file: str) -> Role:
    group, ends, colour = (texts.get(name, "") for name in ROLE_COLUMNS)
    lines = []
    for text, name in line_ends(ends, group, ids):
        if name:
            lines.append(name)
        else:
            log.warning("%s: a line leads to %r, but no point has this id", file, text.strip())
    return Role(group, tuple(lines), colour.lower() if COLOUR.fullmatch(colour) else "")


def line_ends(cell: str, group: str, ids: Collection[str]) -> list[tuple[str, str]]:
    """The texts in a cell of ``line_to``, each with the id that it means, or with "". An id may contain ``|``."""
    pieces, first = cell.split("|"), 0
    ends: list[tuple[str, str]] = []
    while first < len(pieces):
        texts = ["|".join(pieces[first:stop]) for stop in range(min(len(pieces), first + MAX_BARS + 1), first, -1)]
        meant = ((text, name) for text in texts for name in (text.strip(), f"{group}/{text.strip()}") if name in ids)
        ends.append(next(meant, (pieces[first], "")))
        first += ends[-1][0].count("|") + 1
    return [(text, name) for text, name in ends if text.strip()]


def joined_roles(old: Mapping[str, Role], new: Mapping[str, Role]) -> tuple[list[str], dict[str, Role]]:
    """The ids and roles that new points get in a table with old ones. A point is known by its group and its part."""
    known = {(role.group, name.removeprefix(f"{role.group}/")): name for name, role in old.items()}
    ids = {}
    for name, (group, _, _) in new.items():
        is_of_another_animal = group and old.get(name, Role()).group not in ("", group)
        ids[name] = known.get(
            (group, name.removeprefix(f"{group}/")), f"{group}/{name}" if is_of_another_animal else name
        )
    roles = {}
    for name, role in new.items():
        before = old.get(ids[name], Role())
        lines = tuple(dict.fromkeys([*before.lines, *(ids[end] for end in role.lines)]))
        roles[ids[name]] = Role(before.group or role.group, lines, before.colour or role.colour)
    return list(ids.values()), roles
