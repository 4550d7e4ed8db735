"""EgoPoints (Darkhalil et al., 2025), by the protocol of ``egopoints_eval_cotracker.py`` in AhmadDarKhalil/EgoPoints.

``ego_points/SEQ/`` contains ``rgbs/frame_%010d.jpg`` and ``annot.npz``. Only a few frames have labels. ``valids`` marks
the known positions, and ``vis_valids`` the known values of ``visibs``, whose default is 0.
"""

from dataclasses import dataclass
from pathlib import Path

import numpy as np

from everypoint.base.artifacts.atomic import load_npz
from everypoint.data.video.datasets.base import DOWNLOAD_AGAIN, Labels, Published, Reader, check_shapes

MASKS = ("valids", "visibs", "vis_valids", "out_of_view", "occluded")
SOURCE = "README of gorkaydemir/track_on"


@dataclass(frozen=True)
class EgoLabels(Labels):
    """Labels with the further masks [T, N] that the metrics of EgoPoints read."""

    outside: np.ndarray  # out of view
    covered: np.ndarray  # occluded inside the frame
    has_visibility: np.ndarray


class EgoPoints(Reader):
    """Egocentric videos of kitchens, in which points leave the frame and return."""

    name, title = "egopoints", "EgoPoints"
    splits = ".", "ego_points"
    frames, label_names = "rgbs", ("annot.npz",)
    first_image = 1
    labels_type = EgoLabels
    size = 384, 512
    protocol = "As in its authors' evaluation: whole sequences, with all tracks queried in the first frame."
    published = Published("Track-On2", {"d_avg": 61.7}, SOURCE), Published("Track-On-R", {"d_avg": 67.3}, SOURCE)
    published_on = "all its sequences"

    def read(self, path: Path, size: tuple[int, int]) -> Labels:
        arrays = load_npz(path, ("trajs_2d", *MASKS), cure=DOWNLOAD_AGAIN)
        check_shapes(path, arrays, "trajs_2d", *MASKS)
        valid, visible, has_visibility, outside, covered = (arrays[name] > 0 for name in MASKS)
        occluded = (has_visibility & ~visible) | outside | covered
        visible &= has_visibility & ~occluded
        return EgoLabels(arrays["trajs_2d"], visible, occluded, valid, outside, covered, has_visibility)

    def select(self, labels: Labels, size: tuple[int, int]) -> Labels:
        labels = labels.finite()
        return labels.of_tracks(labels.valid[0])
