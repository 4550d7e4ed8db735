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
from collections.abc import Callable, Container, Iterator, Mapping, Sequence
from pathlib import Path
from typing import Any, NamedTuple

from everypoint.config.load import parse_config
from everypoint.config.sources import ListOptions
from everypoint.config.user import Config, VideoOptions
from everypoint.data.video.decoding.tiff import is_stack
from everypoint.data.video.paths import VIDEO_SUFFIXES
from everypoint.data.video.sources.archives.reading import is_container
from everypoint.data.video.sources.beside import Beside
from everypoint.data.video.sources.discover import Entry, discover
from everypoint.data.video.sources.folders import Found, Search, is_sequence, videos_of_images
from everypoint.data.video.sources.listed_clip import ListedClip
from everypoint.data.video.sources.listing import Listing
from everypoint.data.video.sources.mask_folders import with_masks
from everypoint.data.video.sources.names import NAME_LENGTH, Source, safe_name, title_of, with_label
from everypoint.data.video.sources.notices import Notice, report
from everypoint.data.video.sources.recording import warn_of_unread
from everypoint.data.video.timing.chapters import advise_joining
from everypoint.errors import InputError, shown, some
from everypoint.pipeline.plan.lists.clip_lists import Row, is_list, read_list
from everypoint.pipeline.plan.lists.episode_rows import ClipIndex, merged
from everypoint.pipeline.plan.lists.joined_rows import with_recordings

_RANGE = re.compile(r"-(?:f\d+-(?:\d+|end)|t[\d.]+-(?:[\d.]+|end)|row\d+)$")  # at the end of a name
_EPISODE = re.compile(r".*episode_(\d{6,})")
_RENUMBERED = "Renumbered episodes keep their former names with their results, so go by the column episode"

logger = logging.getLogger(__name__)


class Chosen(NamedTuple):
    """A clip, whose entry has the range that its row or its container names."""

    entry: Entry

    def options(self, config: Config) -> VideoOptions | None:
        """Its own options: those of ``per_video``, with its range; None if it has none."""
        own, listing = config.per_video.get(self.entry.name), self.entry.listing
        if not listing.is_range:
            return own
        own = own or VideoOptions.model_validate({})
        used = {name: own.frames.get(name, getattr(config.frames, name)) for name in ("start", "stride", "max_frames")}
        return own.model_copy(update={"frames": own.frames | listing.frame_options(**used)})


class _Candidate(NamedTuple):
    """A clip before it has its final name. Its entry has the name that its path gives."""

    row: Row
    entry: Entry


def is_selection(config: Config) -> bool:
    """Whether ``videos`` is more than one folder or video."""
    return isinstance(config.videos, tuple) or (config.videos is not None and is_list(config.videos))


def with_ranges(config: Config, entries: Sequence[Entry]) -> Config:
    """The configuration with the ranges of these clips under ``per_video``."""
    ranges = {entry.name: Chosen(entry).options(config) for entry in entries if entry.listing.is_range}
    return config.model_copy(update={"per_video": config.per_video | ranges}) if ranges else config


def with_clocks(config: Config, entries: Sequence[Entry]) -> list[Entry]:
    """The entries with the option ``frames.clock`` that applies to each."""
    own = (config.changes_of("frames", entry.name, entry.name).get("clock", config.frames.clock) for entry in entries)
    return list(map(Entry.with_clock, entries, own))


def list_clips(videos: str | os.PathLike[str], **options: Any) -> list[ListedClip]:
    """The clips that a run would track in a container, a list or a folder; see docs/clips.md.

    Args:
        videos: a LeRobot folder, an HDF5 or tar file, a list of clips, or a folder of videos or containers.
        options: those of the sections ``containers`` and ``lists`` in docs/config.md, such as ``cameras``.

    >>> [everypoint.track(clip, grid=4, preset="draft").xy.shape for clip in everypoint.list_clips("clip.mp4")]
    [(8, 12, 2)]
    """
    lists = {name: options.pop(name) for name in ListOptions.model_fields if name in options}
    config = parse_config({"videos": os.fspath(videos), "lists": lists, "containers": options}, "list_clips")
    return [ListedClip(clip.entry) for clip in select(config, {}, missing_ok=True)]


def select(config: Config, known: Mapping[str, str], *, missing_ok: bool = False) -> list[Chosen]:
    """The clips that ``videos`` names, in its order.

    A wrong row gives a clip that fails when it is decoded. Raises :class:`InputError` if all rows are wrong.

    Args:
        config: of the run.
        known: the sources of earlier runs by name, as :func:`source_text` gives them.
        missing_ok: accept rows whose file is missing, unless all are.
    """
    rows = _checked(with_recordings(_rows(config)), missing_ok)
    paths = [os.path.abspath(row.path) for row in rows]
    # A row without a path names its list instead, which must not change the names of other clips.
    lists = {os.path.abspath(row.path) for row in rows if row.listing.problem and is_list(row.path)}
    stem_of = _stems([path for path in paths if path not in lists] or paths)
    notices: list[Notice] = []
    search = functools.cache(functools.partial(_search, config, notices))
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
            warn_of_unread(row.further, beside)
            fields: dict[str, Any] = {"listing": row.listing, "further": row.further, "title": title_of(source.stem)}
            fields |= source.sidecars
            entry = Entry(source.stem, source.kind, source.path, **fields)
            candidates.append(_Candidate(row, entry))
        elif number not in single_rows:
            prefix = f"{stem_of(paths[number])}-" if len(rows) > 1 else ""
            candidates += _found_in(row, prefix, search, known)
    clips = _named(candidates, known, known.keys() | config.per_video.keys(), notices)
    report(notices)
    joined = {file for clip in clips if clip.entry.further for file in clip.entry.files}
    advise_joining(entry.path for (entry,) in clips if entry.kind == "video" and entry.path not in joined)
    if problems := [clip.entry.listing.problem for clip in clips if clip.entry.listing.problem]:
        if len(problems) == len(clips):
            raise InputError(problems[0])
        logger.warning("%d of %d clips will fail. The first: %s", len(problems), len(clips), problems[0])
    return clips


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
            listing = Listing(item.start, item.end)
            yield Row(where, os.path.expanduser(item.path), item.name, listing, queries, item.join or "")
        elif is_list(path := os.path.expanduser(item)):
            yield from read_list(Path(path), config.lists)
        else:
            yield Row(where, path)


def _checked(rows: list[Row], missing_ok: bool) -> list[Row]:
    """The rows, of which those with an empty range fail; raises :class:`InputError` for missing files."""
    rows = [row.failed(why) if (why := _why_empty(row.listing)) else row for row in rows]
    opened = [row for row in rows if not (row.join and row.listing.problem)]  # the others may still have a pattern
    missing = [(row, path) for row in opened for path in (row.path, row.queries) if path and not os.path.exists(path)]
    if missing:
        row, path = missing[0]
        others = f", nor do {len(missing) - 1} other files" if len(missing) > 1 else ""
        what = f"{shown(path)} ({row.where}) does not exist{others}"
        if not missing_ok or not any(os.path.exists(row.path) for row in rows):
            raise InputError(what, cure="check the paths; those of a list start at its folder or the working directory")
        logger.warning("%s; such clips count as failed.", what)
    return rows


def _why_empty(listing: Listing) -> str:
    start, end, start_time, end_time = listing.start or 0, listing.end, listing.start_time or 0, listing.end_time
    if end is not None and end < start + 2:
        return f"frames {start} up to {end} are fewer than two; end is the number of the frame after the last one"
    if not listing.has_frames and end_time is not None and end_time <= start_time:
        return f"it starts at {start_time:g} s and ends at {end_time:g} s"
    return ""


def _stems(paths: Sequence[str]) -> Callable[[str], str]:
    """The function that joins the parts of a path below the folder that contains all of these absolute ones."""
    try:
        root = os.path.commonpath(list({os.path.dirname(path) for path in paths}))
    except ValueError:  # several drives of Windows
        root = ""

    def stem(path: str) -> str:
        bare, suffix = os.path.splitext(path)
        path = bare if suffix.lower() in VIDEO_SUFFIXES or os.path.isfile(path) else path
        relative = path[len(root) :] if path.startswith(root) else os.path.basename(path)
        return relative.strip(os.sep).replace(os.sep, "-")

    return stem


def _single_clip(row: Row, beside: Callable[[Path], Beside]) -> Source | None:
    """The video file or plain folder of images that a row names, without a search of the folder around it."""
    path = Path(row.path)
    if row.listing.problem:
        return Source("", path.name, "video", path)
    if not os.path.isdir(path):
        if path.suffix.lower() in VIDEO_SUFFIXES or not os.path.exists(path) or row.join or is_stack(path):
            return Source("", path.name, "video", path, sidecars=beside(path.parent).of(path.stem, path.name))
        return None
    if is_container(path):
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


def _search(config: Config, notices: list[Notice], path: str) -> ClipIndex:
    results = Path(os.path.expanduser(config.results))
    return ClipIndex(discover(Path(path), None, None, results, hints=False, containers=config.containers), notices)


def _found_in(row: Row, prefix: str, search: Callable[[str], ClipIndex], known: Mapping[str, str]) -> list[_Candidate]:
    """The clips of a row that needs a search, such as a folder of videos or a container."""
    try:
        entries = search(row.path).chosen_by(row)
    except InputError as error:
        is_read_error = isinstance(error.__cause__, OSError) and error.__cause__.errno
        if not prefix or row.where.startswith("item") or is_read_error:  # only the rows of a list fail alone
            raise
        return [_Candidate(row.failed(str(error)), Entry(prefix[:-1], "video", Path(row.path)))]

    def with_prefix(entry: Entry) -> Entry:
        is_named_after_file = entry.path == Path(row.path)
        has_results = source_text(entry.path) in map(
            known.get, (entry.name, with_label(entry.name, entry.listing.label))
        )
        if entry.is_member and (is_named_after_file or has_results):
            return entry
        return dataclasses.replace(entry, name=prefix + entry.name)

    return [_Candidate(row, with_prefix(entry) if prefix else entry) for entry in entries]


def _named(
    candidates: Sequence[_Candidate], known: Mapping[str, str], in_use: Container[str], notices: list[Notice]
) -> list[Chosen]:
    """The clips with unique names: that of the row, else that of earlier results, else that of the path.

    A name that was cut gets its episode and camera back, unless it is ``in_use``.
    """
    clips = _without_repeats(candidates)
    names: dict[int, str] = {}
    taken: dict[str, Row] = {}
    for number, (source, (row, entry)) in enumerate(clips):
        if row.name:
            names[number] = safe_name(row.name)
            if (other := taken.setdefault(names[number].casefold(), row)) is not row:
                repeated = row.failed(f"{other.where} has the same name; rename one of them")
                clips[number] = source, _Candidate(repeated, entry)
                del names[number]
    earlier = {(source, _range_in(name)): name for name, source in known.items() if name.casefold() not in taken}
    for number, (source, (row, entry)) in enumerate(clips):
        name = earlier.get((source, _range_of(row) or _range_in(entry.name)))  # a file's name may look like a range
        if entry.is_member:  # its file has other clips too
            name = (
                next((own for own in _own_names(*clips[number]) if known.get(own) == source), None) if known else None
            )
        if name and not row.name and taken.setdefault(name.casefold(), row) is row:
            names[number] = name
            if name != entry.name and _is_renumbered(name, entry):
                notices.append(Notice(_RENUMBERED, f"{name} is episode {entry.listing.columns['episode']}"))
    wanted = {number: _path_name(clip) for number, (_, clip) in enumerate(clips) if number not in names}
    counts = collections.Counter(name.casefold() for name in wanted.values())
    for number, name in wanted.items():
        source, clip = clips[number]
        is_taken = name.casefold() in taken or _labelled(name, clip).casefold() in taken
        unique = _path_name(clip, _hash_suffix(source)) if is_taken or counts[name.casefold()] > 1 else name
        names[number] = unique if unique in in_use else _labelled(unique, clip)
    return [_chosen(clip, names[number]) for number, (_, clip) in enumerate(clips)]


def _own_names(source: str, clip: _Candidate) -> Iterator[str]:
    """The names that an earlier run may have given to a container's member."""
    for suffix in ("", _hash_suffix(source)):
        yield (name := _path_name(clip, suffix))
        yield _labelled(name, clip)


def _labelled(name: str, clip: _Candidate) -> str:
    label = clip.entry.listing.label
    return with_label(name, label, _range_of(clip.row)) if label else name


def _is_renumbered(name: str, entry: Entry) -> bool:
    """Whether a name has the number of another episode of LeRobot than this one."""
    then, now = _EPISODE.match(name), _EPISODE.match(entry.listing.label)
    return bool(then and now and then[1] != now[1] and "episode" in entry.listing.columns)


def _hash_suffix(source: str) -> str:
    """What tells apart clips whose paths give the same name."""
    return f"-{hashlib.sha256(source.encode()).hexdigest()[:8]}"


def _without_repeats(candidates: Sequence[_Candidate]) -> list[tuple[str, _Candidate]]:
    """Each clip once, with its source."""
    first: dict[tuple[Any, ...], _Candidate] = {}
    repeats = []
    for clip in candidates:
        row, entry = clip
        key = source_text(entry.path), entry.is_member and entry.name, row.name, _range_of(row)
        other = first.setdefault(key, clip)
        if other.row.queries != row.queries:
            why = f"{other.row.where} has the same clip with other queries; give them different names"
            first[*key, row.where] = _Candidate(row.failed(why), entry)
        elif other is not clip:
            repeats.append(clip.row.where)
    if repeats:
        logger.warning("Clips that are listed twice are tracked once: %s.", some(list(dict.fromkeys(repeats)), 3))
    return [(source, clip) for (source, *_), clip in first.items()]


def _range_of(row: Row) -> str:
    """The end of a clip's name that tells its frames, such as ``-f10-50``; empty for a whole video."""
    listing = row.listing
    if listing.problem:
        return f"-row{row.where.split()[1]}"
    if listing.has_frames:
        return f"-f{listing.start or 0}-{listing.end or 'end'}"
    if listing.has_times:
        start, end = (f"{round(time or 0, 3):.12g}" for time in (listing.start_time, listing.end_time))
        return f"-t{start}-{end if listing.end_time else 'end'}"
    return ""


def _range_in(name: str) -> str:
    return match[0] if (match := _RANGE.search(name)) else ""


def _path_name(clip: _Candidate, digits: str = "") -> str:
    stem, end = safe_name(clip.entry.name), digits + _range_of(clip.row)
    return stem[: NAME_LENGTH - len(end)] + end


def _chosen(clip: _Candidate, name: str) -> Chosen:
    row, entry = clip
    listing = merged(row.listing, entry.listing)
    if row.name and (row.name != name or "given_name" in listing.columns):
        listing = listing._replace(columns={**listing.columns, "given_name": row.name})
    if name != entry.name or row.queries or listing != entry.listing:
        queries = Path(row.queries) if row.queries else entry.queries
        entry = dataclasses.replace(entry, name=name, queries=queries, listing=listing)
    return Chosen(dataclasses.replace(entry, title=title_of(row.name)) if row.name else entry)
