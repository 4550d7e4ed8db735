"""Matches from track files of CoTracker, TAPIR and everypoint.

=============== =========================================================== ==========================================
program         arrays of the .npz                                          coordinates
=============== =========================================================== ==========================================
CoTracker       tracks [1, T, N, 2], visibility [1, T, N] (1: optional)     ``coordinates`` and ``size``
TAPIR           tracks [N, T, 2], visibles or occluded [N, T]               ``coordinates`` and ``size``
everypoint      tracks.npz as it writes it                                  raster of frame_size; known
matches         a table that ``convert-omnimotion`` wrote                   known
two files       a folder with tracks.npz and visibility.npz, of CoTracker   ``coordinates`` and ``size``
=============== =========================================================== ==========================================

The names pred_tracks, pred_visibility and visibilities work too. The axis of the frames is recognised by its length:
the number of frames in use, or of all frames in the source. Visibility is a boolean or lies in 0..1. The score of a
match is the lower visibility of its two ends (for everypoint's own files: confidence), or 1 for booleans.

Matches have no flags, because they were not checked for cycle consistency and both ends are visible.
"""

from __future__ import annotations

import logging
from collections.abc import Iterator, Mapping, Sequence
from pathlib import Path
from typing import Any, NamedTuple

import numpy as np

from everypoint.artifacts.atomic import load_npz
from everypoint.artifacts.matches import Matches, MatchRows
from everypoint.artifacts.stored_tracks import load_tracks
from everypoint.artifacts.video import VideoMeta
from everypoint.config.matches import TrackFiles
from everypoint.errors import ArtifactError, InputError
from everypoint.geometry import index_to_raster, inside_index, raster_to_index, scale_raster
from everypoint.motion.inputs.sources.base import SparseSource, SparseVideo
from everypoint.motion.inputs.sources.match_file import holds_matches, read_table
from everypoint.motion.inputs.sources.track_rows import PairReservoir
from everypoint.video.sidecars import used_frames

logger = logging.getLogger(__name__)

TRACKS = ("tracks", "pred_tracks")
VISIBLE = ("visibility", "visibilities", "pred_visibility", "visibles", "visible")
LOGITS = ("occlusion", "occlusion_logits", "expected_dist")  # TAPIR's raw output
OWN = {"tracks", "visibility", "confidence", "queries", "query_ids", "frame_size", "schema_version"}
REFERENCE = "see sparse.tracks in the reference"
PROBABILITY = "write the visibility as a boolean or a probability (the sigmoid of a logit)"


class FileTracks(NamedTuple):
    """Tracks from a file, at the T frames in use."""

    xy: np.ndarray  # float32 [T, N, 2], index coordinates of the working frames
    visible: np.ndarray  # bool [T, N]
    score: np.ndarray  # float32 [T, N], 0..1


def read_tracks(path: Path, meta: VideoMeta, options: TrackFiles) -> FileTracks:
    """Read a track file (or a folder with two).

    Raises :class:`InputError` if it is missing, damaged, of another kind, or does not fit the video.
    """
    arrays = _arrays(path)
    if arrays.keys() >= OWN:
        return _from_everypoint(path, meta)
    tracks, visibility = _tracks_and_visibility(path, arrays)
    tracks, visibility = _unbatched(path, tracks, visibility)
    axis = _time_axis(path, tracks.shape[:2], meta)
    tracks, visibility = (np.moveaxis(array, axis, 0) for array in (tracks, visibility))
    rows = slice(None) if len(tracks) == meta.frames else used_frames(meta)
    score = visibility[rows].astype(np.float32)
    size = options.size or meta.original_size
    xy = tracks[rows].astype(np.float64)
    raster = index_to_raster(xy) if options.coordinates == "index" else xy
    return _placed(raster, size, meta, score >= options.visibility, score)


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
    return _placed(result.xy.astype(np.float64), result.frame_size, meta, result.visible, result.confidence)


def _placed(
    raster: np.ndarray, size: Sequence[int], meta: VideoMeta, visible: np.ndarray, score: np.ndarray
) -> FileTracks:
    """Convert raster points [T, N, 2] of frames of ``size`` (H, W) to working frames. Points outside are hidden."""
    xy = raster_to_index(scale_raster(raster, (size[0], size[1]), meta.size))
    seen = visible & np.isfinite(xy).all(-1)
    xy = np.where(seen[..., None], xy, 0).astype(np.float32)
    return FileTracks(xy, seen & inside_index(xy, *meta.size), np.clip(score, 0, 1).astype(np.float32))


# ------------------------------------------------------------------------------------------------- arrays of a file


def _arrays(path: Path) -> dict[str, np.ndarray]:
    """Read the arrays of a file, or of tracks.npz and visibility.npz in a folder; a single array may have any name."""
    if not path.is_dir():
        return load_npz(path, cure=REFERENCE)
    files = {name: path / f"{name}.npz" for name in ("tracks", "visibility")}
    result = {}
    for name, file in files.items():
        arrays = load_npz(file, cure=REFERENCE)
        result |= {name: next(iter(arrays.values()))} if len(arrays) == 1 else arrays
    return result


def _tracks_and_visibility(path: Path, arrays: Mapping[str, np.ndarray]) -> tuple[np.ndarray, np.ndarray]:
    """Find tracks and visibility (0..1) by the names of their arrays."""
    tracks = next((arrays[name] for name in TRACKS if name in arrays), None)
    seen = next((arrays[name] for name in VISIBLE if name in arrays), None)
    hidden = arrays.get("occluded")
    if seen is None and hidden is None and set(LOGITS) & arrays.keys():
        raise InputError(f"{path} contains logits of the occlusion", "logits are not a visibility", PROBABILITY)
    if tracks is None or (seen is None and hidden is None):
        raise InputError(
            f"{path} contains no readable tracks",
            f"its arrays are {', '.join(sorted(arrays)) or 'none'}",
            "name them tracks and visibility (or visibles, or occluded)",
        )
    if not np.issubdtype(tracks.dtype, np.floating):
        raise InputError(f"the tracks in {path} are of type {tracks.dtype}", cure="write them as float32")
    if seen is None:
        return tracks, 1 - _unit(path, hidden, 1.0)
    return tracks, _unit(path, seen, 0.0)


def _unit(path: Path, values: np.ndarray, unknown: float) -> np.ndarray:
    """Convert a visibility to float32 in 0..1, with ``unknown`` for NaN; other values, such as logits, are refused."""
    if values.dtype.kind not in "biuf":
        raise InputError(f"the visibility in {path} is of type {values.dtype}", cure=PROBABILITY)
    values = np.nan_to_num(values.astype(np.float32), nan=unknown)
    if values.size and (values.min() < 0 or values.max() > 1):
        bounds = f"its values lie in {values.min():.3g}..{values.max():.3g}"
        raise InputError(f"the visibility in {path} is not a probability", bounds, PROBABILITY)
    return values


def _unbatched(path: Path, tracks: np.ndarray, visibility: np.ndarray) -> tuple[np.ndarray, np.ndarray]:
    """Remove a batch axis and a last axis of length 1; returns tracks [A, B, 2] and visibility [A, B]."""
    tracks_of = tracks[0] if tracks.ndim == 4 and len(tracks) == 1 else tracks
    seen = visibility
    if seen.ndim > 2 and seen.shape[-1] == 1 and seen.shape[:-1] in (tracks.shape[:-1], tracks_of.shape[:-1]):
        seen = seen[..., 0]
    if seen.ndim == 3 and len(seen) == 1:
        seen = seen[0]
    if tracks_of.ndim != 3 or tracks_of.shape[-1] != 2 or seen.shape != tracks_of.shape[:2]:
        raise InputError(
            f"the arrays in {path} do not match",
            f"tracks has shape {tracks.shape}, visibility {visibility.shape}",
            "write [T, N, 2] and [T, N], or [N, T, 2] and [N, T]",
        )
    return tracks_of, seen


# ----------------------------------------------------------------------------------------------------------- frames


def _length_fit(length: int, meta: VideoMeta) -> int:
    """How well a number of frames fits: 2 for the frames in use or the whole source, 1 for a longer source, else 0.

    The length of the source is not known here. Without ``max_frames`` it ends less than a stride after the last frame.
    """
    last = used_frames(meta)[-1]
    if length == meta.frames or last < length <= last + meta.stride:
        return 2
    return int(length > last)


def _time_axis(path: Path, shape: Sequence[int], meta: VideoMeta) -> int:
    """The axis that counts the frames: 0 or 1."""
    fits = [_length_fit(length, meta) for length in shape]
    used = f"{meta.frames} frames are in use, up to the source's frame {used_frames(meta)[-1]}"
    why = f"its tracks are {shape[0]} x {shape[1]}; {used}"
    if max(fits) == 0:
        cure = "track the frames in use, or every frame of the source"
        raise InputError(f"{path} does not fit the video", why, cure)
    if fits[0] == fits[1]:
        cure = "write only the frames in use, or another number of points"
        raise InputError(f"cannot tell frames and points apart in {path}", why, cure)
    return int(np.argmax(fits))


# ----------------------------------------------------------------------------------------------------------- source


class TrackFileSource(SparseSource):
    """Matches between all frames in which a track of the file is visible, up to a limit per pair."""

    def describe(self) -> dict[str, Any]:
        own = self._options.model_dump(mode="json", exclude={"file"})
        return {"source": "tracks", "per_pair": self._per_pair} | own

    def rows(self, video: SparseVideo, seed: int) -> MatchRows | Matches:
        """Rows with frame_i < frame_j and no flags. See :class:`everypoint.motion.inputs.sources.base.SparseSource`."""
        if holds_matches(_file_of(video)):
            return read_table(video.place, video.meta)
        options = self._options
        tracks = read_tracks(video.place, video.meta, options)
        share = tracks.visible.sum() / max(1, tracks.visible.size)
        logger.info("%s: %d tracks, %.0f %% visible", video.place, tracks.visible.shape[1], 100 * share)
        reservoir = PairReservoir(video.meta.frames, self._per_pair, seed, gap=options.gap)
        reservoir.add(tracks.xy, tracks.score, tracks.visible.astype(np.uint8))
        return reservoir.rows(0)

    def tracks(self, video: SparseVideo, seed: int) -> Iterator[tuple[np.ndarray, np.ndarray]]:
        if holds_matches(_file_of(video)):
            raise InputError(f"{video.place} contains matches, not tracks", cure="set long_tracks to null")
        yield read_tracks(video.place, video.meta, self._options)[:2]


def _file_of(video: SparseVideo) -> Path:
    if video.place is None:
        raise InputError(f"{video.meta.name} has no track file", cure="name one in sparse.tracks.file")
    return video.place


SOURCE = TrackFileSource
