"""Protects the files among the results whose content no run has written.

A run cannot tell an edit from damage. So it moves such a file into the folder ``edited``, which nothing deletes.
"""

import itertools
import logging
import os
from collections.abc import Iterable, Mapping
from pathlib import Path

from everypoint.base.artifacts import atomic
from everypoint.base.artifacts.folder import sha256_of
from everypoint.base.artifacts.runs.key import Key
from everypoint.base.host import system
from everypoint.errors import shown

FOLDER = "edited"
WRITTEN = "written"  # in the options of a key file: the names of files that earlier runs have written, by SHA-256

logger = logging.getLogger(__name__)


def recorded_hashes(*keys: Key | None) -> dict[str, str]:
    """Map SHA-256 to file name for all files in these keys, including those of earlier runs."""
    written: dict[str, str] = {}
    for key in filter(None, keys):
        further = key.options.get(WRITTEN)
        written |= further if isinstance(further, Mapping) else {}
        written |= {digest: name for name, digest in key.files.items() if digest}
    return written


def move_edits_aside(folder: Path, names: Iterable[str], *keys: Key | None, root: Path) -> None:
    """Call :func:`move_aside` for those of these files whose content none of the key files records.

    A file that a key lists without a hash counts as written by a run.
    """
    unverified = {name for key in filter(None, keys) for name, digest in key.files.items() if not digest}
    paths, written = (folder / name for name in sorted(set(names) - unverified)), recorded_hashes(*keys)
    move_aside([path for path in paths if path.is_file() and _hash_of(path) not in written], root)


def _hash_of(path: Path) -> str:
    try:
        return sha256_of(path)
    except PermissionError:
        return ""


def move_aside(paths: Iterable[Path], root: Path) -> None:
    """Move files to the same relative paths in the folder ``edited`` of ``root``, and log where each is now."""
    for path in paths:
        first = root / FOLDER / (path.relative_to(root) if path.is_relative_to(root) else path.name)
        numbered = (first.with_stem(f"{first.stem}.{number}") for number in itertools.count(2))
        target = next(place for place in itertools.chain([first], numbered) if not os.path.lexists(place))
        try:
            target.parent.mkdir(parents=True, exist_ok=True)
            system.patiently(os.rename, path, target)
        except OSError as error:
            raise atomic.disk_error(target, error) from error
        logger.warning("%s is edited, damaged or of unknown origin, so it was moved to %s.", shown(path), shown(target))
