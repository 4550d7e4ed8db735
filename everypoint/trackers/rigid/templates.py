"""The templates of a query: discs of its texture in several sizes, the silhouette of a plain thing, or a spot."""

from collections.abc import Callable, Iterator
from typing import NamedTuple

import cv2
import numpy as np

from everypoint.base.numerics import bilinear

SAMPLES = 64  # of a template
R2_STEPS = 0.7548777, 0.5698403  # of the low-discrepancy sequence R2, which spreads them over a disc
RADII_PX = 2.2, 4.0, 8.0  # of the discs; the size of the thing is unknown
MIN_CONTRAST_LEVELS = 8.0  # of a disc; like all levels here, a distance in RGB
MIN_CENTRE_SHARE = 0.15  # of that contrast in the smallest disc; a plain point must not follow a thing beside it
SPOT_PX, MIN_SPOT_LEVELS = 2.2, 10.0  # radius of a spot's template, and by how much its grey stands out all around
SPOT_EVENNESS = 0.5  # least share of its mean contrast that a spot has in every direction
SPOT_RAMP = 0.3, 0.8  # shares of its contrast between which a pixel changes from inside to outside
HIGH_PASS_PX = 5
SILHOUETTE_PX = 48  # from the query, within which a silhouette must be closed
THRESHOLD_LEVELS = 10 * 1.4 ** np.arange(10)  # from the query's colour, at which silhouettes are tried
MIN_AREA_PX = 5
MAX_EDGE_PX = 1.2  # by which a silhouette's radius may grow from one threshold to the next
EDGE_NOISE_PX = 0.2  # added to that growth, so that the higher threshold wins among sharp outlines
FILLED = 2  # the value that marks its connected component in a mask
RIM_PX = 2  # on either side of its outline, where the samples lie


class Templates(NamedTuple):
    """M templates of K samples, float32 and contiguous. The first sample is the point itself.

    A pixel's *difference* from a sample's colour rises from 0 to 1 over the distances of ``ramp``. The *cost* of a
    template is the mean square of these differences minus the ``expected`` ones. A disc expects its own colours. A
    silhouette expects the point's colour inside and any other outside, so it fits before every background.
    """

    offsets: np.ndarray  # [M, K, 2] from the point, px
    colours: np.ndarray  # [M, K, 3]
    expected: np.ndarray  # [M, K]
    ramp: np.ndarray  # [M, 2], levels
    turn: np.ndarray  # [M], radians that move its rim by one pixel; 0 if it never turns


Parts = Iterator[tuple[Templates, np.ndarray]]  # templates, with the numbers int [m] of their points


def cut_templates(
    kind: Callable[[np.ndarray, np.ndarray], Parts], frames: np.ndarray, queries: np.ndarray
) -> tuple[Templates, np.ndarray]:
    """The :func:`surfaces` or :func:`spots` of queries [N, 3] (t, x, y index), and the query int [M] of each."""
    parts, owners = [], []
    for t in np.unique(queries[:, 0]):
        rows = np.flatnonzero(queries[:, 0] == t)
        for templates, points in kind(np.ascontiguousarray(frames[int(t)]), queries[rows, 1:]):
            parts.append(templates)
            owners.append(rows[points])
    joined = (np.ascontiguousarray(np.concatenate(of), np.float32) for of in zip(*parts, strict=True))
    return Templates(*joined), np.concatenate(owners)


def surfaces(image: np.ndarray, xy: np.ndarray) -> Parts:
    """The discs and silhouettes of points [n, 2]. A point on a plain wall has none."""
    sizes = [_discs(image, xy, radius) for radius in RADII_PX]
    at_centre = sizes[0][1]
    for discs, contrast in sizes:
        points = np.flatnonzero((contrast > MIN_CONTRAST_LEVELS) & (at_centre > MIN_CENTRE_SHARE * contrast))
        yield Templates(*(of[points] for of in discs)), points
    for number, point in enumerate(xy):
        if (silhouette := _silhouette(image, point)) is not None:
            yield silhouette, np.array([number])


def spots(image: np.ndarray, xy: np.ndarray) -> Parts:
    """The templates of those points [n, 2] of a :func:`high_pass` image that are darker or brighter than all around."""
    angles = np.linspace(0, 2 * np.pi, 12, endpoint=False)
    offsets = np.vstack([[0, 0], SPOT_PX * np.column_stack([np.cos(angles), np.sin(angles)])])
    greys = bilinear.read(image, (xy[:, None] + offsets).astype(np.float32)).mean(-1)
    contrast = greys[:, 1:] - greys[:, :1]
    contrast *= np.sign(contrast[:, :1])
    points = np.flatnonzero(contrast.min(1) > np.maximum(MIN_SPOT_LEVELS, SPOT_EVENNESS * contrast.mean(1)))
    # Distances count from black or white, so that the spot still fits if its contrast grows.
    discs = _discs(image, xy, SPOT_PX)[0]
    offsets, colours = discs.offsets[points], discs.colours[points]
    extreme = np.full_like(colours, 255) * (greys[points, 0] > greys[points, 1])[:, None, None]
    apart = np.linalg.norm(colours - extreme, axis=-1)
    ramp = apart[:, :1] + np.sqrt(3) * contrast[points].mean(1, keepdims=True) * SPOT_RAMP
    expected = ((apart - ramp[:, :1]) / np.diff(ramp)).clip(0, 1)
    yield Templates(offsets, extreme, expected, ramp, np.zeros(len(points))), points


def high_pass(image: np.ndarray) -> np.ndarray:
    """A frame without its local mean. A marker in an X-ray film then looks the same before any bone."""
    image = np.ascontiguousarray(image)
    return cv2.addWeighted(image, 1, cv2.blur(image, (HIGH_PASS_PX, HIGH_PASS_PX)), -1, 128)


def _spread(step: float) -> np.ndarray:
    """A low-discrepancy sequence [K] from 0 to 1, so that the first few samples already cover a template."""
    return np.arange(SAMPLES) * step % 1


def _discs(image: np.ndarray, xy: np.ndarray, radius: float) -> tuple[Templates, np.ndarray]:
    """Discs around points [n, 2], and their contrasts [n]."""
    angle = 2 * np.pi * _spread(R2_STEPS[0])
    distance = radius * _spread(R2_STEPS[1]) ** 0.6  # a power above 0.5 puts more samples near the centre
    offsets = np.tile(distance[:, None] * np.column_stack([np.cos(angle), np.sin(angle)]), (len(xy), 1, 1))
    colours = bilinear.read(image, (xy[:, None] + offsets).astype(np.float32)).astype(np.float32)
    contrast = np.sqrt(colours.var(1).sum(-1))
    ramp = contrast[:, None] * [0, 1.4] + [0, MIN_CONTRAST_LEVELS]  # two of its pixels differ by 1.4 contrasts
    discs = Templates(offsets, colours, np.zeros(colours.shape[:2]), ramp, np.full(len(xy), 1 / radius))
    return discs, contrast


def _silhouette(image: np.ndarray, xy: np.ndarray) -> Templates | None:
    """The template of the region that has the colour of a point [2], if a sharp outline encloses that."""
    side = 2 * SILHOUETTE_PX + 1
    patch = cv2.getRectSubPix(image, (side, side), xy.tolist(), patchType=cv2.CV_32F)
    middle = slice(SILHOUETTE_PX - 1, SILHOUETTE_PX + 2)
    colour = cv2.mean(patch[middle, middle])
    apart = np.sqrt(cv2.transform(cv2.absdiff(patch, np.array(colour)) ** 2, np.ones((1, 3))))
    if (stable := _stable_region(apart)) is None:
        return None
    region, (low, high) = stable
    kernel = cv2.getStructuringElement(cv2.MORPH_ELLIPSE, (2 * RIM_PX + 1, 2 * RIM_PX + 1))
    y, x = np.nonzero(cv2.dilate(region, kernel) > cv2.erode(region, kernel))
    around = np.argsort(np.arctan2(y - y.mean(), x - x.mean()))
    is_inside = region[y, x][around] > 0
    inner, outer = (of[(_spread(0.618034) * len(of)).astype(int)] for of in (around[is_inside], around[~is_inside]))
    chosen = np.where(np.arange(SAMPLES) % 3 == 2, outer, inner)
    x, y = x[chosen], y[chosen]
    x[0] = y[0] = SILHOUETTE_PX
    expected = ((apart[y, x] - low) / (high - low)).clip(0, 1)
    values = np.column_stack([x, y]) - SILHOUETTE_PX, np.tile(colour[:3], (SAMPLES, 1)), expected, (low, high), 0
    return Templates(*(np.array([of]) for of in values))


def _stable_region(apart: np.ndarray) -> tuple[np.ndarray, tuple[float, float]] | None:
    """The maximally stable extremal region around the middle of a map of colour distances, and its ramp.

    That is the connected component, uint8, which grows least per level of the threshold (Matas et al., 2002).
    """
    regions, areas = [], []
    for threshold in THRESHOLD_LEVELS:
        below = (apart < threshold).astype(np.uint8)
        below[SILHOUETTE_PX, SILHOUETTE_PX] = 1
        area, _, _, (x, y, width, height) = cv2.floodFill(below, None, (SILHOUETTE_PX, SILHOUETTE_PX), (FILLED,))
        if min(x, y) == 0 or max(x + width, y + height) == len(apart):
            break
        regions.append((below == FILLED).astype(np.uint8))
        areas.append(area)
    growth = np.diff(np.sqrt(np.array(areas) / np.pi))
    sharp = np.flatnonzero((growth < MAX_EDGE_PX) & (np.array(areas[:-1]) >= MIN_AREA_PX))
    if not len(sharp):
        return None
    best = sharp[((growth[sharp] + EDGE_NOISE_PX) / THRESHOLD_LEVELS[sharp]).argmin()]
    return regions[best], (THRESHOLD_LEVELS[best] / 2, THRESHOLD_LEVELS[best + 1])
