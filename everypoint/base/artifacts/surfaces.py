"""The surfaces that a motion model has learned, in a few frames: what the figures of an experiment show of it."""

import os
from typing import NamedTuple

import numpy as np

from everypoint.base.artifacts import atomic
from everypoint.errors import ArtifactError


class Surfaces(NamedTuple):
    """The content of ``surfaces.npz``. The cells of each array tile a frame."""

    depth_frames: np.ndarray  # int [K]
    nearness: np.ndarray  # uint8 [K, h, w], the pseudo-depth; 255 is nearest
    canonical_frames: np.ndarray  # int [C], all of one temporal window
    canonical: np.ndarray  # float32 [C, h, w, 3], the surface of each cell in the canonical space; z grows with depth
    canonical_nearness: np.ndarray  # uint8 [C, h, w], the pseudo-depth of these cells


def spread_frames(frames: int, count: int) -> np.ndarray:
    """Up to ``count`` frame numbers, evenly spaced from the first frame of a video to its last one.

    >>> spread_frames(10, 4).tolist(), spread_frames(2, 4).tolist()
    ([0, 3, 6, 9], [0, 1])
    """
    return np.unique(np.linspace(0, frames - 1, count).round().astype(int))


def save_surfaces(path: str | os.PathLike[str], surfaces: Surfaces) -> None:
    """Write ``surfaces.npz``."""
    atomic.save_npz(path, compressed=True, **surfaces._asdict())


def load_surfaces(path: str | os.PathLike[str]) -> Surfaces:
    """Read ``surfaces.npz``; raises :class:`ArtifactError` if it is missing, damaged or of another kind."""
    data = atomic.load_npz(path)
    if missing := [name for name in Surfaces._fields if name not in data]:
        raise ArtifactError(f"{path} contains no surfaces", f"it has no array {missing[0]}", "delete it and run again")
    return Surfaces(*(data[name] for name in Surfaces._fields))
