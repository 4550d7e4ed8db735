"""The model of a long video: a zip archive with one model file per temporal window, of which readers load few."""

import io
import json
import os
import shutil
import zipfile
from collections.abc import Callable, Sequence
from pathlib import Path
from typing import Any, BinaryIO, NamedTuple

from everypoint.base.artifacts import atomic
from everypoint.base.artifacts.read_errors import is_transient, retried
from everypoint.base.artifacts.video import VideoMeta
from everypoint.errors import ArtifactError

SCHEMA_VERSION = 1
INDEX = "windows.json"


class Index(NamedTuple):
    """What an archive contains."""

    video: VideoMeta
    features: dict[str, Any] | None  # the options of the appearance features that find lost points
    windows: list[range]
    checksums: list[int]  # of their files
    inference: dict[str, Any] | None = None  # the options by which it tracks, if they are not those of its windows
    warnings: list[str] | None = None  # the signs that the fit of a window has failed


def name_of(window: range) -> str:
    """The name of a window's model file. Names sort in the order of time.

    >>> name_of(range(80, 176))
    '000080-000176.pt'
    """
    return f"{window.start:06d}-{window.stop:06d}.pt"


def save_windows(
    path: Path, models: Sequence[Path], video: VideoMeta, features: dict[str, Any] | None, warnings: Sequence[str] = ()
) -> None:
    """Write an archive of model files, which are named by :func:`name_of`. Equal files give equal bytes."""
    index = {"schema_version": SCHEMA_VERSION, "video": video.for_models, "features": features}
    index |= {"warnings": list(warnings)} if warnings else {}

    def write(file: BinaryIO) -> None:
        with zipfile.ZipFile(file, "w") as archive:
            archive.writestr(zipfile.ZipInfo(INDEX), json.dumps(atomic.plain(index), sort_keys=True))
            for model in models:
                with model.open("rb") as source, archive.open(zipfile.ZipInfo(model.name), "w", force_zip64=True) as to:
                    shutil.copyfileobj(source, to)

    atomic.write_with(path, write)


def copy_windows(
    source: Path, path: str | os.PathLike[str], entries: dict[str, Any], convert: Callable[[bytes], bytes]
) -> None:
    """Copy an archive, with these ``entries`` in its index, unless empty, and with each window's file converted."""

    def write(file: BinaryIO) -> None:
        with zipfile.ZipFile(source) as old, zipfile.ZipFile(file, "w") as new:
            index = {name: value for name, value in json.loads(old.read(INDEX)).items() if name not in entries}
            index |= {name: value for name, value in entries.items() if value}
            new.writestr(zipfile.ZipInfo(INDEX), json.dumps(index, sort_keys=True))
            for name in (name for name in old.namelist() if name != INDEX):
                with new.open(zipfile.ZipInfo(name), "w", force_zip64=True) as to:
                    to.write(convert(old.read(name)))

    atomic.write_with(path, write)


@retried
def has_windows(path: str | os.PathLike[str]) -> bool:
    """Whether a file is such an archive."""
    try:
        with zipfile.ZipFile(path) as archive:
            return INDEX in archive.namelist()
    except (OSError, zipfile.BadZipFile) as error:
        if is_transient(error):
            raise
        return False


@retried
def load_index(path: str | os.PathLike[str]) -> Index:
    """Read what an archive contains; raises :class:`ArtifactError` if it is damaged or lacks frames of its video."""
    try:
        with zipfile.ZipFile(path) as archive:
            index = json.loads(archive.read(INDEX))
            files = [file for file in archive.infolist() if file.filename != INDEX]
        if index["schema_version"] != SCHEMA_VERSION:
            raise ValueError("a newer everypoint has written it")
        video = VideoMeta(**index["video"])
        windows = [range(*map(int, file.filename.removesuffix(".pt").split("-"))) for file in files]
        stops = [0, *(window.stop for window in windows)]
        joined = all(0 <= of.start <= stop < of.stop for of, stop in zip(windows, stops, strict=False))
        if not windows or not joined or stops[-1] != video.frames:
            raise ValueError("its windows do not cover the video")
        checksums = [file.CRC for file in files]
        return Index(video, index["features"], windows, checksums, index.get("inference"), index.get("warnings"))
    except (OSError, KeyError, TypeError, ValueError, zipfile.BadZipFile) as error:
        raise ArtifactError(f"{path} is not a motion model", str(error), "delete it and run again") from error


@retried
def read_window(path: str | os.PathLike[str], index: Index, number: int) -> BinaryIO:
    """The model file of one window; raises :class:`ArtifactError` if the archive is no longer that of ``index``."""
    try:
        with zipfile.ZipFile(path) as archive:
            file = archive.getinfo(name_of(index.windows[number]))
            if index.checksums[number] != file.CRC:
                raise KeyError(file.filename)
            return io.BytesIO(archive.read(file))
    except (OSError, KeyError) as error:
        why = "it has been changed, moved or deleted since it was opened"
        raise ArtifactError(f"{path} cannot be read again", why, "open it again") from error
    except zipfile.BadZipFile as error:
        raise ArtifactError(f"{path} is damaged", str(error), "delete it and run again") from error
