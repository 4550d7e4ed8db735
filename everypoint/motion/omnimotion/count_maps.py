"""OmniMotion's count maps: matches are drawn more often where a pixel has a match in few other frames.

The published code counts per pixel. A table has only a sample of each pair, so here the counts are estimated per cell.

Source: Wang et al., Tracking Everything Everywhere All at Once, ICCV 2023.
"""

import math

import numpy as np
import torch
from torch import Tensor

from everypoint.base.artifacts.matches import Matches
from everypoint.correspondences.filter.reservoir import count_weights, integer_weights


def count_map_weights(matches: Matches, trainable: np.ndarray, device: torch.device) -> Tensor:
    """The integer weights [M] of the ``trainable`` bool [M] rows of a table that is an even sample of each pair."""
    return integer_weights(count_weights(estimated_counts(matches)) * trainable, device)


def estimated_counts(matches: Matches) -> np.ndarray:
    """For each row [M], estimate in how many frames its pixel has a valid match, as the mean over its grid cell.

    A cell holds about one row of the most sparsely sampled pair. In a complete table it is one pixel, which is exact.
    """
    pixels_per_row = matches.valid_count / np.diff(matches.offsets).clip(min=1)  # [P]
    side = math.ceil(math.sqrt(pixels_per_row.max()))
    cell_areas = np.outer(*(np.bincount(np.arange(length) // side) for length in matches.size))  # smaller at the edges
    pair, (x, y) = matches.rows_pair, (matches.xy_i // side).astype(np.int64).T
    cell = np.ravel_multi_index((matches.pairs[pair, 0], y, x), (matches.frames, *cell_areas.shape))
    # Each other row stands for many pixels. The row itself counts as one, or it would inflate its own estimate.
    pixels_of_other_rows = np.bincount(cell, pixels_per_row[pair])[cell] - pixels_per_row[pair]
    return (pixels_of_other_rows + 1) / cell_areas[y, x]
