"""The files into which cameras split a recording: how they are recognised, and in which order they belong."""

import collections
import functools
import glob
import logging
import os
import re
import shlex
from collections.abc import Iterable, Sequence
from pathlib import Path

from everypoint.data.video.decoding import tiff
from everypoint.data.video.paths import TIFF_SUFFIXES, VIDEO_SUFFIXES, in_order, names_in, shown
from everypoint.data.video.timing.name_clocks import clock_in, likely_order
from everypoint.errors import InputError, some

MAX_FILES = 10_000  # of one recording
RECORDINGS_SHOWN = 3
_CHAPTERS = (
    re.compile(r"(?P<camera>G[HX])(?P<chapter>\d\d)(?P<take>\d{4})", re.IGNORECASE),  # GoPro from HERO6 on
    re.compile(r"(?P<camera>G[HX])(?P<take>[A-Z]{2})(?P<chapter>\d{4})", re.IGNORECASE),  # its looping videos
    re.compile(r"(?P<camera>G)(?:OPR|P(?P<chapter>\d\d))(?P<take>\d{4})", re.IGNORECASE),  # earlier ones
    re.compile(r"(?P<camera>DJI)_(?P<take>\d{4})_(?P<chapter>\d{3})", re.IGNORECASE),  # Osmo Action
)

logger = logging.getLogger(__name__)


def chapter_of(path: Path) -> tuple[str, int] | None:
    """The recording and the number of the chapter that a file is named after.

    >>> chapter_of(Path("GX020042.MP4")), chapter_of(Path("GOPR0042.MP4"))
    (('0042GX', 2), ('0042G', 0))
    """
    match = next(filter(None, (pattern.fullmatch(path.stem) for pattern in _CHAPTERS)), None)
    return (match["take"] + match["camera"].upper(), int(match["chapter"] or 0)) if match else None


def recording_files(items: Sequence[str | os.PathLike[str]]) -> list[Path]:
    """The files of one recording. Each item is a file, a folder, or a pattern such as ``GX*0042.MP4``.

    The items keep their order, with a warning if the names suggest another one. Raises :class:`InputError`.
    """
    files = [file for item in items for file in _files_of(os.path.expanduser(item))]
    if not 0 < len(files) <= MAX_FILES:
        raise InputError(f"a recording needs from 1 to {MAX_FILES} files, not {len(files)}")
    counts = collections.Counter(map(os.path.abspath, files))
    if repeated := [path for path, count in counts.items() if count > 1]:
        raise InputError(f"{shown(repeated[0])} is twice in one recording", cure="name each file once")
    if len({file.suffix.lower() in TIFF_SUFFIXES for file in files}) > 1:
        raise InputError(f"{shown(files[0])} cannot be joined with the other files", "only some of them are TIFF files")
    if len({re.sub("[0-9]+", "", str(file)) for file in files}) == 1 or all(map(chapter_of, files)):
        pairs = zip(files, in_sequence(files), strict=True)
        if swapped := next(((given, due) for given, due in pairs if given != due), None):
            names = (shown(file.name) for file in swapped)
            logger.warning("%s is joined before %s, as listed, although their names suggest the reverse.", *names)
    return files


def _files_of(item: str) -> list[Path]:
    if os.path.isfile(item):
        if not _is_joinable(item):
            cure = "join video files or TIFF stacks; the images of a video need a folder of their own"
            raise InputError(f"{shown(item)} cannot be joined", cure=cure)
        return [Path(item)]
    paths = glob.glob(os.path.join(glob.escape(item), "*") if os.path.isdir(item) else item)
    if files := [Path(path) for path in paths if _is_joinable(path) and os.path.isfile(path)]:
        return in_sequence(files)
    raise InputError(f"there is no video at {shown(item)}", cure="check the path")


def _is_joinable(path: str) -> bool:
    return os.path.splitext(path)[1].lower() in VIDEO_SUFFIXES | TIFF_SUFFIXES


def in_sequence(files: Sequence[Path]) -> list[Path]:
    """Files in the order of recording: by their chapters, else by the times in their names, else by their numbers."""
    stems = {str(file.with_suffix("")).removesuffix(".ome") + file.suffix: file for file in files}
    ordered = [stems[stem] for stem in in_order(list(stems))] if len(stems) == len(files) else sorted(files)
    if all(map(chapter_of, ordered)):
        return sorted(ordered, key=lambda file: chapter_of(file) or ("", 0))
    if len(files) > 1 and (clock := clock_in([file.stem for file in ordered])):
        return [ordered[index] for index in sorted(range(len(files)), key=clock.seconds.__getitem__)]
    likely = len(files) > 1 and likely_order([file.stem for file in ordered])
    return [ordered[index] for index in likely[0]] if likely else ordered


def advise_joining(videos: Iterable[Path]) -> None:
    """Warn if some of these videos, which are tracked alone, are chapters of a recording."""
    siblings = functools.cache(_recordings_in)
    recordings: dict[tuple[Path, ...], None] = {}
    for path in dict.fromkeys(videos):
        if path.suffix.lower() in TIFF_SUFFIXES:
            files = tuple(path.with_name(name) for name in tiff.files_of_series(path))
        else:
            files = siblings(path.parent).get(path, ()) if chapter_of(path) else ()
        if len(files) > 1:
            recordings[files] = None
    for files in list(recordings)[:RECORDINGS_SHOWN]:
        logger.warning(
            "%s are parts of one recording, but each is tracked alone. To follow points through all, pass `--join %s`,"
            " or give their rows in a list the same value in a column join.",
            shown(some([file.name for file in files], 3)),
            " ".join(shlex.quote(shown(file)) for file in files),
        )
    if len(recordings) > RECORDINGS_SHOWN:
        logger.warning("%d more recordings are split in this way.", len(recordings) - RECORDINGS_SHOWN)


def _recordings_in(folder: Path) -> dict[Path, tuple[Path, ...]]:
    """For each chapter in a folder, all chapters of its recording."""
    groups: dict[str, list[Path]] = collections.defaultdict(list)
    for file in (folder / name for name in sorted(names_in(folder))):
        if file.suffix.lower() in VIDEO_SUFFIXES and (chapter := chapter_of(file)):
            groups[chapter[0]].append(file)
    return {file: files for files in (tuple(in_sequence(group)) for group in groups.values()) for file in files}
