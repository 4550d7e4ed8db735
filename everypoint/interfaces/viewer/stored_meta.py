"""Recognises and describes a video's results, also in a copy that lacks their folder ``frames``."""

import contextlib
import dataclasses
import os
from pathlib import Path
from typing import Any

from everypoint.base.artifacts.stored_tracks import Tracks, load_tracks
from everypoint.base.artifacts.video import VideoMeta, load_meta, stored_with_meta
from everypoint.data.video.sources.recorded import SOURCES
from everypoint.errors import ArtifactError
from everypoint.pipeline.clip.runs import is_results

TRACKS = "tracks/[!.]*/tracks.npz"


def has_results(folder: Path) -> bool:
    """Whether this is one video's folder in the results of a run, with its frames or its tracks."""
    is_of_a_run = os.path.isfile(folder.parent / SOURCES) or os.path.isfile(folder / "queries" / "queries.npz")
    return is_results(folder) or (is_of_a_run and any(folder.glob(TRACKS)))


def meta_of(results: Path) -> VideoMeta:
    """The description of the frames in use: ``video.json``, or else what the tracks record of it.

    Raises :class:`ArtifactError` if none of these can be read.
    """
    try:
        return load_meta(results / "frames")
    except ArtifactError:
        for path in sorted(results.glob(TRACKS)):
            with contextlib.suppress(ArtifactError):
                return _recorded_in(load_tracks(path), results.name)
        raise


def has_stored_frames(results: Path) -> bool | None:
    """Whether the run has stored the frames, which it does unless they are many; None if ``video.json`` is unusable."""
    with contextlib.suppress(ArtifactError):
        return stored_with_meta(results / "frames")
    return None


def _recorded_in(tracks: Tracks, name: str) -> VideoMeta:
    """The reverse of :attr:`VideoMeta.for_tracks`."""
    about, names = tracks.meta, {field.name for field in dataclasses.fields(VideoMeta)}
    known: dict[str, Any] = {"assumed_rate": False} | {key: about[key] for key in about.keys() & names}
    known["timestamps"] = [tracks.start_time + time for time in about.get("times", ())]
    fps, (height, width) = tracks.fps * about.get("stride", 1), about.get("working_size", tracks.frame_size)
    meta = VideoMeta(name, name, "", fps, len(tracks.xy), height, width, *tracks.frame_size)
    return dataclasses.replace(meta, **known)
