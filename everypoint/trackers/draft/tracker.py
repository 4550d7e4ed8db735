"""How ``draft`` follows points: outward from their queries, frame by frame."""

import json
from collections.abc import Iterator, Sequence
from typing import TYPE_CHECKING, NamedTuple

import numpy as np

from everypoint.base.array_trees import by_frame
from everypoint.base.track_arrays import TracksWithError
from everypoint.trackers.alignment import patches
from everypoint.trackers.causal import Estimates
from everypoint.trackers.confidence.regression import Weights, predicted, weights_of
from everypoint.trackers.draft.frames import Pyramids, pyramid
from everypoint.trackers.draft.points import RADIUS, Align, Points
from everypoint.trackers.sweep.checkpoint import Checkpoints, State
from everypoint.trackers.sweep.driver import Sweep, SweepTracker, steps

if TYPE_CHECKING:
    from everypoint.config.tracking.draft import DraftOptions
    from everypoint.trackers.track_inputs import TrackInputs

POINTS_AT_ONCE = 1024  # of open_tracker: each takes about 150 kB
CACHE_MB, SMALL_CACHE_MB = 256, 32  # of pyramids, alone and beside another tracker; one of 480x854 takes 1.7 MB
FEW = 16  # points that plain numpy aligns quickly enough
UNRATED = {"right": {"always": 0.0}, "error": {"always": 0.0}}  # for the training, which has no regressions yet


class Arrived(NamedTuple):
    """Where N points are in frame ``t``, in index coordinates of the working frame."""

    t: int
    xy: np.ndarray  # float32 [N, 2]
    visible: np.ndarray  # bool [N]
    confidence: np.ndarray  # float32 [N], 0..1
    error: np.ndarray  # float32 [N], px that each is expected to be off


class DraftSweeper:
    """The ``points`` of some queries as a :class:`.sweep.driver.Sweeper`."""

    def __init__(
        self,
        frames: Pyramids,
        queries: np.ndarray,
        align: Align,
        similarity: float,
        weights: Weights,
        give_up_below: float = 0.0,
    ) -> None:
        self._frames, self._queries, self._similarity, self._weights = frames, queries, similarity, weights
        self._give_up_below = give_up_below
        self.points, self._rows, self._t = Points(len(queries), align), np.zeros(0, int), 0

    def step(self, t: int) -> Estimates:
        """Carry the points that have begun into a neighbouring frame."""
        points, rows = self.points, self._rows
        if len(rows):
            points.carry(rows, self._frames[self._t], self._frames[t], self._similarity)
        self._t = t
        confidence, error = predicted(points.predictors(rows), self._weights)
        points.is_given_up[rows] |= confidence < self._give_up_below
        return Estimates(points.xy[rows], points.hidden[rows] == 0, confidence, error)

    def begin(self, rows: np.ndarray) -> None:
        """Start some points in that frame."""
        self.points.begin(rows, self._frames[self._t], self._queries[rows, 1:].astype(np.float32))
        self._rows = np.append(self._rows, rows)

    def state(self) -> State:
        """All that further steps depend on."""
        return {"points": self.points.state(), "rows": self._rows, "t": np.int64(self._t)}

    def restore(self, state: State) -> None:
        """The inverse of :meth:`state`."""
        self.points.restore(state["points"])
        self._rows, self._t = state["rows"], int(state["t"])


class Draft:
    """Points of one video, followed as fast as it plays. Several threads may call it at once.

    Args:
        images: ``images[t]`` is uint8 [H, W, 3] RGB at working size. A frame is read only when a point arrives there.
        options: of the preset.
        compiled: whether to wait for the compiled alignment even for a few points. It differs by rounding errors.
        give_up_below: the confidence at which a point stays occluded for good, and is no longer searched.
        cache_mb: memory for the pyramids of the frames.
    """

    def __init__(
        self,
        images: Sequence[np.ndarray] | np.ndarray,
        options: DraftOptions,
        compiled: bool = False,
        give_up_below: float = 0.0,
        cache_mb: float = CACHE_MB,
    ) -> None:
        self._images, self._options, self._compiled, self._give_up_below = images, options, compiled, give_up_below
        self._frames = Pyramids(images, cache_mb)

    def outward(self, queries: np.ndarray, direction: int) -> Iterator[Arrived]:
        """Follow queries float32 [N, 3] (t, x, y index) of one frame to the end (1) or the start (-1) of the video.

        Yields the frames one after another, beginning beside the query's. What is found in a frame depends only on
        frames between it and the query.
        """
        for arrived, _ in self.sweep(queries, direction):
            yield arrived

    def sweep(self, queries: np.ndarray, direction: int) -> Iterator[tuple[Arrived, np.ndarray]]:
        """As :meth:`outward` for queries of several frames, which join on the way; with the rows that have joined."""
        sweep = Sweep.of(queries, direction, len(self._images))
        for t, rows, estimates in steps(self.open_sweeper(sweep), sweep):
            if len(rows):
                yield Arrived(t, *estimates), rows

    def track(self, queries: np.ndarray) -> TracksWithError:
        """The tracks of queries [N, 3] in both directions of time."""
        return SweepTracker(self.open_sweeper, len(self._images), POINTS_AT_ONCE, shows_progress=False)(queries)

    def states(self, queries: np.ndarray, direction: int) -> Iterator[tuple[int, Points, np.ndarray]]:
        """Yield each frame of a :meth:`sweep` with the unrated state of all points, and the rows that have joined."""
        sweep = Sweep.of(queries, direction, len(self._images))
        sweeper = self.open_sweeper(sweep, UNRATED)
        return ((t, sweeper.points, rows) for t, rows, _ in steps(sweeper, sweep) if len(rows))

    def open_sweeper(self, sweep: Sweep, weights: Weights | None = None) -> DraftSweeper:
        """The points of a sweep, none of which has begun. By default, the bundled regressions rate them."""
        align, similarity = self._aligner(len(sweep.queries)), self._options.similarity
        weights = weights or weights_of("draft")
        return DraftSweeper(self._frames, sweep.queries, align, similarity, weights, self._give_up_below)

    def continued(
        self, starts: np.ndarray, templates: list[patches.Patches], shapes: np.ndarray, direction: int, last: int
    ) -> tuple[TracksWithError, np.ndarray]:
        """Follow points from ``starts`` [N, 3] to the frame ``last``, by the ``templates`` of their earlier queries.

        These have the ``shapes`` [N, 2, 2] at the starts. Returns the tracks, and the shapes [T, N, 2, 2].
        """
        sweep = Sweep.of(starts, direction, len(self._images))
        sweep = sweep._replace(frames=range(sweep.frames.start, last + direction, direction))
        sweeper, tracks = self.open_sweeper(sweep), TracksWithError.empty(len(self._images), starts).through(starts)
        all_shapes = np.tile(shapes, (len(self._images), 1, 1, 1))
        for t, rows, estimates in steps(sweeper, sweep):
            for whole, values in zip(
                (*tracks, all_shapes), (*estimates, sweeper.points.warp[rows, :, :2]), strict=True
            ):
                whole[t, rows] = values
            if len(new := np.flatnonzero(starts[:, 0] == t)):
                sweeper.points.replace_templates(new, [of.of(new) for of in templates], shapes[new])
        return tracks, all_shapes

    def _aligner(self, count: int) -> Align:
        if count <= FEW and not self._compiled:
            return patches.align
        from everypoint.trackers.alignment.patch_loops import align

        return align


def wide_patches(images: np.ndarray, queries: np.ndarray) -> patches.Patches:
    """The templates that queries [N, 3] have at half the size of their frames."""
    halved = patches.warps(queries[:, 1:] / 2)
    return by_frame(queries[:, 0], lambda t, rows: patches.cut(pyramid(images[t]).colour[1], halved[rows], RADIUS))


def open_tracker(
    preset: DraftOptions, inputs: TrackInputs, device: object = "cpu", cache_mb: float = CACHE_MB
) -> SweepTracker:
    """See :func:`everypoint.trackers.base.open_tracker`. Points do not influence each other."""
    draft = Draft(inputs.frames, preset, compiled=True, cache_mb=cache_mb)
    checkpoints = Checkpoints(inputs.unfinished, json.dumps(weights_of("draft"))) if inputs.unfinished else None
    is_job = checkpoints is not None  # other callers want a draft at once, and often many small ones
    return SweepTracker(draft.open_sweeper, len(inputs.frames), POINTS_AT_ONCE, checkpoints, shows_progress=is_job)
