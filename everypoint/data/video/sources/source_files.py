"""Which files decide the pixels and times of a video, and their digest."""

import contextlib
import os
from pathlib import Path

from everypoint.data.video.cache import cached_per_file
from everypoint.data.video.paths import TIFF_SUFFIXES, image_files, is_image_name, masks_in
from everypoint.data.video.sources.content import content_of
from everypoint.data.video.sources.discover import Entry
from everypoint.errors import InputError

METADATA_SUFFIXES = (".ome", ".xml")  # of the files in a folder of images that may describe them


def source_files(entry: Entry) -> list[Path]:
    """The files or the folder with the frames, and then their companions. The entry of a series names one image."""
    first = entry.path.parent if entry.kind == "images" and entry.path.is_file() else entry.path
    return [first, *entry.further, *companions_of(entry)]


def companions_of(entry: Entry) -> list[Path]:
    """The further files that the TIFF stacks of a video name as their metadata."""
    if entry.kind != "video" or entry.path.suffix.lower() not in TIFF_SUFFIXES:
        return []
    named = dict.fromkeys(path.parent / _metadata_name(path) for path in entry.files)
    own = set(entry.files)
    return [path for path in named if path not in own]


@cached_per_file(4096)
def _metadata_name(path: Path) -> str:
    from everypoint.data.video.decoding.tiff import metadata_path

    with contextlib.suppress(InputError, OSError):  # its job explains the error
        return metadata_path(path).name
    return path.name


def names_excluded_from_hash(entry: Entry) -> set[str]:
    """The names in a video's folder of images that are neither its frames, metadata nor hidden, such as labels."""
    if entry.kind != "images":
        return set()
    folder = source_files(entry)[0]
    with contextlib.suppress(InputError, OSError):  # its job explains the error
        names = {
            name for name in os.listdir(folder) if not (name[0] == "." or name.lower().endswith(METADATA_SUFFIXES))
        }
        if folder != entry.path:
            return names - {file.name for file in image_files(entry.path)}
        return {name for name in names if not is_image_name(name)}.union(*masks_in(folder).values())
    return set()


def whole_content(entry: Entry, cache_folder: Path | None = None) -> str:
    """The digest of all files that decide the pixels and times of a video which is no range or member."""
    return content_of(source_files(entry), cache_folder, names_excluded_from_hash(entry))
