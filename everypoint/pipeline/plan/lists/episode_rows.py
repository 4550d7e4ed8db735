"""Applies a row of a list to a container: the row chooses episodes and cameras, and adds its range and columns."""

import functools
import re
from collections.abc import Sequence
from typing import Any

from everypoint.data.points.table import plain
from everypoint.data.video.sources.discover import Entry
from everypoint.data.video.sources.listing import UNLISTED, Listing
from everypoint.data.video.sources.notices import Notice
from everypoint.errors import InputError, shown
from everypoint.pipeline.plan.lists.clip_lists import Row

SYNONYMS = {  # of the columns that choose, as patterns for their plain names
    "episode": re.compile("(episode|ep|demo)(index|idx|id|number|num|no|name|key)?"),
    "camera": re.compile("(camera|cam)(name|key)?|(video|image)key"),
}
_SUSPECT = re.compile(r"episode|(?<![a-z])(demo|traj|trajectory|cam|camera|view)s?(?![a-z])", re.IGNORECASE)
_EMPTY = "Rows with an empty cell in these columns take all episodes or cameras"
_UNUSED = "These columns choose no clips; only episode and camera do, in a container that has them"


class ClipIndex:
    """The clips of a folder or container, by episode. It adds to ``notices`` the columns that fail to choose."""

    def __init__(self, entries: list[Entry], notices: list[Notice]) -> None:
        self._entries, self._notices = entries, notices
        self._cameras = {str(entry.listing.columns["camera"]) for entry in entries if "camera" in entry.listing.columns}
        self._episodes: dict[str, list[Entry]] = {}
        for entry in entries:
            if "episode" in entry.listing.columns:
                self._episodes.setdefault(_episode_key(entry.listing.columns["episode"]), []).append(entry)

    def chosen_by(self, row: Row) -> list[Entry]:
        """The clips with the episode and camera of a row; raises :class:`InputError` if there are none."""
        entries = self._entries
        cells = {name: value for name, value in row.listing.columns.items() if value is not None}
        if column := _choosing_column("episode", tuple(cells), len(self._episodes)):
            entries = self._episodes.get(_episode_key(episode := cells.pop(column)), [])
            if not entries:
                raise InputError(f"{shown(row.path)} has no episode {shown(episode)}")
        if column := _choosing_column("camera", tuple(cells), len(self._cameras)):
            camera = cells.pop(column)
            entries = [entry for entry in entries if f".{entry.listing.columns.get('camera')}".endswith(f".{camera}")]
            if not entries:
                raise InputError(f"{shown(row.path)} has no camera {shown(camera)}")
        if len(entries) > 1 and (row.name or row.queries):
            what = f"{shown(row.path)} contains {len(entries)} videos"
            raise InputError(what, cure="a name or queries need a row of one video")
        if len(entries) > 1:
            self._notices.extend(Notice(_UNUSED, name) for name in cells if _SUSPECT.search(name))
            empty = (name for name, value in row.listing.columns.items() if value is None)
            self._notices.extend(Notice(_EMPTY, name) for name in empty if _SUSPECT.search(name))
        return entries


@functools.lru_cache(64)
def _choosing_column(role: str, columns: Sequence[str], choices: int) -> str | None:
    """The column that names the episode or camera. Other synonyms are labels if there is nothing to choose."""
    for name in (role, f"{role}_index"):
        if name in columns and choices:
            return name
    synonyms = [name for name in columns if choices > 1 and SYNONYMS[role].fullmatch(plain(name))]
    return max(synonyms, key=lambda name: plain(name).endswith("index"), default=None)


def _episode_key(episode: object) -> str:
    """The same text for 7, 7.0, 000007 and demo_7."""
    number = re.fullmatch(r"(?:episode_|demo_)?0*(\d+)(?:[.,]0)?", str(episode))
    return number[1] if number else str(episode)


def merged(row: Listing, member: Listing) -> Listing:
    """The listing of a container's member that a row names. The row's range counts from the start of the episode."""
    if member in (UNLISTED, row):
        return row
    if row == UNLISTED:
        return member
    member = member._replace(columns=_merged_columns(row, member))
    if member.problem or not (row.is_range or row.problem):
        return member
    if row.problem:
        return row._replace(columns=member.columns)
    if member.episode_start is None or member.end is None:
        return member._replace(start=row.start, end=row.end, start_time=row.start_time, end_time=row.end_time)
    length = member.end - member.episode_start
    start, end = row.start or 0, row.end or length
    if not row.has_frames and (fps := member.episode_fps):
        start, end = round((row.start_time or 0) * fps), round(row.end_time * fps) if row.end_time else length
        end = length if end == length + 1 else end  # durations are rounded
    if not start < end <= length:
        return member._replace(problem=f"its range must be within the {length} frames of its episode")
    return member._replace(start=member.episode_start + start, end=member.episode_start + end)


def _merged_columns(row: Listing, member: Listing) -> dict[str, Any]:
    """The columns of both. Where they disagree, as in a task that was labelled again, the row's gets a prefix."""
    columns = {**row.columns, **member.columns}
    for name, value in row.columns.items():
        if name in member.columns and name not in SYNONYMS and value not in (None, member.columns[name]):
            columns.setdefault(f"list_{name}", value)
    return columns
