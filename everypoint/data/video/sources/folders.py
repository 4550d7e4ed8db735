"""Search a folder and all below it for video files, folders of images, and the files that belong to them."""

import collections
import os
import re
from collections.abc import Collection, Sequence
from dataclasses import dataclass, field
from pathlib import Path

from everypoint.base.artifacts.recordings import PART_NAME
from everypoint.base.host import system
from everypoint.data.video.decoding.tiff import is_stack
from everypoint.data.video.paths import (
    IMAGE_SUFFIXES,
    TIFF_SUFFIXES,
    VIDEO_SUFFIXES,
    depth_twins,
    image_files,
    is_broken,
    is_image_name,
    is_special,
    natural_key,
    shown,
    stays_inside,
)
from everypoint.data.video.sources.archives.reading import is_container, unsupported
from everypoint.data.video.sources.beside import NO_VIDEO, Beside, has_layers, is_meant
from everypoint.data.video.sources.image_kinds import DEPTH_WORD, kind_of, may_be_depth
from everypoint.data.video.sources.mask_content import content_of
from everypoint.data.video.sources.mask_files import subject_pattern
from everypoint.data.video.sources.mask_rule import masks_among
from everypoint.data.video.sources.names import Source
from everypoint.data.video.sources.one_camera import is_one_camera
from everypoint.data.video.sources.series import labels_of, series_of
from everypoint.errors import some

SOME = 8  # images that tell whether a folder has TIFF files with many pages
SEQUENCE = 3  # numbered images that are a video even beside other videos
STILLS = 10  # more images than these are one, whatever their names
DEEPEST = 32  # folders below one another
_PREVIEWS = frozenset({".lrv", ".thm"})  # small copies that cameras store beside their videos
_UNREAD = frozenset(
    {".cine", ".mj2", ".rm", ".rmvb", ".wtv", ".braw", ".r3d", ".swf", ".vid", ".seq", ".ser", ".exr", ".dpx", ".heic"}
)
_OF_PROGRAMS = frozenset({"__MACOSX", "__pycache__", "@eaDir", "$RECYCLE.BIN", "labeled-data", "node_modules"})
_SIGNS = ("sources.json", "frames/video.json", "pyvenv.cfg")  # of our results, and of a Python environment
_SINGLE = "they are single images; the images of a video need a folder of their own"
_BESIDE = re.compile(r"\.(mask|propagate|objects)\.", re.IGNORECASE)  # images that belong to a video
_LINKED = "linked folders are not searched; link the videos themselves, or pass that folder"
AS_DEPTH = "they look like depth maps; to track such images, pass their folder or the first of their series"
AS_MASKS = "they look like masks, but not like those of a video's subject, which belong in a folder such as clip.mask"
_OF_SERIES = "they look like masks; those of a series belong in a folder FIRST_IMAGE.mask beside its images"
_OTHER = "they are neither videos nor folders of images"


@dataclass
class Found:
    """The videos in and below a folder, and what is left out."""

    sources: list[Source] = field(default_factory=list)
    left: dict[str, list[str]] = field(default_factory=dict)  # paths by the reason
    remarks: list[str] = field(default_factory=list)

    def skip(self, why: str, *paths: str) -> None:
        """Note why files or folders are left out."""
        if paths:
            self.left.setdefault(why, []).extend(paths)

    def add(self, other: Found) -> None:
        """Merge the results of another search into these."""
        self.sources += other.sources
        self.remarks += other.remarks
        for why, paths in other.left.items():
            self.skip(why, *paths)

    @property
    def notes(self) -> list[str]:
        """Sentences for the user: one per reason why files are left out, and some about folders that were split."""
        skipped = [f"skipped, because {why}: {shown(some(paths, 5))}" for why, paths in self.left.items()]
        return self.remarks[:5] + skipped


class Search:
    """The search below ``root``. It never enters ``results``.

    It follows links to videos and to folders of frames, whose points are saved beside the link. It searches no linked
    folder, so it finds no loop and nothing is saved through a link.
    """

    def __init__(self, root: Path, results: Path | None = None, *, containers: bool = False) -> None:
        self._finds_containers = containers
        self.containers: dict[Path, tuple[str, ...]] = {}  # those that were met, with the folders that lead to them
        self._root, self._results = root, results and os.path.realpath(results)

    def scan(self, above: tuple[str, ...] = (), *, files_only: bool = False) -> Found:
        """Search the folder with these names from the root down. Its own images are left to the caller.

        With ``files_only`` folders of images are no videos: below the images of a video they are its masks or previews.
        """
        folder, found = self._root.joinpath(*above), Found()
        with os.scandir(folder) as listed:
            items = {item.name: item for item in listed if item.name[0] != "." and not system.is_litter(item.name)}
        broken = sorted(name for name, item in items.items() if is_broken(item))
        found.skip("they are links that lead nowhere", *("/".join((*above, name)) for name in broken))
        items = {name: items[name] for name in items.keys() - broken}
        images = sorted(name for name in items if is_image_name(name) or Path(name).suffix.lower() in TIFF_SUFFIXES)
        stacks = any(is_stack(folder / name) for name in images[:SOME] if items[name].is_file())  # not thousands
        if above and not stacks:
            items = {name: item for name, item in items.items() if _BESIDE.search(name) or not is_image_name(name)}
        special = sorted(name for name, item in items.items() if is_special(item))
        found.skip("they are pipes or devices, not files", *("/".join((*above, name)) for name in special))
        beside, others = Beside(folder, items.keys() - special), {}
        for name in sorted(items.keys() - special, key=natural_key):
            item, path, (stem, suffix) = items[name], folder / name, os.path.splitext(name)
            if self._finds_containers and suffix.lower() not in VIDEO_SUFFIXES and is_container(path):
                self.containers[path] = (*above, name) if item.is_dir() else above
            elif item.is_dir():
                inner = self._folder((*above, name), beside, files_only=files_only)
                if len(inner.sources) != 1 and not stays_inside(path, self._root):
                    others[name] = _LINKED
                elif inner.sources:
                    found.add(inner)
                else:
                    others[name] = next(iter(inner.left), _why_not(name))
            elif item.is_file() and (suffix.lower() in VIDEO_SUFFIXES or (stacks and is_stack(path))):
                names = "-".join((*above, stem)), "/".join((*above, name))
                found.sources.append(Source(*names, "video", path, sidecars=beside.of(stem, name)))
                beside.used.add(f"{stem}.tracks.npz")
            else:
                others[name] = _why_not(name)
        leading = () if above else {names[0] for names in self.containers.values() if names}
        for name, why in others.items():
            is_expected = why == _OTHER and (above or name in leading)  # sub-folders hold all kinds of notes
            is_known = name in beside.used or beside.is_array(name) or (found.sources and PART_NAME.fullmatch(name))
            if not (is_known or is_expected):
                found.skip(why, "/".join((*above, name)))
        return found

    def _folder(self, names: tuple[str, ...], beside: Beside, *, files_only: bool) -> Found:
        """The videos of a sub-folder: its images, and what lies below it."""
        folder, name = self._root.joinpath(*names), names[-1]
        drawn = name.lower().endswith((".mask", ".propagate", ".objects"))
        drawn = drawn or (name.lower().endswith(".paint") and has_layers(folder))
        if drawn or name in _OF_PROGRAMS or unsupported(name) or self._is_results(folder):
            return Found()
        try:
            colour = [] if files_only else self.images_in(folder / "color")
            images = [] if files_only or colour else self.images_in(folder)
            below = Found()
            if not colour and not folder.is_symlink() and len(names) < DEEPEST:
                below = self.scan(names, files_only=files_only or is_sequence(images))
        except OSError as error:
            return Found(left={f"they cannot be opened ({error.strerror})": []})
        found, stem, relative = Found(), "-".join(names), "/".join(names)
        if colour:
            sidecars = beside.of(name, name) | self.masks_in(folder)
            found.sources.append(Source(stem, relative, "images", folder / "color", sidecars=sidecars))
        elif any(item.path.parent == folder and is_image_name(item.path.name) for item in below.sources):
            pass  # its TIFF files are videos of their own
        elif is_sequence(images) or (
            images and len(names) == 1 and not below.sources and stays_inside(folder, self._root)
        ):
            found = videos_of_images(Source(stem, relative, "images", folder, sidecars=beside.of(name, name)), images)
        else:
            found.skip(_SINGLE, *(f"{relative}/{image}" for image in images if not _BESIDE.search(image)))
        beside.used.add(f"{name}.tracks.npz")
        if below.sources or not found.sources:
            found.add(below)
        return found

    def masks_in(self, folder: Path) -> dict[str, Path]:
        """The masks of a video whose images lie in ``folder/color``."""
        return {"mask": folder / "mask"} if os.path.isdir(folder / "mask") else {}

    def _is_results(self, folder: Path) -> bool:
        if self._results and os.path.realpath(folder) == self._results:
            return True
        return any(os.path.exists(folder / sign) for sign in _SIGNS)

    def images_in(self, folder: Path) -> list[str]:
        """The names of the images in a folder."""
        if not os.path.isdir(folder):
            return []
        with os.scandir(folder) as items:
            named = (item for item in items if is_image_name(item.name))
            return sorted(item.name for item in named if not is_broken(item) and item.is_file())


def is_sequence(names: Collection[str]) -> bool:
    """Whether images are numbered like the frames of a video, unlike stills such as ``background.jpg``."""
    patterns = collections.Counter(re.sub(r"[0-9.,]+", "#", name) for name in names)
    return max(patterns.values(), default=0) >= SEQUENCE or len(names) > STILLS


def videos_of_images(whole: Source, names: Collection[str], *, with_depth: bool = False) -> Found:
    """A folder of images with these ``names`` as one video, or as one per series, whose path is its first image.

    Files for a series lie beside that image and are named after it. Those of the folder belong to the first series.
    Masks are left out, and so are series of depth images, unless ``with_depth`` is set.
    """
    masks = masks_among(whole.path, names)
    files = image_files(whole.path) if masks or series_of([os.path.splitext(name)[0] for name in names]) else []
    series = series_of([file.stem for file in files])
    if not series or is_one_camera(files):
        return _with_masks_among(whole, files[0], masks) if masks else Found([whole])
    beside, found = Beside(whole.path, os.listdir(whole.path)), Found()
    labels = dict(zip(series, labels_of(list(series)), strict=True))
    depth = [] if with_depth else _depth_series(files, series)
    found.skip(AS_DEPTH, *(f"{whole.relative}/{pattern}" for pattern in depth))
    videos = {pattern: indices for pattern, indices in series.items() if pattern not in depth}
    for pattern, indices in videos.items():
        first, stem = files[indices[0]], "-".join(filter(None, (whole.stem, labels[pattern])))
        sidecars = ({} if found.sources else whole.sidecars) | beside.of(first.stem, first.name)
        found.sources.append(Source(stem, f"{whole.relative}/{pattern}", "images", first, sidecars=sidecars))
    named = some([f"{pattern} is {item.stem}" for pattern, item in zip(videos, found.sources, strict=True)], 4)
    if len(videos) > 1:
        remark = f"the images of {whole.relative} form {len(videos)} series, one video each: {named}"
        found.remarks.append(shown(remark))
    used = {index for indices in series.values() for index in indices}
    strays = (file.name for index, file in enumerate(files) if index not in used and file.name not in beside.used)
    found.skip("they belong to no series of images", *(f"{whole.relative}/{name}" for name in strays))
    unread = (pattern for pattern, own in masks.items() if not beside.used.issuperset(own))
    found.skip(_OF_SERIES, *(f"{whole.relative}/{pattern}" for pattern in unread))
    return found


def _with_masks_among(whole: Source, first: Path, masks: dict[str, list[str]]) -> Found:
    """A video whose folder also has masks. That folder is its ``mask``, if some of them mark a subject."""
    sidecars, pattern = whole.sidecars | Beside(whole.path).of(first.stem, first.name), subject_pattern(masks)
    if pattern and len(masks[pattern]) > 1 and "mask" not in whole.sidecars:
        has_subject = content_of([whole.path / name for name in sorted(masks[pattern])]) == "labels"
        sidecars = {kind: path for kind, path in sidecars.items() if kind != "mask"}
        sidecars |= {"mask": whole.path} if has_subject else {}
    found, read = Found([whole._replace(sidecars=sidecars)]), {path.name for path in sidecars.values()}
    for key, names in masks.items():
        if key == pattern and sidecars.get("mask") == whole.path:
            found.remarks.append(shown(f"taken as masks, not as frames: {whole.relative}/{key}"))
        elif not read.issuperset(names):
            found.skip(AS_MASKS, f"{whole.relative}/{key}")
    return found


def _depth_series(files: Sequence[Path], series: dict[str, list[int]]) -> list[str]:
    """The patterns of the series that are called depth, or have 16 bits beside a series in colour. Never all."""
    labels = dict(zip(series, labels_of(list(series)), strict=True))
    kinds = {pattern: kind_of(files[indices[0]]) for pattern, indices in series.items()}
    deep = [pattern for pattern, kind in kinds.items() if kind == "deep" and "colour" in kinds.values()]
    depth = [key for key, label in labels.items() if DEPTH_WORD.search(label) or (key in deep and may_be_depth(label))]
    return depth if len(depth) < len(series) else []


def depth_among_frames(folder: Path) -> bool:
    """Whether a folder of frames also contains their depth images."""
    files = image_files(folder)
    series = series_of([file.stem for file in files])
    return bool(depth_twins(folder) or (series and _depth_series(files, series)))


def _why_not(name: str) -> str:
    """The reason, for a message, why a file of this name is not read as a video."""
    suffix = os.path.splitext(name)[1].lower()
    if is_meant(name):
        return NO_VIDEO
    if suffix in _PREVIEWS:
        return "they are previews that a camera has stored beside its videos"
    if suffix in _UNREAD:
        return "their format is not read; convert them to mp4, or to a folder of images"
    return _SINGLE if suffix in IMAGE_SUFFIXES else unsupported(name) or _OTHER
