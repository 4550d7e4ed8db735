"""Write tracks in the format of another program, and choose which.

``tracks`` are raster coordinates with y downward. Nuke puts the origin in the lower left corner of the frame. Blender
does too, and also divides by width and height. In both, pixel centres lie at 0.5, as in raster coordinates.

Frames are numbered as in the source video: frame t of the tracks is its frame ``start + t * stride``, counted from
``first``. Where the frame rate of a video varies, they are those of a program that plays it evenly.
"""

from __future__ import annotations

import functools
import logging
import os
import re
import unicodedata
from collections.abc import Callable, Iterable
from pathlib import Path
from typing import NamedTuple

import numpy as np

from everypoint.applications.exports.after_effects import position as after_effects
from everypoint.applications.exports.blender import markers_of as blender
from everypoint.applications.exports.crop import warn_of_crop
from everypoint.applications.exports.nuke import tracker
from everypoint.applications.exports.poses import save_deeplabcut, save_napari, save_sleap
from everypoint.base.artifacts import atomic
from everypoint.base.artifacts.folder import FolderWriter, manifest_hashes, published_files
from everypoint.base.artifacts.rates import advice, steady
from everypoint.base.artifacts.stored_tracks import Tracks, save_tracks_csv
from everypoint.base.host import system
from everypoint.config.applications.exports import DERIVED, FORMATS, LIMIT
from everypoint.errors import InputError, nearest

LONGEST_NAME = 80

log = logging.getLogger(__name__)


class Written(NamedTuple):
    """Counts of an export: tracks written, tracks before the choice, and those that are never visible."""

    count: int
    total: int
    unseen: int


# ---------------------------------------------------------------------------------------------- pure functions


def nuke(tracks: Tracks, column: int, first: int = 1) -> str:
    """One track as Nuke's ASCII format: a line ``frame,x,y`` per visible frame, in pixels, y upward."""
    height = tracks.frame_size[0]
    numbers, visible = first + tracks.source_frames, tracks.seen[:, column]
    rows = zip(numbers[visible].tolist(), *tracks.xy[visible, column].T.tolist(), strict=True)
    return "".join(f"{frame},{x:.4f},{height - y:.4f}\n" for frame, x, y in rows)


def save_tapvid(path: str | os.PathLike[str], tracks: Tracks) -> None:
    """Write arrays as in TAP-Vid: ``points`` float32 [N, T, 2], (x, y) divided by (W, H), and ``occluded`` bool [N, T].

    ``query_points`` [N, 3] are (t, y, x) in pixels, as TAP-Vid's evaluation expects them. ``source_frames`` [T] is
    added if the frames are not the first T of the video.
    """
    height, width = tracks.frame_size
    points = tracks.xy.astype(np.float64) / (width, height)
    frames = tracks.source_frames
    atomic.save_npz(
        path,
        points=np.ascontiguousarray(points.swapaxes(0, 1), np.float32),
        occluded=np.ascontiguousarray(~tracks.visible.T),
        query_points=np.ascontiguousarray(tracks.queries[:, [0, 2, 1]], np.float32),
        query_ids=np.asarray(tracks.query_ids, np.str_),
        frame_size=np.array(tracks.frame_size, np.int64),
        **({"source_frames": frames} if frames[-1] >= len(frames) else {}),
    )


def file_names(ids: Iterable[str]) -> list[str]:
    """One file name per track, without suffix: plain ASCII, and unique without regard to case."""
    taken: set[str] = set()
    names = []
    for each in ids:
        plain = unicodedata.normalize("NFKD", str(each)).encode("ascii", "ignore").decode()
        base = "track-" + (re.sub(r"[^A-Za-z0-9_-]+", "_", plain)[:LONGEST_NAME] or "_")
        name, number = base, 2
        while name.lower() in taken:
            name, number = f"{base}-{number}", number + 1
        taken.add(name.lower())
        names.append(name)
    return names


# ------------------------------------------------------------------------------------------------- which tracks


def chosen(tracks: Tracks, ids: Iterable[str] = ()) -> Tracks:
    """The tracks with these query ids, in this order, or all tracks without ``ids``. Raises :class:`InputError`."""
    wanted = list(ids)
    if not wanted:
        return tracks
    columns = {str(name): column for column, name in enumerate(tracks.query_ids)}
    missing = [name for name in wanted if name not in columns]
    if missing:
        known = ", ".join(list(columns)[:8])
        raise InputError(f"there is no track {missing[0]!r}", f"the first of the {len(columns)} tracks are {known}")
    return tracks.select(np.array([columns[name] for name in wanted]))


def _sample(tracks: Tracks, limit: int) -> tuple[Tracks, int]:
    """At most ``limit`` of the tracks that are visible somewhere, and the number of those that never are."""
    columns = np.flatnonzero(tracks.seen.any(axis=0))
    unseen = tracks.xy.shape[1] - len(columns)
    if len(columns) > limit:
        columns = columns[np.linspace(0, len(columns) - 1, limit).round().astype(int)]
    return tracks.select(columns), unseen


# ------------------------------------------------------------------------------------------------------ writing


PER_TRACK = {"nuke": nuke, "after-effects": after_effects}
WHOLE: dict[str, Callable[[Path, Tracks], None]] = {  # all tracks in one file
    "napari": save_napari,
    "deeplabcut": save_deeplabcut,
    "sleap": save_sleap,
    "tapvid": save_tapvid,
    "csv": save_tracks_csv,
}


def write(
    tracks: Tracks,
    out: str | os.PathLike[str],
    kind: str,
    *,
    first: int | None = None,
    limit: int = LIMIT,
    scorer: str | None = None,
) -> Written:
    """Write ``tracks`` to ``out`` in a format of :data:`FORMATS`: a folder with one file per track, or one file.

    Args:
        tracks: the tracks to export.
        out: the file or folder to write.
        kind: a name of :data:`FORMATS`.
        first: number of the source's first frame; None: the default of the format.
        limit: most tracks in formats for compositors. If there are more, evenly spaced ones are chosen.
        scorer: the name of a network in a project of DeepLabCut.

    Raises :class:`InputError` for an unknown format, if no track is visible, or if ``out`` is a folder with other
    files.
    """
    if kind not in FORMATS:
        raise InputError(f"there is no format {kind!r}", cure=nearest(kind, [*FORMATS, *DERIVED]))
    out, known, total = Path(out), FORMATS[kind], tracks.xy.shape[1]
    if kind in ("nuke", "nuke-tracker", "after-effects", "napari"):
        warn_of_crop(tracks.meta, tracks.frame_size)
    if known.first is None:
        save_deeplabcut(out, tracks, scorer) if scorer and kind == "deeplabcut" else WHOLE[kind](out, tracks)
        return Written(total, total, 0)
    if kind != "blender" and (times := tracks.meta.get("times")):
        tracks = steady(tracks) if known.per_track else tracks
        if "timed_by" not in tracks.meta:
            log.warning("%s: %s", tracks.meta.get("video", out.name), advice(times))
    tracks, unseen = _sample(tracks, limit)
    if not len(tracks.query_ids):
        raise InputError(f"there is nothing to export to {out}", "no track is visible in any frame")
    number = known.first if first is None else first
    if known.per_track:
        _write_folder(tracks, out, kind, number)
    else:
        atomic.write_text(out, (blender if kind == "blender" else tracker)(tracks, number))
    return Written(len(tracks.query_ids), total, unseen)


def _write_folder(tracks: Tracks, out: Path, kind: str, first: int) -> None:
    """Write a folder with one file per track. It appears only when it is complete."""
    check_replaceable(out)
    folder = FolderWriter(out, {"format": kind})
    folder.items.clear()  # what a killed export has left may be of other tracks
    for column, name in enumerate(file_names(tracks.query_ids)):
        write_track = functools.partial(atomic.write_text, text=PER_TRACK[kind](tracks, column, first))
        folder.add(name + FORMATS[kind].suffix, write_track, resumable=False)
    folder.publish()


def check_replaceable(folder: Path) -> None:
    """Raise :class:`InputError` if a folder contains other files than an earlier export, as they would be deleted."""
    if not folder.exists():
        return
    cure = "choose a new folder"
    if not folder.is_dir():
        raise InputError(f"{folder} is a file", "this format needs a folder, with one file per track", cure)
    files = [path.relative_to(folder) for path in published_files(folder)]
    exported = {*files, *(parent for file in files for parent in file.parents)}
    for inner in sorted(path for path in {Path(), *exported} if (folder / path).is_dir()):
        for name in sorted(os.listdir(folder / inner)):
            if inner / name not in exported and not system.is_litter(name):
                other = (inner / name).as_posix()
                why = f"its {other} has been edited" if other in manifest_hashes(folder) else f"it contains {other}"
                raise InputError(f"{folder} is not empty", why, cure)
