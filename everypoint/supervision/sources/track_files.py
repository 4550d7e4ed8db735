"""Matches from a file of tracks: of another tracker, of everypoint, or a table that ``convert-omnimotion`` wrote.

:mod:`.artifacts.external` reads the files of other trackers, and ``track_reading`` tests them against the
video. The score of a match is the lower visibility of its two ends (for everypoint's own files: confidence), or 1 for
booleans. Matches have no flags, because they were not checked for cycle consistency and both ends are visible.
"""

import logging
from collections.abc import Iterator
from dataclasses import replace
from pathlib import Path
from typing import Any

import numpy as np

from everypoint.base.artifacts.external.containers import load_arrays
from everypoint.base.artifacts.external.tracks import is_own_file, tracks_in
from everypoint.base.artifacts.matches import Matches, MatchRows, holds_matches
from everypoint.base.artifacts.stored_tracks import load_tracks
from everypoint.base.artifacts.video import VideoMeta
from everypoint.config.matches import TrackFiles
from everypoint.correspondences.filter.checked import UncheckedTracks
from everypoint.correspondences.flow.agreement import FlowReference
from everypoint.errors import ArtifactError, InputError, shown
from everypoint.supervision.sources.base import SparseSource, SparseVideo
from everypoint.supervision.sources.match_file import read_table
from everypoint.supervision.sources.track_reading import FileTracks, fit_to_video, placed
from everypoint.supervision.sources.track_rows import PairReservoir

logger = logging.getLogger(__name__)


def read_tracks(path: Path, meta: VideoMeta, options: TrackFiles, frames: np.ndarray | None = None) -> FileTracks:
    """Read a file or folder of tracks. With the working ``frames``, another tracker's are compared with their flow.

    Raises :class:`InputError` if it is missing, damaged, of another kind, or does not fit the video.
    """
    arrays = load_arrays(path)
    if is_own_file(arrays):
        return _from_everypoint(path, meta)
    flow = None if frames is None else FlowReference(frames, meta.cuts)
    found = tracks_in(arrays, shown(path))
    if found.known is not None:
        found = replace(found, xy=np.where(found.known[..., None], found.xy, np.nan))
    return fit_to_video(found, meta, options, flow)


def _from_everypoint(path: Path, meta: VideoMeta) -> FileTracks:
    """Read a file written by everypoint, which must cover the same frames."""
    try:
        result = load_tracks(path)
    except ArtifactError as error:
        raise InputError(f"{path} cannot be read", error.why, error.cure) from error
    frames = {key: result.meta.get(key, getattr(meta, key)) for key in ("start", "stride")}
    if len(result.xy) != meta.frames or frames != {"start": meta.start, "stride": meta.stride}:
        raise InputError(
            f"{path} does not fit the video",
            f"it contains {len(result.xy)} frames from frame {frames['start']} in steps of {frames['stride']}; "
            f"{meta.frames} from frame {meta.start} in steps of {meta.stride} are in use",
            "make it again with the same options of frames",
        )
    return placed(result.xy, result.frame_size, meta, result.visible, result.confidence)


class TrackFileSource(SparseSource):
    """Matches between all frames in which a track of the file is visible, up to a limit per pair."""

    def describe(self) -> dict[str, Any]:
        own = self._options.model_dump(mode="json", exclude={"file"})
        return {"source": "tracks", "per_pair": self._per_pair} | own

    def rows(self, video: SparseVideo, seed: int) -> MatchRows | Matches:  # type: ignore[override]
        """Rows with frame_i < frame_j and no flags, or the finished table if the file contains one."""
        if holds_matches(_file_of(video)):
            return read_table(_file_of(video), video.meta)
        options = self._options
        tracks = read_tracks(_file_of(video), video.meta, options, video.frames)
        share = tracks.visible.sum() / max(1, tracks.visible.size)
        logger.info("%s: %d tracks, %.0f %% visible", video.place, tracks.visible.shape[1], 100 * share)
        reservoir = PairReservoir(video.meta.frames, self._per_pair, seed, gap=options.gap)
        reservoir.add(tracks.xy, tracks.score, tracks.visible.astype(np.uint8))
        return reservoir.rows(0)

    def tracks(self, video: SparseVideo, seed: int) -> Iterator[UncheckedTracks]:
        if holds_matches(_file_of(video)):
            raise InputError(f"{video.place} contains matches, not tracks", cure="set long_tracks to null")
        yield UncheckedTracks.one_way(*read_tracks(_file_of(video), video.meta, self._options, video.frames)[:2])


def _file_of(video: SparseVideo) -> Path:
    if video.place is None:
        raise InputError(f"{video.meta.name} has no track file", cure="name one in sparse.tracks.file")
    return video.place


SOURCE = TrackFileSource
