"""What the readers of all containers share."""

from collections.abc import Callable
from pathlib import Path
from typing import NamedTuple

import numpy as np

from everypoint.data.video.sources.listing import Listing
from everypoint.data.video.sources.names import Kind
from everypoint.errors import InputError, first_line, shown

MAX_MEMBERS = 2_000_000  # clips of one container, and files in one tar file
MAX_BLOCK_BYTES = 2 * 10**9  # of what must be unpacked at once: an HDF5 chunk, a Parquet row group, a file of metadata


class Member(NamedTuple):
    """One clip of a container. ``key`` has all that is needed to read its frames from ``path``."""

    stem: str
    kind: Kind
    path: Path
    key: str
    listing: Listing
    is_depth: bool = False
    unusable: str = ""  # why the frames of this camera cannot be tracked
    folders: tuple[str, ...] = ()  # the names of those that lead to its container

    @property
    def camera(self) -> str | None:
        """The name of its camera, if it has one."""
        columns = self.listing.columns
        return str(columns["camera"]) if "camera" in columns else None

    @property
    def full_stem(self) -> str:
        """Its stem after the names of its folders."""
        return "-".join((*self.folders, self.stem))


class Pictures(NamedTuple):
    """A clip that is stored picture by picture."""

    length: int
    stored: Callable[[int], bytes]  # the bytes of a frame, which identify it
    decoded: Callable[[int], np.ndarray]  # a frame uint8 [H, W, 3] RGB
    fps: float | None
    steps: int | None = None  # of its episode, if the same file has the actions


def check_block(path: Path, what: str, size: int) -> None:
    """Refuse a part of a container that has too many bytes to be unpacked at once."""
    if size > MAX_BLOCK_BYTES:
        why = f"{what} takes {size / 1e9:.1f} GB, and the limit is {MAX_BLOCK_BYTES / 1e9:g} GB"
        raise InputError(f"{shown(path.name)} is refused", why, "write it in smaller parts")


def check_count(path: Path, count: int) -> None:
    """Refuse a container with too many members."""
    if count > MAX_MEMBERS:
        raise InputError(f"{shown(path.name)} is refused", f"it has more than {MAX_MEMBERS:,} members", "split it")


def unreadable(path: Path, error: Exception) -> InputError:
    """The error for a container that its library cannot read."""
    why = f"it lacks {error}" if isinstance(error, KeyError) else first_line(error)
    return InputError(f"{shown(path)} cannot be read", shown(why), "repair it or download it again")
