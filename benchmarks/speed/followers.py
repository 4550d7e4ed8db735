"""``draft`` and the trackers that people use in its place, for peers.py.

Each function follows queries float [N, 3], (t, x, y) in raster pixels, through a folder of images, both ways in time.
Its seconds are those of the processor, from colour frames in memory to the tracks.
"""

from __future__ import annotations

import functools
import subprocess
import tempfile
import time
from collections.abc import Callable
from pathlib import Path
from typing import NamedTuple

import cv2
import numpy as np

from benchmarks.accuracy.tracking import ANNOTATIONS, CLIPS, NAMES
from benchmarks.common.runs import ROOT, there_and_back
from everypoint.base.artifacts.pickles import load_arrays_pickle
from everypoint.config.tracking.draft import DraftOptions
from everypoint.data.video.decoding.images import read_image
from everypoint.evaluate.sampling import sample_queries
from everypoint.evaluate.tapvid import SCORED_SIZE, tapvid_metrics
from everypoint.geometry import index_to_raster, queries_to_index, raster_to_index, scale_raster
from everypoint.trackers.base import TrackInputs
from everypoint.trackers.draft import open_tracker

HEADER = ["tracker", "1 point: frames per second (shown)", "100 points: frames per second (shown)", "AJ"]
NOTE = "Shown: in how many frames the points are visible. The others cost little or nothing."
FRAMES = 300
SIDE = 10  # points of the grid along each side
ALONE = (22, 27, 55, 72, 77)  # points of the grid that are also followed one at a time
BACK = 1.5  # px: Lucas-Kanade has lost a point if the way back ends farther from its start


class Found(NamedTuple):
    """Where N points are in T frames, in raster pixels."""

    xy: np.ndarray  # [T, N, 2]
    visible: np.ndarray  # bool [T, N]
    seconds: float


Follow = Callable[[Path, np.ndarray], Found]


@functools.lru_cache(1)
def read(folder: Path) -> np.ndarray:
    """All images of a folder, uint8 [T, H, W, 3] RGB."""
    return np.stack([read_image(path)[..., :3] for path in sorted(folder.iterdir())])


def draft(folder: Path, queries: np.ndarray) -> Found:
    """The preset ``draft``."""
    frames = read(folder)
    size = frames.shape[1:3]
    began = time.process_time()
    found = open_tracker(DraftOptions.model_validate({}), TrackInputs(frames))(queries_to_index(queries, size, size))
    return Found(index_to_raster(found.tracks), found.visible, time.process_time() - began)


def lucas_kanade(folder: Path, queries: np.ndarray) -> Found:
    """OpenCV's, from frame to frame. Points that the way back misses are lost for good."""
    return lucas_kanade_in(read(folder), queries)


def lucas_kanade_in(frames: np.ndarray, queries: np.ndarray) -> Found:
    """The same in frames uint8 [T, H, W, 3]."""
    began = time.process_time()
    grey = [cv2.cvtColor(frame, cv2.COLOR_RGB2GRAY) for frame in frames]
    step = functools.partial(cv2.calcOpticalFlowPyrLK, nextPts=None, winSize=(21, 21), maxLevel=4)
    times, last = queries[:, 0].astype(int), len(frames) - 1
    xy = np.repeat(raster_to_index(queries[None, :, 1:]), len(frames), axis=0).astype(np.float32)
    visible = np.arange(len(frames))[:, None] == times
    for direction, numbers in ((1, range(last)), (-1, range(last, 0, -1))):
        for t in numbers:
            rows = np.flatnonzero(visible[t] & ((t - times) * direction >= 0))
            if not len(rows):
                continue
            there, arrived, _ = step(grey[t], grey[t + direction], xy[t, rows])
            back, returned, _ = step(grey[t + direction], grey[t], there)
            near = np.linalg.norm(back - xy[t, rows], axis=1) < BACK
            xy[t + direction, rows] = there
            visible[t + direction, rows] = near & np.hstack([arrived, returned]).all(axis=1)
    return Found(index_to_raster(xy), visible, time.process_time() - began)


def blender(python: str, match: str, folder: Path, queries: np.ndarray) -> Found:
    """Blender's, in a Python that has the package bpy; see blender.py."""
    height, width = read(folder).shape[1:3]
    with tempfile.TemporaryDirectory() as work:
        asked, result = Path(work) / "queries.npy", Path(work) / "result.npz"
        np.save(asked, queries / [1, width, height])
        command = [python, str(ROOT / "benchmarks" / "speed/blender.py"), str(folder), str(asked), str(result), match]
        subprocess.run(command, check=True, stdout=subprocess.DEVNULL)
        with np.load(result) as found:
            xy = found["xy"] * [width, height]
            return Found(xy, np.isfinite(xy).all(axis=-1), float(found["seconds"]))


def speed(follow: Follow) -> list[str]:
    """Frames per second for single points and for a grid of them, each with the share of frames that shows them."""
    with tempfile.TemporaryDirectory() as work:
        for t, path in enumerate(there_and_back(FRAMES)):
            (Path(work) / f"{t:05}.jpg").symlink_to(path.resolve())
        height, width = read(Path(work)).shape[1:3]
        middles = (np.arange(SIDE) + 0.5) / SIDE
        grid = np.array([(FRAMES // 2, x * width, y * height) for y in middles for x in middles])
        cells = []
        for calls in ([grid[[row]] for row in ALONE], [grid]):
            found = [follow(Path(work), queries) for queries in calls]
            rate = FRAMES * len(calls) / sum(one.seconds for one in found)
            cells.append(f"{rate:.0f} ({100 * np.mean([one.visible.mean() for one in found]):.0f} %)")
    return cells


def accuracy(follow: Follow) -> float:
    """AJ in %, mean of the annotated clips, as in tracking.py."""
    annotated, scores = load_arrays_pickle(ANNOTATIONS), []
    for name in NAMES:
        folder = CLIPS / name / "color"
        size = read(folder).shape[1:3]
        points, occluded = (np.asarray(annotated[name][key]) for key in ("points", "occluded"))
        asked = sample_queries(points.astype(float), occluded.astype(bool), "strided")
        t, y, x = asked.query_points.T
        found = follow(folder, np.column_stack([t, x * size[1], y * size[0]]))
        truth, xy = scale_raster(asked.gt_tracks, (1, 1), SCORED_SIZE), scale_raster(found.xy, size, SCORED_SIZE)
        hidden = ~found.visible.T
        result = tapvid_metrics(asked.query_points, truth, asked.gt_occluded, xy.transpose(1, 0, 2), hidden, "strided")
        scores.append(100 * float(result["average_jaccard"]))
    return float(np.mean(scores))


def row(name: str, follow: Follow) -> list[str]:
    """The line of the table for one tracker; see :data:`HEADER`."""
    return [name, *speed(follow), f"{accuracy(follow):.1f}"]
