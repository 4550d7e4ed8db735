"""Decides which queries lie on a small thing that moves against its surroundings, now or after a rest.

Once such a thing has left, its place differs from the query's frame in one isolated blob.
"""

from collections import defaultdict
from typing import NamedTuple

import cv2
import numpy as np

from everypoint.geometry import inside_index
from everypoint.trackers.flight.background import Footage, blob_response, colours_of, difference, patches_at, rim_of

SIGMAS_PX = (1.2, 1.8, 2.7, 4.0, 6.0, 8.5)  # of blobs with diameters of about 4 to 35 px
SMALL_SHARE, SMALL_PX = 0.014, 2.7  # a larger sigma than both this share of the longer side and this is not small
CROP_PX = 32  # to each side of a query
LEFT_LEVELS = 14  # by which the colours at a query change when its thing leaves
AROUND_SIGMA_PX, AROUND_QUANTILE, AROUND_FACTOR = 6.0, 0.9, 2.0  # of the change around it, which raises that threshold
AFTER_FRAMES = (1, 4, 7)  # from then, in which the place shows its background
CLICK_PX = 2.0  # by which a query may miss the middle of its thing, besides most of its radius
MIN_STRENGTH = 5.0
MIN_FOLLOWED_STRENGTH = 15.0  # of a blob that a track follows; a fainter one is mostly a spot on a larger thing
FOLLOWED_SHARE = 0.6  # of the change at the query's place, which the pixels under such a track stay below
MAX_RING_SHARE = 0.4  # of a blob's change that most of a ring around it may have
_ANGLES = np.linspace(0, 2 * np.pi, 16, endpoint=False)
_RING = 3.2 * np.column_stack([np.cos(_ANGLES), np.sin(_ANGLES)])  # in sigmas


class Thing(NamedTuple):
    """A blob under a query."""

    strength: float  # see `blob_response`
    sigma: float
    offset: np.ndarray  # [2], of the query from its middle
    ring_share: float  # see MAX_RING_SHARE; 0 if nothing else moves nearby


class _Departure(NamedTuple):
    """What a query's place shows before and after its colours change."""

    at_place: list[np.ndarray]  # crops of the query's own frame, and of up to three later ones
    on_track: list[np.ndarray]  # crops of the same frames around the query's track, if it has one


def things_at(footage: Footage, queries: np.ndarray, tracks: np.ndarray | None = None) -> dict[int, Thing]:
    """The things under queries [N, 3] (t, x, y index), by the numbers of those that have one.

    A faint one is omitted if the ``tracks`` [T, N, 2] of another tracker follow it in each direction in which it moves.
    """
    things: dict[int, Thing] = {}
    largest = max(SMALL_SHARE * max(footage.size), SMALL_PX)
    for direction in (1, -1):
        for row, departure in _departures(footage, queries, tracks, direction).items():
            before, *after = departure.at_place
            thing = _thing_in(before, after) if after else None
            if not thing or thing.sigma > largest or (row in things and thing.strength <= things[row].strength):
                continue
            if thing.strength >= MIN_FOLLOWED_STRENGTH or tracks is None or not _track_follows(thing, departure):
                things[row] = thing
    return things


def keeps_colours(frames: np.ndarray, queries: np.ndarray, xy: np.ndarray) -> np.ndarray:
    """Where the few pixels under tracks [T, N, 2] are those of their queries [N, 3]; bool [T, N]."""
    patches = _patches_along(frames, xy)
    return ~_differ(patches, patches[queries[:, 0].astype(int), np.arange(len(queries))])


def changes_in_middle(frames: np.ndarray, queries: np.ndarray, xy: np.ndarray) -> np.ndarray:
    """Where the few pixels under tracks [T, N, 2] differ from their queries' far more than those around; bool [T, N].

    That happens when a tiny thing leaves, but not when a corner turns or blurs.
    """
    middle, around = (_patches_along(frames, xy, sigma) for sigma in (SIGMAS_PX[0], AROUND_SIGMA_PX))
    own = queries[:, 0].astype(int), np.arange(len(queries))
    usual = np.quantile(np.abs(rim_of(around - around[own])).max(-1), AROUND_QUANTILE, axis=-1)
    return np.asarray(np.abs(middle - middle[own]).max(-1).mean(-1) > LEFT_LEVELS + AROUND_FACTOR * usual)


def changes_abruptly(frames: np.ndarray, xy: np.ndarray) -> np.ndarray:
    """Where the few pixels under tracks [T, N, 2] differ from those in the next frame; bool [T - 1, N]."""
    patches = _patches_along(frames, xy)
    return _differ(patches[:-1], patches[1:])


def _patches_along(frames: np.ndarray, xy: np.ndarray, sigma: float = SIGMAS_PX[0]) -> np.ndarray:
    return np.array([patches_at(np.ascontiguousarray(frames[t]), xy[t], sigma) for t in range(len(xy))])


def _differ(patches: np.ndarray, others: np.ndarray) -> np.ndarray:
    return np.abs(patches - others).max(-1).mean(-1) > LEFT_LEVELS


def _track_follows(thing: Thing, departure: _Departure) -> bool:
    """Whether the pixels under a thing's track change clearly less than those of the place that it has left."""

    def change(crops: list[np.ndarray]) -> float:
        patches = np.array([patches_at(crop, CROP_PX - thing.offset[None], thing.sigma) for crop in crops])
        return float(np.abs(patches[1:] - patches[0]).mean())

    return change(departure.on_track) < FOLLOWED_SHARE * change(departure.at_place)


def _departures(
    footage: Footage, queries: np.ndarray, tracks: np.ndarray | None, direction: int
) -> dict[int, _Departure]:
    """Crop each query's place in its own frame, and ``AFTER_FRAMES`` after its colours change in one direction of time.

    A place that never changes has only the first crop.
    """
    own, xy, sides = queries[:, 0].astype(int), queries[:, 1:], (2 * CROP_PX + 1, 2 * CROP_PX + 1)
    first, left_at = np.zeros((len(own), 25, 3), np.float32), np.full(len(own), np.nan)
    departures = defaultdict[int, _Departure](lambda: _Departure([], []))
    for t in range(footage.count)[::direction]:
        places = footage.carried(xy, own, t)
        if len(rows := np.flatnonzero(((t - own) * direction >= 0) & np.isnan(left_at))):
            patches = patches_at(footage.frame(t), places[rows], SIGMAS_PX[0])
            first[own == t] = patches[own[rows] == t]
            left_at[rows[_differ(patches, first[rows])]] = t
        is_in_view = inside_index(places, *footage.size)  # a fast pan soon leaves a place behind
        shows_background = is_in_view & np.isin((t - left_at) * direction, AFTER_FRAMES)
        for row in np.flatnonzero((own == t) | shows_background).tolist():
            departures[row].at_place.append(footage.view(t, own[row], xy[row] - CROP_PX, sides))
            if tracks is not None:
                departures[row].on_track.append(footage.view(t, t, tracks[t, row] - CROP_PX, sides))
    return departures


def _thing_in(before: np.ndarray, after: list[np.ndarray]) -> Thing | None:
    """The blob near the middle of a crop that later crops no longer show, if it is strong and isolated."""
    change, peaks = difference(before, after), []
    for sigma in SIGMAS_PX:
        reach = round(CLICK_PX + 1.3 * sigma)
        near = slice(CROP_PX - reach, CROP_PX + reach + 1)
        _, strength, _, (x, y) = cv2.minMaxLoc(blob_response(change, sigma)[near, near])
        if max(abs(x - reach), abs(y - reach)) < reach:  # a peak on the rim belongs to a thing beside the query
            peaks.append((strength, sigma, near.start + x, near.start + y))
    strength, sigma, x, y = max(peaks, default=(0, 0, 0, 0))
    if strength < MIN_STRENGTH:
        return None
    middle = np.array([[x, y]])
    ring_x, ring_y = np.rint(middle + sigma * _RING).astype(int).clip(0, 2 * CROP_PX).T
    ring_share = np.median(change[ring_y, ring_x]) / (colours_of(patches_at(change, middle, sigma))[0] + 1)
    contrast_before, contrast_after = (
        np.median(np.abs(crop[ring_y, ring_x] - colours_of(patches_at(crop, middle, sigma))).max(1))
        for crop in (before, after[-1])
    )
    has_arrived = contrast_after > 2 * contrast_before  # then the query lies on the floor, where a thing lands
    if has_arrived or ring_share > MAX_RING_SHARE:
        return None
    return Thing(strength, sigma, CROP_PX - middle[0], float(ring_share))
