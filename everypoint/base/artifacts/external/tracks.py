"""Find the tracks, their visibility, queries and frame size among the arrays of another program's file."""

import logging
import math
import re
from collections.abc import Iterable
from dataclasses import dataclass, replace
from pathlib import Path

import numpy as np

from everypoint.base.artifacts.external import names
from everypoint.base.artifacts.external.containers import UNNAMED, Arrays, load_arrays
from everypoint.base.artifacts.external.visibility import THRESHOLD, Visibility, known_labels, read_visibility
from everypoint.base.artifacts.horizons import MAX_POSITIONS
from everypoint.errors import InputError, shown, some

MAX_TRACKS_OF_MAPS = 2**14  # dense maps are sampled on a grid with at most this many points
_OF_EVERYPOINT = {"tracks", "visibility", "queries", "query_ids", "frame_size", "schema_version"}
_LIKE_VISIBILITY = re.compile("vis|occ|hidden", re.IGNORECASE)

logger = logging.getLogger(__name__)


@dataclass(frozen=True)
class ExternalTracks:
    """Tracks as a file has them. Its axes A and B are frames and points, in an order that the caller must determine.

    Attributes:
        source: the file's name for messages.
        xy: [A, B, 2], in the file's own coordinates.
        visibility: None if the file has none.
        queries: [N, 3], (t, x, y) if the file follows the convention of the array's name; None if it has none.
        frame_size: (H, W) of the coordinates, if the file states it.
        known: bool [A, B], where the file marks its labels as valid; None if everywhere.
    """

    source: str
    xy: np.ndarray
    visibility: Visibility | None = None
    queries: np.ndarray | None = None
    frame_size: tuple[int, int] | None = None
    known: np.ndarray | None = None

    @property
    def probability(self) -> np.ndarray:
        """The probability of being visible, float32 [A, B]; 1 if the file has no visibility."""
        return self.visibility.probability if self.visibility else np.ones(self.xy.shape[:2], np.float32)

    def visible(self, threshold: float | None = None) -> np.ndarray:
        """Where the probability exceeds ``threshold``, bool [A, B]. The default is the tracker's own threshold."""
        if self.visibility is None or self.visibility.threshold is None:
            return self.probability > THRESHOLD
        return self.probability > (self.visibility.threshold if threshold is None else threshold)

    def transposed(self) -> ExternalTracks:
        """The same tracks with the axes A and B exchanged."""
        visibility = self.visibility and self.visibility._replace(probability=self.visibility.probability.T)
        known = None if self.known is None else self.known.T
        return replace(self, xy=self.xy.swapaxes(0, 1), visibility=visibility, known=known)


def read_external_tracks(path: Path, *, truth: bool = False) -> ExternalTracks:
    """Read the tracks in a file or folder; see :func:`tracks_in`."""
    return tracks_in(load_arrays(path), shown(path), truth=truth)


def is_own_file(arrays: Arrays) -> bool:
    """Whether these are the arrays of a ``tracks.npz`` that everypoint has written."""
    return arrays.keys() >= _OF_EVERYPOINT


def tracks_in(arrays: Arrays, source: str, *, truth: bool = False) -> ExternalTracks:
    """Interpret the arrays of the file ``source``. With ``truth``, they are ground truth instead of predictions.

    Raises :class:`InputError` if there are no tracks, if shapes do not match, or if the only array that could be the
    visibility has an unknown name. Other unused arrays of that shape cause a warning.
    """
    arrays, frame_size = _sampled_maps(source, _with_names(source, arrays))
    name = names.find(arrays, names.TRACKS, truth=truth) or names.find(arrays, names.POINTS, truth=truth)
    if name is None:
        why = f"its arrays are {shown(some(sorted(arrays), 8))}" if arrays else "it has no arrays"
        raise InputError(f"{source} has no array {'points' if truth else 'tracks'!r}", why, "rename the positions")
    xy = _positions(f"{source}: {shown(name)}", arrays[name])

    arrays, masks = _without_masks(arrays, xy, truth)
    found = names.find(arrays, names.ANY_VISIBILITY, truth=truth)
    visibility = read_visibility(source, arrays, found, xy.shape[:2]) if found else None
    unused = _possible_visibilities(arrays, xy, used=(name, *(visibility.arrays if visibility else ())))
    if (unclear := unused or ([] if truth else list(masks))) and visibility is None:
        why = f"{shown(some(unclear, 3))} could be it, but that name does not tell whether true means visible"
        cure = "rename it to visibility or occluded, or remove it"
        raise InputError(f"{source} has no known array for the visibility", why, cure)
    if unused and visibility and not is_own_file(arrays):
        used = " and ".join(visibility.arrays)
        logger.warning("%s: the visibility comes from %s; not used: %s", source, shown(used), shown(some(unused, 3)))
    tracks = ExternalTracks(source, xy, visibility, _queries(source, arrays), _frame_size(source, arrays) or frame_size)
    tracks = replace(tracks, known=known_labels(source, masks, ~tracks.visible()))
    return _in_source_frames(tracks, arrays["source_frames"]) if truth and "source_frames" in arrays else tracks


def _in_source_frames(tracks: ExternalTracks, frames: np.ndarray) -> ExternalTracks:
    """Expand our export [N, T] of some ``frames`` to all frames up to the last, with unknown labels in the others."""
    is_valid = frames.shape == tracks.xy.shape[1:2] and frames.dtype.kind in "iu"
    if not is_valid or frames[0] < 0 or (frames[1:] <= frames[:-1]).any():
        raise InputError(f"{tracks.source} cannot be used", "source_frames must have one rising number per frame")
    if len(tracks.xy) * int(frames[-1]) > MAX_POSITIONS:
        raise InputError(f"{tracks.source} is too large", f"it would have more than {MAX_POSITIONS:,} positions")
    every = np.arange(frames[-1] + 1)
    nearest = np.searchsorted(frames, every)
    known = np.isin(every, frames) & np.ones((len(tracks.xy), 1), bool)
    known &= True if tracks.known is None else tracks.known[:, nearest].astype(bool)
    visibility = tracks.visibility and tracks.visibility._replace(probability=tracks.probability[:, nearest])
    return replace(tracks, xy=tracks.xy[:, nearest], visibility=visibility, known=known)


def _without_masks(arrays: Arrays, xy: np.ndarray, truth: bool) -> tuple[Arrays, Arrays]:
    """Separate the masks of valid labels from the other arrays.

    PointOdyssey up to v1.1 has no such mask, and sets ``visibilities`` to 2 instead.
    """
    masks = {
        name: array
        for name, array in arrays.items()
        if names.is_one_of(name, (*names.VALID, *names.VALID_VISIBILITY))
        and (truth or array.squeeze().shape == xy[..., 0].squeeze().shape)
    }
    others = {name: array for name, array in arrays.items() if name not in masks}
    states = others.get("visibilities")
    if states is not None and np.isin(states, (0, 1, 2)).all() and (states == 2).any():
        return others | {"visibilities": states == 1}, masks | {"is_valid": states < 2}
    return others, masks


def _with_names(source: str, arrays: Arrays) -> Arrays:
    """Name the unnamed arrays of a saved pair ``(tracks, visibility)``, which is what CoTracker returns."""
    first, second = UNNAMED.format(0), UNNAMED.format(1)
    if first not in arrays or names.find(arrays, (*names.TRACKS, *names.POINTS)):
        return arrays
    renamed = {first: "tracks"}
    if second in arrays and not names.find(arrays, names.ANY_VISIBILITY):
        logger.warning("%s: its arrays have no names, so they are read as tracks and visibility", source)
        renamed[second] = "visibility"
    return {renamed.get(name, name): array for name, array in arrays.items()}


def _sampled_maps(source: str, arrays: Arrays) -> tuple[Arrays, tuple[int, int] | None]:
    """Replace AllTracker's maps [T, 2, H, W] by tracks [T, N, 2] of a grid of pixels. Also returns (H, W)."""
    scores = names.find(arrays, names.VISIBLE_AND_CONFIDENT)
    # Without AllTracker's scores, an array called flows is probably the flow between adjacent frames.
    name = names.find(arrays, (*names.TRACK_MAPS, *(names.FLOW_MAPS if scores else ())))
    if name is None or names.find(arrays, names.TRACKS):
        return arrays, None
    maps = {key: _without_batch_axis(arrays[key], 4) for key in (name, scores) if key}
    shape = maps[name].shape
    if len(shape) != 4 or shape[1] != 2 or any(one.shape != shape for one in maps.values()) or not maps[name].size:
        shapes = " and ".join(f"{shown(key)} has shape {arrays[key].shape}" for key in maps)
        raise InputError(f"{source} does not contain maps [T, 2, H, W]", shapes)
    frames, _, height, width = shape
    step = math.ceil(math.sqrt(height * width / MAX_TRACKS_OF_MAPS))
    sampled = {key: one[..., ::step, ::step].reshape(frames, 2, -1).swapaxes(1, 2) for key, one in maps.items()}
    tracks = sampled.pop(name)
    if names.is_one_of(name, names.FLOW_MAPS):
        tracks = tracks + np.mgrid[:height:step, :width:step][::-1].reshape(2, -1).T.astype(np.float32)
    others = {key: array for key, array in arrays.items() if key not in maps}
    return others | sampled | {"tracks": tracks}, (height, width)


def _without_batch_axis(array: np.ndarray, dimensions: int) -> np.ndarray:
    return array[0] if array.ndim == dimensions + 1 and len(array) == 1 else array


def _positions(what: str, array: np.ndarray) -> np.ndarray:
    """Validate tracks, and return them as floats [A, B, 2]."""
    if array.dtype.kind not in "fiu":
        raise InputError(f"{what} is of type {array.dtype}", cure="save positions as float32")
    xy = _without_batch_axis(array, 3)
    if xy.ndim == 3 and xy.shape[2] == 3 and (xy[..., 2] == np.arange(xy.shape[1])).all():
        xy = xy[..., :2]  # DINO-Tracker's (x, y, t)
    if xy.ndim != 3 or xy.shape[2] != 2:
        why = "a batch axis must have length 1" if xy.ndim == 4 else "the last axis must be x and y"
        raise InputError(f"{what} has shape {array.shape}, not [N, T, 2] or [T, N, 2]", why)
    return xy.astype(np.promote_types(xy.dtype, np.float32), copy=False)


def _possible_visibilities(arrays: Arrays, xy: np.ndarray, used: Iterable[str]) -> list[str]:
    """The unused arrays that could be a visibility, by their name or because they have one value per position."""
    sides = sorted(side for side in xy.shape[:2] if side != 1)
    known = {*used, *(name for name in arrays if names.is_one_of(name, (*names.QUERIES, *names.FRAME_SIZE)))}
    return [
        name
        for name, array in arrays.items()
        if name not in known
        and array.dtype.kind in "biuf"
        and (sorted(array.squeeze().shape) == sides or (array.ndim > 1 and _LIKE_VISIBILITY.search(name)))
    ]


def _queries(source: str, arrays: Arrays) -> np.ndarray | None:
    name = names.find(arrays, names.QUERIES)
    if name is None:
        return None
    queries = _without_batch_axis(arrays[name], 2)
    if queries.ndim != 2 or queries.shape[1] != 3 or queries.dtype.kind not in "fiu":
        raise InputError(f"{source}: {name} have shape {arrays[name].shape}", cure="use numbers [N, 3], (t, x, y)")
    return queries[:, [0, 2, 1] if names.is_one_of(name, ["query_points"]) else [0, 1, 2]].astype(np.float64)


def _frame_size(source: str, arrays: Arrays) -> tuple[int, int] | None:
    name = names.find(arrays, names.FRAME_SIZE)
    if name is None:
        return None
    size = arrays[name].ravel()
    if size.shape != (2,) or size.dtype.kind not in "fiu" or not (np.isfinite(size) & (size >= 1)).all():
        raise InputError(f"{source}: {name} is not (height, width)")
    return int(size[0]), int(size[1])
