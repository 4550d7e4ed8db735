"""Which images of a COCO file belong to a video, and which of its frames each one is."""

import logging
from collections.abc import Sequence
from pathlib import PureWindowsPath
from typing import Any

from everypoint.data.marks.source import MarkSource, folder_of
from everypoint.data.video.frame_names import counters
from everypoint.data.video.paths import shown
from everypoint.data.video.sources.names import likeness_of
from everypoint.errors import InputError

Image = dict[str, Any]
Video = dict[str, Any]

log = logging.getLogger(__name__)


def own_index(source: MarkSource, videos: Sequence[tuple[Video, str]]) -> int:
    """The index of this video among those of a file, each of which comes with the path of one of its images.

    Raises :class:`InputError` if there are several, and none of them or more than one fits.
    """
    names = [_video_name(source, video, image) for video, image in videos]
    own = source.own_among(names)
    if names.count(own) > 1:
        what = f"{source.name} does not show which labels belong to {source.meta.name}"
        raise InputError(what, f"{names.count(own)} of its videos are called {shown(own)}", "keep only this video")
    return names.index(own)


def _video_name(source: MarkSource, video: Video, image: str) -> str:
    """The name of a video in the file, or the folder of its image if that fits better."""
    names = [str(video[key]) for key in ("name", "file_name") if video.get(key)]
    folder = folder_of(image)
    names.append(str(video["id"]) if folder == "." and video.get("id") is not None else folder)
    return max(names, key=lambda name: likeness_of(name, source.video))


def of_own_video(source: MarkSource, images: Sequence[Image], videos: Sequence[Video]) -> list[Image]:
    """The images of this video. Videos differ in their ``video_id`` or in their folder."""
    listed = {video["id"]: video for video in videos}
    groups: dict[tuple[Any, str], list[Image]] = {}
    for image in images:
        groups.setdefault((image.get("video_id"), folder_of(image["file_name"])), []).append(image)
    candidates = [(listed.get(key, {"id": key}), group[0]["file_name"]) for (key, _), group in groups.items()]
    return list(groups.values())[own_index(source, candidates)] if groups else []


def frames_of(source: MarkSource, images: Sequence[Image]) -> dict[Any, int]:
    """The frame of each image by its id.

    Images are matched to the video's own by name if possible. Otherwise the file's frame numbers count if they are
    reliable, or else the numbers in the names.
    """
    files = [PureWindowsPath(image["file_name"]) for image in images]
    named = all(source.frame_names.stem_in(file.stem) for file in files)
    frames = None if named else _stated_frames(source, images, counters([file.stem for file in files]))
    if frames is None:
        by_name = source.frames_of([file.name for file in files])
        frames = [by_name[file.name] for file in files]
        if not named:
            _warn_of_other_ids(source, images, frames)
    return {image["id"]: t for image, t in zip(images, frames, strict=True)}


def _stated_frames(source: MarkSource, images: Sequence[Image], numbers: Sequence[int | None]) -> list[int] | None:
    """The frames that the file states for images with these ``numbers`` in their names; None if they are unreliable.

    TAO's ``frame_index`` counts the frames of the video from 0. ``frame_id`` counts from 0 or from 1, and may count
    only the annotated images or a part of the video. So it is used only if names have no numbers, or count from 1.
    """
    if all("frame_index" in image for image in images):
        frames = [int(image["frame_index"]) for image in images]
    elif all("frame_id" in image for image in images):
        frames = [int(image["frame_id"]) for image in images]
        if None not in numbers and numbers != [t + 1 for t in frames]:
            return None
        if None in numbers and 0 not in frames:
            log.warning("%s: frame_id is taken to count from 0", source.name)
    else:
        return None
    if min(frames, default=0) < 0:
        raise ValueError("an image has a negative frame number")
    return frames


def _warn_of_other_ids(source: MarkSource, images: Sequence[Image], frames: Sequence[int]) -> None:
    """Warn if an image's ``frame_id`` contradicts its frame, whether it counts from 0 or from 1."""
    for image, t in zip(images, frames, strict=True):
        if (stated := int(image.get("frame_id", t))) not in (t, t + 1):
            message = "%s: %s is frame %d by its name, although its frame_id is %d; to state frames, add frame_index"
            log.warning(message, source.name, shown(image["file_name"]), t, stated)
            return
