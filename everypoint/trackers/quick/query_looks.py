"""What is cut from the frames of the queries, and never replaced in a sweep through a long video."""

from __future__ import annotations

from typing import NamedTuple

import numpy as np

from everypoint.data.video.views import picked
from everypoint.trackers.alignment.full_resolution import original_patches
from everypoint.trackers.alignment.patches import Patches
from everypoint.trackers.alignment.templates import query_patches
from everypoint.trackers.draft.tracker import wide_patches
from everypoint.trackers.quick.video import AllFrames
from everypoint.trackers.selection.cues import Cues, Looks


class QueryLooks(NamedTuple):
    """The appearance of N queries in the whole working frames, for each step that compares points with them."""

    template: Patches
    wide_template: Patches  # of `draft`, at half the size
    looks: Looks  # for the cues of the key frames
    not_enlarged_looks: Looks  # for those of all frames
    thumbnail: np.ndarray  # of each query's frame
    original: Patches | None  # for the full-resolution refinement

    @classmethod
    def of(cls, frames: AllFrames, queries: np.ndarray) -> QueryLooks:
        """Cut them at queries [N, 3] (t, x, y index). No other frames are read."""
        times, numbers = np.unique(queries[:, 0].astype(int), return_inverse=True)
        cues, small_cues = (Cues(picked(of.frames, times.tolist())[:]) for of in (frames.inputs, frames.not_enlarged))
        renumbered = np.column_stack([numbers, queries[:, 1:]]).astype(np.float32)
        return cls(
            query_patches(cues.images, renumbered),
            wide_patches(cues.images, renumbered),
            cues.looks(renumbered),
            small_cues.looks(frames.not_enlarged_queries(renumbered)),
            cues.thumbnails[numbers],
            original_patches(queries, frames.inputs),
        )
