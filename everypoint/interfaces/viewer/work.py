"""Opens the document of a video, with its files."""

from __future__ import annotations

import collections
import contextlib
import functools
import json
from collections.abc import Callable
from pathlib import Path
from typing import Any

from everypoint.base.artifacts import atomic
from everypoint.base.artifacts.video import VideoMeta
from everypoint.data.assets.cache import cache_entry
from everypoint.errors import ArtifactError, InputError
from everypoint.interfaces.viewer.document.document import Document
from everypoint.interfaces.viewer.document.files import MarksFile, MeasureFile, PointsFile
from everypoint.interfaces.viewer.document.items import Item, Marked, point_items
from everypoint.interfaces.viewer.document.legacy import former_changes
from everypoint.interfaces.viewer.document.paint_folder import PaintFolder
from everypoint.interfaces.viewer.document.recovery import Images, Origin, Recovery, Source
from everypoint.interfaces.viewer.kept import Kept, digest_of, identity
from everypoint.interfaces.viewer.run_results import tracked_points
from everypoint.interfaces.viewer.videos import Video


class Work:
    """A video's document with its files. It is small, and stays in memory when the video is closed."""

    def __init__(self, video: Video, meta: VideoMeta, kept: Kept) -> None:
        self.images = Images()
        tracked = tracked_points(video, only_labelled=True)
        self.points = PointsFile(video.own_entry, meta, tracked)
        self.measure = MeasureFile(video.own_entry, meta)
        drawn = functools.cache(lambda: _drawn_names(video, meta))
        self.marks = MarksFile(video.own_entry, meta, drawn)
        stores: dict[str, Any] = {"point": self.points, "measure": self.measure, "object": self.marks}
        stores["paint"] = PaintFolder(video.own_entry, meta, self.images)
        self._recovery = _recovery(video, meta, kept, self.images)
        self.document = Document(stores, self._recovery, drawn, _name_in_run(tracked))

    def unsaved_elsewhere(self) -> list[str]:
        """A message for each other range of the video that has unsaved work, which tells how to open it."""
        return [_how_to_open(origin) for origin in self._recovery.other_ranges()]


def _recovery(video: Video, meta: VideoMeta, kept: Kept, images: Images) -> Recovery:
    """The store of unsaved work for these frames. Its key is the video's path, or that of results without a video.

    ``origin`` finds work in other ranges of the video, and ``content`` recognises the video after it has been moved.
    """
    source = (video.own_entry.path if video.own_entry else video.results or Path()).resolve()
    frames = meta.start, meta.stride, meta.frames
    folder = cache_entry("unsaved") / digest_of([source, *frames, *meta.original_size])
    origin = Origin(digest_of([source, *meta.original_size]), *frames)
    sizes = [(name, size) for name, size, _ in identity(source)[1]]
    content = digest_of([source.name, sizes if video.own_entry else meta.source_hash, *frames, *meta.original_size])
    return Recovery(folder if kept.flows else None, images, former_changes(kept), origin, Source(str(source), content))


def _name_in_run(tracked: list[Marked]) -> Callable[[Item], str]:
    """A function that gives the name of an item in the run. A point that was renamed is recognised by its places."""
    names = collections.defaultdict(list)
    for point in point_items(tracked):
        names[json.dumps(point["places"], sort_keys=True)].append(point["name"])

    def name_of(item: Item) -> str:
        same = names.get(json.dumps(item.get("places"), sort_keys=True))
        return str(same[0] if same and item["name"] not in same else item["name"])

    return name_of


def _drawn_names(video: Video, meta: VideoMeta) -> list[str]:
    """The names of the objects in the drawn masks beside a video, or the numbers of those of its run."""
    if video.stored_objects:
        with contextlib.suppress(ArtifactError):  # the Object tool reports it
            return [str(row["number"]) for row in atomic.read_json(video.stored_objects)["objects"]]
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
