"""Names of videos: safe, unique without regard to case, and stable when other videos are added or removed.

A video is named after its file or folder (its stem) if that is safe and unique. If several have the same stem, such as
``a.mp4`` and a folder ``a``, or ``a`` and ``A``, the one that already has results under the name keeps it. The others
get hex digits of their path. The choice is remembered, so it stays the same when results are recomputed or when other
videos disappear.

The stem of a video in a sub-folder is its path: ``mouse1/day1/cam.mp4`` is ``mouse1-day1-cam``. If it has results under
another name, because its folder was once tracked alone, it keeps that name.
"""

from __future__ import annotations

import collections
import hashlib
import itertools
import logging
import os
import re
import unicodedata
from collections.abc import Callable, Mapping, Sequence
from pathlib import Path, PureWindowsPath
from typing import Literal, NamedTuple

from everypoint.base.artifacts import atomic
from everypoint.base.host import system
from everypoint.data.video.cache import recall, remember
from everypoint.data.video.paths import IMAGE_SUFFIXES, VIDEO_SUFFIXES, shown, source_name
from everypoint.data.video.sources.listing import UNLISTED, Listing
from everypoint.data.video.sources.recorded import read_sources
from everypoint.errors import ArtifactError

NAME_LENGTH = 64
CUT_LENGTH = NAME_LENGTH - 3  # of a name that may have been cut, which also drops the dashes at the cut
MIN_START_LENGTH = 4  # of the part of a name before its label
RESERVED = frozenset({"report.html", "metrics.csv", "report", "plugins.json"})  # also in the folder of results
SHOT = re.compile(r"^(?P<parent>.+)-shot(?P<number>\d{2,4})$")
CACHE = "names-{}.json"  # one for each folder of results
_NO_PATH = Path()

logger = logging.getLogger(__name__)

Kind = Literal["video", "images", "tapvid", "tar", "hdf5", "parquet"]
Memory = dict[str, dict[str, bool]]  # path -> key in the file -> whether it keeps its stem; only for shared stems


class Source(NamedTuple):
    """A video that was found, before it has a name."""

    stem: str
    relative: str  # identifies the source if stems are equal
    kind: Kind
    path: Path
    key: str = ""
    sidecars: dict[str, Path] = {}  # by attribute of Entry  # noqa: RUF012 (never changed)
    listing: Listing = UNLISTED


def names_of(sources: Sequence[Source], cache_folder: Path | None = None, results: Path | None = None) -> list[str]:
    """One name per source: its stem if safe and unique, else a safe form of it plus six hex digits of its sha256.

    If sources share a stem, the one with results in ``results`` keeps it, and ``cache_folder`` remembers that. Without
    a ``cache_folder``, all of them get digits.
    """
    sources = _as_before(sources, results)
    counts = collections.Counter(slug(item.stem).casefold() for item in sources)
    keeps = [counts[slug(item.stem).casefold()] == 1 for item in sources]
    if cache_folder is not None:
        digest = hashlib.sha256(os.fsencode(results or "")).hexdigest()[:8]
        keeps = _keepers(sources, keeps, Path(cache_folder) / CACHE.format(digest), results)
    keeps = [kept and _is_plain(item) for item, kept in zip(sources, keeps, strict=True)]
    digits = 6
    while True:
        names = [item.stem if kept else _suffixed(item, digits) for item, kept in zip(sources, keeps, strict=True)]
        if len({name.casefold() for name in names}) == len(names) or digits >= 48:
            return names
        digits += 6  # a stem may look like another source's name with digits


def safe_name(stem: str) -> str:
    """The name of a video with this stem if no other one has it: the stem itself, if that is safe."""
    source = Source(stem, stem, "video", _NO_PATH)
    return stem if _is_plain(source) else _suffixed(source)


def title_of(stem: str) -> str:
    """The text under which people know a video, if its safe name loses letters of it; else empty."""
    return "" if stem.isascii() else shown(stem)


def with_label(name: str, label: str, ending: str = "") -> str:
    """Restore the ``label`` of a container's clip, if its name was cut for its length. The ``ending`` stays too.

    Earlier releases used the cut name, so callers keep that one for a clip with results.
    """
    if len(name) < CUT_LENGTH or not label or (len(label) < NAME_LENGTH and slug(label) in name):
        return name
    ending = f"-{hashlib.sha256(name.encode()).hexdigest()[:8]}{ending}"
    max_length = NAME_LENGTH - MIN_START_LENGTH - len(ending) - 1
    if len(label) > max_length:  # the episode is at its start, and cameras differ at the end
        label = f"{label[: max_length // 2]}-{label[1 - max_length // 2 :]}"
    ending = f"-{slug(label)[:max_length]}{ending}"
    return name[: NAME_LENGTH - len(ending)].rstrip("._-") + ending


def slug(stem: str) -> str:
    """``stem`` reduced to ``[A-Za-z0-9._-]{1,64}``, not starting with a dot or a dash.

    >>> slug("Élan, take 2")
    'Elan-take-2'
    """
    plain = unicodedata.normalize("NFKD", stem).encode("ascii", "ignore").decode()
    return re.sub(r"[^A-Za-z0-9._-]+", "-", plain).lstrip(".-")[:NAME_LENGTH] or "video"


def likeness_of(written: str, video: Path) -> int:
    """How well a path that was written on any system fits a video, or the file that it links to; 0 for another name.

    Equal names count from the end, without case and suffix. The name of its results fits too, as in our exports.

    >>> [likeness_of(path, Path("/mice/cam.mp4")) for path in ("D:/mice/Cam.avi", "cam", "mice-cam.mp4", "cam.2.mp4")]
    [3, 2, 1, 0]
    """
    theirs, best = [_bare(part) for part in reversed(PureWindowsPath(written).parts)] or [""], 0
    for path in (video, Path(os.path.realpath(video))):
        ours = [_bare(part) for part in reversed(path.parts)]
        results = {slug("-".join(ours[k::-1])) for k in range(len(ours))}
        results.add(_suffixed(Source(path.stem, path.name, "video", path)).casefold())
        equal = itertools.takewhile(bool, map(str.__eq__, ours, theirs))
        best = max(best, sum(equal) + (theirs[0] in results))
    return best


def _bare(name: str) -> str:
    """A name in lower case, without the suffix of a video or an image."""
    stem, suffix = os.path.splitext(name := unicodedata.normalize("NFC", name).casefold())
    return stem if suffix in VIDEO_SUFFIXES | IMAGE_SUFFIXES else name


def _as_before(sources: Sequence[Source], results: Path | None) -> Sequence[Source]:
    """The sources; those in sub-folders with the name of their results as their stem, unless another one has it."""
    if results is None or not any("/" in item.relative for item in sources):
        return sources
    if not (known := read_sources(results)):
        return sources
    taken = {slug(item.stem).casefold() for item in sources}
    before = {source.place: name for name, source in known.items() if name.casefold() not in taken}
    return [
        item._replace(stem=before.get(os.path.realpath(item.path), item.stem))
        if "/" in item.relative and not item.key and item.listing.episode_start is None and item.stem not in known
        else item
        for item in sources
    ]


def _is_plain(item: Source) -> bool:
    return slug(item.stem) == item.stem and item.stem.casefold() not in RESERVED and not system.refuses(item.stem)


def _suffixed(item: Source, digits: int = 6) -> str:
    digest = hashlib.sha256(os.fsencode(item.relative)).hexdigest()[:digits]
    name = f"{slug(item.stem)[: NAME_LENGTH - digits - 1].rstrip('.-') or 'video'}-{digest}"
    return name.replace(".", "-") if system.refuses(name) else name  # aux.1 is a device, too


# ------------------------------------------------------------------------------------- which source keeps a shared stem


def _keepers(sources: Sequence[Source], unique: Sequence[bool], cache: Path, results: Path | None) -> list[bool]:
    """Which sources are named by their stem: those that never shared it, and at most one of each group that does."""
    memory = recall(cache, Memory) or {}
    groups: dict[str, list[Source]] = collections.defaultdict(list)
    for item, alone in zip(sources, unique, strict=True):
        if not alone or item.key in memory.get(str(item.path), {}):
            groups[slug(item.stem).casefold()].append(item)
    after = {path: dict(keys) for path, keys in memory.items() if os.path.lexists(path)}
    for group in groups.values():
        keeper = _keeper(group, memory, lambda name, item: results is not None and _holds(results / name, item))
        for item in group:
            after.setdefault(str(item.path), {})[item.key] = item is keeper
        if any(item.key not in memory.get(str(item.path), {}) for item in group):
            _log_names(group, keeper)
    if after != memory and not remember(cache, after, "the names of videos are"):
        after = memory  # other processes would not know the new choice
    return [after.get(str(item.path), {}).get(item.key, alone) for item, alone in zip(sources, unique, strict=True)]


def _keeper(group: Sequence[Source], memory: Memory, holds: Callable[[str, Source], bool]) -> Source | None:
    """The source that kept the stem before, or else the one that has results only under the stem."""
    fitting = [item for item in group if _is_plain(item)]
    before = [item for item in fitting if memory.get(str(item.path), {}).get(item.key)]
    if before:
        return before[0]
    new = [item for item in fitting if item.key not in memory.get(str(item.path), {})]
    return next((item for item in new if holds(item.stem, item) and not holds(_suffixed(item), item)), None)


def _holds(folder: Path, item: Source) -> bool:
    """Whether a results folder belongs to a source, as a whole or split into shots."""
    name = source_name(item.kind, item.path, item.key)
    for candidate in (folder, folder.with_name(f"{folder.name}-shot01")):
        try:
            meta = atomic.read_json(candidate / "frames" / "video.json")
        except ArtifactError:
            continue
        if isinstance(meta, Mapping) and (meta.get("name"), meta.get("source")) == (candidate.name, name):
            return True
    return False


def _log_names(group: Sequence[Source], keeper: Source | None) -> None:
    names = (f"{shown(item.relative)} is {item.stem if item is keeper else _suffixed(item)}" for item in group)
    logger.warning("some videos have the same name and are now called: %s", ", ".join(names))
