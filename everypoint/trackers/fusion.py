"""Joins the two paths of a stretch, and the peaks of the point's learned appearance, into one track.

A path is the track of the label at one end of the stretch. Viterbi's algorithm chooses among the paths and peaks in
each frame. Where paths agree with that choice, their average is the position, since they are more precise than peaks.
"""

from __future__ import annotations

import numpy as np

from everypoint.base.track_arrays import TracksWithError, cheapest_path

SIDE_PX = 256  # distances count in pixels of a square with this side and the frame's area
AGREE_PX = 4.0  # between positions that mean the same point
TRUST = 3.0
AWAY = 0.5
ARRIVES = 0.5
JUMP, JUMP_PX = 3.0, 4.0
MIN_ODDS, MAX_ODDS = -6.0, 4.0
HIDDEN_ODDS = -4.0
VISIBLE_ODDS = 2.0
ABSENT_ODDS = -99.0
PEAK_WEIGHT = 0.0
UNSEEN = 0.5
ODDS_PX = 3.0
BARRED = 1e4
RULE = 0


def fuse(
    paths: TracksWithError, away: np.ndarray, size: tuple[int, ...], peaks: np.ndarray | None = None
) -> TracksWithError:
    """The tracks [F, S] of S stretches, each from its own first frame on."""
    unit, exists = (size[0] * size[1]) ** 0.5 / SIDE_PX, np.isfinite(away)
    xy = np.concatenate([paths.tracks, *([] if peaks is None else [peaks[..., :2]])], 2) / unit  # [F, S, K, 2]
    arrives = _near(np.linalg.norm(xy[[-1, 0], :, 0] - xy[[-1, 0], :, 1], axis=-1)).T * exists[0].all(-1)[:, None]
    nearness = exists / away.clip(1e-6)
    trust = exists * (paths.confidence + AWAY * nearness / nearness.sum(-1, keepdims=True) + ARRIVES * arrives)
    trust = trust * np.where(paths.visible, 1, UNSEEN)
    score = TRUST * (_near(_apart(xy, xy[:, :, :2])) * trust[:, :, None]).max(-1)
    odds = np.zeros_like(score)
    if peaks is not None:
        odds = (peaks[:, :, None, :, 2] - (_apart(xy, xy[:, :, 2:]) / ODDS_PX) ** 2).max(-1)
        floor = np.full(score.shape, MIN_ODDS)
        floor[..., :2][~paths.visible] = HIDDEN_ODDS
        score += odds.clip(floor, MAX_ODDS)
    score[1:][(away[1:] == away[:-1]).all(-1)] = 0
    is_label = np.pad(away == 0, [(0, 0), (0, 0), (0, xy.shape[2] - 2)])
    score -= BARRED * (is_label.any(-1, keepdims=True) & ~is_label)
    score[..., :2] -= BARRED * ~exists

    def jumps(t: int) -> np.ndarray:
        steps = xy[t, :, None] - xy[t - 1, :, :, None]
        along = xy[t, :, :2] - xy[t - 1, :, :2]
        close = _apart(xy[t - 1], xy[t - 1, :, :2])
        apart = np.linalg.norm(steps, axis=-1)
        if RULE == 0:
            moved = xy[t - 1] + np.take_along_axis(along, close.argmin(-1)[..., None], 1)
        else:
            moved = np.concatenate([xy[t, :, :2], xy[t - 1, :, 2:]], 1)
        return JUMP * np.log1p((np.minimum(apart, _apart(moved, xy[t])) / JUMP_PX) ** 2)

    chosen = (*np.indices(away.shape[:2]), cheapest_path(-score, jumps))
    place, odds_all, odds = xy[chosen], odds, odds[chosen]
    agree = exists & (np.linalg.norm(xy[:, :, :2] - place[:, :, None], axis=-1) < AGREE_PX)
    seen = agree & paths.visible
    weight = np.where(seen.any(-1, keepdims=True), seen * (paths.confidence + 0.01), agree * (chosen[2] < 2)[..., None]) * nearness
    total = weight.sum(-1)
    weight /= total.clip(1e-12)[..., None]
    blend = np.where(total[..., None] > 0, (weight[..., None] * paths.tracks).sum(2), place * unit)
    vote = (agree * np.where(paths.visible, 1, -1) * nearness).sum(-1)
    visible, confidence = vote > 0, (weight * paths.confidence).sum(-1)
    error = np.where(total > 0, np.where(weight > 0, weight * paths.error, 0).sum(-1), AGREE_PX * unit)
    if peaks is not None:
        visible = (visible & (odds > ABSENT_ODDS)) | (odds > VISIBLE_ODDS)
    global DEBUG
    DEBUG = locals()
    return TracksWithError(blend, visible, confidence, error)


def _apart(first: np.ndarray, second: np.ndarray) -> np.ndarray:
    """The distances [..., A, B] between positions [..., A, 2] and [..., B, 2]."""
    x, y = (first[..., :, None, axis] - second[..., None, :, axis] for axis in (0, 1))
    return np.sqrt(x * x + y * y)


def _near(apart: np.ndarray) -> np.ndarray:
    return np.exp(-((apart / AGREE_PX) ** 2) / 2)
