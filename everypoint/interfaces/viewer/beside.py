"""The points of a video in files: those saved beside it, and labels that a person opens in the page."""

import tempfile
from pathlib import Path, PureWindowsPath
from typing import Any

from everypoint.base.artifacts import atomic
from everypoint.base.artifacts.points import Role
from everypoint.base.artifacts.runs.notes import warnings
from everypoint.data.points.queries_csv import places_of
from everypoint.data.points.reading import read_labels
from everypoint.data.video.paths import shown
from everypoint.data.video.sources.beside import is_labels
from everypoint.errors import InputError, some
from everypoint.interfaces.viewer.document.items import Marked, points_data
from everypoint.interfaces.viewer.opened import Opened
from everypoint.interfaces.viewer.tracking.carried import carried, with_kept


def carried_data(video: Opened) -> dict[str, Any]:
    """The JSON of the saved points that have no label in this range of frames, after tracking them into it."""
    labels, meta = video.work.points.labels(), video.meta
    if labels is None or video.video.entry is None:
        return {"points": [], "note": ""}
    used = meta.used_range
    saved = {name: of for name, of in places_of(labels).items() if not any(p.visible and p.t in used for p in of)}
    known = with_kept(video.tracks.saved_tracks, saved, meta)
    found = carried(video.video.entry, meta, known)
    points = [Marked(name, [place], labels.roles.get(name, Role())) for name, place in found.items()]
    notes = []
    if found:
        frames = some(sorted({known[name].t for name in found}), 2)
        notes.append(f"Saved points were tracked from frame {frames}. Check them, then save.")
    if lost := [name for name in saved if name not in found]:
        notes.append(f"Lost before these frames: {some(lost, 3)}. Use Body to place them again.")
    return {"points": points_data(points, labels.rows.ids), "note": " ".join(notes)}


def opened_data(video: Opened, name: str, content: bytes) -> dict[str, Any]:
    """Parse an uploaded file of labels, and return its points and the reader's warnings as JSON."""
    file = Path(shown(PureWindowsPath(name).name).replace("\\", "")[-100:])
    if not is_labels(file):
        raise InputError(f"{file} cannot be opened", cure="choose a CSV table, or an .slp file of SLEAP")
    with video.tasks.running(f"Reading {file}"), tempfile.TemporaryDirectory() as folder, warnings() as notes:
        atomic.write_bytes(Path(folder) / file, content)
        points = video.work.points.marked(read_labels(Path(folder) / file, video.meta, video.video.entry))
    if not points:
        raise InputError(f"{file} has no label in these frames")
    return {"points": points_data(points), "notes": notes}
