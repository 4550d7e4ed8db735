"""Give masks to their videos, where data sets put them, and leave all masks out of the videos."""

import collections
import functools
import os
import re
from collections.abc import Callable, Iterator, Sequence
from pathlib import Path

from everypoint.data.video.paths import (
    ARRAY_SUFFIXES,
    VIDEO_SUFFIXES,
    image_files,
    is_image_name,
    names_in,
    natural_key,
    shown,
)
from everypoint.data.video.sources.folders import AS_MASKS, Found
from everypoint.data.video.sources.mask_content import Content, content_of, content_of_frames
from everypoint.data.video.sources.mask_files import mask_sets
from everypoint.data.video.sources.mask_rule import MASK_WORD, is_mask, marks_the_subject
from everypoint.data.video.sources.names import Source
from everypoint.errors import InputError, some

LEVELS = 3  # from JPEGImages/480p/bear up to the folder that also contains Annotations
FRAMES_NAME = re.compile(r"(video|colou?r|image|img|frame|rgb|jpegimage)s?(_\d+fps)?", re.IGNORECASE)
SAMPLED_FRAMES, MAX_SAMPLE_STRIDE = 3, 100  # of a video that may hold masks
_MASKS = re.compile(r"masks?|annotations(_unsupervised)?", re.IGNORECASE)  # these may also hold cut-outs
_OF_NAME = re.compile(r"(.+)[_-]mask(s|rcnn)?(_\d+)?", re.IGNORECASE)
_SECOND = "their video has other masks; to use those of several objects, put their folders into one folder clip.mask"

Place = tuple[tuple[str, ...], tuple[str, ...]]  # the parts of a path before and after one of its names
Listing = Callable[[Path], dict[str, list[Path]]]


def with_masks(found: Found) -> Found:
    """Attach masks to their videos, and remove all masks from the list of videos."""
    listed, by_stem = functools.cache(_masks_in), functools.cache(_by_stem)
    has_masks = functools.cache(functools.partial(_may_have_masks, listed=listed))
    is_plain = (item.kind == "video" and not MASK_WORD.search(item.relative) for item in found.sources)
    if all(is_plain) and not any(has_masks(os.path.dirname(item.path)) for item in found.sources):
        return found  # in a tenth of the time, which matters for 100,000 clips
    masks = [_masks_of(item, listed, by_stem) for item in found.sources]
    used, others = {_absolute(own[0]) for own in masks if own}, {path for own in masks for path in own[1:]}
    used -= {_absolute(item.path) for item in found.sources if item.sidecars.get("mask") == item.path}  # among frames
    companions = _Companions(found.sources)
    result, taken, skipped = Found([], found.left, found.remarks), list[str](), Found()
    for item, own in zip(found.sources, masks, strict=True):
        path = _absolute(item.path)
        holders = {path, path.parent}  # a series or an object's folder lies in a folder of masks
        if holders & used:
            taken.append(item.relative)
        elif holders & others:
            skipped.skip(_SECOND, item.relative)
        elif _looks_like_masks(item, companions):
            skipped.skip(AS_MASKS, item.relative)
        else:
            result.sources.append(item._replace(sidecars=item.sidecars | {"mask": own[0]}) if own else item)
    if not result.sources:  # then the user means them
        return found
    result.add(skipped)
    if taken:
        result.remarks.insert(0, f"taken as masks, not as videos: {shown(some(taken, 3))}")
    return result


def places_of(parts: tuple[str, ...]) -> Iterator[tuple[Place, str]]:
    """Each of the last names of a path, with the rest of the path. Parallel trees share that rest."""
    for index in range(len(parts))[-LEVELS:]:
        yield (parts[:index], parts[index + 1 :]), parts[index]


def parts_of(item: Source) -> tuple[str, ...]:
    """The names in the path of a source from the folder of videos down, without the suffix of a video file."""
    return tuple((os.path.splitext(item.relative)[0] if item.kind == "video" else item.relative).split("/"))


# ------------------------------------------------------------------------------------- which sources are masks


class _Companions:
    """Finds the frames that a source may accompany: ``rgb`` for ``output``, or ``walk`` for ``walk_sam``."""

    def __init__(self, sources: Sequence[Source]) -> None:
        self._named: dict[tuple[Place, str], Source] = {}
        self._frames: dict[Place, list[Source]] = collections.defaultdict(list)
        for item in sources:
            for place, name in places_of(parts_of(item)):
                self._named[place, name] = item
                self._frames[place] += [item] * bool(FRAMES_NAME.fullmatch(name))

    def of(self, item: Source) -> Iterator[Source]:
        """The sources whose paths differ from this one in one name. A last name may be that of an object."""
        parts = parts_of(item)
        for place, name in (*places_of(parts), *places_of(parts[:-1])):
            starts = (name[: match.start()] for match in re.finditer("[ _.-]", name))
            yield from filter(None, (self._named.get((place, start)) for start in starts))
            yield from () if FRAMES_NAME.fullmatch(name) else self._frames.get(place, ())


def _looks_like_masks(item: Source, companions: _Companions) -> bool:
    """Apply the rule to a source. Files are opened only if its name or its place suggests masks."""
    parts = parts_of(item)[-LEVELS:]
    if item.kind == "images" and any(map(_MASKS.fullmatch, parts)):
        return True
    name, frames = "/".join(parts), [other for other in companions.of(item) if other is not item]
    if item.sidecars or not (MASK_WORD.search(name) or (frames and item.kind == "images")):
        return False
    if (content := _content(item.path)) == "picture":
        return False
    accompanies = any(other.kind == "video" or _content(other.path) == "picture" for other in frames)
    return is_mask(name, content, accompanies_frames=accompanies)


def _content(path: Path) -> Content:
    """What a folder of images, a series or a video shows."""
    try:
        if path.suffix.lower() not in VIDEO_SUFFIXES or path.is_dir():
            return content_of(image_files(path) or [path])
        from everypoint.data.video.decoding.ffmpeg import header_of
        from everypoint.data.video.decoding.frame_stream import FrameStream

        stream = header_of(path)
        stride = min(max(1, (stream.expected_frames or 0) // SAMPLED_FRAMES), MAX_SAMPLE_STRIDE)
        return content_of_frames(list(FrameStream(stream, 0, stride, SAMPLED_FRAMES)))
    except InputError:  # its own job explains that
        return "unknown"


# -------------------------------------------------------------------------------------- which masks a video has


def _masks_of(item: Source, listed: Listing, by_stem: Listing) -> list[Path]:
    """The masks that fit a source, the best first."""
    own = [item.sidecars["mask"]] if "mask" in item.sidecars else []
    candidates = dict(_candidates(item, listed, by_stem))
    for path in (item.path, *own):
        candidates.pop(_absolute(path), None)
    return own + [path for path, name in candidates.items() if _has_masks_of(path, name, item, by_stem)]


def _may_have_masks(folder: str, listed: Listing) -> bool:
    """Whether anything is named like masks in a folder of videos, or in those just above it."""
    path = _absolute(folder)
    return any(map(listed, (path, *path.parents)[:LEVELS]))


def _masks_in(folder: Path) -> dict[str, list[Path]]:
    """A folder's entries that are named like masks, by their video's name in lower case; "" if they name none."""
    names = names_in(folder)
    named = [name for name in names if MASK_WORD.search(name) and not is_image_name(name)]
    stems = {_stem(name).lower() for name in names} if named else set()
    found: dict[str, list[Path]] = {}
    for name in sorted(named, key=lambda name: (not _MASKS.fullmatch(name), natural_key(name))):
        if (match := _OF_NAME.fullmatch(_stem(name))) and match[1].lower() in stems:
            found.setdefault(match[1].lower(), []).append(folder / name)
        elif marks_the_subject(name) and "." not in _stem(name):
            found.setdefault("", []).append(folder / name)
    return found


def _by_stem(folder: Path) -> dict[str, list[Path]]:
    """A folder's entries by their names without the suffix of a video or an array."""
    found = collections.defaultdict(list)
    for name in sorted(names_in(folder)):
        found[_stem(name)].append(folder / name)
    return dict(found)


def _stem(name: str) -> str:
    stem, suffix = os.path.splitext(name)
    return stem if suffix.lower() in VIDEO_SUFFIXES or suffix.lower() in ARRAY_SUFFIXES else name


def _candidates(item: Source, listed: Listing, by_stem: Listing) -> Iterator[tuple[Path, str]]:
    """Where a video's masks may be, with the name that says so: ``clip_masks``, ``masks/clip``, or a parallel tree."""
    path = _absolute(item.path)
    if item.kind == "video":
        path = path.with_suffix("")
    elif not path.is_dir():  # one of several series
        return
    yield from ((masks, masks.name) for masks in listed(path.parent).get(path.name.lower(), []))
    if item.kind == "images":  # inside the folder of the frames
        yield from ((masks, masks.name) for masks in listed(path).get("", []) if masks.is_dir())
    trees = [(masks, Path(path.name)) for masks in listed(path.parent).get("", [])]
    for above in (path, *path.parents)[:LEVELS]:
        if FRAMES_NAME.fullmatch(above.name):
            trees += [(masks, path.relative_to(above)) for masks in listed(above.parent).get("", [])]
    for masks, inner in trees:
        paths = by_stem(masks / inner.parent).get(inner.name, []) if inner.name else [masks]
        yield from ((one, masks.name) for one in paths)


def _has_masks_of(path: Path, name: str, item: Source, by_stem: Listing) -> bool:
    """Whether ``path`` holds masks of ``item``. ``name`` is that of the folder of masks in which it was found.

    For a folder of frames, the masks must be named after frames, or be as many as the frames.
    """
    if not path.is_dir():
        is_video = path.suffix.lower() in VIDEO_SUFFIXES
        is_array = path.suffix.lower() in ARRAY_SUFFIXES and "annotation" not in name.lower()  # which has tracks
        return is_array or (is_video and is_mask(name, _content(path), accompanies_frames=True))
    try:
        sets = mask_sets(path)
        frames = {file.stem for file in image_files(item.path)} if sets and item.kind == "images" else None
    except InputError:
        return False
    objects = {files[0].parent.name for files in sets if files[0].parent != path}
    if not sets or (objects and not objects.isdisjoint(by_stem(item.path.parent))):  # these folders belong to videos
        return False
    names_the_video = (match := _OF_NAME.fullmatch(name)) and match[1].lower() == _stem(item.path.name).lower()
    is_certain = _MASKS.fullmatch(name) or names_the_video or not is_image_name(sets[0][0].name)
    if not is_certain and content_of(sets[0]) != "labels":
        return False
    return frames is None or all({file.stem for file in files} <= frames or len(files) == len(frames) for files in sets)


def _absolute(path: str | Path) -> Path:
    return Path(os.path.abspath(path))
