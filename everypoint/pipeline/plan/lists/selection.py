"""Turns the key ``videos`` into named clips, if it has lists, several paths, or the run has shards.

A clip is named by its path from the folder that contains all chosen ones, so a list gives the names that a run of this
folder would. A clip that has results keeps its name when other rows change that folder.
"""

import dataclasses
import functools
import logging
import os
from collections.abc import Callable, Iterator, Mapping, Sequence
from pathlib import Path
from typing import Any

from everypoint.config.load import parse_config, part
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
from everypoint.data.video.sources.names import Source, safe_name, title_of, with_label
from everypoint.data.video.sources.notices import Notice, report
from everypoint.data.video.sources.recording import warn_of_unread
from everypoint.data.video.timing.chapters import advise_joining
from everypoint.errors import InputError, shown, some
from everypoint.pipeline.plan.lists.clip_lists import Row, is_list, read_list
from everypoint.pipeline.plan.lists.episode_rows import ClipIndex, merged
from everypoint.pipeline.plan.lists.joined_rows import with_recordings
from everypoint.pipeline.plan.lists.naming import Candidate, names_of, source_text

logger = logging.getLogger(__name__)


def options_of(entry: Entry, config: Config) -> VideoOptions | None:
    """A clip's own options: those of ``per_video``, with the range of its row or container; None if it has none."""
    own = config.per_video.get(entry.name)
    if not entry.listing.is_range:
        return own
    own = own or VideoOptions.model_validate({})
    used = {name: own.frames.get(name, getattr(config.frames, name)) for name in ("start", "stride", "max_frames")}
    return own.model_copy(update={"frames": own.frames | entry.listing.frame_options(**used)})


def is_selection(config: Config) -> bool:
    """Whether ``videos`` is more than one folder or video."""
    return isinstance(config.videos, tuple) or (config.videos is not None and is_list(config.videos))


def with_ranges(config: Config, entries: Sequence[Entry]) -> Config:
    """The configuration with the ranges of these clips under ``per_video``."""
    ranges = {entry.name: options_of(entry, config) for entry in entries if entry.listing.is_range}
    return config.model_copy(update={"per_video": config.per_video | ranges}) if ranges else config


def with_clocks(config: Config, entries: Sequence[Entry]) -> list[Entry]:
    """The entries with the options ``frames.clock``, ``frames.channel`` and ``frames.plane`` that apply to each."""
    changes = (config.changes_of("frames", entry.name, entry.name) for entry in entries)
    options = (part(config, "frames", own, "per_video") for own in changes)
    return list(map(Entry.with_options, entries, options))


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
    return [ListedClip(clip) for clip in select(config, {}, missing_ok=True)]


def select(config: Config, known: Mapping[str, str], *, missing_ok: bool = False) -> list[Entry]:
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
            candidates.append(Candidate(row, entry))
        elif number not in single_rows:
            prefix = f"{stem_of(paths[number])}-" if len(rows) > 1 else ""
            candidates += _searched(row, prefix, search, known)
    candidates = list(_with_distinct_names(_without_repeats(candidates)))
    names = names_of(candidates, known, known.keys() | config.per_video.keys(), notices)
    clips = list(map(_final_entry, candidates, names))
    report(notices)
    joined = {file for clip in clips if clip.further for file in clip.files}
    advise_joining(entry.path for entry in clips if entry.kind == "video" and entry.path not in joined)
    if problems := [clip.listing.problem for clip in clips if clip.listing.problem]:
        if len(problems) == len(clips):
            raise InputError(problems[0])
        logger.warning("%d of %d clips will fail. The first: %s", len(problems), len(clips), problems[0])
    return clips


def _rows(config: Config) -> Iterator[Row]:
    if config.videos is None:
        raise InputError("there are no videos to track", cure="set videos to a folder or a list")
    for number, item in enumerate([config.videos] if isinstance(config.videos, str) else config.videos, 1):
        where = f"item {number} of videos"
        if not isinstance(item, str):
            queries = item.queries and os.path.expanduser(item.queries)
            listing = Listing(item.start, item.end)
            yield Row(
                where, os.path.expanduser(item.path), item.name, listing, queries, item.join or "", is_in_list=False
            )
        elif is_list(path := os.path.expanduser(item)):
            yield from read_list(Path(path), config.lists)
        else:
            yield Row(where, path, is_in_list=False)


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


def _searched(row: Row, prefix: str, search: Callable[[str], ClipIndex], known: Mapping[str, str]) -> list[Candidate]:
    """The clips in the folder or container of a row. ``prefix`` tells their names from those of other rows.

    A wrong row of a list gives one clip that fails, so that the other rows still run.
    """
    try:
        entries = search(row.path).chosen_by(row)
    except InputError as error:
        is_read_error = isinstance(error.__cause__, OSError) and error.__cause__.errno
        if not prefix or not row.is_in_list or is_read_error:
            raise
        return [Candidate(row.failed(str(error)), Entry(prefix.removesuffix("-"), "video", Path(row.path)))]
    return [Candidate(row, _with_prefix(entry, prefix, row, known) if prefix else entry) for entry in entries]


def _with_prefix(entry: Entry, prefix: str, row: Row, known: Mapping[str, str]) -> Entry:
    """Prefix an entry's name, except that of a container's member which has its file's name or results already."""
    names = entry.name, with_label(entry.name, entry.listing.label)
    if entry.is_member and (entry.path == Path(row.path) or source_text(entry.path) in map(known.get, names)):
        return entry
    return dataclasses.replace(entry, name=prefix + entry.name)


def _without_repeats(candidates: Sequence[Candidate]) -> list[Candidate]:
    """Each clip once. A repetition with other queries fails."""
    first: dict[tuple[Any, ...], Candidate] = {}
    repeats = []
    for clip in candidates:
        row, entry = clip
        key = source_text(entry.path), entry.is_member and entry.name, row.name, clip.range_suffix
        other = first.setdefault(key, clip)
        if other.row.queries != row.queries:
            why = f"{other.row.where} has the same clip with other queries; give them different names"
            first[*key, row.where] = Candidate(row.failed(why), entry)
        elif other is not clip:
            repeats.append(clip.row.where)
    if repeats:
        logger.warning("Clips that are listed twice are tracked once: %s.", some(list(dict.fromkeys(repeats)), 3))
    return list(first.values())


def _with_distinct_names(candidates: Sequence[Candidate]) -> Iterator[Candidate]:
    """The clips, of which one fails and loses its name if an earlier row has the same."""
    first: dict[str, Row] = {}
    for row, entry in candidates:
        if row.name and (other := first.setdefault(safe_name(row.name).casefold(), row)) is not row:
            failed = row.failed(f"{other.where} has the same name; rename one of them")
            yield Candidate(failed._replace(name=None), entry)
        else:
            yield Candidate(row, entry)


def _final_entry(clip: Candidate, name: str) -> Entry:
    """A clip's entry under its final ``name``, with the range, columns and queries of its row.

    The row's own name may not be a valid name of a folder. It stays as the title, and in the column ``given_name``.
    """
    row, entry = clip
    listing = merged(row.listing, entry.listing)
    if row.name and (row.name != name or "given_name" in listing.columns):
        listing = listing._replace(columns={**listing.columns, "given_name": row.name})
    title = title_of(row.name) if row.name else entry.title
    queries = Path(row.queries) if row.queries else entry.queries
    return dataclasses.replace(entry, name=name, title=title, queries=queries, listing=listing)
