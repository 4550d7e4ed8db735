"""Tracks saved points into the open range of frames if they have no label in it."""

import contextlib
from collections.abc import Sequence
from pathlib import Path

import numpy as np

from everypoint import geometry
from everypoint.base.artifacts import atomic
from everypoint.base.artifacts.video import VideoMeta
from everypoint.config.sections import FramesOptions
from everypoint.config.tracking.draft import DraftOptions
from everypoint.data.points.queries_csv import Place
from everypoint.data.video.sources.discover import Entry
from everypoint.errors import ArtifactError
from everypoint.interfaces.viewer.tracking.board import key_of
from everypoint.trackers.draft import Draft

FARTHEST = 2000  # frames through which a point is followed while a person waits


def keep_saved(file: Path, frames: np.ndarray, xy: np.ndarray, places: dict[str, list[Place]]) -> None:
    """Keep the tracks [T, N, 2] that were on screen when points were saved. Frames are those of the source."""
    keys = np.array([_key(own) for own in places.values()])
    atomic.save_npz(file, compressed=False, xy=xy, frames=frames, ids=np.array(list(places)), keys=keys)


def with_kept(file: Path, saved: dict[str, list[Place]], meta: VideoMeta) -> dict[str, Place]:
    """For each point, the saved label or cached track position that is nearest in time to the frames in use."""
    known = {name: [place for place in places if place.visible] for name, places in saved.items()}
    with contextlib.suppress(ArtifactError, KeyError):  # nothing was kept
        kept = atomic.load_npz(file)
        frames, xy = kept["frames"], kept["xy"]
        for n, (name, key) in enumerate(zip(kept["ids"].tolist(), kept["keys"].tolist(), strict=True)):
            if name in saved and _key(saved[name]) == key:
                known[name] += [
                    Place(int(frames[t]), *xy[t, n].tolist()) for t in np.flatnonzero(np.isfinite(xy[:, n, 0]))
                ]
    return {
        name: min(places, key=lambda place: (abs(_target(place.t, meta) - place.t), place.t))
        for name, places in known.items()
    }


def carried(entry: Entry, meta: VideoMeta, known: dict[str, Place]) -> dict[str, Place]:
    """Follow places of the source to the nearest frame in use, with ``draft``. Those that get lost are left out."""
    from everypoint.data.video.reader import Reader

    found, ways = {}, dict[tuple[int, int], list[str]]()
    for name, place in known.items():
        target = _target(place.t, meta)
        if target == place.t:
            found[name] = place
        elif abs(target - place.t) <= FARTHEST:
            ways.setdefault((target, 1 if target > place.t else -1), []).append(name)
    for (target, direction), names in ways.items():
        queries = np.array([known[name][:3] for name in names], np.float64)
        first, last = int(min(target, *queries[:, 0])), int(max(target, *queries[:, 0]))
        options = FramesOptions(start=first, max_frames=last - first + 1, on_cut="ignore")
        with contextlib.closing(Reader(entry, options, megabytes=300)) as frames:
            size = frames.meta.size
            asked = geometry.queries_to_index((queries - (first, 0, 0)).astype(np.float32), meta.original_size, size)
            for arrived, rows in Draft(frames, DraftOptions()).sweep(asked, direction):  # type: ignore[arg-type]
                if arrived.t == target - first:
                    xy = geometry.tracks_to_original(arrived.xy, size, meta.original_size).tolist()
                    found |= {names[row]: Place(target, *xy[k]) for k, row in enumerate(rows) if arrived.visible[k]}
    return found


def _target(t: int, meta: VideoMeta) -> int:
    """The frame in use that is nearest to a frame of the source."""
    return meta.start + meta.stride * min(max(round((t - meta.start) / meta.stride), 0), meta.frames - 1)


def _key(places: Sequence[Place]) -> str:
    """A cache key of places that does not depend on their order, or on the rounding to float32 when they are saved."""
    return key_of(sorted(Place(t, float(np.float32(x)), float(np.float32(y)), seen) for t, x, y, seen, _ in places))
