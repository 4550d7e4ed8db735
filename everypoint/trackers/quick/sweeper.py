"""The sweep of ``quick`` through a long video, in which a point keeps its state.

The sweep advances in steps. A step reads some key frames beyond those that it decides, and the next one starts where
its decisions end. The sources continue from their saved state there, and the selection compares with the query.
"""

from collections.abc import Callable
from typing import cast

import numpy as np

from everypoint.base.array_trees import put, take
from everypoint.base.track_arrays import TracksWithError, most_confident_frames
from everypoint.trackers.alignment.full_resolution import original_patches
from everypoint.trackers.alignment.patches import warps
from everypoint.trackers.causal import Estimates
from everypoint.trackers.quick.memory import Memory
from everypoint.trackers.quick.past import TEMPLATE, Past, Starts, Step, warps_name
from everypoint.trackers.quick.query_appearance import QueryAppearance
from everypoint.trackers.quick.steps import Steps
from everypoint.trackers.quick.video import AllFrames
from everypoint.trackers.sweep.checkpoint import State
from everypoint.trackers.sweep.driver import Sweep

MIN_ANCHOR_CONFIDENCE = 0.3  # a less sure position may lie on an occluder, which the flows would follow


# The number of a step, queries [n, 3] that count from its first frame, and their past -> the tracks in its frames.
TrackStep = Callable[[int, np.ndarray, Past], TracksWithError]


class QuickSweeper:
    """A :class:`.sweep.driver.Sweeper` that decides after a lag. ``video`` has all frames."""

    def __init__(self, video: AllFrames, steps: Steps, track: TrackStep, sweep: Sweep) -> None:
        self._video, self._steps, self._track = video, steps, track
        self._queries, self._direction = sweep.queries, sweep.frames.step
        self._homes = steps.at(self._queries[:, 0], self._direction)
        self._memory, self._rows = Memory(len(self._queries)), np.zeros(0, int)
        self._appearance: QueryAppearance | None = None
        self._is_cut = np.zeros(len(self._queries), bool)
        self._number, self._tracks = -1, _occluded(0, self._queries)  # of the current step, in all its frames

    def step(self, t: int) -> Estimates:
        """The points in the next frame. The first frame of a step takes all its time."""
        if (number := int(self._steps.at(t, self._direction))) != self._number:
            self._tracks, self._number = self._next_tracks(number), number
        return Estimates(*(of[t - self._steps.frames(number).start, self._rows] for of in self._tracks))

    def begin(self, rows: np.ndarray) -> None:
        """Return further points from now on, which their step has tracked already."""
        self._rows = np.append(self._rows, rows)

    def state(self) -> State:
        """All that further steps depend on, but what can be cut from the queries' frames again."""
        tracks, memory = self._tracks._asdict(), self._memory.state()
        return {"number": np.int64(self._number), "rows": self._rows, "tracks": tracks, "memory": memory}

    def restore(self, state: State) -> None:
        """The inverse of :meth:`state`."""
        self._number, self._rows, self._tracks = int(state["number"]), state["rows"], TracksWithError(**state["tracks"])
        self._memory.restore(state.get("memory", {}))

    def _next_tracks(self, number: int) -> TracksWithError:
        """Track all points that have begun by the end of a step's decisions through its frames."""
        steps, direction, frames = self._steps, self._direction, self._steps.frames(number)
        rows, tracks = np.flatnonzero(direction * (number - self._homes) >= 0), _occluded(len(frames), self._queries)
        keys = steps.shared_keys(number, direction)  # with the step before, from this one's start on
        if self._number >= 0:
            shared = np.arange(keys.min(), keys.max() + 1)
            for new, old in zip(tracks, self._tracks, strict=True):
                new[shared - frames.start] = old[shared - steps.frames(self._number).start]
        queries, starts = self._starts(number, rows, tracks, keys - frames.start)
        step = Step((direction,), steps.handover(number, direction), steps.elapsed(number, direction))
        found = self._track(number, queries, Past(step, starts, self._appearance_of(rows), self._memory))
        self._memory.end_step()
        # The start is no query, so its ratings are arbitrary. The step before decides until the next key frame.
        is_decided = (direction * (np.array(frames) - keys[1]) <= 0)[:, None] & ~starts.is_new
        for new, old in zip(found, tracks.columns(rows), strict=True):
            new[is_decided] = old[is_decided]
        tracks.put(rows, found)
        return tracks

    def _starts(
        self, number: int, rows: np.ndarray, before: TracksWithError, keys: np.ndarray
    ) -> tuple[np.ndarray, Starts]:
        """Where some points start a step, as queries [n, 3] and in detail.

        ``before`` has the tracks of the step before, which it knows in the first ``keys`` of this one.
        """
        queries, is_new, first = self._queries[rows], self._homes[rows] == number, self._steps.frames(number).start
        decided = Estimates(*(of[keys[0], rows] for of in before))
        decided.xy[is_new], decided.visible[is_new], decided.confidence[is_new] = queries[is_new, 1:], True, 1
        places = np.column_stack([np.where(is_new, queries[:, 0] - first, keys[0]), decided.xy]).astype(np.float32)
        times, is_seen = most_confident_frames(before.columns(rows), keys, keys[0])
        is_sure = is_seen & (before.confidence[times, rows] >= MIN_ANCHOR_CONFIDENCE) & ~is_new
        anchors = np.where(is_sure[:, None], np.column_stack([times, before.tracks[times, rows]]), places)
        age = self._steps.keys_between(queries[:, 0], first + places[:, 0])
        warp, name = warps(decided.xy), warps_name(TEMPLATE)
        self._memory.load(name, rows, warp, self._memory.has_saved(name, rows))
        return places, Starts(
            rows, queries[:, 1:], age, is_new, decided, warp[..., :2], anchors.astype(np.float32), is_sure | is_new
        )

    def _appearance_of(self, rows: np.ndarray) -> QueryAppearance:
        """The appearance of all queries, of which these rows are filled."""
        if len(missing := rows[~self._is_cut[rows]]):
            queries = self._queries[missing]
            new = QueryAppearance.of(self._video, queries)
            new = new._replace(original=original_patches(queries, self._video.inputs))
            known = self._appearance or take(new, np.zeros(len(self._queries), int))
            if known.original is None or new.original is None:  # the video has been moved
                known, new = known._replace(original=None), new._replace(original=None)
            put(known, missing, new)
            self._appearance, self._is_cut[missing] = known, True
        return cast(QueryAppearance, self._appearance)


def _occluded(frames: int, queries: np.ndarray) -> TracksWithError:
    """Tracks that stay at their queries [N, 3], and are occluded in all frames."""
    shape = frames, len(queries)
    xy = np.tile(queries[:, 1:].astype(np.float32), (frames, 1, 1))
    return TracksWithError(xy, np.zeros(shape, bool), np.zeros(shape, np.float32), np.zeros(shape, np.float32))
