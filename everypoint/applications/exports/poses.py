"""Tracks for programs that analyse motion: napari, DeepLabCut and SLEAP.

All three count the frames of the source video from 0, and place the first pixel's centre at (0, 0). DeepLabCut and
SLEAP ignore a container's crop.
"""

from __future__ import annotations

import io
import itertools
import os
import warnings
from typing import Any

import numpy as np

from everypoint import geometry
from everypoint.applications.exports.crop import crop_of, uncropped
from everypoint.base.artifacts import atomic
from everypoint.base.artifacts.stored_tracks import Tracks, csv_cell
from everypoint.errors import InputError, require

SCORER = "everypoint"
UNCROPPED_SCORER = "everypoint_uncropped"  # tells the import that positions count from the corner of the stored frame


def save_napari(path: str | os.PathLike[str], tracks: Tracks) -> None:
    """Write the table of a tracks layer: a row (track, t, y, x) per visible frame. Tracks are numbered from 0."""
    xy, frames = geometry.raster_to_index(tracks.xy), tracks.source_frames
    parts = ["track,t,y,x\n"]
    for column in range(len(tracks.query_ids)):
        rows = np.flatnonzero(tracks.seen[:, column])
        positions = zip(frames[rows].tolist(), xy[rows, column].tolist(), strict=True)
        parts += [f"{column},{t},{y:.3f},{x:.3f}\n" for t, (x, y) in positions]
    atomic.write_text(path, "".join(parts))


def save_deeplabcut(path: str | os.PathLike[str], tracks: Tracks, scorer: str = "") -> None:
    """Write a CSV file or an ``.h5`` as DeepLabCut does after the analysis of a video. Each track is a body part.

    There is a row for every frame of the source up to the last one in use, because DeepLabCut numbers frames by rows.
    The likelihood is the confidence, and 0 where a point is hidden or its frame is not in use.
    """
    scorer = scorer or (UNCROPPED_SCORER if any(crop_of(tracks.meta)) else SCORER)
    tracks, animals, names = _individuals(uncropped(tracks))
    levels = {"scorer": [scorer] * len(names), "individuals": animals, "bodyparts": names}
    heads = [
        [level, *(csv_cell(name) for name in of for _ in range(3))]
        for level, of in levels.items()
        if of or level != "individuals"
    ]
    heads.append(["coords", *["x", "y", "likelihood"] * len(names)])
    likelihood = np.where(tracks.seen, tracks.confidence, 0)
    table = np.concatenate([geometry.raster_to_index(tracks.xy), likelihood[..., None]], axis=-1)
    numbers = tracks.source_frames.tolist()
    used = {
        t: ",".join(f"{value:.3f}" for value in row)
        for t, row in zip(numbers, table.reshape(len(table), -1), strict=True)
    }
    unknown = ",".join([",,0.000"] * len(names))  # pandas would read a first row without any number as a header
    rows = [f"{t},{used.get(t, unknown)}" for t in range(numbers[-1] + 1)]
    text = "\n".join([*map(",".join, heads), *rows, ""])
    if str(path).endswith(".h5"):
        save_hdf(path, pandas().read_csv(io.StringIO(text), header=list(range(len(heads))), index_col=0))
    else:
        atomic.write_text(path, text)


def _individuals(tracks: Tracks) -> tuple[Tracks, list[str], list[str]]:
    """Tracks with the individual and the body part of each; no individuals unless several have the same part.

    Then each individual has all parts in the same order, as readers assume. Those that it lacks are never visible.
    """
    columns = {(group or "single", part): n for n, (group, part) in enumerate(tracks.body_parts)}
    parts = list(dict.fromkeys(part for _, part in columns))
    if len(parts) == len(columns):
        return tracks, [], [part for _, part in tracks.body_parts]
    every = list(itertools.product(dict.fromkeys(animal for animal, _ in columns), parts))
    full = tracks.select(np.array([columns.get(key, 0) for key in every]))
    full.xy[:, [key not in columns for key in every]] = np.nan
    return full, [animal for animal, _ in every], [part for _, part in every]


def pandas() -> Any:
    """That package, able to read and write DeepLabCut's HDF5 files."""
    require("tables", "a file for DeepLabCut")
    return require("pandas", "a file for DeepLabCut")


def save_hdf(path: str | os.PathLike[str], table: Any) -> None:
    """Write a table of pandas so that pandas 2, which DeepLabCut has, reads it."""
    with atomic.atomic_path(path) as temporary, warnings.catch_warnings():
        warnings.filterwarnings("ignore", "serializing objects with pickle")  # which this format does with its labels
        table.to_hdf(temporary, key="df_with_missing", mode="w")


def save_sleap(path: str | os.PathLike[str], tracks: Tracks) -> None:
    """Write predictions of SLEAP. Occluded points have no position.

    Groups with equal parts are SLEAP's tracks, each with an instance of one skeleton. Otherwise each track is a node.

    Raises :class:`everypoint.errors.MissingPackageError` without the package sleap-io, and :class:`InputError` for more
    tracks than a skeleton can hold.
    """
    sleap_io = require("sleap_io", "a file for SLEAP")
    full, animals, parts = _individuals(uncropped(tracks))
    own = [part for _, part in tracks.body_parts]
    groups = list(dict.fromkeys(animals or (group for group, _ in tracks.body_parts)))
    if not animals and len(groups) > 1:  # their ids tell these groups apart
        own = parts = [str(name) for name in tracks.query_ids]
    edges = dict.fromkeys((own[a], own[b]) for a, b in tracks.lines.tolist() if own[a] != own[b])
    skeleton = sleap_io.Skeleton(list(dict.fromkeys(parts)), list(edges), name=SCORER)
    individuals = list(map(sleap_io.Track, groups if animals or (len(groups) == 1 and groups[0]) else [SCORER]))
    # SLEAP looks for the video beside the file, and asks if it has another name.
    video = sleap_io.Video(f"{tracks.meta.get('video', 'video')}.mp4", open_backend=False)
    if any(crop_of(tracks.meta)):  # the size tells the import where positions count from
        video.backend_metadata["shape"] = [int(tracks.source_frames[-1]) + 1, *full.frame_size, 3]
    shape = len(full.xy), len(individuals), -1
    xy = np.where(full.seen[..., None], geometry.raster_to_index(full.xy), np.nan).reshape(*shape, 2)
    scores = np.where(full.seen, full.confidence, 0).reshape(shape)
    frames = []
    for t, number in enumerate(tracks.source_frames.tolist()):
        instances = [
            sleap_io.PredictedInstance.from_numpy(xy[t, k], skeleton, scores[t, k], scores[t, k].mean(), individual)
            for k, individual in enumerate(individuals)
        ]
        frames.append(sleap_io.LabeledFrame(video, number, instances))
    try:
        with atomic.atomic_path(path) as temporary:
            sleap_io.save_slp(sleap_io.Labels(frames), str(temporary), verbose=False)
    except ValueError as error:  # the skeleton must fit into an attribute of 64 kB
        what = f"SLEAP cannot store {len(tracks.query_ids)} tracks"
        raise InputError(what, cure="choose about a thousand at most") from error
