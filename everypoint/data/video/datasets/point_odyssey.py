"""PointOdyssey v1.0 to v1.2 (Zheng et al., 2023), by the protocol of ``test_on_pod.py`` in aharley/pips2.

``ROOT/{train,val,test}/SEQ/`` contains ``rgbs/rgb_%05d.jpg`` and ``anno.npz``, which was ``annotations.npz`` at first.
"""

import zipfile
from dataclasses import replace
from pathlib import Path

import numpy as np

from everypoint.base.artifacts.atomic import load_npz
from everypoint.data.video.datasets.base import DOWNLOAD_AGAIN, TRACKS, Labels, Published, Reader, check_shapes, evenly
from everypoint.errors import InputError, shown
from everypoint.geometry import inside_index, length

ARRAYS = ("trajs_2d", "visibs", "valids", "visibilities")  # no others are read: trajs_3d can be a pickled object
MIN_VISIBLE_FRAMES = 8
MAX_STEP_PX = 512.0  # per frame
TRACKS_AT_ONCE = 512  # a sequence has tens of millions of labels


def read_labels(path: Path) -> Labels:
    """The labels of a sequence, in any version's layout. Positions may be float16, and need not be finite.

    v1.2 stores ``visibs`` and ``valids``. Earlier ones store ``visibilities``: 0 occluded, 1 visible, 2 invalid.
    """
    arrays = load_npz(path, ARRAYS, cure=DOWNLOAD_AGAIN)
    if "visibs" in arrays and "valids" in arrays:
        check_shapes(path, arrays, "trajs_2d", "visibs", "valids")
        visible, valid = arrays.pop("visibs") > 0, arrays.pop("valids") > 0
    elif "visibilities" in arrays:
        check_shapes(path, arrays, "trajs_2d", "visibilities")
        visible, valid = arrays["visibilities"] == 1, arrays["visibilities"] < 2
    else:
        why = "it has neither visibs and valids (v1.2), nor visibilities (v1.0, v1.1)"
        raise InputError(f"{shown(path)} cannot be used", why, DOWNLOAD_AGAIN)
    if arrays["trajs_2d"].dtype.kind != "f":
        why = "the types of its arrays do not match the data set's: trajs_2d has no floats"
        raise InputError(f"{shown(path)} cannot be used", why, DOWNLOAD_AGAIN)
    return Labels(arrays["trajs_2d"], visible & valid, ~visible & valid, valid)


def scored_tracks(labels: Labels, size: tuple[int, int], count: int = TRACKS) -> Labels:
    """``count`` tracks, evenly spaced among the usable ones. Positions within a pixel of the border do not count.

    A track is usable if it is visible in the first frame and in at least eight, and never moves 512 pixels in one step.
    """
    usable = np.zeros(labels.count, bool)
    for start in range(0, labels.count, TRACKS_AT_ONCE):
        tracks = slice(start, start + TRACKS_AT_ONCE)
        part = _without_border(labels.of_tracks(tracks), size)
        is_steady = (length(np.diff(part.xy, axis=0)) < MAX_STEP_PX).all(axis=0)
        usable[tracks] = part.visible[0] & (part.visible.sum(axis=0) >= MIN_VISIBLE_FRAMES) & is_steady
    return _without_border(labels.of_tracks(evenly(np.flatnonzero(usable), count)), size)


def _without_border(labels: Labels, size: tuple[int, int]) -> Labels:
    labels = labels.finite()
    inner = inside_index(labels.xy - 1, size[0] - 2, size[1] - 2)
    return replace(labels, visible=labels.visible & inner, valid=labels.valid & inner)


class PointOdyssey(Reader):
    """Long rendered videos of people and animals."""

    name, title = "pointodyssey", "PointOdyssey"
    splits = "test", ".", "val", "train"
    frames, label_names = "rgbs", ("anno.npz", "annotations.npz")
    size = 512, 896
    min_frames = MIN_VISIBLE_FRAMES
    pixel_centre = 0.5  # its cameras have their principal point at half the width and height
    protocol = (
        "As in the test of PIPs++: whole sequences, with 256 tracks that are visible in the first frame. "
        "Occluded positions inside the frame count too."
    )
    published = (
        Published(
            "PIPs++",
            {"d_avg": 31.3, "survival_16": 32.7, "median_l2": 33.0},
            "README of aharley/pips2, on v1.0, before v1.1 and v1.2 corrected the data",
        ),
        Published("Track-On2", {"d_avg": 45.1}, "README of gorkaydemir/track_on, whose reader ignores valids"),
        Published("Track-On-R", {"d_avg": 53.4}, "README of gorkaydemir/track_on, whose reader ignores valids"),
        Published(
            "TAPNext++",
            {"d_avg": 51.8, "median_l2": 14.4, "aj_rd": 0.233},
            "tapnextpp/README.md of google-deepmind/tapnet, which does not state its queries",
        ),
    )
    published_on = "the split test"

    def read(self, path: Path, size: tuple[int, int]) -> Labels:
        return read_labels(path)

    def select(self, labels: Labels, size: tuple[int, int]) -> Labels:
        return scored_tracks(labels, size)

    def megabytes(self, path: Path) -> float:
        try:
            with zipfile.ZipFile(path) as file:
                stored = sum(item.file_size for item in file.infolist() if item.filename[:-4] in ARRAYS)
        except zipfile.BadZipFile:  # its job reports that
            return 0.0
        return 100 + 2 * stored / 1e6
