"""The predictors of the confidence of ``quick`` and ``best``, from flows, templates and appearance features.

Those with a threshold say that the flows or its own template contradict a point, or that it has hopped, more than
nearly all right points; or that it lies on a bare cable that has moved against the rest of the frame.
``benchmarks/calibration.py`` fits the weights and checks them on clips that it leaves out.
"""

from __future__ import annotations

import numpy as np
from scipy.ndimage import median_filter, uniform_filter1d

from everypoint.alignment.patches import NOISE, pixels, warps
from everypoint.alignment.templates import TemplateFits
from everypoint.chaining.boundary import circles
from everypoint.chaining.evidence import Evidence
from everypoint.confidence.regression import Predictors
from everypoint.geometry import length
from everypoint.track_arrays import TrackArrays

RIGHT_SHARE = 8 / 854  # of the frame's longer side: a point that is nearer to its place is right
RING_PX = 16.0  # to the places from which a point should stand out, and whose motion it should share
DISTINCT_COSINE = 0.1  # by which it should be more similar to its query than they are
AROUND_PX = 8.0  # to the flows that show whether a point lies at the edge of something that moves
AGREE_PX = 1.5  # between a flow and a track at which they half agree
JOLT_PX = 9.0  # by which the motion of a point may change from frame to frame
HOP_PX, HOP_FRAMES = 14.0, 7  # a step is a hop if it differs so much from the median of so many steps around it
THRESHOLDED = "flows object", "patch objects", "has hopped", "may have slid"
BECOMES_VISIBLE_ABOVE, STAYS_VISIBLE_ABOVE = 0.5, 0.2  # confidence
SMOOTH_FRAMES = 5  # over which noisy predictors are averaged


def predictors_of(
    found: TrackArrays,
    queries: np.ndarray,
    images: np.ndarray,
    evidence: Evidence,
    fits: TemplateFits,
    won: np.ndarray,
    line: np.ndarray | bool = False,
) -> Predictors:
    """What speaks for and against the tracks [T, N] of queries [N, 3].

    Their templates placed them where they ``won``. Nothing tells how far those on a ``line`` [N] have gone along it.
    """
    xy, own = found.tracks, queries[:, 0].astype(int)
    appearance, asked = evidence.appearance(queries), (own, np.arange(len(own)))
    query = appearance.at(own, queries[:, 1:])
    ring = np.max([appearance.likeness(query, xy + offset) for offset in circles(RING_PX)[:8]], axis=0)
    agrees = np.pad(1 / (1 + (_misses(evidence, xy) / AGREE_PX) ** 2), ((1, 1), (0, 0)), "edge")
    agrees = (agrees[1:] + agrees[:-1]) / 2
    edge = np.log(0.1 + _spread(evidence, xy))
    by_flows = {
        "flows agree": agrees,
        "flows object": uniform_filter1d(1 - agrees, SMOOTH_FRAMES, 0),
        "at an edge": edge,
        "left an edge": np.maximum(edge[asked] - uniform_filter1d(edge, SMOOTH_FRAMES, 0), 0),
    }
    by_patch = {
        "held": np.ones(won.shape),
        "misfit": np.log(0.02 + fits.misfit),
        "deviation": np.log(0.02 + fits.deviation),
    }
    like, hollow = appearance.likeness(query, xy), np.log(np.maximum(fits.hollow, 1))
    away = np.abs(np.arange(len(xy))[:, None] - own).clip(min=1)
    jolt = length(np.diff(np.pad(xy, ((1, 1), (0, 0), (0, 0)), "reflect", reflect_type="odd"), 2, 0))
    moves, adrift, beside = _own_motion(evidence, xy, own)
    stands_out = uniform_filter1d(like - ring, SMOOTH_FRAMES, 0)
    colours = np.array([pixels(images[t], warps(at), 1).mean(1) for t, at in enumerate(xy)])
    common = {
        "always": np.ones(won.shape),
        "time": np.log1p(away),
        "seen": found.visible.astype(float),
        "cost of the walk": np.log(1.01 - found.confidence),
        "like itself": appearance.likeness(appearance.typical(found), xy),
        "stands out": stands_out,
        "blends in": np.maximum(DISTINCT_COSINE - stands_out, 0),
        "patch objects": np.log(0.02 + np.where(won, fits.misfit, fits.on_track)),
        "jolts": np.log(np.maximum(jolt / JOLT_PX, 1)),
        "has hopped": np.log1p(hopped(xy, found.visible, own) / HOP_PX),
        "moves by itself": np.log(0.5 + moves),
        "may have slid": line * np.maximum(adrift / (RIGHT_SHARE * max(evidence.size)) - 1, 0),
        "outrun at the query": np.broadcast_to(np.log((1 + beside) / (1 + moves[asked])).clip(min=0), won.shape),
        "other colour": np.log(2 * NOISE + np.linalg.norm(colours - colours[asked], axis=-1)),
        "changes": np.log(0.02 + fits.step),
        "left behind": uniform_filter1d(hollow, SMOOTH_FRAMES, 0),
        "left behind on the way": on_the_way(np.add, hollow, own) / away,
        "most unlike on the way": on_the_way(np.maximum, 1 - like, own),
    }
    common |= {name: value * ~won for name, value in by_flows.items()}
    return common | {name: value * won for name, value in by_patch.items()}


def visible_above(predictors: Predictors) -> np.ndarray:
    """The confidence [T, N] above which a point is visible. It is lower where the flows have seen it."""
    return np.where(predictors["seen"] > 0, STAYS_VISIBLE_ABOVE, BECOMES_VISIBLE_ABOVE)


def on_the_way(join: np.ufunc, values: np.ndarray, own: np.ndarray) -> np.ndarray:
    """Values [T, N] joined from the frames ``own`` [N] outwards; these count as 0.

    >>> on_the_way(np.add, np.array([[1], [2], [4], [8], [16]]), np.array([2])).ravel()
    array([ 3,  2,  0,  8, 24])
    """
    t = np.arange(len(values))[:, None]
    return join.accumulate(values * (t > own)) + join.accumulate((values * (t < own))[::-1])[::-1]


def hopped(xy: np.ndarray, visible: np.ndarray, own: np.ndarray) -> np.ndarray:
    """How many px [T, N] tracks have hopped in sight since the frames ``own`` [N], to a twin maybe, and not back.

    >>> xy = np.float32([0, 2, 4, 26, 28, 30, 12, 14, 16, 18])[:, None, None] * [1, 0]
    >>> hopped(xy, np.ones((10, 1), bool), np.array([1])).ravel()
    array([ 0.,  0.,  0., 20., 20., 20.,  0.,  0.,  0.,  0.])
    """
    steps = np.diff(xy, axis=0)
    hops = steps - median_filter(steps, (HOP_FRAMES, 1, 1))
    hops *= ((length(hops) > HOP_PX) & visible[1:] & visible[:-1])[..., None]
    total = np.cumsum(np.pad(hops, ((1, 0), (0, 0), (0, 0))), axis=0)
    return length(total - total[own, np.arange(len(own))])


def _flow(evidence: Evidence, i: np.ndarray, j: np.ndarray, xy: np.ndarray) -> np.ndarray:
    """The flows [F, N, 2] from frames i to j [F] at points [F, N, 2]."""
    count = xy.shape[1]
    return np.nan_to_num(evidence.store.sample(i.repeat(count), j.repeat(count), xy.reshape(-1, 2))).reshape(xy.shape)


def _misses(evidence: Evidence, xy: np.ndarray) -> np.ndarray:
    """By how many px [T - 1, N] the worse of the flows to the next frame and back misses tracks."""
    t = np.arange(len(xy) - 1)
    ways = [xy[i] + _flow(evidence, i, j, xy[i]) - xy[j] for i, j in ((t, t + 1), (t + 1, t))]
    return np.linalg.norm(ways, axis=-1).max(0)


def _spread(evidence: Evidence, xy: np.ndarray) -> np.ndarray:
    """By how many px [T, N] the flows to a neighbouring frame differ around tracks."""
    t = np.arange(len(xy))
    flows = np.array([_flow(evidence, t, np.abs(t - 1), xy + offset) for offset in circles(AROUND_PX)[:8]])
    return length(flows - flows.mean(0)).mean(0)


def _own_motion(evidence: Evidence, xy: np.ndarray, own: np.ndarray) -> tuple[np.ndarray, ...]:
    """Px against most of the frame: tracks [T, N] per frame and since their queries, and the fastest thing [N] there.

    Lost points tend to stay on the background, and most of all those whose query lies on the outline of such a thing.
    """
    t, (height, width) = np.arange(len(xy)), evidence.size
    other, grid = np.abs(t - 1), (np.indices((12, 8)).reshape(2, -1).T + 0.5) * [width / 12, height / 8]
    common = np.median(_flow(evidence, t, other, np.tile(grid.astype(np.float32), (len(t), 1, 1))), axis=1)[:, None]
    around = _flow(evidence, own, other[own], xy[own, np.arange(len(own)), None] + circles(RING_PX)[:8])
    place = xy + np.cumsum(common * (t > 0)[:, None, None], axis=0)
    ways = xy[other] - xy - common, place - place[own, np.arange(len(own))], around - common[own]
    moves, adrift, beside = (length(way) for way in ways)
    return moves, adrift, beside.max(1)
