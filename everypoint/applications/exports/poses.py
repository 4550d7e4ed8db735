"""Tracks for programs that analyse motion: napari, DeepLabCut and SLEAP.

All three count the frames of the source video from 0, and place the first pixel's centre at (0, 0).
"""

from __future__ import annotations

import io
import itertools
import json
import os
from typing import Any

import numpy as np

from everypoint import geometry
from everypoint.base.artifacts import atomic
from everypoint.base.artifacts.stored_tracks import Tracks, csv_cell
from everypoint.errors import InputError, require

SCORER = "everypoint"
LARGEST_HEADER = 64_000  # bytes of an attribute in an HDF5 file


def save_napari(path: str | os.PathLike[str], tracks: Tracks) -> None:
    """Write the table of a tracks layer: a row (track, t, y, x) per visible frame. Tracks are numbered from 0."""
    xy, frames = geometry.raster_to_index(tracks.xy), tracks.source_frames
    parts = ["track,t,y,x\n"]
    for column in range(len(tracks.query_ids)):
        rows = np.flatnonzero(tracks.seen[:, column])
        positions = zip(frames[rows].tolist(), xy[rows, column].tolist(), strict=True)
        parts += [f"{column},{t},{y:.3f},{x:.3f}\n" for t, (x, y) in positions]
    atomic.write_text(path, "".join(parts))


def save_deeplabcut(path: str | os.PathLike[str], tracks: Tracks, scorer: str = SCORER) -> None:
    """Write a CSV file or an ``.h5`` as DeepLabCut does after the analysis of a video. Each track is a body part.

    There is a row for every frame of the source up to the last one in use, because DeepLabCut numbers frames by rows.
    The likelihood is the confidence, and 0 where a point is hidden or its frame is not in use.
    """
    tracks, animals, names = _individuals(tracks)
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
    with atomic.atomic_path(path) as temporary:
        table.to_hdf(temporary, key="df_with_missing", mode="w")


# ------------------------------------------------------------------------------------------------------ SLEAP

FRAME = [("frame_id", "u8"), ("video", "u4"), ("frame_idx", "u8"), ("instance_id_start", "u8")]
FRAME += [("instance_id_end", "u8")]
INSTANCE = [("instance_id", "i8"), ("instance_type", "u1"), ("frame_id", "u8"), ("skeleton", "u4"), ("track", "i4")]
INSTANCE += [("from_predicted", "i8"), ("score", "f4"), ("point_id_start", "u8"), ("point_id_end", "u8")]
INSTANCE += [("tracking_score", "f4")]
POINT = [("x", "f8"), ("y", "f8"), ("visible", "?"), ("complete", "?")]
PREDICTED = 1  # the type of an instance that no person has placed


def save_sleap(path: str | os.PathLike[str], tracks: Tracks) -> None:
    """Write predictions of SLEAP, an HDF5 file of its format 1.2.

    Groups with equal parts are SLEAP's tracks, each with an instance of one skeleton. Otherwise each track is a node.

    Raises :class:`everypoint.errors.MissingPackageError` without the package h5py, and :class:`InputError` for more
    tracks than a skeleton can hold.
    """
    h5py = require("h5py", "a file for SLEAP")
    full, animals, parts = _individuals(tracks)
    own = [part for _, part in tracks.body_parts]
    groups = list(dict.fromkeys(animals or (group for group, _ in tracks.body_parts)))
    if not animals and len(groups) > 1:  # their ids tell these groups apart
        own = parts = [str(name) for name in tracks.query_ids]
    nodes = {name: number for number, name in enumerate(dict.fromkeys(parts))}
    edges = dict.fromkeys((nodes[own[a]], nodes[own[b]]) for a, b in tracks.lines.tolist() if own[a] != own[b])
    individuals = groups if animals or (len(groups) == 1 and groups[0]) else [SCORER]
    header = json.dumps(_skeleton(list(nodes), list(edges)))
    if len(header) > LARGEST_HEADER:
        raise InputError(f"SLEAP cannot store {len(tracks.query_ids)} tracks", cure="choose about a thousand at most")
    video = f"{tracks.meta.get('video', 'video')}.mp4"  # SLEAP looks beside the file, and asks if it has another name
    texts = {
        "videos_json": [json.dumps({"filename": video, "backend": {"filename": video}})],
        "tracks_json": [json.dumps([0, name]) for name in individuals],
        "suggestions_json": [],
    }
    with atomic.atomic_path(path) as temporary, h5py.File(temporary, "w") as file:
        metadata = file.create_group("metadata")
        metadata.attrs["format_id"] = 1.2
        metadata.attrs["json"] = np.bytes_(header)
        for name, values in texts.items():
            file.create_dataset(name, data=np.array(values, object), dtype=h5py.special_dtype(vlen=bytes))
        for name, rows in _sleap_tables(full, len(individuals)).items():
            file.create_dataset(name, data=rows)


def _skeleton(names: list[str], edges: list[tuple[int, int]]) -> dict[str, Any]:
    """SLEAP's description of a skeleton. The first edge names its type, a bone, and the others refer to that."""
    graph = {"name": SCORER, "num_edges_inserted": len(edges)}
    bone = {"py/reduce": [{"py/type": "sleap.skeleton.EdgeType"}, {"py/tuple": [1]}]}
    links = [
        {"edge_insert_idx": k, "key": 0, "source": a, "target": b, "type": {"py/id": 1} if k else bone}
        for k, (a, b) in enumerate(edges)
    ]
    skeleton = {"directed": True, "graph": graph, "links": links, "multigraph": True}
    return {
        "version": "2.0.0",
        "skeletons": [skeleton | {"nodes": [{"id": number} for number in range(len(names))]}],
        "nodes": [{"name": name, "weight": 1.0} for name in names],
        **{name: [] for name in ("videos", "tracks", "suggestions")},
        "negative_anchors": {},
        "provenance": {},
    }


def _sleap_tables(tracks: Tracks, individuals: int) -> dict[str, np.ndarray]:
    """One instance per frame and individual, whose tracks follow each other; hidden points have no position."""
    count, points = tracks.visible.shape
    number, each, nodes = np.arange(count), np.arange(count * individuals), points // individuals
    frames, instances = np.zeros(count, FRAME), np.zeros(len(each), INSTANCE)
    frames["frame_id"], frames["frame_idx"] = number, tracks.source_frames
    frames["instance_id_start"], frames["instance_id_end"] = individuals * number, individuals * (number + 1)
    instances["instance_id"], (instances["frame_id"], instances["track"]) = each, np.divmod(each, individuals)
    instances["instance_type"], instances["from_predicted"] = PREDICTED, -1
    instances["point_id_start"], instances["point_id_end"] = nodes * each, nodes * (each + 1)
    scores = np.where(tracks.seen, tracks.confidence, 0)
    instances["score"] = scores.reshape(len(each), nodes).mean(axis=1)
    found = np.zeros(count * points, [*POINT, ("score", "f8")])
    xy = np.where(tracks.seen[..., None], geometry.raster_to_index(tracks.xy), np.nan)
    found["x"], found["y"] = xy.reshape(-1, 2).T
    found["visible"], found["score"] = tracks.seen.ravel(), scores.ravel()
    return {"frames": frames, "instances": instances, "points": np.zeros(0, POINT), "pred_points": found}
