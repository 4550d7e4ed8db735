"""Dynamic Replica (Karaev et al., 2023), by the protocol of ``cotracker/datasets/dr_dataset.py`` in CoTracker.

``ROOT/valid/SEQ_source_left/`` contains ``images/*.png`` and ``trajectories/%06d.pth``. Each of these has ``traj_2d``
[N, 3], whose first columns are x and y, and ``verts_inds_vis`` [N]. The right camera is not scored.
"""

from collections.abc import Mapping, Sequence
from pathlib import Path
from typing import override

import numpy as np

from everypoint.base.artifacts.external.containers import load_arrays
from everypoint.config.cost import TORCH_MB
from everypoint.data.video.datasets.base import DOWNLOAD_AGAIN, Labels, Published, Reader, evenly, numbers_of
from everypoint.data.video.paths import image_files, natural_key, places_of
from everypoint.errors import InputError, shown

CLIP_FRAMES = 300
MIN_VISIBLE_FRAMES = 11
SOURCE = "README of gorkaydemir/track_on, with another sample of the tracks"


def _frame(file: Path, count: int | None) -> tuple[np.ndarray, np.ndarray]:
    """Positions [N, 2] and visibility [N] in one frame. ``count`` is N, if earlier frames have told it."""
    arrays = load_arrays(file)
    xy, visible = arrays.get("traj_2d", np.zeros(0)), arrays.get("verts_inds_vis", np.zeros(0))
    if xy.ndim != 2 or xy.shape[1] < 2 or visible.shape != xy.shape[:1] or count not in (None, len(xy)):
        why = "it needs traj_2d [N, 3] and verts_inds_vis [N], with the same N in all frames"
        raise InputError(f"{shown(file)} cannot be used", why, DOWNLOAD_AGAIN)
    return xy[:, :2].astype(np.float32), visible > 0


class DynamicReplica(Reader):
    """Rendered people and animals in scanned rooms."""

    name, title = "dynamic-replica", "Dynamic Replica"
    splits = "valid", ".", "test", "train"
    frames, label_names = "images", ("trajectories",)
    size = 384, 512
    min_frames = MIN_VISIBLE_FRAMES
    pixel_centre = 0.5
    protocol = (
        "As in CoTracker's evaluation: the first 300 frames of the left camera, with those of 256 tracks that are "
        "visible in more than 10 frames. All are queried in the first frame, also occluded ones. The tracks are evenly "
        "spaced, whereas CoTracker draws them at random."
    )
    published = (
        Published("Track-On2", {"accuracy_visible": 0.745}, SOURCE),
        Published("Track-On-R", {"accuracy_visible": 0.751}, SOURCE),
    )
    published_on = "the split valid"

    def read(self, path: Path, size: tuple[int, int]) -> Labels:
        files = sorted(path.glob("[!.]*.pth"), key=lambda file: natural_key(file.name))
        missing = places_of([file.stem for file in files])[1] if files else "all frames"
        if missing:
            raise InputError(f"{shown(path)} lacks the files of {missing}", cure=DOWNLOAD_AGAIN)
        count = len(_frame(files[0], None)[0])
        xy, visible = np.empty((len(files), count, 2), np.float32), np.empty((len(files), count), bool)
        for t, file in enumerate(files):
            xy[t], visible[t] = _frame(file, count)
            visible[t] &= ((xy[t] >= 0) & (xy[t] <= np.subtract(size[::-1], 1))).all(axis=-1)
        return Labels(xy, visible, ~visible, np.ones_like(visible))

    @override
    def image_numbers(self, path: Path, count: int) -> Sequence[int]:
        return numbers_of(path.glob("[!.]*.pth"))

    def select(self, labels: Labels, size: tuple[int, int]) -> Labels:
        chosen = labels.of_tracks(evenly(np.arange(labels.count))).finite()
        return chosen.of_tracks(chosen.valid[0] & (chosen.visible.sum(axis=0) >= MIN_VISIBLE_FRAMES))

    def clips(self, sequence: Path) -> Mapping[str, range | None]:
        if sequence.name.endswith("_right"):
            return {}
        is_longer = len(image_files(sequence / self.frames)) > CLIP_FRAMES
        return {sequence.name.removesuffix("_source_left"): range(CLIP_FRAMES) if is_longer else None}

    def megabytes(self, path: Path) -> float:
        """A label takes 11 bytes here, and more than twice as many in its file, which also has 3-D positions."""
        return TORCH_MB + sum(file.stat().st_size for file in path.glob("*.pth")) / 2e6
