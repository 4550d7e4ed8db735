"""Full-resolution refinement, which brings back the detail that shrinking the frames has lost.

Each visible point is aligned with its query's patch at the video's own size. Where that no longer fits, it is aligned
with its patch in the frame before. A track is then the compromise between these measurements and its old places. What
no patch confirms stays where it is.

The frames are decoded once, one at a time. Of those before a query, small windows wait until its frame comes.
"""

import contextlib
import functools
import logging
from collections import defaultdict
from collections.abc import Iterator
from typing import TYPE_CHECKING, Protocol

import numpy as np
from scipy.linalg import solveh_banded

from everypoint.base.array_trees import by_frame, take
from everypoint.base.host.threads import for_each
from everypoint.base.track_arrays import TracksWithError, batches, concatenate_tracks
from everypoint.errors import InputError
from everypoint.geometry import index_to_raster, inside_index, length, raster_to_index
from everypoint.trackers.alignment.patch_loops import align
from everypoint.trackers.alignment.patches import Patches, cut, warps, windows

if TYPE_CHECKING:
    from everypoint.data.video.originals import Originals

# Lengths are in px of the working frame, unless they say otherwise.
RADIUS_SAMPLES = 14  # on each side of a point
ORIGINAL_SPACING_PX, SPACING_PX = 1.9, (0.4, 0.6)  # between them in the original, as far as that is within these
STEEP = 4.0  # times the usual slope of the point's own surface, at which a pixel's weight is a quarter
MAX_MISFIT, PLACED_PX, MAX_MOVE_PX = 0.35, 0.2, 2.0  # of a measurement that counts; the second is its deviation
UNDERRATED = 2.0  # mean error of a measurement in deviations, because neighbouring pixels err alike
STILL_WRONG_SHARE = 0.5  # of the uncertainty of a point that is left once a measurement confirms it
TRACK_ERROR_PX = 0.5  # of the old places
POINTS_AT_ONCE = 128  # that are aligned: more would leave the processor's cache
POINTS_PER_DECODING = 1600  # of the originals: 90 kB each, and 3 kB per frame before a query

logger = logging.getLogger(__name__)


class Video(Protocol):
    """What is read of a tracker's inputs."""

    @property
    def frames(self) -> np.ndarray: ...
    @property
    def originals(self) -> Originals | None: ...


@contextlib.contextmanager
def unless_moved() -> Iterator[None]:
    """Leave the block with a warning if the video cannot be read: it may have been moved since its frames were."""
    try:
        yield
    except (InputError, FileNotFoundError) as error:
        logger.warning("tracks are only as exact as the shrunk frames allow: %s", error)


def at_full_resolution(
    found: TracksWithError, queries: np.ndarray, shapes: np.ndarray | None, video: Video, known: Patches | None = None
) -> TracksWithError:
    """Tracks [T, N] of queries [N, 3] (t, x, y index), as exact as the original frames allow.

    ``shapes`` [T, N, 2, 2] deform the patches of the queries. The tracks stay as they are if the frames were not
    shrunk, or if the video can no longer be read. Queries that lie outside these frames need their ``known``
    :func:`original_patches`.
    """
    if video.originals is None:
        return found
    size, own = (video.frames.shape[1], video.frames.shape[2]), queries[:, 0].astype(int)
    shapes = np.broadcast_to(np.eye(2), (*found.tracks.shape, 2)) if shapes is None else shapes
    own = own if known is None else np.full(len(own), -1)  # as if all queries had passed
    groups = [
        _Group(found.columns(rows), own[rows], shapes[:, rows], size, known and take(known, rows))
        for rows in batches(len(own), POINTS_AT_ONCE)
    ]
    frames = np.flatnonzero(found.visible.any(1)).tolist()
    with unless_moved():
        for t, image in zip(frames, video.originals(frames), strict=True):
            for_each(functools.partial(_Group.measure, t=t, image=image), groups)
        found = concatenate_tracks(group.adjusted() for group in groups)
    return found._replace(visible=found.visible & inside_index(found.tracks, *size))


def original_patches(queries: np.ndarray, video: Video) -> Patches | None:
    """The patches of queries [N, 3] in the original frames; None if there are none, or if they cannot be read."""
    if video.originals is not None:
        size = video.frames.shape[1], video.frames.shape[2]
        with unless_moved():
            images = iter(video.originals(np.unique(queries[:, 0]).astype(int).tolist()))

            def patches_in(_: int, rows: np.ndarray) -> Patches:
                return _cut(image := next(images), _warps(queries[rows, 1:], size, image))

            return by_frame(queries[:, 0], patches_in)
    return None


def _warps(xy: np.ndarray, size: tuple[int, int], image: np.ndarray, shapes: np.ndarray | None = None) -> np.ndarray:
    """Warps [n, 2, 3] into an original ``image``, to index points [n, 2] of a working frame of ``size`` (H, W)."""
    scale = _scale(size, image)
    there = raster_to_index(index_to_raster(xy) * scale)
    return warps(there, _spacing(scale) * scale[:, None] * (np.eye(2) if shapes is None else shapes))


def _scale(size: tuple[int, int], image: np.ndarray) -> np.ndarray:
    return np.divide(image.shape[:2], size)[::-1]


def _spacing(scale: np.ndarray) -> float:
    """Larger frames get patches that show less of the scene, and so lie on one surface nearer to its edge."""
    return float(np.clip(ORIGINAL_SPACING_PX / scale.max(), *SPACING_PX))


def _cut(image: np.ndarray, warp: np.ndarray, kept: np.ndarray | None = None) -> Patches:
    """Patches in which steep edges count little. These are mostly outlines, which may move with another thing."""
    patches = cut(image, warp, RADIUS_SAMPLES, kept)
    slope = np.hypot(patches.changes[:, 2], patches.changes[:, 5])
    steep = slope**2 / ((STEEP * np.vecdot(slope, patches.core)[:, None]) ** 2 + 0.1)
    return patches._replace(weight=patches.weight / (1 + steep) ** 2)


class _Group:
    """What the original frames say of some tracks."""

    def __init__(
        self, found: TracksWithError, own: np.ndarray, shapes: np.ndarray, size: tuple[int, int], known: Patches | None
    ) -> None:
        self._found, self._own, self._shapes, self._size = found, own, shapes, size
        self._queries = known  # valid for those that have passed
        self._waiting: dict[int, list[tuple[int, int, np.ndarray]]] = defaultdict(list)  # frame, row and window
        self._before: tuple[np.ndarray, Patches] | None = None  # unconfirmed points of the last frame
        # By how much a place should move [T, N, 2], and by how much more than that before; the errors [T, N] of both.
        self._move, self._step = np.zeros((2, *found.tracks.shape))
        self._move_error, self._step_error = np.full((2, *found.visible.shape), np.inf)

    def measure(self, t: int, image: np.ndarray) -> None:
        """Align the points that frame t shows. Frames come in rising order."""
        visible = self._found.visible
        if len(rows := np.flatnonzero(visible[t] & (self._own > t))):
            start = self._warps(t, rows, image, self._shapes[t, rows])
            for row, window in zip(rows.tolist(), windows(image, start, RADIUS_SAMPLES), strict=True):
                self._waiting[self._own[row]].append((t, row, window))
        if len(rows := np.flatnonzero(self._own == t)):
            self._begin(t, rows, image)
        if self._queries is not None and len(rows := np.flatnonzero(visible[t] & (self._own <= t))):
            start = self._warps(t, rows, image, self._shapes[t, rows])
            self._move[t, rows], self._move_error[t, rows] = self._aligned(self._queries.of(rows), image, start)
        if self._before is not None:
            rows, patches = self._before
            self._step[t, rows], self._step_error[t, rows] = self._aligned(patches, image, self._warps(t, rows, image))
        rows = np.flatnonzero(visible[t] & visible[t + 1 : t + 2].any(0) & (self._move_error[t] > PLACED_PX / 2))
        self._before = (rows, _cut(image, self._warps(t, rows, image))) if len(rows) else None

    def _begin(self, t: int, rows: np.ndarray, image: np.ndarray) -> None:
        """Cut out the queries of frame t, and align with it the windows that have waited for them."""
        new = _cut(image, self._warps(t, rows, image))
        self._queries = self._queries or new.of(np.zeros(len(self._own), int))
        self._queries.put(rows, new)
        waiting = self._waiting.pop(t, [])
        for some in batches(len(waiting), POINTS_AT_ONCE):
            s, n, kept = map(np.array, zip(*waiting[some], strict=True))
            patches = _cut(image, self._warps(s, n, image, self._shapes[s, n]), kept)
            beside_query, self._move_error[s, n] = self._aligned(patches, image, self._warps(t, n, image))
            self._move[s, n] = -np.matvec(self._shapes[s, n], beside_query)

    def adjusted(self) -> TracksWithError:
        """The tracks that agree best with all measurements: least squares, one band matrix for all of them."""
        self._step_error[1:][self._move_error[:-1] <= PLACED_PX / 2] = np.inf  # taken before the query confirmed them
        placed, linked = (error.T.reshape(-1, 1) ** -2 for error in (self._move_error, self._step_error))
        move, step = (of.swapaxes(0, 1).reshape(-1, 2) for of in (self._move, self._step))
        diagonal = TRACK_ERROR_PX**-2 + placed + linked + np.roll(linked, -1)  # no step leads to a track's first frame
        target = placed * move + linked * step - np.roll(linked * step, -1, axis=0)
        moved = solveh_banded(np.hstack([-linked, diagonal]).T, target).reshape(len(self._own), -1, 2).swapaxes(0, 1)
        wrong = STILL_WRONG_SHARE * (1 - self._found.confidence)
        error = np.minimum(self._found.error, self._move_error + wrong * self._found.error)
        return self._found._replace(
            tracks=(self._found.tracks + moved).astype(np.float32), error=error.astype(np.float32)
        )

    def _warps(
        self, t: int | np.ndarray, rows: np.ndarray, image: np.ndarray, shapes: np.ndarray | None = None
    ) -> np.ndarray:
        """Warps [n, 2, 3] to where some points are tracked in an original frame."""
        return _warps(self._found.tracks[t, rows], self._size, image, shapes)

    def _aligned(self, patches: Patches, image: np.ndarray, start: np.ndarray) -> tuple[np.ndarray, np.ndarray]:
        """How far an alignment moves points [n, 2], and its error [n]; inf where it does not confirm them."""
        found, scale = align(patches, image, start), _scale(self._size, image)
        moved, deviation = (found.xy - start[..., 2]) / scale, _spacing(scale) * found.deviation
        counts = (found.relit < MAX_MISFIT) & (deviation < PLACED_PX) & (length(moved) < MAX_MOVE_PX)
        return np.where(counts[:, None], moved, 0), np.where(counts, UNDERRATED * deviation, np.inf)
