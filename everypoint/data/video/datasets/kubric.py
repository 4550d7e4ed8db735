"""Kubric (Greff et al., 2022) as folders of frames with tracks, scored as TAP-Vid is.

``ROOT/SEQ/`` contains ``frames/*.png``. CoTracker3_Kubric has ``SEQ.npy``, a dict with ``coords`` [N, T, 2] and
``visibility`` [N, T], and copies of both in ``SEQ_trajs_2d.npy`` and ``SEQ_visibility.npy``. Despite its name, that
array is true where a point is occluded (``cotracker/datasets/kubric_movif_dataset.py``). AllTracker's exports have
``ROOT/GROUP/SEQ/annot.npy``, with the frames first and true visibility.
"""

from pathlib import Path

import numpy as np

from everypoint.base.artifacts.atomic import load_npy
from everypoint.base.artifacts.pickles import load_arrays_pickle
from everypoint.data.video.datasets.base import DOWNLOAD_AGAIN, Labels, Reader, check_shapes, evenly

TRACKS_SUFFIX = "_trajs_2d.npy"


def _arrays(path: Path) -> dict[str, np.ndarray]:
    if path.name.endswith(TRACKS_SUFFIX):
        files = {"coords": path, "visibility": path.with_name(path.name.replace(TRACKS_SUFFIX, "_visibility.npy"))}
        return {name: load_npy(file, cure=DOWNLOAD_AGAIN) for name, file in files.items()}
    content = load_arrays_pickle(path)
    items = content.items() if isinstance(content, dict) else ()
    return {name: value for name, value in items if isinstance(value, np.ndarray)}


class Kubric(Reader):
    """Rendered objects that fall and collide."""

    name, title = "kubric", "Kubric"
    has_groups = True
    frames, label_names = "frames", ("{}" + TRACKS_SUFFIX, "{}.npy", "annot.npy")
    size = 256, 256
    pixel_centre = 0.5
    has_own_metrics = False
    protocol = (
        "As in TAP-Vid: whole sequences, with 256 tracks. The papers' scores on TAP-Vid-Kubric belong to other videos "
        "than these exports for training, so none are shown."
    )

    def read(self, path: Path, size: tuple[int, int]) -> Labels:
        arrays = _arrays(path)
        if "point_xys" in arrays:
            check_shapes(path, arrays, "point_xys", "point_visibs", "point_xys_valid")
            xy, visible, valid = arrays["point_xys"], arrays["point_visibs"] > 0, arrays["point_xys_valid"] > 0
        else:
            check_shapes(path, arrays, "coords", "visibility")
            xy, visible = arrays["coords"].swapaxes(0, 1), arrays["visibility"].T == 0
            valid = np.ones_like(visible)
        outside = ((xy < 0) | (xy > size[::-1])).any(axis=-1)
        return Labels(xy, visible & valid & ~outside, (~visible | outside) & valid, valid)

    def select(self, labels: Labels, size: tuple[int, int]) -> Labels:
        return labels.of_tracks(evenly(np.flatnonzero(labels.visible.any(axis=0)))).finite()
