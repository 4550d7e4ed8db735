"""How a preset's tracker is opened and called."""

from __future__ import annotations

import importlib
from typing import TYPE_CHECKING

import numpy as np

from everypoint.base.track_arrays import Follow, TrackArrays, TracksWithError
from everypoint.trackers.track_inputs import TrackInputs as TrackInputs
from everypoint.trackers.track_inputs import needed as needed

if TYPE_CHECKING:
    import torch

    from everypoint.config.trackers import Preset


def open_tracker(preset: Preset, inputs: TrackInputs, device: torch.device | str = "cpu") -> Follow:
    """The preset's tracker for one video; what all points share is prepared here, once.

    Queries [N, 3] are (t, x, y) in index coordinates of the working frame. Raises :class:`ArtifactError` when an input
    that the preset needs is missing.
    """
    return importlib.import_module(preset.implementation).open_tracker(preset, inputs, device)


def track(
    preset: Preset, queries: np.ndarray, inputs: TrackInputs, device: torch.device | str = "cpu"
) -> TrackArrays | TracksWithError:
    """Track queries once; see :func:`open_tracker`."""
    return open_tracker(preset, inputs, device)(queries)
