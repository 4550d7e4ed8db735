"""Opens the document of a video, with its files."""

from __future__ import annotations

import functools
from pathlib import Path
from typing import Any

from everypoint.base.artifacts.video import VideoMeta
from everypoint.data.assets.cache import cache_entry
from everypoint.errors import InputError
from everypoint.interfaces.viewer.document.document import Document
from everypoint.interfaces.viewer.document.files import MarksFile, MeasureFile, PointsFile
from everypoint.interfaces.viewer.document.legacy import former_changes
from everypoint.interfaces.viewer.document.paint_folder import PaintFolder
from everypoint.interfaces.viewer.document.recovery import Images, Origin, Recovery
from everypoint.interfaces.viewer.kept import Kept, digest_of
from everypoint.interfaces.viewer.videos import Video


class Work:
    """A video's document with its files. It is small, and stays in memory when the video is closed."""

    def __init__(self, video: Video, meta: VideoMeta, kept: Kept) -> None:
        self.images = Images()
        self.points = PointsFile(video.own_entry, meta)
        self.measure = MeasureFile(video.own_entry, meta)
        drawn = functools.cache(lambda: _drawn_names(video, meta))
        self.marks = MarksFile(video.own_entry, meta, drawn)
        stores: dict[str, Any] = {"point": self.points, "measure": self.measure, "object": self.marks}
        stores["paint"] = PaintFolder(video.own_entry, meta, self.images)
        self._recovery = _recovery(video, meta, kept, self.images)
        self.document = Document(stores, self._recovery, drawn)

    def unsaved_elsewhere(self) -> list[str]:
        """A message for each other range of the video that has unsaved work, which tells how to open it."""
        return [_how_to_open(origin) for origin in self._recovery.other_ranges()]


def _recovery(video: Video, meta: VideoMeta, kept: Kept, images: Images) -> Recovery:
    """The store of unsaved work for these frames. Its key is the same for a video and for its results."""
    source = (video.own_entry.path if video.own_entry else video.results or Path()).resolve()
    frames = meta.start, meta.stride, meta.frames
    folder = cache_entry("unsaved") / digest_of([source, *frames, *meta.original_size])
    origin = Origin(digest_of([source, *meta.original_size]), *frames)
    return Recovery(folder if kept.flows else None, images, former_changes(kept), origin)


def _drawn_names(video: Video, meta: VideoMeta) -> list[str]:
    """The names of the objects in the drawn masks beside a video."""
    if video.entry is None or not video.entry.drawn_objects:
        return []
    from everypoint.pipeline.clip.objects import marked_objects  # a page without drawn masks must not wait for it

    try:
        return [one.name for one in marked_objects([], video.entry.drawn_objects, meta, video.entry, some=False)]
    except InputError:  # the Object tool reports it
        return []


def _how_to_open(origin: Origin) -> str:
    _, start, stride, frames = origin
    where = f"the video with --start {start} --max-frames {frames}"
    if stride > 1:
        where = f"the results of a run of these frames with the stride {stride}"
    return f"Frames {start} to {start + stride * (frames - 1)} have unsaved work. To see it, open {where}."
