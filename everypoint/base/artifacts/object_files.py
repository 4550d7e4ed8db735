"""Which files in a folder of objects are ours, and their removal. People may keep their own beside them."""

import contextlib
from collections.abc import Collection
from pathlib import Path

from everypoint.base.artifacts.folder import remove_published

TABLE = "objects.csv"
BOXES = "boxes"
HEADER = b"object,number,t,time_s,area,"


def is_our_table(path: Path) -> bool:
    """Whether a file starts like the table of measures. Marks can have the same name."""
    with contextlib.suppress(OSError), path.open("rb") as file:
        return file.read(len(HEADER)) == HEADER
    return False


def remove_cutouts(folder: Path, keep: Collection[Path] = ()) -> None:
    """Delete the cut-out and the mattes, except the folders to ``keep``."""
    mattes = [path for path in folder.glob("matte-*") if path.name.removeprefix("matte-").isdecimal()]
    for path in (folder / "cutout", *mattes):
        if path not in keep:
            remove_published(path)
