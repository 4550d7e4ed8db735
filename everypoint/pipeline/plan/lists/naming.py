"""Gives the chosen clips unique names. A name stays the same from run to run, because results are stored under it."""

import collections
import hashlib
import os
import re
from collections.abc import Container, Mapping, Sequence
from pathlib import Path
from typing import NamedTuple

from everypoint.data.video.sources.discover import Entry
from everypoint.data.video.sources.names import NAME_LENGTH, safe_name, with_label
from everypoint.data.video.sources.notices import Notice
from everypoint.pipeline.plan.lists.clip_lists import Row

_RANGE = re.compile(r"-(?:f\d+-(?:\d+|end)|t[\d.]+-(?:[\d.]+|end)|row\d+)$")  # at the end of a name
_EPISODE = re.compile(r".*episode_(\d{6,})")
_RENUMBERED = "Renumbered episodes keep their former names with their results, so go by the column episode"


class Candidate(NamedTuple):
    """A clip before it has its final name. Its entry has the name that its path gives."""

    row: Row
    entry: Entry

    @property
    def range_suffix(self) -> str:
        """The end of its name that tells its frames, such as ``-f10-50``; empty for a whole video."""
        listing = self.row.listing
        if listing.problem:
            return f"-row{self.row.where.split()[1]}"
        if listing.has_frames:
            return f"-f{listing.start or 0}-{listing.end or 'end'}"
        if listing.has_times:
            start, end = (f"{round(time or 0, 3):.12g}" for time in (listing.start_time, listing.end_time))
            return f"-t{start}-{end if listing.end_time else 'end'}"
        return ""

    def path_name(self, *, hashed: bool = False) -> str:
        """The name from its path and range. A hash of the path tells apart clips that would get the same one."""
        digest = f"-{hashlib.sha256(source_text(self.entry.path).encode()).hexdigest()[:8]}" if hashed else ""
        end = digest + self.range_suffix
        return safe_name(self.entry.name)[: NAME_LENGTH - len(end)] + end

    def labelled(self, name: str) -> str:
        """A name with its episode and camera again, if shortening has cut them off."""
        label = self.entry.listing.label
        return with_label(name, label, self.range_suffix) if label else name


def source_text(path: Path) -> str:
    """An absolute path as the results record it: valid UTF-8, even if the file's name is not."""
    return os.path.abspath(path).encode(errors="backslashreplace").decode()


def names_of(
    clips: Sequence[Candidate], known: Mapping[str, str], in_use: Container[str], notices: list[Notice]
) -> list[str]:
    """The name of each clip: that of its row, else that of its earlier results, else that of its path.

    Args:
        clips: no two of their rows may have the same name.
        known: the sources of earlier runs, by name.
        in_use: names of results or options, which are kept even if they lack an episode or a camera.
        notices: gets one for each episode that has been renumbered since it got its name.
    """
    names = {number: safe_name(clip.row.name) for number, clip in enumerate(clips) if clip.row.name}
    taken = {name.casefold() for name in names.values()}
    by_source = {(source, _range_in(name)): name for name, source in known.items() if name.casefold() not in taken}
    for number, clip in enumerate(clips if known else ()):
        name = None if number in names else _earlier_name(clip, known, by_source)
        if name and name.casefold() not in taken:
            names[number] = name
            taken.add(name.casefold())
            if name != clip.entry.name and _is_renumbered(name, clip.entry):
                notices.append(Notice(_RENUMBERED, f"{name} is episode {clip.entry.listing.columns['episode']}"))
    wanted = {number: clip.path_name() for number, clip in enumerate(clips) if number not in names}
    counts = collections.Counter(name.casefold() for name in wanted.values())
    for number, name in wanted.items():
        clip = clips[number]
        collides = counts[name.casefold()] > 1 or name.casefold() in taken or clip.labelled(name).casefold() in taken
        unique = clip.path_name(hashed=True) if collides else name
        names[number] = unique if unique in in_use else clip.labelled(unique)
    return [names[number] for number in range(len(clips))]


def _earlier_name(clip: Candidate, known: Mapping[str, str], by_source: Mapping[tuple[str, str], str]) -> str | None:
    """The name under which a clip has results, if it has any."""
    source = source_text(clip.entry.path)
    if not clip.entry.is_member:
        return by_source.get((source, clip.range_suffix or _range_in(clip.entry.name)))  # a name may look like a range
    plain = [clip.path_name(), clip.path_name(hashed=True)]  # a container has many clips, so the source is not enough
    return next((name for one in plain for name in (one, clip.labelled(one)) if known.get(name) == source), None)


def _is_renumbered(name: str, entry: Entry) -> bool:
    """Whether a name has the number of another episode of LeRobot than this one."""
    then, now = _EPISODE.match(name), _EPISODE.match(entry.listing.label)
    return bool(then and now and then[1] != now[1] and "episode" in entry.listing.columns)


def _range_in(name: str) -> str:
    return match[0] if (match := _RANGE.search(name)) else ""
