"""Opens the document of a video, with its files."""

import collections
import contextlib
import functools
import json
from collections.abc import Callable
from pathlib import Path
from typing import Any

from everypoint.base.artifacts import atomic
from everypoint.base.artifacts.video import VideoMeta, hashes_conflict
from everypoint.data.assets.cache import cache_folder
from everypoint.data.video.paths import shown
from everypoint.errors import ArtifactError, InputError
from everypoint.interfaces.viewer.document.document import Document
from everypoint.interfaces.viewer.document.files import MarksFile, MeasureFile
from everypoint.interfaces.viewer.document.fingerprint import files_of, samples_of
from everypoint.interfaces.viewer.document.frames_in_use import in_source, in_use
from everypoint.interfaces.viewer.document.items import Item, Marked, Pair, labels_of, point_items
from everypoint.interfaces.viewer.document.legacy import FormerOwner, former_changes, with_source_frames
from everypoint.interfaces.viewer.document.owner import Owner, VideoIdentity
from everypoint.interfaces.viewer.document.paint_folder import PaintFolder
from everypoint.interfaces.viewer.document.points_file import PointsFile
from everypoint.interfaces.viewer.document.recovery import Images, Origin, Recovery
from everypoint.interfaces.viewer.kept import Kept, digest_of, identity
from everypoint.interfaces.viewer.run_results import segmented_marks, stored_objects, tracked_points
from everypoint.interfaces.viewer.videos import Video


class Work:
    """A video's document with its files. It is small, and stays in memory when the video is closed.

    ``earlier`` is the work on the results that a run has replaced. What is unsaved there is taken over.
    """

    def __init__(self, video: Video, meta: VideoMeta, kept: Kept, earlier: Work | None = None) -> None:
        self._meta = meta
        self.images: Images = earlier.images if earlier else Images()
        tracked = tracked_points(video, only_labelled=True)
        self.points = PointsFile(
            video.own_entry, meta, [in_source(point, meta.start, meta.stride) for point in tracked]
        )
        self.measure = MeasureFile(video.own_entry, meta)
        drawn = functools.cache(lambda: _drawn_names(video, meta))
        self.marks = MarksFile(video.own_entry, meta, drawn, segmented_marks(video))
        stores: dict[str, Any] = {"point": self.points, "measure": self.measure, "object": self.marks}
        stores["paint"] = PaintFolder(video.own_entry, meta, self.images)
        former = with_source_frames(former_changes(kept), meta.start, meta.stride) if kept.flows else []
        if earlier and not earlier._recovery.works and not hashes_conflict(earlier._meta.source_hash, meta.source_hash):
            former = earlier.document.changes()  # which the cache lacks
        self._recovery: Recovery = _recovery(video, meta, kept, self.images, former)
        self.document: Document = Document(stores, self._recovery, drawn, _name_in_run(tracked, meta))

    def file_notices(self) -> list[str]:
        """A message for each file beside the video that is missing, or that Save cannot edit in place."""
        notices = []
        for what, store in {"points": self.points, "objects": self.marks}.items():
            name = shown(store.path.name) if store.path else ""
            if store.is_behind:
                notices.append(
                    f"{name} is missing, so the {what} of the last run are shown. Save them for the next run."
                )
            elif store.beside:
                notices.append(
                    f"{name} cannot be edited in place, so Save writes {shown(store.beside.name)} beside it."
                )
        return notices

    def unsaved_elsewhere(self) -> list[str]:
        """A message for each other range of the video that has unsaved work, which tells how to open it."""
        return [_how_to_open(origin) for origin in self._recovery.other_ranges()]


def _recovery(video: Video, meta: VideoMeta, kept: Kept, images: Images, changes: list[Pair]) -> Recovery:
    """The store of unsaved work for these frames. Its key is where the video or its results are, and their content."""
    entry, results = video.own_entry, video.results and video.results.resolve()
    path, files = entry.path.resolve() if entry else results or Path(), files_of(entry) if entry else []
    frames = [meta.start, meta.stride, meta.frames, *meta.original_size]
    owner = Owner(
        video=str(path) if entry else "",
        is_images=bool(entry and entry.kind == "images"),
        samples=list(samples_of(files)),
        results=str(results or ""),
        source_hash=meta.source_hash if results else "",
        frames=frames,
    )
    sizes = [(name, size) for name, size, _ in identity(path)[1]] if entry else meta.source_hash
    former = FormerOwner(digest_of([path, *frames]), digest_of([path.name, sizes, *frames]))
    folder = cache_folder() / "unsaved" / digest_of([path, *frames, owner.samples or owner.source_hash])
    origin = Origin(digest_of([path, *meta.original_size]), *frames[:3])
    return Recovery(folder if kept.flows else None, images, changes, origin, VideoIdentity(owner, files, former))


def _name_in_run(tracked: list[Marked], meta: VideoMeta) -> Callable[[Item], str]:
    """A function that gives the name of an item in the run. A point that was renamed is recognised by its places."""
    names = collections.defaultdict(list)
    for point in point_items(tracked):
        names[json.dumps(point["places"], sort_keys=True)].append(point["name"])

    def name_of(item: Item) -> str:
        shown_here = point_items(in_use([labels_of(item)], meta))[0] if names and item["kind"] == "point" else {}
        same = names.get(json.dumps(shown_here.get("places"), sort_keys=True))
        return str(same[0] if same and item["name"] not in same else item["name"])

    return name_of


def _drawn_names(video: Video, meta: VideoMeta) -> list[str]:
    """The names of the objects in the drawn masks beside a video, or the numbers of those of its run."""
    if listing := stored_objects(video):
        with contextlib.suppress(ArtifactError):  # the Object tool reports it
            return [str(row["number"]) for row in atomic.read_json(listing)["objects"]]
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
