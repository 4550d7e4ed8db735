"""Entries of recordings in several files, and of sources that are opened again as they were tracked."""

import collections
import functools
import os
from collections.abc import Callable, Mapping, Sequence
from dataclasses import replace
from pathlib import Path
from typing import Any, TypeGuard, cast

from everypoint.config.reading.addresses import refuse_address
from everypoint.data.video.decoding.stack_axes import Selection
from everypoint.data.video.sources.beside import Beside
from everypoint.data.video.sources.discover import Entry, only_entry
from everypoint.data.video.sources.names import safe_name
from everypoint.data.video.sources.notices import Notice, report
from everypoint.data.video.timing.chapters import recording_files

Paths = Sequence[str | os.PathLike[str]]
_UNREAD = "A recording has the points and masks of its first file, which count all its frames. These are not read"


def joined_name(first: str | os.PathLike[str]) -> str:
    """The name of a recording that the user has not named, which differs from that of its first file."""
    return f"{Path(os.path.abspath(first)).stem.replace('*', '').replace('?', '')}-joined".lstrip("-.")


def rows_to_join(recordings: Sequence[Sequence[str]]) -> list[dict[str, str]]:
    """The items of ``videos`` for recordings without names. Those whose first files are called alike get numbers."""
    rows, counts = [], collections.Counter[str]()
    for paths in recordings:
        counts[name := joined_name(paths[0])] += 1
        rows += [{"path": path, "join": f"{name}-{counts[name]}" if counts[name] > 1 else name} for path in paths]
    return rows


def joined_entry(items: Paths) -> Entry:
    """The recording that consists of these files, folders or patterns. Its points and masks are beside the first."""
    first, *further = recording_files(items)
    beside = functools.cache(Beside)
    warn_of_unread(further, beside)
    sidecars: dict[str, Any] = beside(first.parent).of(first.stem, first.name)
    return Entry(safe_name(joined_name(items[0])), "video", first, further=tuple(further), **sidecars)


def warn_of_unread(further: Sequence[Path], beside: Callable[[Path], Beside]) -> None:
    """Warn of points and masks beside the later files of a recording."""
    unread = (file for path in further for file in beside(path.parent).of(path.stem, path.name).values())
    report(Notice(_UNREAD, file.name) for file in unread)


def is_recording(video: object) -> TypeGuard[Paths]:
    """Whether Python's argument is a list of paths, and not one of frames."""
    is_list = isinstance(video, (list, tuple)) and len(video) > 0
    return is_list and all(isinstance(item, (str, os.PathLike)) for item in cast(Sequence[object], video))


def entry_at(video: str | os.PathLike[str] | Paths) -> Entry:
    """The video at a path, or the recording in several."""
    for path in [video] if isinstance(video, (str, os.PathLike)) else video:
        refuse_address(path)
    return only_entry(Path(video)) if isinstance(video, (str, os.PathLike)) else joined_entry(video)


def as_recorded(entry: Entry, recorded: Mapping[str, Any]) -> Entry:
    """The entry with the further files, clock, channel and plane that the ``meta`` of its tracks or frames names."""
    files = recorded.get("files", ())[1:]
    further = entry.further or tuple(Path(os.path.normpath(entry.path.parent / name)) for name in files)
    selection = Selection(*(recorded.get(name, own) for name, own in entry.selection._asdict().items()))
    return replace(entry, further=further, clock=recorded.get("clock", entry.clock), selection=selection)
