"""Reads the recordings of ``everypoint live``: joins their files, and interpolates the frames that were skipped.

The files store only what the tracker has seen. The functions work on the arrays of ``tracks.npz``, by name, with
``meta`` already parsed.
"""

import os
import re
from collections.abc import Sequence
from pathlib import Path
from typing import Any

import numpy as np

from everypoint.base.artifacts.memory import free_memory
from everypoint.errors import InputError, ResourceError, shown

PART_NAME = re.compile(r"tracks-([0-9]{4,})(?:-([0-9]{4,}))?\.npz")  # a whole file, or a segment of an unfinished one
BYTES_PER_POSITION = 17

Arrays = dict[str, Any]


def part_files(folder: str | os.PathLike[str]) -> list[Path]:
    """The files of a recording in their order; none if this is not the folder of one.

    Where a crash has prevented a file, its segments take its place.
    """
    matches = filter(None, (PART_NAME.fullmatch(path.name) for path in Path(folder).glob("tracks-*.npz")))
    names = {(int(match[1]), int(match[2] or 0)): match[0] for match in matches}
    return [
        Path(folder, names[file, segment]) for file, segment in sorted(names) if not segment or (file, 0) not in names
    ]


def join_parts(parts: Sequence[Arrays], folder: Path) -> Arrays:
    """One recording from its files, in pixels of the first. Frames that lie between two files have no points."""
    first = parts[0]
    if len(parts) == 1:
        return first
    rows = [part["meta"]["start"] - first["meta"]["start"] + np.arange(len(part["tracks"])) for part in parts]
    if (np.diff(np.concatenate(rows)) <= 0).any():
        raise InputError(f"{shown(folder)} is not one recording", "its files overlap", "open them one at a time")
    ids = dict.fromkeys(str(name) for part in parts for name in part["query_ids"])
    column_of, shape = {name: n for n, name in enumerate(ids)}, (int(rows[-1][-1]) + 1, len(ids))
    if shape[0] * shape[1] * BYTES_PER_POSITION > free_memory() / 2:
        why = f"it has {shape[1]:,} points in {shape[0]:,} frames"
        raise ResourceError(f"{shown(folder)} does not fit in memory", why, "open its .npz files one at a time")
    xy, queries = np.full((*shape, 2), np.nan, np.float32), np.zeros((len(ids), 3), np.float32)
    visible, confidence = np.zeros(shape, bool), np.zeros(shape, np.float32)
    for part, frames in zip(parts[::-1], rows[::-1], strict=True):  # so that each point keeps its earliest query
        columns = [column_of[name] for name in part["query_ids"]]
        cells, scale = np.ix_(frames, columns), (first["frame_size"] / part["frame_size"])[::-1]
        xy[cells], visible[cells], confidence[cells] = part["tracks"] * scale, part["visibility"], part["confidence"]
        queries[columns] = part["queries"] * (1, *scale) + (frames[0], 0, 0)
    arrays = {"tracks": xy, "visibility": visible, "confidence": confidence, "queries": queries}
    return first | arrays | {"query_ids": np.array(list(ids)), "meta": _joined_meta(parts, rows)}


def _joined_meta(parts: Sequence[Arrays], rows: Sequence[np.ndarray]) -> dict[str, Any]:
    meta = parts[0]["meta"] | {"skipped_frames": [t for part in parts for t in part["meta"]["skipped_frames"]]}
    stored = np.concatenate(rows)
    cuts = [frames[t] for part, frames in zip(parts, rows, strict=True) for t in part["meta"].get("cuts", ())]
    after_gaps = stored[1:][np.diff(stored) > 1]
    meta["cuts"] = sorted(map(int, {*cuts, *after_gaps}))
    seconds = np.concatenate([part["meta"]["start_time"] - meta["start_time"] + _times(part) for part in parts])
    times = np.interp(np.arange(stored[-1] + 1), stored, seconds)
    if "times" in meta or are_uneven(times, float(parts[0]["fps"])):
        meta["times"] = times.tolist()
    return meta


def are_uneven(times: np.ndarray, fps: float) -> bool:
    """Whether seconds from 0 differ from those of a constant rate by more than a millisecond."""
    return bool(np.abs(times - np.arange(len(times)) / fps).max() > 0.001)


def _times(arrays: Arrays) -> np.ndarray:
    return np.asarray(arrays["meta"].get("times") or np.arange(len(arrays["tracks"])) / arrays["fps"])


def fill_skipped(arrays: Arrays) -> None:
    """Interpolate, in place, each position that is missing between two tracked ones, but not across a cut.

    The point is visible there if it is visible on both sides, and has the lower of the two confidences.
    """
    times = _times(arrays)
    shots = np.searchsorted(arrays["meta"].get("cuts", []), np.arange(len(times)), side="right")
    by_point = (arrays[name].swapaxes(0, 1) for name in ("tracks", "visibility", "confidence"))
    for xy, visible, confidence in zip(*by_point, strict=True):
        known = np.flatnonzero(np.isfinite(xy[:, 0]))
        if len(known) < 2:
            continue
        missing = known[0] + np.flatnonzero(np.isnan(xy[known[0] : known[-1], 0]))
        gaps = np.searchsorted(known, missing) - 1
        is_one_shot = np.diff(shots[known]) == 0
        is_visible = is_one_shot & visible[known[:-1]] & visible[known[1:]]
        missing, gaps = missing[is_one_shot[gaps]], gaps[is_one_shot[gaps]]
        slope, curvature = _parabolas(times[known], xy[known], is_visible)
        before, after, t = known[gaps], known[gaps + 1], times[missing, None]
        mean_velocity = slope[gaps] + (t - times[after, None]) * curvature[gaps]
        xy[missing] = xy[before] + (t - times[before, None]) * mean_velocity
        visible[missing], confidence[missing] = is_visible[gaps], np.minimum(confidence[before], confidence[after])


def _parabolas(times: np.ndarray, xy: np.ndarray, is_visible: np.ndarray) -> tuple[np.ndarray, np.ndarray]:
    """The first and second divided differences [K - 1, 2] for Newton's interpolation between K positions.

    Straight lines would give no acceleration inside a gap. A parabola needs a third position, before or after the gap.
    Taking the flatter of the two (ENO interpolation) avoids overshooting beside a bounce.
    """
    durations = np.maximum(np.diff(times), 1e-6)[:, None]
    slope = np.diff(xy, axis=0) / durations
    curvature = np.diff(slope, axis=0) / (durations[:-1] + durations[1:])
    curvature[~(is_visible[:-1] & is_visible[1:])] = np.inf
    curvature = np.pad(curvature, ((1, 1), (0, 0)), constant_values=np.inf)
    flatter = np.where(np.abs(curvature[:-1]) < np.abs(curvature[1:]), curvature[:-1], curvature[1:])
    return slope, np.where(np.isfinite(flatter), flatter, 0)
