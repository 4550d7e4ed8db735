"""Find the videos to track: video files and image folders, or the entries of a TAP-Vid file."""

from __future__ import annotations

import collections
import itertools
import json
import logging
import os
from collections.abc import Collection, Mapping
from dataclasses import dataclass, field, replace
from pathlib import Path
from typing import Any

from everypoint.config.sections import FramesOptions
from everypoint.config.sources import ContainerOptions
from everypoint.data.video.decoding.stack_axes import UNSELECTED, Selection
from everypoint.data.video.decoding.tiff import is_stack
from everypoint.data.video.paths import VIDEO_SUFFIXES, image_files, is_image_name, shown
from everypoint.data.video.sources import badja
from everypoint.data.video.sources.archives.reading import clips_in, is_container, unsupported
from everypoint.data.video.sources.beside import NO_VIDEO, Beside, is_labels, is_meant, labels_advice
from everypoint.data.video.sources.depth_folders import without_depth
from everypoint.data.video.sources.folders import Found, Search, is_sequence, videos_of_images
from everypoint.data.video.sources.image_kinds import DEPTH_WORD
from everypoint.data.video.sources.listing import UNLISTED, Listing
from everypoint.data.video.sources.mask_content import content_of
from everypoint.data.video.sources.mask_folders import with_masks
from everypoint.data.video.sources.mask_rule import is_mask
from everypoint.data.video.sources.names import Kind, Source, names_of, title_of
from everypoint.data.video.sources.reduced_copies import without_reduced_copies
from everypoint.data.video.sources.tapvid import index_of, pickles_of
from everypoint.data.video.timing.chapters import advise_joining
from everypoint.errors import InputError, some

_SEQUENCE = frozenset({"color", "mask", "raft_masks", "count_maps", "full_mask"})  # image folders of one video
_OPEN_CONTAINER = "pass it to everypoint run, or take its clips from everypoint.list_clips"

log = logging.getLogger(__name__)


@dataclass(frozen=True)
class Entry:
    """One video to track.

    ``name`` identifies it everywhere: ``[A-Za-z0-9._-]{1,64}``, unique without regard to case, and not starting with a
    dot or a dash. ``path`` is the video file, the image folder, or the TAP-Vid pickle with the entry ``key``. Where a
    folder has several series of images, it is the first image of one. For the kinds ``tar``, ``hdf5`` and ``parquet``,
    ``key`` names a member of the container ``path``. A recording in several files begins with ``path``.
    """

    name: str
    kind: Kind
    path: Path
    key: str = ""
    annotations: Path | None = None  # .npz: points float32 [N, T, 2], normalised; occluded bool [N, T]; or BADJA
    queries: Path | None = None  # .csv: t, x, y, id
    mask: Path | None = None  # one image for all frames, or a folder with one image per frame
    measure: Path | None = None  # .yaml: the section measure
    propagate: Path | None = None  # a mask or paint of the first frame, or a folder with those of several
    objects: Path | None = None  # .csv: clicks and boxes
    drawn_objects: Path | None = None  # a mask of the first frame, or a folder with those of several
    listing: Listing = field(default=UNLISTED, repr=False, hash=False)
    further: tuple[Path, ...] = field(default=(), repr=False)  # the files that continue ``path``
    clock: str = field(default="auto", repr=False)  # the option frames.clock
    selection: Selection = field(default=UNSELECTED, repr=False)  # the channel and the plane of a stack
    title: str = field(default="", repr=False, compare=False)  # what it is called, if that is not in ASCII

    @property
    def files(self) -> tuple[Path, ...]:
        """Its ``path``, and the further files of its recording."""
        return self.path, *self.further

    @property
    def named_path(self) -> Path:
        """The absolute path that has the video's name: its own, or that of the folder around ``color``."""
        path = self.path.absolute()
        return path.parent if path.name == "color" else path

    def with_clock(self, clock: str) -> Entry:
        """The entry that is read with this value of ``frames.clock``, unless that is the default."""
        return self if clock == "auto" else replace(self, clock=clock)

    def with_options(self, options: FramesOptions) -> Entry:
        """The entry that is read with the clock, the channel and the plane of these options, where they are set."""
        entry, selection = self.with_clock(options.clock), Selection(options.plane, options.channel)
        return entry if selection == UNSELECTED else replace(entry, selection=selection)

    @property
    def is_annotated(self) -> bool:
        """Whether there is ground truth to measure against."""
        return self.kind == "tapvid" or self.annotations is not None

    @property
    def is_member(self) -> bool:
        """Whether it is one of several clips that a container stores in one file."""
        return self.kind in ("tar", "hdf5", "parquet") or self.listing.episode_start is not None

    @property
    def is_part(self) -> bool:
        """Whether the content of its file does not identify it: it is a member or a range, or its row is wrong."""
        return self.is_member or (self.listing.is_range and not self.further) or bool(self.listing.problem)

    @property
    def selector(self) -> str:
        """What decides its result besides its files and options; empty for most clips."""
        listing = self.listing
        validating = f"{listing.start_time} {listing.end_time}" if listing.has_frames and listing.has_times else ""
        return (self.key if self.is_member else "") + listing.problem + validating

    def to_json(self) -> dict[str, Any]:
        """The entry as plain JSON values."""
        values = {name: str(value) for name, value in vars(self).items() if value is not None and name != "listing"}
        values["further"] = json.dumps(list(map(str, self.further)))
        del values["selection"]
        if self.selection != UNSELECTED:
            values["selection"] = json.dumps(self.selection)
        return values if self.listing == UNLISTED else {**values, "listing": json.dumps(self.listing)}

    @classmethod
    def from_json(cls, values: Mapping[str, Any]) -> Entry:
        """The reverse of :meth:`to_json`."""
        texts = "name", "kind", "key", "listing", "further", "clock", "selection", "title"
        fields: dict[str, Any] = {name: value if name in texts else Path(value) for name, value in values.items()}
        fields["further"] = tuple(map(Path, json.loads(values.get("further", "[]"))))
        fields["selection"] = Selection(*json.loads(values.get("selection", "[]")))
        return cls(**fields | {"listing": Listing(*json.loads(values.get("listing", "[]")))})


def discover(
    videos: Path | None,
    dataset: Path | None = None,
    cache_folder: Path | None = None,
    results: Path | None = None,
    *,
    hints: bool = True,
    containers: ContainerOptions | None = None,
) -> list[Entry]:
    """All videos of a folder, of a TAP-Vid file, or of both, in natural order of their names.

    Args:
        videos: a folder with video files and image folders at any depth, one image folder, or one video file. The
            images of a video may lie in ``color/``. For their masks, see :mod:`.sources.mask_folders`.
        dataset: a TAP-Vid pickle, a folder of such pickles, a folder of image folders (DAVIS), or that of BADJA.
        cache_folder: remembers the keys of pickles and names that had to be chosen.
        results: the folder of finished results, whose names are kept (:func:`.names.names_of`).
        hints: if ``videos`` is one video without points, name the tables beside it that may be meant. Also
            tell how to join the chapters of a recording.
        containers: also list the clips in containers. The caller must then apply the range in each ``listing``.

    Raises:
        InputError: a path does not exist or contains no video.
    """
    if videos is None and dataset is None:
        raise InputError("there are no videos to track", cure="set videos to a folder or dataset to a TAP-Vid file")
    sources: list[Source] = []
    if videos is not None:
        sources += _from_videos(root := Path(videos), results, containers)
        is_single = sources[0].path in (root, root / "color") and not sources[0].key
        if hints and is_single and "queries" not in sources[0].sidecars:
            named = Path(os.path.abspath(root))
            Beside(named.parent).name_unread(named.stem if named.is_file() else named.name)
        if hints:
            advise_joining(source.path for source in sources if source.kind == "video")
    if dataset is not None:
        sources += _from_dataset(Path(dataset), cache_folder)
    names = names_of(sources, cache_folder, results)
    return [
        Entry(name, item.kind, item.path, item.key, listing=item.listing, title=title_of(item.stem), **item.sidecars)
        for item, name in zip(sources, names, strict=True)
    ]


def _from_dataset(dataset: Path, cache_folder: Path | None) -> list[Source]:
    """BADJA's clips, the entries of pickles, or the videos of a folder that has other folders but no pickles."""
    if (dataset / badja.FOLDER).is_dir():
        return badja.clips_of(dataset)
    if dataset.is_dir() and not any(dataset.glob("*.pkl")) and any(item.is_dir() for item in os.scandir(dataset)):
        return _from_videos(dataset)
    return [item for path in pickles_of(dataset) for item in _from_pickle(path, cache_folder)]


def _from_pickle(path: Path, cache_folder: Path | None) -> list[Source]:
    keys = index_of(path, cache_folder)
    listed = keys == [str(index) for index in range(len(keys))]
    stems = [f"{path.stem}-{int(key):03d}" if listed else key for key in keys]
    return [Source(stem, f"{path.name}#{key}", "tapvid", path, key) for stem, key in zip(stems, keys, strict=True)]


def _from_videos(root: Path, results: Path | None = None, containers: ContainerOptions | None = None) -> list[Source]:
    markers = [name for name in (".zgroup", "zarr.json") if os.path.exists(root / name)]
    if advice := unsupported(markers[0] if markers else root.name):
        raise InputError(f"{shown(root)} cannot be tracked", advice)
    if containers and root.exists() and is_container(root):
        if clips := clips_in({root: ()}, containers):
            return clips
        raise InputError(f"{shown(root)} has no colour camera")
    if root.is_file():
        return with_masks(Found([_from_file(root)])).sources
    if not root.is_dir() and root.suffix.lower() in VIDEO_SUFFIXES:
        raise InputError(f"there is no video {shown(root)}", cure="check its path")
    if not root.is_dir():
        raise InputError(f"the folder {shown(root)} does not exist", cure="create it and put videos into it")
    search = Search(root, results, containers=containers is not None)
    found = search.scan()
    found = with_masks(without_depth(without_reduced_copies(_as_one_video(root, search, found) or found)))
    if containers and search.containers:
        _add_containers(found, search.containers, containers)
    for sentence in found.notes:
        log.warning("%s", sentence)
    if not found.sources:
        raise InputError(
            f"the folder {shown(root)} contains no videos",
            "; ".join(found.notes),
            "put mp4 or other video files, or folders of images into it",
        )
    return found.sources


def _add_containers(found: Found, met: Mapping[Path, tuple[str, ...]], options: ContainerOptions) -> None:
    """Add the clips of the containers that a search has met. Beside videos, such files are labels or backups."""
    chosen = {path: above for path, above in met.items() if path.is_dir() or not found.sources}
    read = {path for source in found.sources for path in source.sidecars.values()}
    for path in met:
        if path not in chosen and path not in read:
            why = NO_VIDEO if is_meant(path.name) else "HDF5 and tar files beside videos are read only if you name them"
            found.skip(why, "/".join((*met[path], path.name)))
    found.sources += clips_in(chosen, options) if chosen else []


def _from_file(path: Path) -> Source:
    """A video file, or the series that starts with an image."""
    if path.suffix.lower() in VIDEO_SUFFIXES or is_stack(path):
        return Source(path.stem, path.name, "video", path, sidecars=Beside(path.parent).of(path.stem, path.name))
    if is_image_name(path.name):
        images = Search(path.parent).images_in(path.parent)
        series = videos_of_images(_named(path.parent), images, with_depth=True).sources
        if found := [item for item in series if item.path == path or image_files(path) == image_files(item.path)]:
            return found[0]
    cure = "convert it to mp4, or name the folder if it is one of the images of a video"
    if is_labels(path):
        cure = labels_advice(path)
    if is_container(path):
        cure = f"{cure}. If it is a container of clips, {_OPEN_CONTAINER}" if is_labels(path) else _OPEN_CONTAINER
    raise InputError(f"{shown(path)} is not a video file", cure=cure)


def _named(folder: Path) -> Source:
    """A folder of images that the user has named."""
    named = Path(os.path.abspath(folder))  # "." has a name, too
    stem = named.name or "video"
    return Source(stem, folder.name, "images", folder, sidecars=Beside(named.parent).of(stem, stem))


def _as_one_video(root: Path, search: Search, found: Found) -> Found | None:
    """The folder itself as a video, if it contains ``color/`` and only folders that belong to it, or only images."""
    near = [item for item in found.sources if "/" not in item.relative]
    parts = {item.stem for item in near}
    only_images = all(item.kind == "images" for item in near)
    if "color" in parts and (parts <= _SEQUENCE or {"color", "mask"} <= parts) and only_images:
        whole = _named(root)
        return Found([whole._replace(path=root / "color", sidecars=whole.sidecars | search.masks_in(root))])
    images = search.images_in(root)
    if not images or (found.sources and not is_sequence(images)) or not all(map(_is_depth_or_mask, near)):
        return None
    own = videos_of_images(_named(root), images)
    own.sources += [item for item in found.sources if item.kind == "video" or item.path.is_file()]
    return own


def _is_depth_or_mask(item: Source) -> bool:
    """Whether a source directly below a folder of frames accompanies them."""
    if item.kind != "images":
        return False
    content = content_of(image_files(item.path))
    return bool(DEPTH_WORD.search(item.stem)) or is_mask(item.stem, content, accompanies_frames=True)


def without_priors(entries: list[Entry], folders: Collection[str]) -> list[Entry]:
    """The entries that are not the depth of another one. ``folders`` are values of ``depth.folder``."""
    readers = collections.defaultdict(set)  # the names of the videos that read each path
    for folder, entry in itertools.product(folders, entries):
        readers[os.path.realpath(os.path.expanduser(folder.replace("{video}", entry.name)))].add(entry.name)
    priors = {
        entry.name: entry for entry in entries if folders and readers[os.path.realpath(entry.path)] - {entry.name}
    }
    if priors:
        paths = some([entry.path for entry in priors.values()], 3)
        log.warning("taken as depth, not as videos, because depth.folder names them: %s", shown(paths))
    return [entry for entry in entries if entry.name not in priors]


def only_entry(path: Path) -> Entry:
    """The video at a path; raises :class:`InputError` if there is none, or more than one."""
    if not path.exists():
        raise InputError(f"there is no video {shown(path)}")
    if path.is_dir() and is_container(path):
        raise InputError(f"{shown(path)} is a LeRobot data set", cure=_OPEN_CONTAINER)
    entries = discover(path, hints=False)  # the caller has the points, perhaps from one of these tables
    entries = [entry for entry in entries if entry.path == path] or entries  # images with videos below them
    if len(entries) > 1:
        raise InputError(f"{shown(path)} contains {len(entries)} videos", cure=f"name one, such as {entries[0].path}")
    return entries[0]
