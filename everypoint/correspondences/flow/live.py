"""Flows that are computed when a tracker first reads them, and held in memory."""

from __future__ import annotations

import threading
from collections.abc import Mapping, Sequence
from itertools import groupby

import cv2
import numpy as np

from everypoint.base.host.progress import Progress
from everypoint.base.host.threads import in_threads, per_thread
from everypoint.base.track_arrays import batches
from everypoint.config.cost import HELD_MB
from everypoint.config.flow import FlowMethod
from everypoint.correspondences.flow.base import CoarseFlows, FlowSession
from everypoint.correspondences.flow.coarse import CoarseFlow, pack, unpack
from everypoint.correspondences.flow.flow_cache import FlowCache
from everypoint.errors import ArtifactError

PAIRS_AT_ONCE = 4  # of one thread; successive ones share their grey images


def _gap(pair: tuple[int, int]) -> int:
    return abs(pair[0] - pair[1])


class _FullSizeFlows:
    """Adapts a session that returns one vector per pixel to :class:`CoarseFlows`."""

    def __init__(self, session: FlowSession, size: tuple[int, int]) -> None:
        self._session, self._size = session, size

    def grid(self, gap: int) -> tuple[int, int]:
        return self._size

    def coarse(self, source: int, target: int, read: object = None) -> CoarseFlow:
        flow = self._session.flows(source, [target])[0].astype(np.float32)
        flow[~np.isfinite(flow).all(-1)] = max(self._size)  # unknown: it leaves the frame, and fails the cycle check
        return pack(flow)


def _open_session(frames: np.ndarray, options: FlowMethod) -> CoarseFlows:
    session = options.open().open(frames)
    return session if isinstance(session, CoarseFlows) else _FullSizeFlows(session, frames.shape[1:3])


class LiveFlows:
    """The flows of one video, read like those of :class:`everypoint.base.artifacts.flows.FlowStore`.

    Several threads may read them. They take turns for the flows that do not stay in memory.

    Args:
        frames: uint8 [T, H, W, 3] RGB, may be memory-mapped.
        options: of a cheap method.
        plan: targets of every source frame, see :func:`everypoint.correspondences.flow.pairs.plan_pairs`.
        megabytes: flows held in memory. Dropped flows are computed again, with equal results.
    """

    def __init__(
        self,
        frames: np.ndarray,
        options: FlowMethod,
        plan: Mapping[int, Sequence[int]],
        megabytes: float = HELD_MB,
    ) -> None:
        cv2.setNumThreads(1)  # for good: DIS promises equal flows for equal numbers of threads only
        self.size: tuple[int, int] = tuple(frames.shape[1:3])
        self.frames = len(frames)
        self.computed = 0  # flows, also those computed again
        self._frames, self.options = frames, options
        self._session, self._lock = _open_session(frames, options), threading.Lock()
        pairs = [(i, j) for i, targets in plan.items() for j in targets]
        self._pairs = sorted(pairs, key=lambda pair: (_gap(pair), pair))
        self._number = {pair: number for number, pair in enumerate(self._pairs)}
        sources, targets = np.array(self._pairs, int).reshape(-1, 2).T
        gaps, column = np.unique(targets - sources, return_inverse=True)
        self._column = np.full(2 * self.frames, len(gaps))  # of each gap, negative ones from the end
        self._column[gaps] = np.arange(len(gaps))
        self._table = np.full((self.frames, len(gaps) + 1), -1)  # the numbers of all pairs, by source and gap
        self._table[sources, column] = np.arange(len(pairs))
        self.held = FlowCache(self.size, np.array([self._session.grid(_gap(of)) for of in self._pairs]), megabytes)

    def has(self, source: int, target: int) -> bool:
        """Whether the plan contains the flow source -> target."""
        return (source, target) in self._number

    def field(self, source: int, target: int) -> np.ndarray:
        """Flow [h, w, 2] float32 in pixels of the frame, on the grid of its search."""
        with self._lock:
            return unpack(self._coarse(source, target))

    def sample(self, source: int | np.ndarray, target: int | np.ndarray, xy: np.ndarray) -> np.ndarray:
        """Flow float32 [N, 2] in pixels at index points [N, 2], bilinear on the grid of its search, edges extended.

        The frames are the same for all points or int [N]. Raises :class:`ArtifactError` for a pair without a flow.
        """
        if not len(xy):
            return np.zeros((0, 2), np.float32)
        number = self._numbers(source, target)
        if number.max() < self.held.staying and self.held.has(number).all():
            return self.held.sample(number, xy)
        with self._lock:
            return self._compute_and_sample(np.broadcast_to(number, len(xy)), xy)

    def _compute_and_sample(self, number: np.ndarray, xy: np.ndarray) -> np.ndarray:
        held = self.held.has(number)
        found = np.empty((len(xy), 2), np.float32)
        found[held] = self.held.sample(number[held], xy[held])
        for missing in np.unique(number[~held]):  # read at once: the next one may take its place in memory
            rows = number == missing
            self._coarse(*self._pairs[missing])
            found[rows] = self.held.sample(missing, xy[rows])
        return found

    def _numbers(self, source: int | np.ndarray, target: int | np.ndarray) -> np.ndarray:
        """The numbers of some pairs, of the shape of ``source`` and ``target``."""
        if isinstance(source, int) and isinstance(target, int) and self.has(source, target):
            return np.array([self._number[source, target]])  # a tenth of the time
        source, target = np.atleast_1d(source, target)
        outside = (np.minimum(source, target) < 0) | (np.maximum(source, target) >= self.frames)
        number = -outside.astype(int) if outside.any() else self._table[source, self._column[target - source]]
        if number.min() < 0:
            i, j = (np.broadcast_to(t, number.shape)[number.argmin()] for t in (source, target))
            raise ArtifactError(f"there is no flow {i} -> {j}", "it is not in the pair plan")
        return number

    def adopt(self, other: LiveFlows, shift: int) -> None:
        """Take over the flows that another part of the same video holds, whose frame t + shift is frame t here."""
        for number, (source, target) in enumerate(self._pairs[: self.held.staying]):
            theirs = other._number.get((source + shift, target + shift))
            if other._holds(theirs) and not self._holds(number):
                self.held.put(number, other.held.flow(theirs))

    @property
    def is_complete(self) -> bool:
        """Whether all flows are in memory, so that no thread has to wait for one."""
        return bool(self.held.has(np.arange(len(self._pairs))).all())

    def prepare(self, threads: int | None = None) -> None:
        """Compute the flows that stay in memory, on the thread pool."""
        missing = np.flatnonzero(~self.held.has(np.arange(self.held.staying)))
        pairs = [self._pairs[number] for number in missing]
        session = per_thread(lambda: _open_session(self._frames, self.options))
        with Progress(len(pairs), "flows", unit="pairs") as progress:
            for _, group in groupby(pairs, key=_gap):  # longer flows start from shorter ones
                same = list(group)
                parts = [same[some] for some in batches(len(same), PAIRS_AT_ONCE)]
                done = in_threads(lambda part: self._hold_several(session(), part), parts, threads)
                for part, _ in zip(parts, done, strict=True):
                    self.computed += len(part)
                    progress.advance(len(part))

    def _hold_several(self, session: CoarseFlows, pairs: Sequence[tuple[int, int]]) -> None:
        """Compute flows that stay in memory, with a session of its own. Other threads read only shorter ones."""

        def read(source: int, target: int) -> CoarseFlow:
            # not with this function again: what refers to itself, and to a session's buffers, is freed late
            number = self._number.get((source, target))
            return self.held.flow(number) if self._holds(number) else session.coarse(source, target)

        for pair in pairs:
            self.held.put(self._number[pair], session.coarse(*pair, read))

    def _holds(self, number: int | None) -> bool:
        """Whether a flow is in memory; None stands for a pair that is not planned, but on the way to one that is."""
        return number is not None and bool(self.held.has(number))

    def _coarse(self, source: int, target: int) -> CoarseFlow:
        """The flow on the grid of its search, from memory or computed."""
        number = self._number.get((source, target))
        if self._holds(number):
            return self.held.flow(number)
        found = self._session.coarse(source, target, self._coarse)
        if number is not None:
            self.computed += 1
            self.held.put(number, found)
        return found
