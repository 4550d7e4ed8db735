"""CroHD (HT21): heads in crowds, as tracks of the centres of their boxes, in clips of 1,000 frames.

``ROOT/HT21/train/HT21-01/img1/%06d.jpg`` (numbered from 1) and ``gt/gt.txt`` with rows
``frame,id,left,top,width,height,conf,class,visibility``.
"""

from __future__ import annotations

import logging
from collections.abc import Iterator
from functools import partial
from pathlib import Path

import numpy as np

from everypoint.data.video.decoding.images import read_image, to_rgb8
from everypoint.errors import InputError
from everypoint.pipeline.pips_training.clip import Sequence
from everypoint.pipeline.pips_training.data.sampling import Trajectories

LENGTH, LEAST = 1000, 128  # frames per clip, at most and at least
BORDER = 32.0  # pixels; heads closer to the frame's border do not count
LEAST_PATH = 150.0  # pixels; shorter paths are dropped
COLUMNS = 9

log = logging.getLogger(__name__)


def sequences(
    root: str | Path, corrected: bool = False, *, length: int = LENGTH, least: int = LEAST
) -> Iterator[Sequence]:
    """Clips of all annotated videos, as in the published test of PIPs++.

    Clips start every ``length // 2`` frames and have ``length`` frames, or at least ``least`` at the end of a video.
    Heads within 32 pixels of the border are neither visible nor valid. A clip contains the heads that are visible and
    valid in its first two frames and whose path is longer than 150 pixels. A hidden head keeps its last position.

    The published reader counts hidden heads at that repeated position. If a head has no row, it also adds the distance
    to (0, 0) and back to the path. With ``corrected``, hidden heads do not count, annotated positions are not replaced,
    and only steps between neighbouring rows add to the path.

    Raises:
        InputError: there is no video, or its annotations cannot be read.
    """
    for folder in video_folders(root):
        heads = read_heads(folder / "gt" / "gt.txt")
        size = _frame(folder, 0, 0).shape[:2]
        count = len(heads.xy)
        for start in range(0, count, max(length // 2, 1)):
            frames = slice(start, min(start + length, count))
            if frames.stop - start < least:
                continue
            part = Trajectories(*(array[frames] for array in heads))
            trajs, visibs, valids = _tracks(part, size, corrected)
            name = f"{folder.name}_{start:06d}"
            if not trajs.shape[1]:
                log.warning("%s: no head moves enough, skipping this clip", name)
                continue
            yield Sequence(name, partial(_frame, folder, start), size, trajs, visibs, valids)


def video_folders(root: str | Path) -> list[Path]:
    """Folders of the annotated videos, sorted by name. ``root`` is HT21 or the folder that contains it."""
    for base in (Path(root) / "HT21", Path(root)):
        found = sorted(path.parent.parent for path in base.glob("train/*/gt/gt.txt"))
        if found:
            return found
    raise InputError(
        f"{root} contains no video of HT21", "there is no HT21/train/*/gt/gt.txt", "name the folder that contains HT21"
    )


def read_heads(path: Path) -> Trajectories:
    """The centres of the heads in ``gt.txt``. The last row's frame number is the length of the video.

    A head is ``known`` where it has a row, and at (0, 0) elsewhere.
    """
    try:
        rows = np.loadtxt(path, delimiter=",", ndmin=2, dtype=np.float64)
    except (OSError, ValueError) as error:
        raise InputError(f"{path} cannot be read", str(error), "download it again") from error
    if not len(rows) or rows.shape[1] < COLUMNS or rows[:, :2].min() < 1 or rows[:, 0].max() > rows[-1, 0]:
        raise InputError(
            f"{path} cannot be used", f"its rows are not {COLUMNS} numbers ordered by frame", "download it again"
        )
    frame, number = rows[:, 0].astype(np.int64) - 1, rows[:, 1].astype(np.int64) - 1
    shape = int(frame[-1]) + 1, int(number.max()) + 1
    heads = Trajectories(np.zeros((*shape, 2), np.float32), np.zeros(shape, bool), np.zeros(shape, bool))
    heads.xy[frame, number] = rows[:, 2:4] + rows[:, 4:6] / 2
    heads.seen[frame, number] = rows[:, 8] > 0
    heads.known[frame, number] = True
    return heads


def _tracks(heads: Trajectories, size: tuple[int, int], corrected: bool) -> tuple[np.ndarray, ...]:
    """Positions, visibility and validity in one clip. Heads without a row are at (0, 0), too close to the border."""
    inner = ((heads.xy >= BORDER) & (heads.xy <= np.float32([size[1], size[0]]) - BORDER)).all(axis=-1)
    seen = heads.seen & inner
    steps = np.linalg.norm(np.diff(heads.xy, axis=0), axis=-1)
    if corrected:
        steps[~(heads.known[1:] & heads.known[:-1])] = 0
        placed, valid = heads.known, seen
    else:
        placed, valid = seen, inner
    kept = seen[:2].all(axis=0) & (steps.sum(axis=0) > LEAST_PATH)
    xy = _held(heads.xy[:, kept], placed[:, kept])
    return xy, seen[:, kept].astype(np.float32), valid[:, kept].astype(np.float32)


def _held(xy: np.ndarray, good: np.ndarray) -> np.ndarray:
    """Positions [T, N, 2]. Each one that is not ``good`` is replaced by the last good one; frame 0 does not change."""
    number = np.arange(len(xy))[:, None]
    last = np.maximum.accumulate(np.where(good, number, 0), axis=0)
    return np.take_along_axis(xy, last[..., None], axis=0)


def _frame(folder: Path, start: int, t: int) -> np.ndarray:
    return to_rgb8(read_image(folder / "img1" / f"{start + t + 1:06d}.jpg"))
