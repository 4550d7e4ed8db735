"""Points on surfaces without texture, such as a painted wall: they move as the region around them moves.

Flows follow the camera's noise there, so neighbouring points drift apart. Two kinds of evidence are better:

1. the motion of companions in a wide region: of all of them, or of those on texture alone, which fast motion does not
   shake off;
2. the faint shading of the surface itself, compared over a window much larger than that of a flow. It also decides
   between both motions.
"""

from __future__ import annotations

from collections.abc import Iterator, Sequence
from typing import NamedTuple

import cv2
import numpy as np
from scipy.spatial import cKDTree

from everypoint import bilinear
from everypoint.geometry import inside_index
from everypoint.tracking.base import TrackArrays
from everypoint.tracking.step2_refine.companions import Block, Seen, seen_in, spread

POINT_WINDOW, COMPANION_WINDOW = 21, 11  # px, sides of the windows in which texture is measured
PLAIN = 3.0  # ratio of texture to noise below which a point is plain
STRONG = 40.0  # ratio at which a companion has half of the largest weight
PLAIN_WEIGHT = 0.1  # of a companion without texture; smaller ones glue plain things to their background
LEAST_NOISE = 0.5  # levels of 0..255; compression removes noise but leaves errors of this size

COMPANIONS, NEAREST = 1000, 128  # companions of a frame that are considered, and those that count for one point
REACH = 0.1  # distance at which a companion's weight is halved, as a share of the frame's longer side
FARTHEST = 0.25  # largest correction, as a share of the longer side
FIRST_SCALE, LAST_SCALE = 16.0, 4.0  # px of disagreement at which a companion's weight is a quarter
STIFFNESS = 0.02  # resists stretching where companions are few
LEAST_VOTES = 6
NUMBERS_AT_ONCE = 2**19  # frames times points times companions: 8 MB per array

BLUR = 2.0  # px, removes noise before shading is compared
HALF, STEP = 36, 3  # px, half the side of the window for shading, and the distance between its samples
ALIGNMENTS = 5  # more bring plain walls nearer to the truth, but draw plain things towards their edges
OUTLIER = 3.0  # standard deviations of the noise at which a sample's weight is a quarter
CLEARLY = 0.02  # share of the surface by which another motion must fit better
TRUST, TRUST_STRETCH = 1.0, 0.05  # expected errors of the common motion, in px and px per px

_RANGE = np.arange(-HALF, HALF + 1, STEP, dtype=np.float32)
_OFFSETS = np.stack(np.meshgrid(_RANGE, _RANGE), -1).reshape(-1, 2)  # [P, 2] (x, y)
_WEIGHTS = np.exp(-2 * (_OFFSETS**2).sum(-1) / HALF**2)


class Group(NamedTuple):
    """Companions that one frame shows, and how they vote."""

    seen: Seen
    weight: np.ndarray  # float32 [M]
    scale: float  # by which their disagreement is divided


class Motion(NamedTuple):
    """Where points are expected in F frames, and how the surface around them is deformed."""

    xy: np.ndarray  # [F, n, 2]
    stretch: np.ndarray  # [F, n, 2, 2]: an offset d from the point moves by d @ stretch
    known: np.ndarray  # bool [F, n]


def steady(found: TrackArrays, images: np.ndarray, queries: np.ndarray, companions: Sequence[Block]) -> TrackArrays:
    """Correct the visible positions of points that start on plain surfaces. Other points stay as they are.

    Args:
        found: tracks of the queries.
        images: uint8 [T, H, W, 3].
        queries: [N, 3] (t, x, y index).
        companions: points all over the video.
    """
    tracks, start = found.tracks.copy(), queries[:, 0].astype(int)
    misfit = np.full(found.visible.shape, np.inf)
    smooth: dict[int, np.ndarray] = {}
    for r in np.unique(start):
        grey, rows = grey_of(images[r]), np.flatnonzero(start == r)
        noise = noise_of(grey)
        rows = rows[_read(texture(grey, noise, POINT_WINDOW), queries[rows, 1:]) < PLAIN]
        if not len(rows):
            continue
        ratio = texture(grey, noise, COMPANION_WINDOW)
        groups, plain = _groups(seen_in(companions, r), r, ratio), (ratio < PLAIN).astype(np.float32)
        for t, some, expected in _expected(found, rows, r, groups, max(grey.shape)):
            for s in {int(r), t} - smooth.keys():
                smooth[s] = cv2.GaussianBlur(grey_of(images[s]), (0, 0), BLUR)
            there, differs = align((smooth[r], smooth[t], plain), queries[some, 1:], expected, noise)
            better = differs < misfit[t, some] - CLEARLY
            tracks[t, some[better]], misfit[t, some[better]] = there[better], differs[better]
    return found._replace(tracks=tracks)


def _groups(seen: Seen, r: int, ratio: np.ndarray) -> list[Group]:
    """Companions that frame r shows, whose :func:`texture` is ``ratio`` [H, W]: all, and those on texture.

    All know the motion of a plain surface best while the flows hold there. In fast motion only texture holds them.
    """
    ratio = _read(ratio, seen.tracks[r - seen.first])
    weight = np.maximum(PLAIN_WEIGHT, ratio / (ratio + STRONG))
    textured = spread(np.flatnonzero(ratio >= PLAIN), COMPANIONS // 2)  # fewer, so that the nearest reach farther
    groups = (spread(np.arange(len(ratio)), COMPANIONS), 1.0), (textured, 2.0)
    return [
        Group(Seen(seen.first, *(of[:, chosen] for of in seen[1:])), weight[chosen], scale)
        for chosen, scale in groups
        if len(chosen) >= LEAST_VOTES
    ]


def _expected(
    found: TrackArrays, rows: np.ndarray, r: int, groups: Sequence[Group], size: int
) -> Iterator[tuple[int, np.ndarray, tuple[np.ndarray, np.ndarray]]]:
    """(frame, some of the points ``rows``, their positions and stretch there), for every group."""
    at_once = max(1, NUMBERS_AT_ONCE // (len(found.visible) * NEAREST))
    for part in (rows[n : n + at_once] for n in range(0, len(rows), at_once)):
        for group in groups:
            motion = common_motion(found, part, r, group, size)
            for t in np.flatnonzero(motion.known.any(1)):
                known = motion.known[t]
                yield int(t) + group.seen.first, part[known], (motion.xy[t, known], motion.stretch[t, known])


def noise_of(grey: np.ndarray) -> float:
    """Standard deviation of the noise of a frame [H, W], measured where the frame is smoothest."""
    kernel = np.float32([[1, -2, 1], [-2, 4, -2], [1, -2, 1]]) / 6  # keeps the variance of noise, removes slopes
    rough = cv2.blur(cv2.filter2D(grey, cv2.CV_32F, kernel) ** 2, (POINT_WINDOW, POINT_WINDOW))
    return max(LEAST_NOISE, float(np.sqrt(max(0.0, np.quantile(rough[::4, ::4], 0.1)))))


def texture(grey: np.ndarray, noise: float, window: int) -> np.ndarray:
    """Texture in the weakest direction around every pixel [H, W], as a multiple of what noise alone gives."""
    x, y = (cv2.Sobel(grey, cv2.CV_32F, *order, ksize=3) / 8 for order in ((1, 0), (0, 1)))
    xx, xy, yy = (cv2.blur(product, (window, window)) for product in (x * x, x * y, y * y))
    smallest = (xx + yy) / 2 - np.sqrt(((xx - yy) / 2) ** 2 + xy**2)
    return np.maximum(smallest / (12 / 64 * noise**2) - 1, 0)  # 12 / 64: sum of the squares of the filter's weights


def common_motion(found: TrackArrays, rows: np.ndarray, r: int, group: Group, size: int) -> Motion:
    """Affine motion since frame r of the companions around points ``rows`` that move as these do.

    ``size`` is the frame's longer side.
    """
    seen = group.seen
    frames = slice(seen.first, seen.first + len(seen.visible))
    here, at = found.tracks[r, rows], seen.tracks[r - seen.first]
    distance, index = cKDTree(at).query(here, k=min(NEAREST, len(at)))  # [n, K]
    near = (group.weight[index] / (1 + (distance / (REACH * size)) ** 2)).astype(np.float32)
    offset = (at[index] - here[:, None]) / np.float32(size)
    places = np.concatenate([np.ones_like(offset[..., :1]), offset], -1)  # [n, K, 3]
    visible = found.visible[frames, rows]
    both = seen.visible[:, index] & visible[..., None]  # [F, n, K]
    moved = (seen.tracks - at)[:, index]  # [F, n, K, 2]
    own = found.tracks[frames, rows] - here
    expected, scale = own[:, :, None], FIRST_SCALE * group.scale
    while True:
        away = ((moved - expected) ** 2).sum(-1)
        always = (away * both).sum(0) / np.maximum(both.sum(0), 1)  # [n, K], over the whole track
        votes = both * near / ((1 + always / scale**2) * (1 + away / scale**2)) ** 2
        fit = _affine(places, moved, votes)  # [F, n, 3, 2]
        if scale <= LAST_SCALE * group.scale:
            break
        expected, scale = places @ fit, scale / 2
    known = visible & ((votes > 0.1 * near).sum(-1) >= LEAST_VOTES)
    known &= np.linalg.norm(fit[..., 0, :] - own, axis=-1) < FARTHEST * size
    known[r - seen.first] = False
    return Motion(here + fit[..., 0, :], fit[..., 1:, :] / size, known)


def align(
    frames: tuple[np.ndarray, np.ndarray, np.ndarray],
    xy: np.ndarray,
    expected: tuple[np.ndarray, np.ndarray],
    noise: float,
) -> tuple[np.ndarray, np.ndarray]:
    """Positions [n, 2] in the second frame where the shading is that around points ``xy`` [n, 2] of the first.

    Args:
        frames: both, smoothed, and where the first is plain, float32 [H, W] each.
        xy: the points.
        expected: positions and stretch of :class:`Motion`. Positions stay there if shading shows nothing.
        noise: of the frames, before they were smoothed.

    Returns:
        The positions, and the share [n] of the plain surface around each point that looks different there.
    """
    first, second, plain = frames
    centre, stretch = expected
    start = xy[:, None] + _OFFSETS
    shading, inside = _sample(first, start), inside_index(start, *first.shape)
    effects = _effects(first, start)
    variance = 2 * (noise / STEP) ** 2 * max(1.0, STEP**2 / (4 * np.pi * BLUR**2))
    change = np.zeros((len(xy), 7), np.float32)  # px at the point, px at the window's sides, levels
    for _ in range(ALIGNMENTS):
        bent = stretch + change[:, 2:6].reshape(-1, 2, 2) / HALF
        there = (centre + change[:, :2])[:, None] + _OFFSETS + _OFFSETS @ bent
        difference = _sample(second, there) - shading - change[:, 6:]
        counts, away = _WEIGHTS * inside * inside_index(there, *second.shape), difference**2 / (OUTLIER**2 * variance)
        change = change - _newton_step(effects, difference, counts / (1 + away) ** 2, variance, change)
    counts = counts * _sample(plain, start)  # its surroundings may move differently
    return centre + change[:, :2], (counts * np.minimum(away, 1)).sum(1) / np.maximum(counts.sum(1), 1e-9)


def _effects(image: np.ndarray, xy: np.ndarray) -> np.ndarray:
    """What the 7 numbers of a change do to windows [n, P, 2] of an image, [n, P, 7]: place, stretch, brightness."""
    slopes = [(_sample(image, xy + step) - _sample(image, xy - step)) / 2 for step in np.eye(2, dtype=np.float32)]
    return np.stack([*(slope * by for by in (1, *_OFFSETS.T / HALF) for slope in slopes), -np.ones_like(slopes[0])], -1)


def _newton_step(
    effects: np.ndarray, difference: np.ndarray, weight: np.ndarray, variance: float, change: np.ndarray
) -> np.ndarray:
    """The step [n, 7] that best explains weighted differences [n, P], while the whole ``change`` stays small."""
    prior = np.float32([TRUST**-2] * 2 + [(TRUST_STRETCH * HALF) ** -2] * 4 + [1e-2])
    weighted = (effects * weight[..., None]).transpose(0, 2, 1) / variance
    target = (weighted @ difference[..., None])[..., 0] + prior * change
    return np.linalg.solve(weighted @ effects + np.diag(prior), target[..., None])[..., 0]


def _affine(places: np.ndarray, moved: np.ndarray, votes: np.ndarray) -> np.ndarray:
    """Weighted least squares [F, n, 3, 2] of places [n, K, 3] to motions [F, n, K, 2] with votes [F, n, K]."""
    weighted = (places * votes[..., None]).swapaxes(-1, -2)  # [F, n, 3, K]
    stiff = STIFFNESS * votes.sum(-1)[..., None] * np.float32([0, 1, 1]) + 1e-9
    return np.linalg.solve(weighted @ places + stiff[..., None] * np.eye(3), weighted @ moved)


def grey_of(image: np.ndarray) -> np.ndarray:
    """The mean of the channels, float32 [H, W]."""
    return cv2.transform(image.astype(np.float32), np.full((1, 3), 1 / 3, np.float32))


def _read(values: np.ndarray, xy: np.ndarray) -> np.ndarray:
    """Values [n] of an image [H, W] at the pixels nearest to points [n, 2]."""
    x, y = np.rint(xy).astype(int).T
    return values[np.clip(y, 0, values.shape[0] - 1), np.clip(x, 0, values.shape[1] - 1)]


def _sample(image: np.ndarray, xy: np.ndarray) -> np.ndarray:
    """Bilinear values [n, P] of an image [H, W] at points [n, P, 2], edges extended."""
    x, y = np.moveaxis(xy.astype(np.float32), -1, 0)
    return bilinear.read(image, x, y)
