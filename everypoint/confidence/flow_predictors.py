"""How far tracks can be trusted: the probability that a point is in sight and in its place, and its expected error.

The probability is a weighted sum of a few signs through a logistic function, and the error is one through an
exponential function. A point that is lost, that is far off, does more harm than one that is slightly off or wrongly
shown. So a third sum estimates that risk alone, and a point is never certain while the risk is considerable.

Sums know only the kinds of loss that they were fitted to, and let good signs outweigh a very bad one. So a point is
not certain either while the flows or its own patch contradict it, or it has hopped, more than nearly all right points.
Nor is a point on a bare cable once that has moved against the rest of the frame.

``benchmarks/calibration.py`` fits the weights in ``weights.json`` and checks them on clips that it leaves out.
"""

from __future__ import annotations

import numpy as np
from scipy.ndimage import median_filter, uniform_filter1d
from scipy.special import expit

from everypoint.alignment.patches import NOISE, pixels, warps
from everypoint.alignment.templates import TemplateFits
from everypoint.artifacts.stored_tracks import DOUBTFUL
from everypoint.chaining.boundary import circles
from everypoint.chaining.evidence import Evidence
from everypoint.confidence.regression import Predictors, Weights, weighted
from everypoint.geometry import inside_index, length
from everypoint.track_arrays import TrackArrays, TracksWithError

RIGHT = 8 / 854  # of the frame's longer side: a point that is nearer to its place is right
RING = 16.0  # px to the places from which a point should stand out, and whose motion it should share
DISTINCT = 0.1  # by so much (cosine) it should look more like its query than they do
AROUND = 8.0  # px to the flows that show whether a point lies at the edge of something that moves
AGREE = 1.5  # px between a flow and a track at which they half agree
JOLT = 9.0  # px by which the motion of a point may change from frame to frame
HOP, STEPS = 14.0, 7  # px by which a step is a hop if it differs from the median of so many steps around it
RISKY = 0.015  # chance of being lost from which on a point is doubtful
ALARMS = "flows object", "patch objects", "has hopped", "may have slid"  # signs with a limit instead of a weight
SHOWN, HIDDEN = 0.5, 0.2  # confidence from which an occluded point is visible, and below which a visible one is not
SMOOTH = 5  # frames over which noisy signs are averaged


def predictors_of(
    found: TrackArrays,
    queries: np.ndarray,
    images: np.ndarray,
    evidence: Evidence,
    held: TemplateFits,
    won: np.ndarray,
    line: np.ndarray | bool = False,
) -> Predictors:
    """What speaks for and against the tracks [T, N] of queries [N, 3].

    Their patches placed them where they ``won``. Nothing tells how far those on a ``line`` [N] have gone along it.
    """
    xy, own = found.tracks, queries[:, 0].astype(int)
    appearance, asked = evidence.appearance(queries), (own, np.arange(len(own)))
    query = appearance.at(own, queries[:, 1:])
    ring = np.max([appearance.likeness(query, xy + offset) for offset in circles(RING)[:8]], axis=0)
    agrees = np.pad(1 / (1 + (_misses(evidence, xy) / AGREE) ** 2), ((1, 1), (0, 0)), "edge")
    agrees = (agrees[1:] + agrees[:-1]) / 2
    edge = np.log(0.1 + _spread(evidence, xy))
    by_flows = {
        "flows agree": agrees,
        "flows object": uniform_filter1d(1 - agrees, SMOOTH, 0),
        "at an edge": edge,
        "left an edge": np.maximum(edge[asked] - uniform_filter1d(edge, SMOOTH, 0), 0),
    }
    by_patch = {
        "held": np.ones(won.shape),
        "misfit": np.log(0.02 + held.misfit),
        "deviation": np.log(0.02 + held.deviation),
    }
    like, hollow = appearance.likeness(query, xy), np.log(np.maximum(held.hollow, 1))
    away = np.abs(np.arange(len(xy))[:, None] - own).clip(min=1)
    jolt = length(np.diff(np.pad(xy, ((1, 1), (0, 0), (0, 0)), "reflect", reflect_type="odd"), 2, 0))
    moves, adrift, beside = _own_motion(evidence, xy, own)
    stands_out = uniform_filter1d(like - ring, SMOOTH, 0)
    colours = np.array([pixels(images[t], warps(at), 1).mean(1) for t, at in enumerate(xy)])
    signs = {
        "always": np.ones(won.shape),
        "time": np.log1p(away),
        "seen": found.visible.astype(float),
        "cost of the walk": np.log(1.01 - found.confidence),
        "like itself": appearance.likeness(appearance.typical(found), xy),
        "stands out": stands_out,
        "blends in": np.maximum(DISTINCT - stands_out, 0),
        "patch objects": np.log(0.02 + np.where(won, held.misfit, held.on_track)),
        "jolts": np.log(np.maximum(jolt / JOLT, 1)),
        "has hopped": np.log1p(hopped(xy, found.visible, own) / HOP),
        "moves by itself": np.log(0.5 + moves),
        "may have slid": line * np.maximum(adrift / (RIGHT * max(evidence.size)) - 1, 0),
        "outrun at the query": np.broadcast_to(np.log((1 + beside) / (1 + moves[asked])).clip(min=0), won.shape),
        "other colour": np.log(2 * NOISE + np.linalg.norm(colours - colours[asked], axis=-1)),
        "changes": np.log(0.02 + held.step),
        "left behind": uniform_filter1d(hollow, SMOOTH, 0),
        "left behind on the way": on_the_way(np.add, hollow, own) / away,
        "most unlike on the way": on_the_way(np.maximum, 1 - like, own),
    }
    signs |= {name: sign * ~won for name, sign in by_flows.items()}
    return signs | {name: sign * won for name, sign in by_patch.items()}


def rated(
    xy: np.ndarray, queries: np.ndarray, signs: Predictors, weights: Weights, size: tuple[int, int]
) -> TracksWithError:
    """Tracks [T, N, 2] in frames of ``size`` (H, W) with the confidence, error and visibility that their signs give."""
    (confidence, error), given = predicted(signs, weights), np.arange(len(xy))[:, None] == queries[:, 0]
    confidence, error = np.where(given, 1, confidence * inside_index(xy, *size)), np.where(given, 0, error)
    xy = np.where(given[..., None], queries[:, 1:], xy).astype(np.float32)
    return TracksWithError(xy, confidence > np.where(signs["seen"] > 0, HIDDEN, SHOWN), confidence, error)


def predicted(signs: Predictors, weights: Weights) -> tuple[np.ndarray, np.ndarray]:
    """The confidence [T, N], and the expected error [T, N] in px."""
    right, lost, off = (weighted(signs, weights[what]) for what in ("right", "lost", "error"))
    risk = expit(lost)
    alarmed = np.any([signs[name] > limit for name, limit in weights["limits"].items()], axis=0)
    most = np.where(alarmed | (risk > RISKY), DOUBTFUL * (1 - risk / 4), 1)  # the greater the risk, the more doubtful
    return np.minimum(expit(right), most).astype(np.float32), np.exp(off).astype(np.float32)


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
    hops = steps - median_filter(steps, (STEPS, 1, 1))
    hops *= ((length(hops) > HOP) & visible[1:] & visible[:-1])[..., None]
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
    flows = np.array([_flow(evidence, t, np.abs(t - 1), xy + offset) for offset in circles(AROUND)[:8]])
    return length(flows - flows.mean(0)).mean(0)


def _own_motion(evidence: Evidence, xy: np.ndarray, own: np.ndarray) -> tuple[np.ndarray, ...]:
    """Px against most of the frame: tracks [T, N] per frame and since their queries, and the fastest thing [N] there.

    Lost points tend to stay on the background, and most of all those whose query lies on the outline of such a thing.
    """
    t, (height, width) = np.arange(len(xy)), evidence.size
    other, grid = np.abs(t - 1), (np.indices((12, 8)).reshape(2, -1).T + 0.5) * [width / 12, height / 8]
    common = np.median(_flow(evidence, t, other, np.tile(grid.astype(np.float32), (len(t), 1, 1))), axis=1)[:, None]
    around = _flow(evidence, own, other[own], xy[own, np.arange(len(own)), None] + circles(RING)[:8])
    place = xy + np.cumsum(common * (t > 0)[:, None, None], axis=0)
    ways = xy[other] - xy - common, place - place[own, np.arange(len(own))], around - common[own]
    moves, adrift, beside = (length(way) for way in ways)
    return moves, adrift, beside.max(1)
