"""Read the predictions for ``everypoint evaluate``, whatever program wrote them, and pair them with the queries."""

import contextlib
import itertools
from collections.abc import Iterator
from dataclasses import dataclass, replace
from pathlib import Path
from typing import Literal

import numpy as np

from everypoint.base.artifacts.external.containers import load_arrays
from everypoint.base.artifacts.external.tracks import ExternalTracks, is_own_file, tracks_in
from everypoint.base.artifacts.stored_tracks import Tracks, load_tracks
from everypoint.errors import InputError, shown
from everypoint.evaluate.protocol import rows_by_query
from everypoint.evaluate.query_check import MIN_GAIN, Targets, check_tracks, check_visibility, median_miss
from everypoint.evaluate.sampling import SampledQueries
from everypoint.geometry import index_to_raster

WRONG_QUERIES = "check --query-mode and --stride, or track the points that `everypoint queries` writes"


@dataclass(frozen=True)
class Layout:
    """What the user states about a file; see the options of ``everypoint evaluate``."""

    order: Literal["auto", "tn", "nt"] = "auto"
    size: tuple[int, int] | None = None
    columns: Literal["xy", "yx"] = "xy"
    threshold: float | None = None
    check: bool = True


def load_prediction(
    path: Path, sampled: SampledQueries, layout: Layout, *, joints: bool = False
) -> tuple[Tracks, dict[str, str]]:
    """Read a ``tracks.npz`` of everypoint, or anything that :mod:`everypoint.base.artifacts.external` reads.

    ``sampled`` are the benchmark's queries, divided by (W, H). BADJA's ``joints`` may be occluded in their query frame.
    Returns the tracks, and notes by topic on the assumptions that affect their scores.
    Raises :class:`InputError` with the likely cause if the tracks do not belong to these queries.
    """
    if not path.exists():
        raise InputError(f"{shown(path)} does not exist", cure="use a file with tracks")
    arrays = load_arrays(path)
    if is_own_file(arrays):
        return _own_tracks(path, sampled.gt_occluded.shape[1], layout.size), {}
    found = tracks_in(arrays, shown(path))
    found = replace(found, xy=found.xy[..., ::-1]) if layout.columns == "yx" else found
    size = layout.size or found.frame_size
    if size is None:
        raise InputError(
            f"{found.source} does not contain the frame size of its coordinates",
            cure="add --size HxW: 256x256 for TAP-Vid's official track, 1x1 for normalised coordinates",
        )
    targets = Targets(sampled.frames, sampled.query_points[:, [2, 1]], sampled.gt_tracks.swapaxes(0, 1))
    rows = np.arange(len(sampled.ids)) if found.queries is None else _rows(found.source, found.queries, size, sampled)
    found = _frames_first(found, rows, size, targets, layout.order)
    xy, visible = found.xy[:, rows], found.visible(layout.threshold)[:, rows]
    notes = _visibility_note(found, layout.threshold)
    if not layout.check:
        notes["checks"] = "skipped"
    elif len(rows):
        if check_tracks(found.source, xy, size, targets):
            xy = index_to_raster(xy)
            notes["coordinates"] = "half a pixel was added, since the file has the first pixel's centre at 0"
        if not joints:
            check_visibility(found.source, visible, targets)
    queries = np.column_stack([targets.frames, targets.positions * size[::-1]])
    return Tracks(xy, visible, visible.astype(np.float32), queries, sampled.ids, size, fps=1.0), notes


def tracked_frames(path: Path) -> range | None:
    """The frames of the video that a ``tracks.npz`` of everypoint covers; None for any other file."""
    if not (path.exists() and is_own_file(load_arrays(path))):
        return None
    tracks = load_tracks(path)
    start, stride = int(tracks.meta.get("start", 0)), int(tracks.meta.get("stride", 1))
    return range(start, start + stride * len(tracks.xy), stride)


def _own_tracks(path: Path, frames: int, size: tuple[int, int] | None) -> Tracks:
    tracks = load_tracks(path)
    if size is not None and size != tracks.frame_size:
        height, width = tracks.frame_size
        raise InputError(f"{path} belongs to frames of {height}x{width}", cure="omit --size")
    if len(tracks.xy) != frames:
        what = f"{path}: tracks have shape {tracks.xy.shape}, the ground truth has {frames} frames"
        raise InputError(what, cure="use annotations of all frames of the video")
    return tracks


def _visibility_note(found: ExternalTracks, threshold: float | None) -> dict[str, str]:
    if found.visibility is None:
        return {"visibility": "none given: every point counts as visible, which lowers AJ and OA"}
    if found.visibility.threshold is None:
        return {}
    used = found.visibility.threshold if threshold is None else threshold
    return {"visibility": f"probability above {used:g}, from {' and '.join(found.visibility.arrays)}"}


def _rows(source: str, queries: np.ndarray, size: tuple[int, int], sampled: SampledQueries) -> np.ndarray:
    """The row of each of the benchmark's queries among the ``queries`` of a file, int [M].

    Their columns and scale do not matter, because the tracks are tested against the benchmark's own queries later.
    """
    for candidate in _query_readings(queries, size, sampled):
        with contextlib.suppress(InputError):
            return rows_by_query(candidate, size, sampled)
    try:
        return rows_by_query(queries, size, sampled)
    except InputError as error:
        why = ", but ".join(filter(None, (error.what, error.why)))
        raise InputError(f"the queries in {source} are not those of the benchmark", why, WRONG_QUERIES) from None


def _query_readings(queries: np.ndarray, size: tuple[int, int], sampled: SampledQueries) -> Iterator[np.ndarray]:
    """Yield each possible interpretation of a file's queries [N, 3], as rows (t, x, y).

    Each order of the columns is tried with raster coordinates, with index coordinates, and with the points rescaled to
    the bounding box of the benchmark's queries. The last one covers an unknown frame size.
    """
    wanted = sampled.query_points[:, [2, 1]] * size[::-1]
    for t, x, y in itertools.permutations(range(3)):
        frames, xy = queries[:, t], queries[:, [x, y]]
        readings = [xy, index_to_raster(xy)]
        if len(xy) and len(wanted) and np.isfinite(xy).all():
            normalised = (xy - xy.min(axis=0)) / np.maximum(np.ptp(xy, axis=0), np.finfo(np.float32).tiny)
            readings.append(wanted.min(axis=0) + normalised * np.ptp(wanted, axis=0))
        yield from (np.column_stack([frames, reading]) for reading in readings)


def _frames_first(
    found: ExternalTracks, rows: np.ndarray, size: tuple[int, int], targets: Targets, order: str
) -> ExternalTracks:
    """The tracks as [T, N, 2]. If T equals N, the order counts in which they pass through their queries."""
    frames, points = len(targets.tracks), len(rows if found.queries is None else found.queries)
    shapes = {"tn": (frames, points, 2), "nt": (points, frames, 2)}
    shapes = shapes if order == "auto" else {order: shapes[order]}
    fitting = [found if name == "tn" else found.transposed() for name in shapes if found.xy.shape == shapes[name]]
    what = f"{found.source}: tracks have shape {found.xy.shape}"
    if not fitting:
        if points not in found.xy.shape[:2]:
            cure = WRONG_QUERIES
        else:
            cure = "check --order" if frames in found.xy.shape[:2] else "track every frame of the annotated video"
        needed = " or ".join(map(str, shapes.values()))
        raise InputError(f"{what}, but {needed} is needed", f"{points} queries over {frames} frames", cure)
    if len(fitting) == 1 or not len(rows):
        return fitting[0]
    misses = [median_miss(one.xy[:, rows], size, targets) for one in fitting]
    if MIN_GAIN * min(misses) >= max(misses):
        raise InputError(f"{what}, which fits both orders", cure="add --order tn or --order nt")
    return fitting[int(np.argmin(misses))]
