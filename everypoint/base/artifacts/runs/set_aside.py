"""Results that a run has found damaged. They stay in hidden folders until ``everypoint clean``."""

import os
import shutil
from pathlib import Path

from everypoint.base.host import system

FOLDER = ".damaged"


def set_aside_damaged(path: Path, known_as: Path | None = None) -> Path:
    """Move a damaged file or folder into the hidden folder beside it, or beside ``known_as``. Returns its path."""
    known_as = known_as or path
    target = known_as.parent / FOLDER / f"{known_as.name}.damaged"
    target.parent.mkdir(parents=True, exist_ok=True)
    remove(target)
    system.patiently(os.replace, path, target)
    return target


def remove(path: Path) -> None:
    """Delete a file or folder, if it is there."""
    if path.is_dir() and not path.is_symlink():
        shutil.rmtree(path)
    else:
        path.unlink(missing_ok=True)
