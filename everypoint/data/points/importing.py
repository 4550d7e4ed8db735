"""``everypoint import LABELS``: turn another program's labels into the table of points beside their video."""

from __future__ import annotations

import contextlib
from pathlib import Path

from everypoint.base.artifacts.video import VideoMeta
from everypoint.config.sections import FramesOptions
from everypoint.data.points.formats.sleap import videos_named_in
from everypoint.data.points.queries_csv import writable_file, write_labels
from everypoint.data.points.reading import read_labels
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


def import_labels(path: Path, video: Path) -> str:
    """Add labels to the ``NAME.queries.csv`` of a video, in place of points of their names. Returns a summary."""
    entry = only_entry(video)
    meta = described(entry)
    labels = read_labels(path, meta, entry)
    file = writable_file(entry, meta)
    write_labels(file, meta, labels)
    points, count = len(labels.rows.ids), len(set(labels.rows.t.tolist()))
    return f"{shown(file)}: {points} point{'s' * (points != 1)}, labelled in {count} frame{'s' * (count != 1)}"
