"""Merges the rows of a list that have the same value in the column ``join`` into the row of one recording."""

import unicodedata
from collections.abc import Iterable

from everypoint.data.video.sources.listing import Listing
from everypoint.data.video.timing.chapters import recording_files
from everypoint.errors import InputError, shown
from everypoint.pipeline.plan.lists.clip_lists import Row

NOT_JOINED = ("", "no", "false", "none", "nan", "na", "n/a", "-")  # values of the column join


def with_recordings(rows: Iterable[Row]) -> list[Row]:
    """The rows, with one for each recording, in the place of its first file."""
    groups: dict[str | int, list[Row]] = {}
    for number, row in enumerate(rows):
        if row.join and _key(row.join) not in NOT_JOINED:
            groups.setdefault(_key(row.join), []).append(row)
        else:
            groups[number] = [row._replace(join="")]
    return [row for group in groups.values() for row in (_recordings(group) if group[0].join else group)]


def _recordings(rows: list[Row]) -> list[Row]:
    """One recording per name among rows with the same ``join``.

    If a name has only one file, or a row has none, the names may as well be those of the parts of one recording. That
    is ambiguous, so all these rows fail.
    """
    by_name: dict[str, list[Row]] = {}
    for row in rows:
        by_name.setdefault(_key(row.name or ""), []).append(row)
    if len(by_name.keys() - {""}) < 2:
        return [_merged(rows)]
    recordings = list(map(_merged, by_name.values()))
    if "" not in by_name and all(one.further or one.listing.problem for one in recordings):
        return recordings
    why = (
        f"the rows with join {shown(rows[0].join)} have different names; give each recording one name and its own join"
    )
    return [one.failed(why) for one in recordings]


def _key(join: str) -> str:
    """The same text for spellings that differ in case, Unicode form, spaces or a final full stop."""
    return " ".join(unicodedata.normalize("NFKC", join).casefold().split()).rstrip(".")


def _merged(rows: list[Row]) -> Row:
    """The row of a recording. It fails as a whole if one of its rows is wrong, since its frames would shift."""
    first = rows[0]._replace(name=next((row.name for row in rows if row.name), rows[0].join))
    if ranged := next((row for row in rows[1:] if row.listing.is_range), None):
        why = f"{ranged.where} has a range; give that of all files of {shown(first.join)} in their first row"
        return first.failed(f"{why}, and each further range its own name and join")
    try:
        path, *further = recording_files([row.path for row in rows])
    except InputError as error:
        return first.failed(str(error))
    first = first._replace(path=str(path))
    if problem := next((row.listing.problem for row in rows if row.listing.problem), ""):
        return first._replace(listing=Listing(problem=problem, columns=first.listing.columns))
    queries = list(dict.fromkeys(row.queries for row in rows if row.queries))
    if len(queries) > 1:
        return first.failed(f"the rows of {shown(first.join)} have different queries; give one file for all frames")
    return first._replace(further=tuple(further), queries=next(iter(queries), None))
