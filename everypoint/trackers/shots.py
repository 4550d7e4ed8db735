"""The rule for cuts, which holds for every preset: a point is visible only in the shots in which it has a label."""

from __future__ import annotations

from collections.abc import Sequence

import numpy as np

from everypoint.base.artifacts.points import Corrections
from everypoint.base.track_arrays import TracksWithError


def end_at_cuts(found: TracksWithError, labels: Corrections, cuts: Sequence[int], first: int = 0) -> None:
    """Occlude each point in all shots that have neither its query nor a visible correction of it (in place).

    Args:
        found: tracks [F, N] from the frame ``first`` on.
        labels: the queries and corrections of the N points.
        cuts: the first frames of new shots.
        first: the number of the tracks' first frame.
    """
    if not len(cuts):
        return
    frames, points = found.visible.shape
    has_label = np.zeros((len(cuts) + 1, points), bool)
    shots = np.searchsorted(cuts, labels.places[labels.visible, 0], "right")
    has_label[shots, labels.column[labels.visible]] = True
    beyond = ~has_label[np.searchsorted(cuts, first + np.arange(frames), "right")]
    found.visible[beyond], found.confidence[beyond], found.error[beyond] = False, 0, np.nan
