"""Checks that a video's source is still the one that is shown, and tells people what they lack without it."""

from dataclasses import replace
from pathlib import Path

from everypoint.base.artifacts.video import VideoMeta
from everypoint.data.assets.cache import cache_folder
from everypoint.data.video.cache import recall, remember, stamp_of
from everypoint.data.video.paths import is_image_name, names_in, shown
from everypoint.data.video.sources.discover import Entry
from everypoint.data.video.sources.growth import has_only_grown, snapshot_of
from everypoint.errors import InputError
from everypoint.interfaces.viewer.frames import stored_frames
from everypoint.interfaces.viewer.kept import digest_of
from everypoint.interfaces.viewer.run_results import stored_objects
from everypoint.interfaces.viewer.stored_meta import has_stored_frames, meta_of
from everypoint.interfaces.viewer.videos import Video
from everypoint.pipeline.clip.runs import META, has_changed


def verified(video: Video, *, cache: bool) -> Video:
    """The video, without its source if that is not the one which its results were made from.

    That reads the whole source. With ``cache``, the answer is remembered until its files change.
    """
    if video.results is None or video.entry is None:
        return video
    meta = meta_of(video.results)
    memo = cache_folder() / "view" / "verified" / f"{digest_of([video.entry.path.absolute(), meta.source_hash])}.json"
    stamp = _stamp(video.entry)
    if cache and recall(memo, str) == stamp:
        return video
    if has_changed(video.entry, meta):
        problem = f"{shown(video.entry.path)} has changed since it was tracked, so it is not used until the next run."
        return replace(video, entry=None, problem=problem)
    if cache:
        remember(memo, stamp, "the content of the video is")
    return video


def _stamp(entry: Entry) -> str:
    """A digest of the sizes and times of all files that have frames."""
    files = list(entry.files)
    if entry.kind == "images":
        folder = entry.path if entry.path.is_dir() else entry.path.parent
        files = [folder / name for name in sorted(names_in(folder)) if is_image_name(name)]
    return digest_of(list(map(stamp_of, files)))


class SourceWatch:
    """Notices if a video's source is replaced while it is open."""

    def __init__(self, video: Video) -> None:
        self._video = video
        self._stamp = _stamp(video.entry) if video.entry else ""
        self._snapshot = snapshot_of(video.entry.files) if video.entry else ""

    def check(self, meta: VideoMeta) -> None:
        """Raise :class:`InputError` if the source no longer has the frames that are shown."""
        entry = self._video.entry
        if entry is None or (stamp := _stamp(entry)) == self._stamp:
            return
        if has_changed(entry, meta) if self._video.results else not has_only_grown(entry.files, self._snapshot):
            what = f"{shown(entry.path)} has changed since it was opened"
            raise InputError(what, cure="run everypoint view again")
        self._stamp = stamp  # so that a file that was only touched is read once


def notice_of(video: Video, meta: VideoMeta) -> str:
    """What is missing and what cannot be done, for the page; empty if the video is there."""
    if not video.problem or video.results is None:
        return ""
    sentences = [video.problem, "Points, measures, objects and paint cannot be saved, only exported."]
    if video.entry is None and has_stored_frames(video.results) is False:
        sentences.append("The results of a long video have no frames, so nothing new can be tracked.")
    elif video.entry is None and meta.size != meta.original_size:
        (height, width), (full_height, full_width) = meta.size, meta.original_size
        sentences.append(f"Cut-outs and paint are enlarged from {width}x{height} to {full_width}x{full_height}.")
    return " ".join(sentences)


def problems_of(video: Video) -> list[str]:
    """Sentences about stored frames that cannot be used, and about objects that the next run would remove."""
    problems = []
    if video.results and (name := _unusable_frames(video.results)):
        cause = "damaged" if (video.results / name).exists() else "missing"
        effect = "the frames are read from the video" if video.entry else "nothing new can be tracked"
        problems.append(f"{name} is {cause}, so {effect}.")
    if video.own_entry and stored_objects(video):
        cause = "The marks or drawn masks of the run's objects are not beside the video"
        problems.append(f"{cause}. Copy them there, or the next run removes these objects.")
    return problems


def _unusable_frames(results: Path) -> str:
    """The name of the file whose loss makes the stored frames unusable; empty if there is none."""
    if (is_stored := has_stored_frames(results)) is None:
        return META
    return "frames/frames.npy" if is_stored and stored_frames(results / "frames") is None else ""
