"""The interface of sources that yield single matches instead of dense flows.

Such a source is the module that an option class of :mod:`everypoint.config.matches` names as its ``implementation``. It
binds ``SOURCE`` to a class with the interface of :class:`SparseSource`.
"""

from __future__ import annotations

from collections.abc import Iterator
from pathlib import Path
from typing import Any, NamedTuple

import numpy as np
import torch

from everypoint.base.artifacts.matches import MatchRows
from everypoint.base.artifacts.video import VideoMeta
from everypoint.correspondences.filter.checked import UncheckedTracks
from everypoint.supervision.sources.track_rows import PairReservoir
from everypoint.trackers.trained.point_tracks import PointTracks


class SparseVideo(NamedTuple):
    """The input of a sparse source. Optional parts are only filled in if the source needs them."""

    frames: np.ndarray  # uint8 [T, H, W, 3] RGB, the working frames
    meta: VideoMeta  # sizes, first source frame and stride
    features: np.ndarray | None = None  # float16 [T, h, w, C] whose cells tile the frame (mutual)
    depth_mask: np.ndarray | None = None  # bool [T, h, w], true where the depth prior can be relied on; cells tile
    place: Path | None = None  # the file of the user (tracks)


class SparseSource:
    """A method that finds single matches, of which at most ``per_pair`` per pair of frames are used."""

    def __init__(self, options: Any, per_pair: int, device: torch.device | str = "cpu") -> None:
        self._options, self._per_pair, self._device = options, per_pair, torch.device(device)

    def describe(self) -> dict[str, Any]:
        """Everything that the matches depend on besides the video, as JSON-like values."""
        raise NotImplementedError

    def rows(self, video: SparseVideo, seed: int) -> MatchRows:
        """All matches of the video in any order, each once and in one direction, in index coordinates.

        Matches may lie outside the frame. The caller removes those, limits the number per pair, adds the other
        direction and checks appearance. The result depends only on the arguments.
        """
        raise NotImplementedError

    def tracks(self, video: SparseVideo, seed: int) -> Iterator[UncheckedTracks]:
        """Groups of whole tracks, if the source has any. No threshold of the filter affects them."""
        raise NotImplementedError


class TrackerSource(SparseSource):
    """Matches from a tracker that follows groups of queries. Rows have frame_i < frame_j, and ``FLAGS``."""

    FLAGS = 0

    def rows(self, video: SparseVideo, seed: int) -> MatchRows:
        reservoir = PairReservoir(len(video.frames), self._per_pair, seed)
        for tracks, sets in self._groups(video, seed):
            reservoir.add(tracks.xy, tracks.score, sets)
        return reservoir.rows(self.FLAGS)

    def tracks(self, video: SparseVideo, seed: int) -> Iterator[UncheckedTracks]:
        return (UncheckedTracks.one_way(tracks.xy, sets == 1) for tracks, sets in self._groups(video, seed))

    def _groups(self, video: SparseVideo, seed: int) -> Iterator[tuple[PointTracks, np.ndarray]]:
        """Each group's tracks and their sets of matching frames, uint8 [T, N]: 0 for none, 1 for the query's."""
        raise NotImplementedError
