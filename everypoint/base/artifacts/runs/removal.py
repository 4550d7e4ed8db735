"""The only code that deletes among the results: a file goes only if a run has recorded its present content.

A run cannot tell an edit from damage. So it moves every other file into the folder ``edited``, which nothing deletes.
Working files, such as locks and checkpoints, are recognised by their names instead.
"""

import contextlib
import filecmp
import itertools
import logging
import os
import re
import shutil
from collections.abc import Callable, Iterable, Iterator
from pathlib import Path

from everypoint.base.artifacts.atomic import disk_error
from everypoint.base.host import system
from everypoint.errors import shown, some

EDITED = "edited"
KEY_FILE = ".key.json"
WORKING_NAMES = (  # of files, and of folders with all that they contain
    re.escape(KEY_FILE),
    r"\.snakemake_timestamp",
    r"\..+\.(lock|partial|replaced)",
    r"\..+\.tmp(\.[^.]+)?",
    r"\.nfs[0-9a-f]+",
    r"\.work",
    r"unfinished-([0-9a-f]{12,}.*)?|.+\.unfinished",
    r"checkpoint-\d{8}\.(pt|json)",
)
WORKING_PATHS = (r"scores\.json", r"logs/[^/]+\.error\.json", r"\.store/shards/[^/]+\.journal")  # within the root
PATHS_SHOWN = 3
_WORKING_NAME = re.compile("|".join(WORKING_NAMES))
_WORKING_PATH = re.compile("|".join(WORKING_PATHS))
_HIDDEN_KEY = re.compile(r"\.[0-9a-f]{20}(-[a-z]+)?")

type IsRecorded = Callable[[Path], bool]

logger = logging.getLogger(__name__)


def unrecorded(_: Path) -> bool:
    """The test for files of which no record exists, or which a reader has found damaged."""
    return False


def remove(paths: Iterable[Path], is_recorded: IsRecorded = unrecorded, *, root: Path) -> list[Path]:
    """Clear these files and folders away, and return the files that were deleted. No link is followed.

    Files that are neither recorded nor working files are moved into ``root/edited``, with one warning.
    Raises :class:`ResourceError` if a file cannot go. Key files then stay, so that a later call recognises the rest.
    """
    paths = list(paths)
    ours = move_edits_aside(paths, is_recorded, root=root)
    _delete(path for path in ours if path.name != KEY_FILE)
    _delete(path for path in ours if path.name == KEY_FILE)
    for top in (path for path in paths if not path.is_symlink()):
        for folder, _, _ in top.walk(top_down=False):
            with contextlib.suppress(OSError):  # a job has written into it meanwhile
                folder.rmdir()
    return ours


def move_edits_aside(paths: Iterable[Path], is_recorded: IsRecorded, *, root: Path) -> list[Path]:
    """The first half of :func:`remove`, for files that are about to be overwritten. Returns those that stay."""
    ours, others = classify(paths, is_recorded, root=root)
    moved = {path: target for path in others if (target := _move_aside(path, root))}
    if moved:
        names = some(list(map(shown, moved)), PATHS_SHOWN)
        if len(moved) == 1:
            [target] = moved.values()
            logger.warning("%s is edited, damaged or of unknown origin, so it was moved to %s.", names, shown(target))
        else:
            folder = shown(root / EDITED)
            logger.warning("%s are edited, damaged or of unknown origin, so they were moved to %s.", names, folder)
    return ours


def classify(paths: Iterable[Path], is_recorded: IsRecorded, *, root: Path) -> tuple[list[Path], list[Path]]:
    """The files at and below these paths: those that may be deleted, and all others."""
    ours, others = list[Path](), list[Path]()
    for path in dict.fromkeys(files_below(paths)):
        try:
            is_ours = _is_working_file(path, root) or (not path.is_symlink() and is_recorded(path))
        except FileNotFoundError:  # another process was faster
            continue
        except PermissionError:
            is_ours = False
        (ours if is_ours else others).append(path)
    return ours, others


def files_below(paths: Iterable[Path]) -> Iterator[Path]:
    """All files and links at and below these paths, also hidden ones."""
    for path in paths:
        if path.is_dir() and not (path.is_symlink() or path.is_junction()):
            with contextlib.suppress(FileNotFoundError):
                yield from files_below(sorted(path.iterdir()))
        elif os.path.lexists(path):
            yield path


def _is_working_file(path: Path, root: Path) -> bool:
    names = _names_within(root, path)
    has_working_name = system.is_litter(path.name) or any(map(_WORKING_NAME.fullmatch, names))
    return has_working_name or bool(_WORKING_PATH.fullmatch("/".join(names)))


def _names_within(root: Path, path: Path) -> tuple[str, ...]:
    return path.relative_to(root).parts if path.is_relative_to(root) else (path.name,)


def _delete(files: Iterable[Path]) -> None:
    """Try all files, and then raise the first error."""
    errors = {}
    for path in files:
        try:
            system.patiently(path.unlink, True)
        except OSError as error:
            errors[path] = error
    for path, first in errors.items():
        raise disk_error(path, first) from first


def _move_aside(path: Path, root: Path) -> Path | None:
    """Move a file below ``root/edited``, under an unused name and without hidden folders, and return its new path.

    If an identical copy is there already, delete the file instead. Return None then, or if the file has vanished.
    """
    *folders, name = _names_within(root, path)
    visible = [folder.lstrip(".") for folder in folders if not _HIDDEN_KEY.fullmatch(folder)]
    first = Path(root, EDITED, *visible, name)
    numbered = (first.with_stem(f"{first.stem}.{number}") for number in itertools.count(2))
    places = itertools.chain([first], numbered)
    target = next(place for place in places if not os.path.lexists(place) or _is_copy(place, path))
    try:
        if os.path.lexists(target):  # a result has a keyed and a documented path, so an edit is met twice
            path.unlink()
            return None
        target.parent.mkdir(parents=True, exist_ok=True)
        system.patiently(shutil.move, path, target)
    except FileNotFoundError:
        return None
    except OSError as error:
        raise disk_error(target, error) from error
    return target


def _is_copy(saved: Path, path: Path) -> bool:
    with contextlib.suppress(OSError):
        return not (saved.is_symlink() or path.is_symlink()) and filecmp.cmp(saved, path, shallow=False)
    return False
