"""The motion of one piece of paint: the stiffest warp that explains the tracks under and around it.

Positions are index points of the working frames. A warp first bends the painted frame, then applies a homography.
"""

import cv2
import numpy as np
from scipy.ndimage import gaussian_filter1d
from scipy.spatial.distance import cdist

from everypoint.applications.measure.homography import MANY, fitted, mapped, similarity
from everypoint.applications.measure.plane import followed
from everypoint.geometry import length

TOLERANCE_PX = 2.0  # of a track that lies on the plane
FLAT = 0.02  # share of a piece's side by which tracks may miss its plane in the median, if that is more
BENDS = 0.4  # share of that miss which a spline may leave; reflections and drift are not that smooth
ASTRAY_PX = 6.0  # from the spline, beyond which a track lies on another surface
EARLY_FRAMES = 8  # on either side, in which that is judged; later, shadows and occluders drag tracks away
ON_PLANE, ON_PLANE_PX = 0.2, 3.0  # share of a piece's tracks, so near the plane of its surroundings, that puts it there
STEADY_FRAMES = 1.5  # over which shape is averaged. Position, rotation and scale are not, because cameras shake
NOISE = 0.1  # variance of a track, in units of that of the spline
NODES = 32  # along each side of a piece's box, at which the spline is evaluated


class Shape:
    """Of a piece in a ``box`` (left, top, width, height) of the frame ``start``.

    Args:
        xy, visible: tracks [T, N, 2] and [T, N] from that frame.
        under: bool [N], those that start under the paint.
        warp: ``auto``, ``planar`` or ``free``.
    """

    def __init__(
        self, xy: np.ndarray, visible: np.ndarray, under: np.ndarray, start: int, box: tuple[int, ...], warp: str
    ) -> None:
        self._corner, self._sides, self._home = np.array(box[:2]), np.array(box[2:]), xy[start]
        self._outline = self._corner + self._sides * np.array([(0.0, 0), (1, 0), (1, 1), (0, 1)])
        early = slice(max(0, start - EARLY_FRAMES), start + EARLY_FRAMES + 1)
        self.own = self._surface(xy, visible, under, start)
        off = self._fit_plane(xy, visible, self.own, start)
        self._reach = max(16.0, self._sides.max() / 5)
        kernel = self._kernel(self._home)
        weights = np.array([_spline(kernel, *of) for of in zip(off, visible & self.own, strict=True)])
        bent = length(off - kernel @ weights)
        before, after = (np.median(_upper_quartile(of, visible)[self.own]) for of in (length(off), bent))
        bends = before > max(TOLERANCE_PX / 2, FLAT * self._sides.max(), after / BENDS)
        self.astray = np.mean(_upper_quartile(bent[early], visible[early])[under] > ASTRAY_PX)  # share of the piece
        self._weights = _steady(weights, start) if warp == "free" or (warp == "auto" and bends) else None

    def _surface(self, xy: np.ndarray, visible: np.ndarray, under: np.ndarray, start: int) -> np.ndarray:
        """Which tracks [N] lie on the piece's surface.

        The plane of all comes first, because a shadow or an occluder can drag most of those under the paint away.
        """
        usual = _upper_quartile(length(self._fit_plane(xy, visible, np.ones_like(under), start)), visible)
        if np.mean(usual[under] < ON_PLANE_PX) >= ON_PLANE:
            return under | (usual < ASTRAY_PX)
        own = under
        for _ in range(2):  # the surface grows outwards
            usual = _upper_quartile(length(self._fit_plane(xy, visible, own, start)), visible)
            own = under | (usual < max(ON_PLANE_PX, 2 * np.median(usual[under])))
        return own

    def _fit_plane(self, xy: np.ndarray, visible: np.ndarray, some: np.ndarray, start: int) -> np.ndarray:
        """Fit ``matrices`` to the tracks ``some``. Returns all residuals [T, N, 2] in the painted frame."""
        few = visible[:, some].sum(1, keepdims=True) < min(MANY, some.sum() / 2)  # then occluded ones place it
        outline = self._outline
        corners = mapped(followed(xy[:, some], visible[:, some] | few, start, outline, TOLERANCE_PX)[0], outline)
        rigid = np.array([similarity(outline, of) for of in corners])
        shown, shapes = np.flatnonzero(~few), mapped(np.linalg.pinv(rigid), corners) - outline
        shapes = np.apply_along_axis(lambda of: np.interp(range(len(xy)), shown, of[shown]), 0, shapes)
        shapes = outline + _steady(shapes, start)
        self.matrices = rigid @ [fitted(outline, of) for of in shapes]
        return np.nan_to_num(mapped(np.linalg.pinv(self.matrices), xy) - self._home, nan=1e3)

    def _kernel(self, xy: np.ndarray) -> np.ndarray:
        return np.exp(cdist(xy, self._home, "sqeuclidean") / (-2 * self._reach**2))

    def _bend(self, t: int, xy: np.ndarray, rounds: int = 0) -> np.ndarray:
        """Points float32 [h, w, 2] moved by the spline, or with ``rounds`` of a fixed-point iteration moved back."""
        if self._weights is None:
            return xy
        cell, found = self._sides / (NODES - 1), xy
        nodes = self._corner + cell * np.indices((NODES, NODES))[::-1].reshape(2, -1).T
        field = (self._kernel(nodes) @ self._weights[t]).reshape(NODES, NODES, 2).astype(np.float32)
        for _ in range(rounds or 1):
            x, y = cv2.split(cv2.transform(found, np.column_stack([np.diag(1 / cell), -self._corner / cell])))
            shift = cv2.remap(field, x, y, cv2.INTER_LINEAR, borderMode=cv2.BORDER_REPLICATE)
            found = xy - shift if rounds else xy + shift
        return found

    def forth(self, t: int, xy: np.ndarray) -> np.ndarray:
        """Where points float32 [h, w, 2] of the painted frame are in frame t."""
        return cv2.perspectiveTransform(self._bend(t, xy), self.matrices[t])

    def back(self, t: int, xy: np.ndarray) -> np.ndarray:
        """Where points float32 [h, w, 2] of frame t are in the painted frame."""
        return self._bend(t, cv2.perspectiveTransform(xy, np.linalg.pinv(self.matrices[t])), rounds=5)


def _upper_quartile(misses: np.ndarray, visible: np.ndarray) -> np.ndarray:
    """The upper quartile [N] of each track's misses [T, N] in its visible frames."""
    return np.sort(np.where(visible, misses, np.inf), 0)[3 * visible.sum(0) // 4, np.arange(visible.shape[1])]


def _steady(values: np.ndarray, start: int) -> np.ndarray:
    """Smooth values [T, ...] in time, and shift them so that they are 0 in the frame ``start``."""
    pad = [(round(4 * STEADY_FRAMES),) * 2, (0, 0), (0, 0)]
    smooth = gaussian_filter1d(np.pad(values, pad, "reflect", reflect_type="odd"), STEADY_FRAMES, 0)
    return smooth[pad[0][0] :][: len(values)] - smooth[pad[0][0] + start]


def _spline(kernel: np.ndarray, off: np.ndarray, used: np.ndarray) -> np.ndarray:
    """The weights [N, 2] of Gaussian radial basis functions through displacements [N, 2], without their outliers."""
    weights, kernel, off = np.zeros_like(off), kernel[np.ix_(used, used)], off[used]
    for _ in range(3 if used.any() else 0):
        miss = length(off - kernel @ weights[used])
        noise = NOISE * (1 + (miss / max(TOLERANCE_PX, 3 * np.median(miss))) ** 2) ** 2
        weights[used] = np.linalg.solve(kernel + np.diag(noise), off)
    return weights
