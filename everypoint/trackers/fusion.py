"""Joins the two paths of a stretch, and the peaks of the point's learned appearance, into one track.

A path is the track of the label at one end of the stretch. Viterbi's algorithm chooses among the paths and peaks in
each frame. Where paths agree with that choice, their average is the position, since they are more precise than peaks.
All scores are log odds, and distances count in pixels of a square with the side ``SIDE_PX`` and the frame's area.
"""

import numpy as np

from everypoint.base.track_arrays import TracksWithError, cheapest_path

SIDE_PX = 256
AGREE_PX = 4.0  # between positions that mean the same point
PATH_ODDS = 4.0  # of a position on a path that is fully trusted
NEARER_TRUST, ARRIVAL_TRUST = 0.5, 0.5  # add to a path's confidence: near its label, and if it meets the other label
OCCLUDED_TRUST = 0.5  # factor, where a path is occluded
JUMP_COST, JUMP_PX = 3.0, 4.0  # of the Cauchy loss on steps that no path takes
PEAK_PX = 3.0  # from a peak, at which its log odds have fallen by 1
ODDS_RANGE = -5.0, 8.0  # to which those of peaks are clipped
HIT_RATE_POWER = 4  # turns the share of the frames in which the peaks were right into their weight
VISIBLE_ODDS = 4.0  # above which a peak makes its point visible, if it lies on neither path
ABSENT_ODDS = -4.0  # of the highest peak, below which the point is occluded
BARRED = 1e4  # the cost of missing a label
# The log odds of being right: a constant, and per agreeing path, per margin of the peak, per log(frames from a label).
RIGHT_ODDS = -0.75, 1.25, 0.2, -0.27


def fuse(
    paths: TracksWithError, away: np.ndarray, size: tuple[int, ...], peaks: np.ndarray | None = None
) -> TracksWithError:
    """The tracks [F, S] of S stretches, each from its own first frame on.

    Args:
        paths: [F, S, 2], from the earlier and from the later label. A short stretch repeats its last frame.
        away: [F, S, 2], the frames since and until these labels; infinite if there is none.
        size: (H, W) of the frames.
        peaks: [F, S, P, 3], positions and their log odds.
    """
    unit = (size[0] * size[1]) ** 0.5 / SIDE_PX
    xy = np.concatenate([paths.tracks, *([] if peaks is None else [peaks[..., :2]])], 2) / unit  # [F, S, K, 2]
    score = PATH_ODDS * (_agreement(_distances(xy, xy[:, :, :2])) * _trust(paths, xy, away)[:, :, None]).max(-1)
    if peaks is not None:
        peak_weight = _weight_of_peaks(paths, xy, away)
        score += peak_weight[:, None] * _odds_at(_distances(xy, xy[:, :, 2:]), peaks[:, :, None, :, 2])
    chosen = _best_candidates(xy, score, away)
    place = np.take_along_axis(xy, chosen[..., None, None], 2)
    distances = _distances(place, xy)[:, :, 0]
    found = _averaged(paths, away, distances[..., :2] < AGREE_PX, chosen, place[:, :, 0] * unit, AGREE_PX * unit)
    return found if peaks is None else _rated_by_peaks(found, distances, peaks[..., 2], peak_weight, away)


def _trust(paths: TracksWithError, xy: np.ndarray, away: np.ndarray) -> np.ndarray:
    """How much each path [F, S, 2] counts in each frame."""
    exists, nearness = np.isfinite(away), 1 / away.clip(1e-6)
    misses = np.linalg.norm(xy[[-1, 0], :, 0] - xy[[-1, 0], :, 1], axis=-1).T  # of each path, at the other's label
    arrives = _agreement(misses) * exists[0].all(-1, keepdims=True)
    trust = paths.confidence + NEARER_TRUST * nearness / nearness.sum(-1, keepdims=True) + ARRIVAL_TRUST * arrives
    return np.asarray(exists * trust * np.where(paths.visible, 1, OCCLUDED_TRUST))


def _weight_of_peaks(paths: TracksWithError, xy: np.ndarray, away: np.ndarray) -> np.ndarray:
    """How much the peaks count in each stretch [S], from 0 to 1.

    Where both paths agree, they are almost surely right. A network whose best peak misses them there has not learned
    this point, as on a textureless surface, and must not overrule them elsewhere.
    """
    is_checked = (np.isfinite(away) & paths.visible).all(-1) & ~_is_repeat(away)
    from_first_path = _distances(xy[:, :, :1], xy)[:, :, 0]
    is_checked &= from_first_path[..., 1] < AGREE_PX
    hits = (is_checked & (from_first_path[..., 2] < PEAK_PX)).sum(0)
    return np.asarray(((hits + 1) / (is_checked.sum(0) + 1)) ** HIT_RATE_POWER)


def _is_repeat(away: np.ndarray) -> np.ndarray:
    """The frames [F, S] that only repeat the last one of a short stretch."""
    return np.pad((away[1:] == away[:-1]).all(-1), [(1, 0), (0, 0)])


def _best_candidates(xy: np.ndarray, score: np.ndarray, away: np.ndarray) -> np.ndarray:
    """The sequences [F, S] of candidates [F, S, K, 2] with the best scores and the fewest jumps, through the labels."""
    cost = -score
    cost[_is_repeat(away)] = 0
    is_label = np.pad(away == 0, [(0, 0), (0, 0), (0, xy.shape[2] - 2)])
    cost += BARRED * (is_label.any(-1, keepdims=True) & ~is_label)
    cost[..., :2] += BARRED * np.isinf(away)

    def jumps(t: int) -> np.ndarray:
        expected = np.concatenate([xy[t, :, :2], xy[t - 1, :, 2:]], 1)  # a path goes on, and a peak rests
        jump = np.minimum(_distances(xy[t - 1], xy[t]), _distances(expected, xy[t]))
        return np.asarray(JUMP_COST * np.log1p((jump / JUMP_PX) ** 2))

    return cheapest_path(cost, jumps)


def _averaged(
    paths: TracksWithError, away: np.ndarray, agrees: np.ndarray, chosen: np.ndarray, place: np.ndarray, error_px: float
) -> TracksWithError:
    """The mean of the paths that ``agrees`` [F, S, 2] marks, weighted by their confidence and their labels' nearness.

    Occluded paths count only if one of them is ``chosen`` and no visible one agrees. Without any path, the result is
    the chosen ``place`` with the error ``error_px``.
    """
    nearness = agrees / away.clip(1e-6)
    weight = nearness * paths.visible * (paths.confidence + 0.01)
    weight = np.where(weight.any(-1, keepdims=True), weight, nearness * (chosen < 2)[..., None])
    has_path = weight.any(-1)
    weight /= weight.sum(-1, keepdims=True).clip(1e-12)
    xy = np.where(has_path[..., None], (weight[..., None] * paths.tracks).sum(2), place)
    error = np.where(has_path, np.where(weight > 0, weight * paths.error, 0).sum(-1), error_px)
    visible = np.where(paths.visible, nearness, -nearness).sum(-1) > 0
    return TracksWithError(xy, visible, (weight * paths.confidence).sum(-1), error)


def _rated_by_peaks(
    found: TracksWithError, distances: np.ndarray, peak_odds: np.ndarray, peak_weight: np.ndarray, away: np.ndarray
) -> TracksWithError:
    """Judge the visibility and confidence of a track by the peaks. All candidates are ``distances`` from it."""
    odds = _odds_at(distances[..., 2:], peak_odds)
    is_off_paths = (distances[..., :2] >= AGREE_PX).all(-1)  # a path that comes along knows occlusions better
    is_absent = peak_weight * peak_odds.max(-1) < ABSENT_ODDS
    visible = (found.visible & ~is_absent) | (is_off_paths & (odds > VISIBLE_ODDS))
    rival = np.where(distances[..., 2:] > 2 * PEAK_PX, peak_odds, -np.inf).max(-1)
    margin = (odds - np.logaddexp(rival, 0)).clip(ODDS_RANGE[0])  # over the best other peak, and over "absent"
    predictors: tuple[np.ndarray | int, ...] = 1, _agreement(distances[..., :2]).sum(-1), margin, np.log1p(away.min(-1))
    right_odds = sum(weight * value for weight, value in zip(RIGHT_ODDS, predictors, strict=True))
    return found._replace(visible=visible, confidence=visible / (1 + np.exp(-right_odds)))


def _odds_at(distances: np.ndarray, peak_odds: np.ndarray) -> np.ndarray:
    """The log odds of positions that have these ``distances`` [..., P] from the peaks."""
    return np.asarray((peak_odds - (distances / PEAK_PX) ** 2).max(-1).clip(*ODDS_RANGE))


def _distances(first: np.ndarray, second: np.ndarray) -> np.ndarray:
    """The distances [..., A, B] between positions [..., A, 2] and [..., B, 2]."""
    x, y = (first[..., :, None, axis] - second[..., None, :, axis] for axis in (0, 1))
    return np.asarray(np.sqrt(x * x + y * y))


def _agreement(distances: np.ndarray) -> np.ndarray:
    return np.asarray(np.exp(-((distances / AGREE_PX) ** 2) / 2))
