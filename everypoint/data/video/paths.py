"""Names and paths of inputs: which files are images, in which order, and which links we follow."""

from __future__ import annotations

import collections
import itertools
import math
import os
import re
import statistics
from pathlib import Path

from everypoint.data.video.sources.image_kinds import is_depth_of
from everypoint.data.video.sources.mask_rule import masks_among
from everypoint.data.video.sources.series import decimal_key, decimal_parts, series_of
from everypoint.errors import InputError, shown, some

VIDEO_SUFFIXES = frozenset(  # of the formats in everypoint/data/video/decoding/containers.py
    {".mp4", ".m4v", ".mov", ".qt", ".3gp", ".3g2", ".f4v", ".mkv", ".webm", ".avi", ".divx", ".gif"}
    | {".mpg", ".mpeg", ".mpe", ".m1v", ".m2v", ".vob", ".mod", ".ts", ".mts", ".m2ts", ".m2t", ".wmv", ".asf", ".flv"}
    | {".dv", ".mxf", ".ogv", ".y4m", ".h264", ".264", ".h265", ".265", ".hevc", ".ivf", ".mjpg", ".mjpeg"}
)
TIFF_SUFFIXES = frozenset({".tif", ".tiff", ".btf", ".tf2", ".tf8"})  # of stacks; the last three are BigTIFF
IMAGE_SUFFIXES = frozenset({".jpg", ".jpeg", ".png", ".bmp", ".tif", ".tiff", ".webp"})
ARRAY_SUFFIXES = ".npy", ".npz"  # of masks
UNREADABLE = "if it is still being written, wait until it is finished; otherwise repair it, or move it elsewhere"
_DIGITS = re.compile(r"[0-9]+")


def bytes_of(path: Path, most: int = -1, start: int = 0) -> bytes:
    """The content of a file, or ``most`` bytes from ``start`` on; raises :class:`InputError` if it is unreadable."""
    try:
        with open(path, "rb") as file:
            if start:
                file.seek(start)
            return file.read(most)
    except OSError as error:
        raise InputError(f"{shown(path.name)} cannot be opened", error.strerror or str(error)) from error


def listed(folder: Path) -> list[os.DirEntry[str]]:
    """What a folder contains; raises :class:`InputError` if it cannot be read."""
    try:
        return list(os.scandir(folder))
    except OSError as error:
        raise InputError(f"{shown(folder)} cannot be opened", error.strerror or str(error)) from error


def names_in(folder: Path) -> list[str]:
    """The names in a folder; none where only its owner may list them, as above the users' folders of a cluster."""
    try:
        return os.listdir(folder)
    except OSError:
        return []


def is_image_name(name: str) -> bool:
    """Whether a file name belongs to an image. Hidden files do not count."""
    return not name.startswith(".") and os.path.splitext(name)[1].lower() in IMAGE_SUFFIXES


def natural_key(name: str) -> tuple:
    """Sort key that puts ``frame2`` before ``frame10``.

    >>> sorted(["frame10", "frame2"], key=natural_key)
    ['frame2', 'frame10']
    >>> sorted(["frame_-1", "frame_-2"], key=natural_key)  # animation programs number the run-up like this
    ['frame_-2', 'frame_-1']
    """
    parts = re.split(r"((?:(?<![A-Za-z0-9])-)?[0-9]+)", name)  # but take-1 and take-2 have no negative numbers
    return tuple((1, int(part), "") if index % 2 else (0, 0, part) for index, part in enumerate(parts)), name


def stays_inside(path: Path, root: Path) -> bool:
    """Whether ``path`` is inside ``root`` even if it is a symbolic link. A link to itself is nowhere."""
    try:
        return not path.is_symlink() or path.resolve().is_relative_to(root.resolve())
    except OSError, RuntimeError:
        return False


def is_broken(path: Path | os.DirEntry[str]) -> bool:
    """Whether this is a symbolic link to nothing, or part of a loop of links."""
    return path.is_symlink() and not os.path.exists(path)


def is_special(item: os.DirEntry[str]) -> bool:
    """Whether this is a pipe, a socket or a device: who reads one may wait for ever."""
    if item.is_symlink():
        return os.path.exists(item) and not os.path.isfile(item) and not os.path.isdir(item)
    return not item.is_file() and not item.is_dir()  # known from the listing; thousands of images cost no call each


def image_files(path: Path) -> list[Path]:
    """The images of a folder in the order of their numbers. As frames, :mod:`.timing.photos` may give them another.

    For an image, they are those of its series (:func:`everypoint.data.video.sources.series.series_of`). Masks and
    depth images among them are left out.
    """
    folder = path.parent if path.is_file() else path
    names, masks = _frames_and_masks(folder)
    depth = set(_depth_twins(folder, names))
    files = [folder / name for name in in_order(_once(folder, [name for name in names if name not in depth]))]
    if folder == path:
        return files
    series = series_of([file.stem for file in files]).values() or [range(len(files))] * bool(masks)
    return next(([files[index] for index in indices] for indices in series if files[indices[0]] == path), [])


def masks_in(folder: Path) -> dict[str, list[str]]:
    """The names of the masks among a folder's frames, by their pattern."""
    return _frames_and_masks(folder)[1]


def _frames_and_masks(folder: Path) -> tuple[list[str], dict[str, list[str]]]:
    names = [item.name for item in listed(folder) if is_image_name(item.name) and not is_special(item)]
    masks = masks_among(folder, names)
    taken = set(itertools.chain(*masks.values()))
    return [name for name in names if name not in taken], masks


def in_order(names: list[str]) -> list[str]:
    """File names in the order of their numbers."""
    names = sorted(names, key=natural_key)
    if decimals := decimal_parts([os.path.splitext(name)[0] for name in names]):
        return [name for _, name in sorted(zip(map(decimal_key, decimals), names, strict=True))]
    return names


def depth_twins(folder: Path) -> list[str]:
    """The depth images of a folder that are named like its frames but have another format, in order."""
    return in_order(_depth_twins(folder, _frames_and_masks(folder)[0]))


def _depth_twins(folder: Path, names: list[str]) -> list[str]:
    if not (twins := _first_twins(names)):
        return []
    depth = [name for name in twins if any(is_depth_of(folder / name, folder / other) for other in twins)]
    patterns = {_DIGITS.sub("#", name) for name in depth}
    return [name for name in names if _DIGITS.sub("#", name) in patterns] if patterns else []


def _first_twins(names: list[str]) -> list[str]:
    """The files of the first image that is there in several formats."""
    stems = collections.Counter(os.path.splitext(name)[0] for name in names)
    first = min((stem for stem, count in stems.items() if count > 1), default=None)
    return [] if first is None else [name for name in names if os.path.splitext(name)[0] == first]


def places_of(stems: list[str]) -> tuple[list[int], str]:
    """Where images belong by the numbers in their names, counted from the first; and the missing numbers, as text.

    Without such numbers, or if most are missing or they may be a clock, the images simply follow one another.
    """
    decimals = decimal_parts(stems)
    keys = list(map(decimal_key, decimals)) if decimals else [natural_key(stem)[0] for stem in stems]
    plain = list(range(len(stems))), ""
    if len(stems) < 3 or len({len(key) for key in keys}) > 1:
        return plain
    columns = [column for column in zip(*keys, strict=True) if len(set(column)) > 1]
    if len(columns) != 1 or not all(part[0] for part in columns[0]):
        return plain  # more than a number differs between the names
    numbers = [part[1] for part in columns[0]]
    steps = [after - before for before, after in itertools.pairwise(numbers)]
    step = statistics.mode(steps)
    if step <= 0 or min(steps) < 0 or sum(steps) >= 2 * len(steps) * step or any(other % step for other in steps):
        return plain
    if skips_like_a_clock(list(map(int, numbers))):
        return plain
    places = [int((number - numbers[0]) // step) for number in numbers]
    return places, some([numbers[0] + place * step for place in sorted(set(range(places[-1])) - set(places))], 5)


def skips_like_a_clock(numbers: list[int]) -> bool:
    """Whether rising numbers leave out 60 to 99 in some pair of their digits, as 170450 and 170500 do."""
    step = math.gcd(*(number - numbers[0] for number in numbers))
    return any(
        numbers[0] // unit < numbers[-1] // unit
        and math.gcd(step, unit) <= 0.4 * unit  # a counter with steps of 50 leaves them out too
        and all(number % unit < 0.6 * unit for number in numbers)
        for unit in (10**2, 10**4, 10**6)
    )


def _once(folder: Path, names: list[str]) -> list[str]:
    """The same names, but of images that are there in two formats only the format with the larger first file."""
    suffixes: dict[str, list[str]] = {}
    for name in names:
        suffixes.setdefault(os.path.splitext(name)[0], []).append(os.path.splitext(name)[1])
    twice = [(stem, found) for stem, found in suffixes.items() if len(found) > 1]
    if not twice:
        return names
    stem, found = min(twice)
    order = sorted(found, key=lambda suffix: -os.path.getsize(folder / (stem + suffix)))
    rank = {suffix: place for place, suffix in enumerate(order)}
    return [stem + min(found, key=lambda suffix: (rank.get(suffix, 9), suffix)) for stem, found in suffixes.items()]


def source_name(kind: str, path: Path, key: str = "") -> str:
    """The name of a source in results: a file, a folder of images, or an entry of a TAP-Vid file or a container."""
    if kind not in ("video", "images"):
        return f"{shown(path.name)}, entry {shown(key.removesuffix('?'))}"
    inner = kind == "images" and (path.name == "color" or path.is_file())
    return shown(f"{path.parent.name}/{path.name}" if inner else path.name)
