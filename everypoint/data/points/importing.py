"""``everypoint import LABELS``: turn another program's labels into the table of points beside their video."""

import contextlib
from pathlib import Path

import numpy as np

from everypoint.base.artifacts.points import Role
from everypoint.base.artifacts.users_files import Key, merging
from everypoint.base.artifacts.video import VideoMeta
from everypoint.config.sections import FramesOptions
from everypoint.data.points.formats.sleap import videos_named_in
from everypoint.data.points.labels import Labels
from everypoint.data.points.queries_csv import Place, places_of, queries_file, table_beside
from everypoint.data.points.reading import read_labels
from everypoint.data.points.roles import joined_roles
from everypoint.data.points.saving import write_tracks
from everypoint.data.video.paths import shown
from everypoint.data.video.reader import Reader
from everypoint.data.video.sources.beside import SLEAP
from everypoint.data.video.sources.discover import Entry, only_entry
from everypoint.errors import InputError, some


def video_of(labels: Path) -> Path:
    """The one video that a file of labels names; raises :class:`InputError` if there is none."""
    if not labels.exists():
        raise InputError(f"{shown(labels)} does not exist")
    videos = videos_named_in(labels) if labels.suffix.lower() == SLEAP else []
    if len(videos) != 1:
        why = f"it has several, {shown(some(videos, 2))}" if videos else ""
        cure = f"name it: everypoint import {shown(labels)} --video VIDEO"
        raise InputError(f"the video of the labels {shown(labels.name)} is not known", why, cure)
    return videos[0]


def described(entry: Entry) -> VideoMeta:
    """The description of a video's first two frames, which has its size."""
    with contextlib.closing(Reader(entry, FramesOptions(max_frames=2, on_cut="ignore"), megabytes=0)) as frames:
        return frames.meta


def import_labels(path: Path, video: Path, *, overwrite: bool = False, predictions: bool = False) -> str:
    """Merge labels into the ``NAME.queries.csv`` of a video, and return a summary. The options are the command's."""
    entry = only_entry(video)
    meta = described(entry)
    labels = read_labels(path, meta, entry, predictions=predictions)
    file = queries_file(entry)
    before = read_labels(file, meta, entry) if file.exists() else None
    ids, roles = joined_roles(_roles_of(before), _roles_of(labels))
    labels = labels._replace(rows=labels.rows._replace(ids=ids))
    table = table_beside(file, entry) if before and before.converted else file
    with merging(table, _by_key(before), path, _by_key(labels), overwrite=overwrite) as rows:
        tracks: dict[str, list[Place]] = {name: [] for name in _roles_of(before)}
        for (name, _, _), place in rows.items():
            tracks.setdefault(name, []).append(place)
        tracks = {name: own if any(place.visible for place in own) else [] for name, own in tracks.items()}
        file = write_tracks(file, meta, tracks, roles, entry)
    points, count = len(labels.rows.ids), len(set(labels.rows.t.tolist()))
    return f"{shown(file)}: {points} point{'s' * (points != 1)}, labelled in {count} frame{'s' * (count != 1)}"


def _roles_of(labels: Labels | None) -> dict[str, Role]:
    return {name: labels.roles.get(name, Role()) for name in labels.rows.ids} if labels else {}


def _by_key(labels: Labels | None) -> dict[Key, Place]:
    """The labels of each point and frame, as exact as a table holds them."""
    return {
        (name, place.t, ""): place._replace(x=float(np.float32(place.x)), y=float(np.float32(place.y)))
        for name, places in (places_of(labels) if labels else {}).items()
        for place in places
    }
