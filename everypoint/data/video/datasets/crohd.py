"""CroHD (HT21; Sundararaman et al., 2021), by the protocol of ``test_on_cro.py`` in aharley/pips2.

``ROOT/HT21/train/HT21-01/`` contains ``img1/%06d.jpg``, numbered from 1, and ``gt/gt.txt`` with the rows
``frame,id,left,top,width,height,conf,class,visibility``. The split test has no labels.
"""

import warnings
from collections.abc import Mapping
from dataclasses import replace
from pathlib import Path

import numpy as np

from everypoint.data.video.datasets.base import Labels, Published, Reader
from everypoint.data.video.paths import image_files
from everypoint.errors import InputError, shown
from everypoint.geometry import length

CLIP_FRAMES, MIN_CLIP_FRAMES = 1000, 128
BORDER_PX = 32.0  # heads closer to the frame's border do not count
MIN_PATH_PX = 150.0
COLUMNS = 9
MAX_LABELS = 200_000_000  # frames times heads; the longest video has a few million


def read_heads(path: Path) -> Labels:
    """The centres of the heads in ``gt.txt``, up to its last frame. Where a head has no row, it is at (0, 0)."""
    try:
        with warnings.catch_warnings(action="ignore"):  # about an empty file
            rows = np.loadtxt(path, delimiter=",", ndmin=2, dtype=np.float64, encoding="utf-8-sig")
    except (OSError, ValueError) as error:
        raise InputError(f"{shown(path)} cannot be read", str(error), "download it again") from error
    if rows.shape[1] < COLUMNS or not (rows[:, :2].min() >= 1 and rows[:, :2].max(axis=0).prod() <= MAX_LABELS):
        why = f"its rows are not {COLUMNS} numbers that begin with a frame and a head, both counted from 1"
        raise InputError(f"{shown(path)} cannot be used", why, "download it again")
    frame, head = rows[:, :2].astype(np.int64).T - 1
    shape = frame.max() + 1, head.max() + 1
    xy, visible, valid = np.zeros((*shape, 2), np.float32), np.zeros(shape, bool), np.zeros(shape, bool)
    xy[frame, head] = rows[:, 2:4] + rows[:, 4:6] / 2
    visible[frame, head], valid[frame, head] = rows[:, 8] > 0, True
    return Labels(xy, visible, valid & ~visible, valid)


def clip_ranges(frames: int, most: int = CLIP_FRAMES, least: int = MIN_CLIP_FRAMES) -> list[range]:
    """The clips of a video, which overlap by half."""
    clips = (range(start, min(start + most, frames)) for start in range(0, frames, max(most // 2, 1)))
    return [clip for clip in clips if len(clip) >= least]


def scored_tracks(heads: Labels, size: tuple[int, int], *, corrected: bool = False) -> Labels:
    """The heads that are visible in the first two frames of a clip, and whose path is longer than 150 pixels.

    Heads within 32 pixels of the border are neither visible nor valid. The published test scores an occluded head at
    its last visible position. If a head has no row, it also adds the distance to (0, 0) and back to the path.
    With ``corrected``, occluded heads keep their labelled position but do not count, and only true steps add to a path.
    """
    heads = heads.finite()
    inner = np.asarray(((heads.xy >= BORDER_PX) & (heads.xy <= np.subtract(size[::-1], BORDER_PX))).all(axis=-1))
    visible, steps = heads.visible & inner, length(np.diff(heads.xy, axis=0))
    if corrected:
        steps[~(heads.valid[1:] & heads.valid[:-1])] = 0
    placed, valid = (heads.valid, visible) if corrected else (visible, inner)
    kept = visible[:2].all(axis=0) & (steps.sum(axis=0) > MIN_PATH_PX)
    chosen = replace(heads, visible=visible, valid=valid).of_tracks(kept)
    last_placed = np.maximum.accumulate(np.where(placed[:, kept], np.arange(len(placed))[:, None], 0), axis=0)
    return replace(chosen, xy=np.take_along_axis(chosen.xy, last_placed[..., None], axis=0))


class CroHD(Reader):
    """Heads in crowds, as tracks of the centres of their boxes."""

    name, title = "crohd", "CroHD"
    splits = "HT21/train", "train", "."
    frames, label_names = "img1", ("gt/gt.txt",)
    first_image = 1
    size = 512, 896
    min_frames = MIN_CLIP_FRAMES
    protocol = (
        "As in the test of PIPs++: clips of 1,000 frames that overlap by half, with the heads that are visible in the "
        "first two frames and move more than 150 px. Its metrics expect an occluded head at its last visible position."
    )
    published = (
        Published("PIPs++", {"d_avg": 35.5, "survival_16": 48.2, "median_l2": 20.7}, "README of aharley/pips2"),
    )
    published_on = "the four videos of the split train"

    def read(self, path: Path, size: tuple[int, int]) -> Labels:
        return read_heads(path)

    def select(self, labels: Labels, size: tuple[int, int]) -> Labels:
        return scored_tracks(labels, size)

    def clips(self, sequence: Path) -> Mapping[str, range | None]:
        frames = len(image_files(sequence / self.frames))
        return {f"{sequence.name}_{clip.start:06d}": clip for clip in clip_ranges(frames) or [range(frames)]}

    def megabytes(self, path: Path) -> float:
        return 200 + super().megabytes(path)
