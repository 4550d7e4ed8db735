"""Collects a stage's warnings about the user's files, for the terminal and the report."""

import contextlib
import logging
import logging.handlers
import os
import sys
import threading
from collections.abc import Iterator, Mapping
from pathlib import Path

from everypoint.base.artifacts import atomic
from everypoint.base.artifacts.rates import advice
from everypoint.base.artifacts.video import load_meta
from everypoint.errors import ArtifactError

FILE = "notes.json"
SOURCE_FILE = "notes.{}.json"  # about the source of tracks with this name


@contextlib.contextmanager
def warnings() -> Iterator[list[str]]:
    """The warnings that everypoint logs in this thread, each once. The list is filled when the context ends."""
    kept, logger, notes = logging.handlers.BufferingHandler(sys.maxsize), logging.getLogger("everypoint"), list[str]()
    kept.setLevel(logging.WARNING)
    logger.addHandler(kept)
    try:
        yield notes
    finally:
        logger.removeHandler(kept)
    notes += dict.fromkeys(record.getMessage() for record in kept.buffer if record.thread == threading.get_ident())


@contextlib.contextmanager
def noted(folder: Path) -> Iterator[None]:
    """Write the warnings of this context into a folder of results."""
    (folder / FILE).unlink(missing_ok=True)  # of an earlier try
    with warnings() as notes:
        yield
    atomic.write_json(folder / FILE, notes)


def write_source_notes(folder: Path, notes: Mapping[str, list[str]]) -> None:
    """Write the warnings about each source of tracks. An empty list withdraws those of earlier configurations."""
    for source, texts in notes.items():
        atomic.write_json(folder / SOURCE_FILE.format(source), texts)


def notes_of(video: Path) -> list[str]:
    """What was noticed about a video: its file, and the points, ground truth, mask and depth beside it.

    ``video`` is its folder of results. Results of earlier versions have no notes about the latter.
    """
    notes: list[str] = []
    with contextlib.suppress(ArtifactError):
        meta = load_meta(video / "frames")
        notes += meta.warnings
        if (times := meta.uneven_times) and not meta.playback_fps and (video / "export").is_dir():
            notes.append(advice(times))
    for stage in ("queries", "objects", "geometry"):
        with contextlib.suppress(ArtifactError):
            notes += map(str, atomic.read_json(video / stage / FILE))
    for stage in ("depth", "measure"):  # the last result alone: others may be of an earlier configuration
        with contextlib.suppress(ArtifactError, OSError):
            for path in sorted(video.glob(f"{stage}/*/{FILE}"), key=os.path.getmtime)[-1:]:
                notes += map(str, atomic.read_json(path))
    with contextlib.suppress(ArtifactError, OSError):
        paths = [path for stage in ("sparse", "source_tracks") for path in video.glob(f"{stage}/*/notes.*.json")]
        for path in {path.name: path for path in sorted(paths, key=os.path.getmtime)}.values():  # the last per source
            notes += map(str, atomic.read_json(path))
    return list(dict.fromkeys(notes))
