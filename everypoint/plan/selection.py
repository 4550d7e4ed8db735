"""Turns the key ``videos`` into named clips, if it has lists, several paths, or the run has shards.

A clip is named by its path from the folder that contains all chosen ones, so a list gives the names that a run of this
folder would. A clip that has results keeps its name when other rows change that folder.
"""

from __future__ import annotations

import collections
import dataclasses
import functools
import hashlib
import logging
import os
import re
from collections.abc import Callable, Iterator, Mapping, Sequence
from pathlib import Path
from typing import Any, NamedTuple

from everypoint.config.user import Config, VideoOptions
from everypoint.errors import ConfigError, InputError, shown, some
from everypoint.plan.clip_lists import Row, is_list, read_list
from everypoint.video.beside import Beside
from everypoint.video.cache import recall
from everypoint.video.discover import Entry, discover
from everypoint.video.folders import Found, Search, is_sequence, videos_of_images
from everypoint.video.mask_folders import with_masks
from everypoint.video.names import NAME_LENGTH, SOURCES, Source, safe_name
from everypoint.video.paths import VIDEO_SUFFIXES
from everypoint.video.tiff import is_stack

_RANGE = re.compile(r"-f\d+-(?:\d+|end)$")  # at the end of a name

logger = logging.getLogger(__name__)


class Chosen(NamedTuple):
    """A clip, with the frames that its row names. ``end`` is the frame after the last."""

    entry: Entry
    start: int | None = None
    end: int | None = None

    def options(self, config: Config) -> VideoOptions | None:
        """Its own options: those of ``per_video``, with the range of its row; None if it has none."""
        own = config.per_video.get(self.entry.name)
        if self.start is None and self.end is None:
            return own
        own = own or VideoOptions.model_validate({})
        used = {name: own.frames.get(name, getattr(config.frames, name)) for name in ("start", "stride", "max_frames")}
        frames: dict[str, Any] = {"start": used["start"] if self.start is None else self.start}
        if self.end is not None:
            count = max(1, len(range(frames["start"], self.end, used["stride"])))
            frames["max_frames"] = min(count, used["max_frames"] or count)
        return own.model_copy(update={"frames": own.frames | frames})


class _Candidate(NamedTuple):
    """A clip before it has its final name. Its entry has the name that its path gives."""

    row: Row
    entry: Entry


def is_selection(config: Config) -> bool:
    """Whether ``videos`` is more than one folder or video."""
    return isinstance(config.videos, tuple) or (config.videos is not None and is_list(config.videos))


def selected_videos(config: Config) -> tuple[list[Entry], Config]:
    """The clips of a run without shards, and its configuration with their ranges under ``per_video``."""
    if config.dataset:
        raise ConfigError("a list of videos cannot be used beside a data set", cure="set videos or dataset to null")
    results = Path(os.path.expanduser(config.results))
    known = recall(results / SOURCES, dict[str, tuple[str, str, str]]) or {}
    clips = select(config, {name: path for name, (path, _, _) in known.items()})
    ranges = {clip.entry.name: own for clip in clips if (own := clip.options(config))}
    return [clip.entry for clip in clips], config.model_copy(update={"per_video": config.per_video | ranges})


def select(config: Config, known: Mapping[str, str], *, missing_ok: bool = False) -> list[Chosen]:
    """The clips that ``videos`` names, in its order; raises :class:`InputError` for a wrong row.

    Args:
        config: of the run.
        known: the sources of earlier runs by name, as :func:`source_text` gives them.
        missing_ok: accept rows whose file is missing, unless all are.
    """
    rows = _checked(list(_rows(config)), missing_ok)
    results = Path(os.path.expanduser(config.results))
    paths = [os.path.abspath(row.path) for row in rows]
    stem_of = _stems(paths)
    beside = functools.cache(Beside)  # a folder is listed once, however many rows it has
    # Each source carries the number of its row as its key, so that it can be found again among those with masks.
    singles = [
        source._replace(stem=stem_of(paths[number]), key=str(number))
        for number, row in enumerate(rows)
        if (source := _single_clip(row, beside))
    ]
    single_rows = {int(source.key) for source in singles}
    source_by_row = {int(source.key): source for source in with_masks(Found(singles)).sources}
    candidates = []
    for number, row in enumerate(rows):
        if source := source_by_row.get(number):
            entry = Entry(source.stem, source.kind, source.path, "", **source.sidecars)
            candidates.append(_Candidate(row, entry))
        elif number not in single_rows:
            prefix = f"{stem_of(paths[number])}-" if len(rows) > 1 else ""
            candidates += _found_in(row, prefix, results)
    return _named(candidates, known)


def source_text(path: Path) -> str:
    """An absolute path as the results record it: valid UTF-8, even if the file's name is not."""
    return os.path.abspath(path).encode(errors="backslashreplace").decode()


def _rows(config: Config) -> Iterator[Row]:
    if config.videos is None:
        raise InputError("there are no videos to track", cure="set videos to a folder or a list")
    for number, item in enumerate([config.videos] if isinstance(config.videos, str) else config.videos, 1):
        where = f"item {number} of videos"
        if not isinstance(item, str):
            queries = item.queries and os.path.expanduser(item.queries)
            yield Row(where, os.path.expanduser(item.path), item.name, item.start, item.end, queries)
        elif is_list(path := os.path.expanduser(item)):
            yield from read_list(Path(path))
        else:
            yield Row(where, path)


def _checked(rows: list[Row], missing_ok: bool) -> list[Row]:
    """The rows, unless one has an empty range or files are missing."""
    for row in rows:
        if row.end is not None and row.end < (row.start or 0) + 2:
            why = f"frames {row.start or 0} up to {row.end} are fewer than two"
            raise InputError(f"{row.where} is wrong", why, "end is the number of the frame after the last one")
    missing = [(row, path) for row in rows for path in (row.path, row.queries) if path and not os.path.exists(path)]
    if missing:
        row, path = missing[0]
        others = f", nor do {len(missing) - 1} other files" if len(missing) > 1 else ""
        what = f"{shown(path)} ({row.where}) does not exist{others}"
        if not missing_ok or not any(os.path.exists(row.path) for row in rows):
            raise InputError(what, cure="check the paths; those of a list start at its folder or the working directory")
        logger.warning("%s; such clips count as failed.", what)
    return rows


def _stems(paths: Sequence[str]) -> Callable[[str], str]:
    """The function that joins the parts of a path below the folder that contains all of these absolute ones."""
    try:
        root = os.path.commonpath(list({os.path.dirname(path) for path in paths}))
    except ValueError:  # several drives of Windows
        root = ""

    def stem(path: str) -> str:
        bare, suffix = os.path.splitext(path)
        path = bare if suffix.lower() in VIDEO_SUFFIXES or os.path.isfile(path) else path
        return path[len(root) :].strip(os.sep).replace(os.sep, "-")

    return stem


def _single_clip(row: Row, beside: Callable[[Path], Beside]) -> Source | None:
    """The video file or plain folder of images that a row names, without a search of the folder around it."""
    path = Path(row.path)
    if not os.path.isdir(path):
        if path.suffix.lower() in VIDEO_SUFFIXES or not os.path.exists(path) or is_stack(path):
            return Source("", path.name, "video", path, sidecars=beside(path.parent).of(path.stem, path.name))
        return None
    search = Search(path)
    try:
        if search.images_in(path / "color"):
            own, frames = search.masks_in(path), path / "color"
        else:
            images, own, frames = search.images_in(path), {}, path
            if not is_sequence(images) or is_stack(path / images[0]):
                return None
            whole = Source("", path.name, "images", path)
            if videos_of_images(whole, images).sources != [whole]:  # several series
                return None
    except OSError as error:
        raise InputError(f"{shown(path)} ({row.where}) cannot be opened", error.strerror or str(error)) from error
    named = Path(os.path.abspath(path))
    return Source("", path.name, "images", frames, sidecars=beside(named.parent).of(named.name, named.name) | own)


def _found_in(row: Row, prefix: str, results: Path) -> list[_Candidate]:
    """The clips of a row that needs a search, such as a folder of videos."""
    entries = discover(Path(row.path), None, None, results, hints=False)
    if len(entries) > 1 and (row.name or row.queries):
        why = f"{shown(row.path)} contains {len(entries)} videos"
        raise InputError(f"{row.where} is wrong", why, "a name or queries need a row of one video")
    if prefix:
        entries = [dataclasses.replace(entry, name=prefix + entry.name) for entry in entries]
    return [_Candidate(row, entry) for entry in entries]


def _named(candidates: Sequence[_Candidate], known: Mapping[str, str]) -> list[Chosen]:
    """The clips with unique names: that of the row, else that of earlier results, else that of the path."""
    clips = _without_repeats(candidates)
    names: dict[int, str] = {}
    taken: dict[str, Row] = {}
    for number, (_, (row, _)) in enumerate(clips):
        if row.name:
            names[number] = safe_name(row.name)
            if (other := taken.setdefault(names[number].casefold(), row)) is not row:
                raise InputError(f"{other.where} and {row.where} have the same name", cure="rename one of them")
    earlier = {(source, _range_in(name)): name for name, source in known.items() if name.casefold() not in taken}
    for number, (source, (row, entry)) in enumerate(clips):
        name = earlier.get((source, _range_of(row) or _range_in(entry.name)))  # a file's name may look like a range
        if name and not row.name and taken.setdefault(name.casefold(), row) is row:
            names[number] = name
    wanted = {number: _path_name(clip) for number, (_, clip) in enumerate(clips) if number not in names}
    counts = collections.Counter(name.casefold() for name in wanted.values())
    for number, name in wanted.items():
        source, clip = clips[number]
        is_free = counts[name.casefold()] == 1 and name.casefold() not in taken
        names[number] = name if is_free else _path_name(clip, f"-{hashlib.sha256(source.encode()).hexdigest()[:8]}")
    return [_chosen(clip, names[number]) for number, (_, clip) in enumerate(clips)]


def _without_repeats(candidates: Sequence[_Candidate]) -> list[tuple[str, _Candidate]]:
    """Each clip once, with its source."""
    first: dict[tuple[str, str | None, str], _Candidate] = {}
    repeats = []
    for clip in candidates:
        other = first.setdefault((source_text(clip.entry.path), clip.row.name, _range_of(clip.row)), clip)
        if other.row.queries != clip.row.queries:
            what = f"{other.row.where} and {clip.row.where} have the same clip with other queries"
            raise InputError(what, cure="give them different names")
        if other is not clip:
            repeats.append(clip.row.where)
    if repeats:
        logger.warning("Clips that are listed twice are tracked once: %s.", some(list(dict.fromkeys(repeats)), 3))
    return [(source, clip) for (source, _, _), clip in first.items()]


def _range_of(row: Row) -> str:
    """The end of a clip's name that tells its frames, such as ``-f10-50``; empty for a whole video."""
    return "" if row.start is None and row.end is None else f"-f{row.start or 0}-{row.end or 'end'}"


def _range_in(name: str) -> str:
    return match[0] if (match := _RANGE.search(name)) else ""


def _path_name(clip: _Candidate, digits: str = "") -> str:
    stem, end = safe_name(clip.entry.name), digits + _range_of(clip.row)
    return stem[: NAME_LENGTH - len(end)] + end


def _chosen(clip: _Candidate, name: str) -> Chosen:
    row, entry = clip
    if name != entry.name or row.queries:
        entry = dataclasses.replace(entry, name=name, queries=Path(row.queries) if row.queries else entry.queries)
    return Chosen(entry, row.start, row.end)
