"""Test whether another tracker's file has been read correctly: each track must pass through its query.

A tracker is almost exact in the query frame, however bad it is elsewhere. So a reading is refused if another one
brings the tracks much closer to their queries, or if most tracks miss them by far. Distances are in pixels at 256x256.
"""

from collections.abc import Iterator
from typing import NamedTuple

import numpy as np

from everypoint.errors import InputError
from everypoint.evaluate.protocol import QUERY_TOLERANCE
from everypoint.evaluate.tapvid import SCORED_SIZE
from everypoint.geometry import index_to_raster, length, scale_raster

MAX_MEDIAN_MISS_PX = 8.0
MIN_GAIN = 3.0  # factor by which another reading must reduce the median miss
MIN_QUERIES, MIN_GAIN_OF_FEW = 8, 20.0  # with fewer queries, a reading can be three times better by chance
MIN_QUERIES_FOR_SIZE = 4  # some frame size explains any small error of fewer queries
ROW_TOLERANCE_PX = 0.1, 2.0  # limits of the distance within which a single track passes through a query
MAX_QUERIES_SEARCHED = 256  # for tracks in another order, so that the time stays linear
ESCAPE = "--no-checks scores the file as it is"


class Targets(NamedTuple):
    """The M queries of a benchmark with their true tracks. Positions are raster (x, y) divided by (W, H)."""

    frames: np.ndarray  # int [M]
    positions: np.ndarray  # [M, 2]
    tracks: np.ndarray  # [T, M, 2]

    def at_queries(self, values: np.ndarray) -> np.ndarray:
        """Of ``values`` [T, M, ...], those in the query frames, [M, ...]."""
        return values[self.frames, np.arange(len(self.frames))]


class _Reading(NamedTuple):
    """One way to read the tracks. A reading without a ``cause`` needs no option."""

    miss: float
    cause: str = ""
    cure: str = ""
    index_coordinates: bool = False


def median_miss(xy: np.ndarray, size: tuple[int, int], targets: Targets) -> float:
    """The median distance of tracks [T, M, 2], in a frame of ``size``, from their queries."""
    return _median_distance(targets.at_queries(xy), size, targets.positions)


def check_tracks(source: str, xy: np.ndarray, size: tuple[int, int], targets: Targets) -> bool:
    """Raise :class:`InputError` with the likely cause unless tracks [T, M, 2] pass through their queries.

    Returns whether they do so in index coordinates, that is, after half a pixel has been added.
    """
    best = given = _Reading(median_miss(xy, size, targets))
    gain = MIN_GAIN if len(targets.frames) >= MIN_QUERIES or given.miss > MAX_MEDIAN_MISS_PX else MIN_GAIN_OF_FEW
    for reading in _other_readings(xy, size, targets):
        if best.miss > QUERY_TOLERANCE and reading.miss < min(best.miss / gain, MAX_MEDIAN_MISS_PX):
            best = reading
    what = f"the tracks in {source} miss their queries"
    if best.cause:
        raise InputError(what, best.cause, best.cure)
    if _has_exchanged_rows(index_to_raster(xy) if best.index_coordinates else xy, size, targets):
        cure = "save the query of each row as queries [N, 3], or keep the order of `everypoint queries`"
        raise InputError(what, "they pass through those of other rows, so the rows seem to be in another order", cure)
    if best.miss > MAX_MEDIAN_MISS_PX:
        cure = f"check --size, --columns, --query-mode and the order of the rows ({ESCAPE})"
        raise InputError(what, f"the median distance is {best.miss:.0f} px at 256x256", cure)
    return best.index_coordinates


def check_visibility(source: str, visible: np.ndarray, targets: Targets) -> None:
    """Raise :class:`InputError` if ``visible`` [T, M] calls most points occluded in their own query frame."""
    if (share := 1 - targets.at_queries(visible).mean()) > 0.5:
        raise InputError(
            f"{source} calls {share:.0%} of the points occluded in their own query frame",
            "its visibility seems to be inverted, or below the threshold",
            f"call the array occluded instead of visibility or the reverse, or lower --visibility ({ESCAPE})",
        )


def _distances(xy: np.ndarray, size: tuple[int, int], positions: np.ndarray) -> np.ndarray:
    """From points of a frame of ``size`` to normalised ones; infinite where one is not finite."""
    with np.errstate(invalid="ignore", over="ignore"):
        offsets = scale_raster(xy, size, SCORED_SIZE) - scale_raster(positions, (1, 1), SCORED_SIZE)
        return np.nan_to_num(length(offsets), nan=np.inf, posinf=np.inf)


def _median_distance(xy: np.ndarray, size: tuple[int, int], positions: np.ndarray) -> float:
    return float(np.median(_distances(xy, size, positions)))


def _other_readings(xy: np.ndarray, size: tuple[int, int], targets: Targets) -> Iterator[_Reading]:
    """The common mistakes, the simplest first."""
    found, wanted = targets.at_queries(xy), targets.positions
    swapped, swap_cure = "x and y seem to be swapped", "state their order with --columns yx or xy"
    for index, points in ((False, found), (True, index_to_raster(found))):
        yield _Reading(_median_distance(points, size, wanted), index_coordinates=index)
        yield _Reading(_median_distance(points[:, ::-1], size, wanted), swapped, swap_cure)
    sizable = len(found) >= MIN_QUERIES_FOR_SIZE or _median_distance(found, size, wanted) > MAX_MEDIAN_MISS_PX
    for points in (found, index_to_raster(found)) if sizable else ():
        yield _resized(points, wanted)
        both = _resized(points[:, ::-1], wanted)
        yield _Reading(both.miss, f"{swapped}, and {both.cause}", f"{swap_cure}, and {both.cure}")
    if xy.shape[0] == xy.shape[1]:
        miss = median_miss(xy.swapaxes(0, 1), size, targets)
        yield _Reading(miss, "frames and points seem to be swapped", "state their order with --order tn or nt")
    yield _Reading(median_miss(xy[::-1], size, targets), "the frames seem to run backwards", "reverse them")
    for shift in (1, -1):
        shifted = targets._replace(frames=(targets.frames + shift).clip(0, len(xy) - 1))
        miss = _median_distance(found, size, shifted.at_queries(targets.tracks))
        yield _Reading(miss, "they seem to be shifted by one frame", "count the frames of the video from 0")


def _resized(found: np.ndarray, wanted: np.ndarray) -> _Reading:
    """The reading with the frame size that best maps points [M, 2] to the normalised queries."""
    usable = (np.isfinite(found) & (wanted > 0)).all(axis=1)
    sides = np.median(found[usable] / wanted[usable], axis=0) if usable.any() else (1, 1)
    width, height = (max(1, round(float(side))) for side in sides)
    cause = f"they seem to refer to frames of height {height} and width {width}"
    if height == width == 1:
        cause = "they seem to be normalised, from 0 to 1"
    return _Reading(_median_distance(found, (height, width), wanted), cause, f"use --size {height}x{width}")


def _has_exchanged_rows(xy: np.ndarray, size: tuple[int, int], targets: Targets) -> bool:
    """Whether some rows of the tracks seem to be permuted, even if only two are swapped.

    Only the rows that miss their own query are examined. They count as permuted if another of these rows passes
    through most of their queries. A row is ignored if its ground truth is near that query too.
    """
    misses = _distances(targets.at_queries(xy), size, targets.positions)
    tolerance = np.clip(5 * np.median(misses), *ROW_TOLERANCE_PX)
    rows = np.flatnonzero(misses > tolerance)
    searched = rows[:: max(1, -(-len(rows) // MAX_QUERIES_SEARCHED))]
    hit = 0
    for row in searched:
        frame, position = targets.frames[row], targets.positions[row]
        passes = _distances(xy[frame, rows], size, position) <= tolerance / 2
        belongs_elsewhere = _distances(targets.tracks[frame, rows], (1, 1), position) > tolerance
        hit += bool((passes & belongs_elsewhere).any())
    return hit >= 2 and 2 * hit > len(searched)
