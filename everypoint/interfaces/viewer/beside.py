"""The points of a video in files: those saved beside it, and labels that a person opens in the page."""

import tempfile
from collections.abc import Sequence
from pathlib import Path, PureWindowsPath
from typing import Any

from everypoint.base.artifacts import atomic
from everypoint.base.artifacts.runs.notes import warnings
from everypoint.data.points.reading import own_cells, read_labels, unkept_columns
from everypoint.data.video.paths import shown
from everypoint.data.video.sources.beside import is_labels
from everypoint.errors import InputError, some
from everypoint.interfaces.viewer.document.items import MAX_NAME_LENGTH, Marked, points_data, points_in
from everypoint.interfaces.viewer.opened import Opened
from everypoint.interfaces.viewer.tracking.carried import carried, with_kept


def carried_data(video: Opened, points: Sequence[Marked]) -> dict[str, Any]:
    """Track points from other frames into those in use. Returns JSON with a guess per id, unless the point is lost."""
    found, notes = {}, []
    if entry := video.video.entry:
        known = with_kept(video.tracks.saved_tracks, {point.id: point.places for point in points}, video.meta)
        found = carried(entry, video.meta, known)
    if found:
        frames = some(sorted({known[name].t for name in found}), 2)
        notes.append(
            f"Points were tracked here from frame {frames}. Drag them or press V to label them in these frames."
        )
    if lost := [point.id for point in points if point.id not in found]:
        notes.append(f"Lost before these frames: {some(lost, 3)}. Press Place in their rows.")
    guesses = {name: {"t": place.t, "x": place.x, "y": place.y} for name, place in found.items()}
    return {"guesses": list(guesses.items()), "note": " ".join(notes)}


def opened_data(video: Opened, name: str, content: bytes) -> dict[str, Any]:
    """Parse an uploaded file of labels, and return its points, their notes and the reader's warnings as JSON."""
    file = Path(shown(PureWindowsPath(name).name).replace("\\", "")[-100:])
    if not is_labels(file):
        raise InputError(f"{file} cannot be opened", cure="choose a CSV table, or an .slp file of SLEAP")
    with video.tasks.running(f"Reading {file}"), tempfile.TemporaryDirectory() as folder, warnings() as notes:
        atomic.write_bytes(Path(folder) / file, content)
        labels = read_labels(Path(folder) / file, video.meta, video.video.entry)
    for text in (*labels.rows.ids, *(role.group for role in labels.roles.values())):
        if len(text) > MAX_NAME_LENGTH:
            why = f"the name {shown(text[:20])}... has {len(text)} characters, and the limit is {MAX_NAME_LENGTH}"
            raise InputError(f"{file} cannot be opened", why, "shorten it")
    if titles := unkept_columns(labels):
        notes.append(f"Save leaves out its columns {shown(', '.join(titles))}; rename those that you want to keep")
    cells = own_cells(labels)
    points = [point | {"cells": cells.get(point["id"])} for point in points_data(points_in(labels))]
    return {"points": points, "notes": notes}
