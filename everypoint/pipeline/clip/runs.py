"""Finds a video's folder in the results of a run, and the source that it was made from."""

import contextlib
import os
from collections.abc import Mapping
from dataclasses import replace
from pathlib import Path
from typing import TYPE_CHECKING, Any

from everypoint.base.artifacts.video import VideoMeta, hashes_conflict
from everypoint.data.video.cache import recall
from everypoint.data.video.sources.discover import Entry, discover
from everypoint.data.video.sources.names import SHOT
from everypoint.data.video.sources.recorded import RecordedSource
from everypoint.data.video.sources.recording import as_recorded
from everypoint.errors import InputError

if TYPE_CHECKING:
    from everypoint.config.user import Config

META = "frames/video.json"


def is_results(video: object) -> bool:
    """Whether this is the path of one video's folder in the results of a run."""
    return isinstance(video, (str, os.PathLike)) and os.path.isfile(Path(video) / META)


def results_around(model: Path) -> Path | None:
    """The video's folder of results, if a model's file lies where the workflow has written it."""
    stage = Path(os.path.abspath(model)).parent.parent
    return stage.parent if stage.name == "optimize" and is_results(stage.parent) else None


def finished_model(video: Any, name: str) -> Path | None:
    """The file of a preset's model, if ``video`` is a folder of results that has one."""
    if not is_results(video):
        return None
    path = Path(video, "optimize", name, "model.pt")
    return path if path.is_file() else None


def run_inputs(video: Path | None, config: Config) -> dict[str, str]:
    """The files of ``objects`` and ``geometry`` that a run has tracked with, in a video's folder of results."""
    names = {"objects": "objects.json"} | ({"geometry": "geometry.npz"} if config.geometry.enabled else {})
    paths = {stage: video / stage / name for stage, name in names.items()} if video else {}
    return {stage: str(path) for stage, path in paths.items() if path.is_file()}


def parent_of(name: str) -> str:
    """The name of the video that a shot was cut from; any other name stays."""
    return SHOT.sub(r"\g<parent>", name)


def recorded_source(name: str, sources: Mapping[str, RecordedSource]) -> RecordedSource | None:
    """What the results record of a video, or of the video that a shot was cut from."""
    return sources.get(name) or sources.get(parent_of(name))


def source_of(name: str, sources: Mapping[str, RecordedSource]) -> Entry | None:
    """The source of a video or shot, with the files beside it; None if it is gone, or part of a data set."""
    if (source := recorded_source(name, sources)) is None:
        return None
    path = Path(source.readable)
    if not path.exists() or path.suffix == ".pkl":
        return None
    try:
        entries = discover(path.parent if path.name == "color" else path, hints=False)
    except InputError:  # its images have been deleted
        return None
    return next((replace(entry, name=name) for entry in entries if entry.path == path), None)


def tracked_source(folder: Path, sources: Mapping[str, RecordedSource]) -> Entry | None:
    """The source of a video's folder of results, with all its files and its clock; None if one of them is gone."""
    if (entry := source_of(folder.name, sources)) is None:
        return None
    entry = as_recorded(entry, recall(folder / META, dict[str, Any]) or {})
    return entry if all(map(Path.exists, entry.files)) else None


def has_changed(entry: Entry, meta: VideoMeta) -> bool:
    """Whether a source is unreadable, or no longer the one that ``meta`` describes. This reads all of it."""
    from everypoint.data.video.decoding.stills import is_stills  # the planner does not wait for the decoders
    from everypoint.data.video.lazy import options_of
    from everypoint.data.video.reader import Reader
    from everypoint.data.video.sources.identity import as_hashed, video_hash

    entry, options = as_hashed(entry, meta.source_hash), options_of(meta, meta.size)
    try:
        if not (is_stills(entry) or entry.further):
            return hashes_conflict(meta.source_hash, video_hash(entry, options))
        with contextlib.closing(Reader(entry, options, megabytes=0)) as frames:
            return hashes_conflict(meta.source_hash, frames.meta.source_hash)
    except InputError, OSError:
        return True


def moved_source(meta: VideoMeta) -> InputError:
    """The error for results without frames, such as those of a long video, whose source is gone."""
    why = f"its results do not contain them, and {meta.source} has been moved or changed"
    return InputError(f"the frames of {meta.name} cannot be read", why, "run everypoint on the video where it is now")
