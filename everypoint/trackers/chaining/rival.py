"""Two networks' steps of the same points: which of the two a point takes.

Networks trained on different pictures fail in different places, the more so the further frames are apart. The first
network's step is taken, unless the landing of the other's looks clearly more like the start, patch by patch. How well
flows there and back agree says little here: what hides a point moves consistently too.
"""

from __future__ import annotations

import numpy as np

from everypoint.trackers.chaining.boundary import difference, patches

CLEARLY_SHARE = 0.8  # of the first's difference of patches below which the second's landing looks clearly better

Step = tuple[np.ndarray, np.ndarray]  # finite points float32 [N, 2], forward-backward error float32 [N] (inf: none)


def the_better(
    images: np.ndarray, frames: tuple[int | np.ndarray, int | np.ndarray], xy: np.ndarray, first: Step, second: Step
) -> Step:
    """The better of two steps of index points [N, 2] between ``frames`` i and j; the first unless it clearly loses."""
    start = patches(images, frames[0], xy)
    looks = [difference(start, patches(images, frames[1], there)) for there, _ in (first, second)]
    (one, error), (other, rival_error) = first, second
    known, rival_known = np.isfinite(error), np.isfinite(rival_error)  # without a flow a point stays where it is
    take = rival_known & (~known | (looks[1] < CLEARLY_SHARE * looks[0]))
    return np.where(take[:, None], other, one), np.where(take, rival_error, error)
