"""What is cut from the frames of the queries. It is never replaced, however long the video is."""

from typing import NamedTuple

import numpy as np

from everypoint.base.array_trees import by_frame
from everypoint.trackers.alignment.patches import Patches
from everypoint.trackers.alignment.templates import query_patches
from everypoint.trackers.draft.tracker import wide_patches
from everypoint.trackers.quick.video import AllFrames
from everypoint.trackers.selection.cues import Cues, Surroundings


class QueryAppearance(NamedTuple):
    """The appearance of N queries in the whole working frames, with which every step compares their points."""

    template: Patches
    wide_template: Patches  # of `draft`, at half the size
    surroundings: Surroundings  # for the cues of the key frames
    not_enlarged_surroundings: Surroundings  # for those of all frames
    thumbnail: np.ndarray  # of each query's frame
    original: Patches | None = None  # None: the full-resolution refinement cuts them from the frames that it reads

    @classmethod
    def of(cls, frames: AllFrames, queries: np.ndarray) -> QueryAppearance:
        """Cut it at queries [N, 3] (t, x, y index). No other frames are read, and only one at a time."""

        def cut(t: int, rows: np.ndarray) -> QueryAppearance:
            cues, small_cues = (Cues(of.frames[t][None]) for of in (frames.inputs, frames.not_enlarged))
            own = np.insert(queries[rows, 1:], 0, 0, axis=1).astype(np.float32)
            return cls(
                query_patches(cues.images, own),
                wide_patches(cues.images, own),
                cues.surroundings(own),
                small_cues.surroundings(frames.not_enlarged_queries(own)),
                cues.thumbnails.repeat(len(rows), 0),
            )

        return by_frame(queries[:, 0], cut)
