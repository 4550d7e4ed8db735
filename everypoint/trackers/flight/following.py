"""Finds small moving things under queries in the working frames, and follows them in the original ones."""

import functools
import math

import numpy as np

from everypoint.base.host.threads import for_each
from everypoint.base.track_arrays import in_shots_of
from everypoint.config.flow import Dis
from everypoint.correspondences.flow.live import LiveFlows
from everypoint.correspondences.flow.pairs import plan_pairs
from everypoint.geometry import scale_index
from everypoint.trackers.alignment.full_resolution import unless_moved
from everypoint.trackers.flight.background import Footage, Foreground
from everypoint.trackers.flight.launch import Thing, things_at
from everypoint.trackers.flight.path import PathSearch, Steps
from everypoint.trackers.selection.candidates import camera_by_flows
from everypoint.trackers.track_inputs import TrackInputs

MAX_PIXELS = 1920 * 1080  # larger frames are shrunk to this area, since 32 of them are in memory
FLOWS_MB = 8


class Flights:
    """The search in one video. Queries [N, 3] (t, x, y) and results are in index points of its working frames."""

    def __init__(self, inputs: TrackInputs) -> None:
        self._inputs, self._size = inputs, (inputs.frames.shape[1], inputs.frames.shape[2])

    def things_at(self, queries: np.ndarray, tracks: np.ndarray | None = None) -> dict[int, Thing]:
        """See :func:`.launch.things_at`."""
        return things_at(self._working(), queries, tracks) if len(queries) else {}

    def follow(self, queries: np.ndarray, things: list[Thing]) -> Steps:
        """The paths [T, N] of queries that each have a thing. All values are NaN after a search has ended."""
        if (read := self._inputs.originals) and (original := self._inputs.original_size):
            shrink = min(1, math.sqrt(MAX_PIXELS / math.prod(original)))
            size = round(shrink * original[0]), round(shrink * original[1])
            down, across = np.divide(size, self._size)
            zoom = np.array([[across, 0, (across - 1) / 2], [0, down, (down - 1) / 2], [0, 0, 1]])
            with unless_moved():  # if the file can no longer be read, the working frames below serve
                return self._follow_in(Footage(read, size, zoom @ self._camera @ np.linalg.inv(zoom)), queries, things)
        return self._follow_in(self._working(), queries, things)

    def _follow_in(self, footage: Footage, queries: np.ndarray, things: list[Thing]) -> Steps:
        own, offsets = queries[:, 0].astype(int), np.array([thing.offset for thing in things])
        middles = scale_index(queries[:, 1:] - offsets, self._size, footage.size)
        scaled = [thing._replace(sigma=thing.sigma * footage.size[0] / self._size[0]) for thing in things]
        shape = footage.count, len(own)
        paths = Steps(np.full((*shape, 2), np.nan), *np.full((len(Steps._fields) - 1, *shape), np.nan))
        in_shot = in_shots_of(queries, self._inputs.cuts, footage.count)
        for direction in (1, -1):
            for row, search in _sweep(footage, own, middles, scaled, direction, in_shot).items():
                for whole, part in zip(paths, search.best_path(), strict=True):
                    whole[own[row] + direction * np.arange(len(part)), row] = part
        return paths._replace(xy=scale_index(paths.xy, footage.size, self._size) + offsets)

    def _working(self) -> Footage:
        return Footage(lambda numbers: (self._inputs.frames[t] for t in numbers), self._size, self._camera)

    @functools.cached_property
    def _camera(self) -> np.ndarray:
        """From flows of its own, since those of a tracker may cover only key frames or a region."""
        frames = self._inputs.frames
        flows = LiveFlows(frames, Dis(quality="ultrafast"), plan_pairs(len(frames), (1,)), FLOWS_MB)
        return camera_by_flows(flows, len(frames))


def _sweep(
    footage: Footage, own: np.ndarray, middles: np.ndarray, things: list[Thing], direction: int, in_shot: np.ndarray
) -> dict[int, PathSearch]:
    """Search all things from their frames ``own`` [N] in one direction of time, so that they share each frame."""
    searches: dict[int, PathSearch] = {}
    for t in range(footage.count)[::direction]:
        if active := [search for row, search in searches.items() if in_shot[t, row] and not search.is_lost]:
            carry = functools.partial(footage.carried, source=t - direction, target=t)
            foreground = Foreground(footage, t, [search.expect(footage.frame(t), carry) for search in active])
            for_each(functools.partial(PathSearch.step, foreground=foreground), active)
        for row in np.flatnonzero(own == t).tolist():
            searches[row] = PathSearch(things[row], footage.frame(t), middles[row])
    return searches
