"""Which files beside a video belong to it: its points, its ground truth and its mask, as people name them.

``clip.queries.csv`` belongs to ``clip.mp4``. So do ``clip.mp4.queries.csv`` and ``Clip.Queries.CSV``, and names whose
accents are stored in another way, unless another video has exactly that name.
"""

import contextlib
import logging
import os
import re
import unicodedata
from collections import Counter, defaultdict
from collections.abc import Collection, Iterable, Iterator
from pathlib import Path

from everypoint.data.video.paths import (
    ARRAY_SUFFIXES,
    IMAGE_SUFFIXES,
    VIDEO_SUFFIXES,
    bytes_of,
    is_broken,
    names_in,
    natural_key,
    shown,
)
from everypoint.errors import InputError, MissingPackageError, require

TABLES = (".csv", ".tsv", ".txt")
WORKBOOKS = (".xlsx", ".xls", ".ods", ".numbers")  # found, so that their reader can tell how to save them
SLEAP = ".slp"
EDITED = ".edited.csv"  # replaces the suffix of a table that cannot be edited in place, for its edited copy
FOLDERS = (".mask", ".paint", ".propagate", ".objects")  # beside a video
LAYERS = "layers.json"  # in a folder NAME.paint
NO_VIDEO = (
    "no video has their name; what belongs to clip.mp4 is called clip.queries.csv, clip.annotations.npz, clip.mask.png"
)
_MASK_SUFFIXES = dict.fromkeys([".png", *sorted(IMAGE_SUFFIXES), *ARRAY_SUFFIXES, *sorted(VIDEO_SUFFIXES)])
KINDS = {  # attribute of Entry -> what follows the name of the video, the best first
    "annotations": [".annotations.npz"],
    "queries": [f".queries{suffix}" for suffix in (EDITED, *TABLES, SLEAP, *WORKBOOKS)] + [SLEAP],
    "measure": [".measure.yaml", ".measure.yml"],
    "propagate": [".paint", ".propagate", *(f".propagate{suffix}" for suffix in sorted(IMAGE_SUFFIXES))],
    "objects": [f".objects{suffix}" for suffix in (EDITED, *TABLES, ".json", "", *WORKBOOKS)],
    "drawn_objects": [".objects", *(f".objects{suffix}" for suffix in sorted(IMAGE_SUFFIXES))],
    "mask": [".mask", *(f".mask{suffix}" for suffix in _MASK_SUFFIXES)],
}


log = logging.getLogger(__name__)


class Beside:
    """The names in one folder, and which of them belong to a video there."""

    def __init__(self, folder: Path, names: Iterable[str] | None = None) -> None:
        """``names`` are those in the folder, if it has been listed already."""
        self._folder = folder
        self._names: dict[str, list[str]] = defaultdict(list)  # by their plain form
        self._videos: set[str] = set()  # names that other videos may have, with and without a suffix
        for name in sorted(names_in(folder) if names is None else names):
            self._names[_plain(name)].append(name)
            stem, suffix = os.path.splitext(name)
            if suffix.lower() not in (".npz", ".json", SLEAP, *TABLES, *WORKBOOKS, *IMAGE_SUFFIXES, *FOLDERS):
                self._videos |= {stem, name}
        self._starts = Counter(plain.partition(".")[0] for plain, same in self._names.items() for _ in same)
        self.used: set[str] = set()  # names that belong to some video

    def of(self, stem: str, name: str) -> dict[str, Path]:
        """The files of a video by attribute of ``Entry``. ``name`` is ``stem`` with the suffix, if there is one."""
        found: dict[str, Path] = {}
        is_listed = name in self._names.get(_plain(name), ())
        if self._starts[_plain(name).partition(".")[0]] == is_listed:  # no other name starts like it, as for most clips
            return found
        for kind, endings in KINDS.items():
            files = list(dict.fromkeys(self._candidates(dict.fromkeys((stem, name)), endings)))
            self.used.update(files)
            inside = [file for file in files if not is_broken(self._folder / file)]
            inside = [file for file in inside if not _is_left_alone(self._folder / file)]
            inside = [file for file in inside if _is_of_kind(self._folder / file, kind)]
            if inside:
                found[kind] = self._folder / inside[0]
            for file in inside[1:]:
                if not file.lower().endswith((SLEAP, *WORKBOOKS)):  # from which the table was saved
                    log.warning("%s is not read, because there is %s", shown(file), shown(inside[0]))
        return found

    def is_array(self, name: str) -> bool:
        """Whether this is a ``VIDEO.NAME.npy``, which a loss may read, and none of our files in a wrong format."""
        match = re.fullmatch(r"(.+)\.([\w-]+)\.npy", name)
        return match is not None and match[1] in self._videos and match[2] not in (*KINDS, "tracks")

    def name_unread(self, stem: str) -> None:
        """Warn of tables that look like the points of a video but are not read because of their name."""
        meant = re.compile(rf"({re.escape(_plain(stem))}(\..*|.*(quer|point|spots|dlc).*)?|quer[^.]*|points)\.\w+")
        tables = [plain for plain in self._names if plain.endswith((*TABLES, *WORKBOOKS)) and meant.fullmatch(plain)]
        for name in [name for plain in tables for name in self._names[plain] if ".objects." not in plain]:
            log.warning("%s is not read; if it lists points to track, call it %s.queries.csv", shown(name), shown(stem))

    def _candidates(self, stems: Collection[str], endings: Iterable[str]) -> Iterator[str]:
        """Files that may be meant, the best first."""
        plain = {stem: _plain(stem) for stem in stems}
        for ending in endings:
            for stem in stems:
                names = self._names.get(plain[stem] + ending, [])
                yield from (name for name in names if name == stem + ending)
                for name in names:
                    if (own := name[: -len(ending)]) in stems or own not in self._videos:
                        yield name


def edited_table(table: Path) -> Path:
    """The edited copy of a table that cannot be edited in place. It takes precedence, and has no further copy."""
    return table if table.name.lower().endswith(EDITED) else table.with_suffix(EDITED)


def alternatives_to(table: Path, kind: str) -> list[Path]:
    """The other files of a kind that belong to the same video as a table, and that would be read without it."""
    stem = table.name[: table.name.lower().rfind(f".{kind}.")]
    files = (table.with_name(stem + ending) for ending in KINDS[kind])
    others = (file for file in files if _plain(file.name) != _plain(table.name) and file.exists())
    return [file for file in others if not _is_left_alone(file) and _is_of_kind(file, kind)]


def is_meant(name: str) -> bool:
    """Whether a file's name suggests labels or masks, so that it deserves a warning if it fits no video."""
    endings, name = (*TABLES, *WORKBOOKS, *IMAGE_SUFFIXES, ".npz"), name.lower()
    return name.endswith(SLEAP) or (
        name.endswith(endings) and re.search("quer|point|annot|mask|propag|objects", name) is not None
    )


def is_labels(path: Path) -> bool:
    """Whether a file's ending is that of labels, not of a video."""
    return path.suffix.lower() in (*TABLES, *WORKBOOKS, SLEAP, ".h5", ".xml") and not path.is_dir()


def labels_advice(path: Path) -> str:
    """What to do with labels that were given in the place of a video or of tracks."""
    return f"start from these labels with `everypoint import {shown(path)} --video VIDEO`"


def frame_files(folder: Path) -> list[Path]:
    """The files of labelme or else of YOLO in a folder, in which their images may lie too."""
    names = sorted((name for name in names_in(folder) if not name.startswith(".")), key=natural_key)
    for suffix, start in ((".json", rb'(?s).*"shapes"'), (".txt", rb"\W*(\d[\d.]*\s+-?[\d.]|$)")):
        files = [folder / name for name in names if name.lower().endswith(suffix) and name != "classes.txt"]
        numbered = [file for file in files if re.search("[0-9]", file.stem)]  # empty where nothing was found
        with contextlib.suppress(InputError, OSError):
            files = numbered or [file for file in files if file.stat().st_size]
            if (files := list(filter(Path.is_file, files))) and re.match(start, bytes_of(files[0], 4096)):
                return files
    return []


def has_layers(path: Path) -> bool:
    """Whether this is a folder with paint as the viewer saves it."""
    return os.path.isfile(path / LAYERS)


def _is_of_kind(path: Path, kind: str) -> bool:
    """Whether a folder's content fits ``kind``: ``NAME.objects`` may hold a detector's files or drawn masks."""
    if path.suffix.lower() == ".paint":
        return has_layers(path)
    return path.suffix.lower() != ".objects" or bool(frame_files(path)) == (kind == "objects")


def _is_left_alone(path: Path) -> bool:
    """Whether to ignore a ``NAME.slp``: it has only predictions, or the packages that read it are missing."""
    if not path.name.lower().endswith(SLEAP) or path.name.lower().endswith(f".queries{SLEAP}"):
        return False
    try:
        require("sleap_io", shown(path.name))
        with require("h5py", shown(path.name)).File(path, "r", locking=False) as file:
            return not len(file["points"])
    except MissingPackageError as error:
        log.warning("labels are not read: %s", error)
        return True
    except OSError, KeyError:  # its reader explains what is wrong
        return False


def _plain(name: str) -> str:
    """A name without letter case and ways to store an accent."""
    if name.isascii():
        return name.lower()
    return unicodedata.normalize("NFC", unicodedata.normalize("NFC", name).casefold())
