"""The state with which points begin a step: their queries, and what the sources have saved in earlier steps."""

from collections.abc import Callable, Sequence
from dataclasses import dataclass, replace
from typing import Any, NamedTuple, cast

import numpy as np

from everypoint.base.array_trees import copied, overwrite, take
from everypoint.base.track_arrays import TracksWithError
from everypoint.geometry import Scaling, length
from everypoint.trackers.alignment.appearance import Appearance
from everypoint.trackers.alignment.patches import warps
from everypoint.trackers.causal import Estimates
from everypoint.trackers.quick.memory import LAST, Memory
from everypoint.trackers.quick.proposal import Queries
from everypoint.trackers.quick.query_appearance import QueryAppearance
from everypoint.trackers.quick.video import AllFrames, KeyVideo
from everypoint.trackers.selection.candidates import Candidate, at_rest
from everypoint.trackers.selection.cues import Origin, unit_px

SURE = 0.5  # confidence from which a decided position can restart a source
ASTRAY_UNITS = 8.0  # from such a position, beyond which a source has lost its point; see `unit_px`
MAX_AGE = 64  # key frames since a query; the selection's training has hardly any longer tracks
TEMPLATE, FEATURES = "template", "features"  # names in the memory


def warps_name(kind: str) -> str:
    """The name under which the memory has the position and shape of a candidate."""
    return f"{kind} warp"


class Step(NamedTuple):
    """One step of a sweep. Its key frames are counted from 0, in the order of time."""

    directions: tuple[int, ...]  # of time, in which it follows the points from their starts
    handover: int  # the key frame in which the next step starts, and for which the sources save their state
    elapsed: int  # key frames of the video before the step's start, in its direction


ONLY_STEP = Step((1, -1), handover=-1, elapsed=0)  # of a short video


class Starts(NamedTuple):
    """Where n points begin a step: at their queries, or where the step before has put them."""

    rows: np.ndarray  # int, among the points of the sweep
    query: np.ndarray  # [n, 2], wherever its frame is
    age: np.ndarray  # key frames since then
    is_new: np.ndarray  # whether that frame belongs to this step
    decided: Estimates  # in the frame of the start
    shapes: np.ndarray  # [n, 2, 2], how the surroundings have deformed from the query to there
    anchors: np.ndarray  # [n, 3] (t, x, y index), a confident place in the step, from which flows are chained
    is_anchored: np.ndarray  # else the point is lost, and its anchor is its start

    @property
    def is_sure(self) -> np.ndarray:
        """Whether the decided position is good enough to restart a source from it."""
        return np.asarray(self.decided.visible & (self.decided.confidence >= SURE))


@dataclass(frozen=True)
class Past:
    """The past of n points in one step. ``all_appearance`` and ``memory`` have rows for all points of the sweep.

    These have the coordinates of the whole frames, since the key frames of each step may show another region.
    """

    step: Step
    starts: Starts
    all_appearance: QueryAppearance
    memory: Memory

    @classmethod
    def empty(cls, frames: AllFrames, queries: np.ndarray) -> Past:
        """The past of points that begin the only step of some ``frames`` at their queries [n, 3]."""
        count, xy, queries = len(queries), queries[:, 1:].astype(np.float32), queries.astype(np.float32)
        is_new, ones = np.ones(count, bool), np.ones(count, np.float32)
        decided, shapes = Estimates(xy, is_new, ones, 0 * ones), warps(xy)[..., :2]
        starts = Starts(np.arange(count), xy, np.zeros(count, int), is_new, decided, shapes, queries, is_new)
        return cls(ONLY_STEP, starts, QueryAppearance.of(frames, queries), Memory(count))

    def part(self, chosen: np.ndarray | slice) -> Past:
        """That of some points."""
        return replace(self, starts=take(self.starts, chosen))

    def started_later(self, chosen: np.ndarray, places: np.ndarray, decided: Estimates, shapes: np.ndarray) -> Past:
        """The past if the ``chosen`` points, bool [n], start at ``places`` [n, 3] up to which they are tracked."""
        starts = copied(self.starts)
        overwrite(starts, starts._replace(anchors=places, is_anchored=chosen, decided=decided, shapes=shapes), chosen)
        return replace(self, starts=starts)

    def appearance(self, name: str) -> Any:
        """One field of :class:`QueryAppearance`."""
        return take(getattr(self.all_appearance, name), self.starts.rows)

    def has_saved(self, name: str) -> np.ndarray:
        """See :meth:`Memory.has_saved`."""
        return self.memory.has_saved(name, self.starts.rows)

    def is_current(self, name: str) -> np.ndarray:
        """Which points have such a state for the start of this step; bool [n]."""
        return np.asarray(self.memory.saved_in(name, self.starts.rows) == LAST)

    def load(self, name: str, into: Any, where: np.ndarray) -> None:
        """See :meth:`Memory.load`."""
        self.memory.load(name, self.starts.rows, into, where)

    def save(self, name: str, tree: Any) -> None:
        """See :meth:`Memory.save`."""
        self.memory.save(name, self.starts.rows, tree)

    def save_warps(self, kind: str, warp: np.ndarray) -> None:
        """Save the shapes and positions [n, 2, 3] that a source has at the handover, in the whole frames."""
        self.save(warps_name(kind), warp)


@dataclass(frozen=True)
class KeyPast(Past):
    """The past as the sources of some key frames need it. Their coordinates hold for all that is called ``key``."""

    frames: AllFrames
    queries: np.ndarray  # [n, 3], where the points start this step
    key_queries: np.ndarray
    is_confirmed: np.ndarray  # bool [n], whether the template of a start fits in its key frame
    key_anchors: np.ndarray  # [n, 3]
    features: np.ndarray  # [n, C], taken once, at the anchor of the first step in which a point has needed any
    live_pass: Candidate  # as far as it has run before the other sources; see `sources.live.with_live_pass`

    @classmethod
    def of(cls, past: Past, frames: AllFrames, video: KeyVideo, queries: np.ndarray) -> KeyPast:
        """The past for the prepared key frames ``video`` of some ``frames``, before any source has run.

        This saves the features of the points that have none yet.
        """
        key_queries, is_confirmed = frames.on_key_frames(queries)
        anchors, is_apart = key_queries.copy(), (past.starts.anchors != queries).any(1)
        anchors[is_apart] = frames.on_key_frames(past.starts.anchors[is_apart])[0]
        features = video.evidence.appearance(anchors).own
        past.load(FEATURES, features, past.has_saved(FEATURES))
        past.save(FEATURES, features)
        own = queries, key_queries, is_confirmed, anchors, features, at_rest(key_queries, len(frames.keys.times))
        return cls(past.step, past.starts, past.all_appearance, past.memory, frames, *own)

    @property
    def to_keys(self) -> Scaling:
        """From the coordinates of the whole frames to those of the key frames."""
        return self.frames.placement.to_keys

    def part(self, chosen: np.ndarray | slice) -> KeyPast:
        names = "starts", "queries", "key_queries", "is_confirmed", "key_anchors", "features"
        fields = {name: take(getattr(self, name), chosen) for name in names}
        return replace(self, **fields, live_pass=self.live_pass.part(np.s_[:, chosen]))

    def feature_appearance(self, video: KeyVideo) -> Appearance:
        """What compares places in the key frames with the features of the points."""
        return Appearance(video.evidence.features, self.key_queries, self.features)

    def anchored_at(self, chosen: np.ndarray, keys: np.ndarray, xy: np.ndarray) -> KeyPast:
        """The past if the ``chosen`` points, bool [n], get new anchors: ``xy`` [n, 2] in the key frames ``keys``."""
        starts, key_anchors = copied(self.starts), self.key_anchors.copy()
        key_anchors[chosen] = np.column_stack([keys, xy])[chosen]
        starts.anchors[chosen] = np.column_stack([self.frames.keys.times[keys], self.to_keys.inverse.of(xy)])[chosen]
        starts.is_anchored[chosen] = True
        return replace(self, starts=starts, key_anchors=key_anchors)

    def start_warps(self, kind: str) -> tuple[np.ndarray, np.ndarray]:
        """The warps [n, 2, 3] at which a source starts, and the points, bool [n], for which they are its own.

        It starts again at the decided position if it has skipped a point in the step before, or has lost it.
        """
        own, is_current = warps(self.starts.decided.xy), self.is_current(warps_name(kind))
        self.load(warps_name(kind), own, is_current)
        is_far = length(own[..., 2] - self.starts.decided.xy) > ASTRAY_UNITS * unit_px(self.frames.size)
        continues = is_current & ~(is_far & self.starts.is_sure)
        carried = warps(self.to_keys.of(own[..., 2]), own[..., :2])
        at_start = warps(self.key_queries[:, 1:], self.starts.shapes)
        return np.where(continues[:, None, None], carried, at_start), continues

    def save_candidate(self, candidate: Candidate) -> None:
        """Save where a candidate with shapes lies at the handover, for :meth:`start_warps`."""
        xy, shape = candidate.xy[self.step.handover], cast(np.ndarray, candidate.shape)[self.step.handover]
        self.save_warps(candidate.kind, warps(self.to_keys.inverse.of(xy), shape))

    def for_selection(self) -> Queries:
        """The points with what their cues compare with, in the key frames and in those that are not enlarged."""
        frames, starts, thumbnail = self.frames, self.starts, self.appearance("thumbnail")
        age, ones = starts.age.clip(max=MAX_AGE), np.ones(len(starts.age), np.float32)
        in_keys = self.to_keys.zoom * ones, self.to_keys.of(starts.query), age
        key_thumbnail = None if frames.placement.is_region else thumbnail
        key_origin = Origin(self.appearance("surroundings"), *in_keys, key_thumbnail, self.features)
        xy = Scaling.between(frames.size, frames.not_enlarged.frames.shape[1:3]).of(starts.query)
        origin = Origin(self.appearance("not_enlarged_surroundings"), ones, xy, age, thumbnail)
        anchors = starts.anchors, self.key_anchors, starts.is_anchored
        return Queries(self.queries, self.key_queries, self.is_confirmed, *anchors, origin, key_origin)


StepFollow = Callable[[np.ndarray, Past], TracksWithError]  # starts [n, 3] and their past -> the tracks in one step
KeySource = Callable[[KeyPast, Sequence[Candidate]], list[Candidate]]  # from the candidates so far, further ones
