"""What the live tracker remembers of each point. Positions are index points of the working frame."""

from typing import Any, NamedTuple

import numpy as np

from everypoint.base.array_trees import concatenated, copied, take
from everypoint.geometry import Scaling
from everypoint.trackers.alignment.patches import Patches, warps
from everypoint.trackers.live import templates
from everypoint.trackers.live.scene import GAPS, Observation
from everypoint.trackers.live.support import MARGIN_PX, Support
from everypoint.trackers.sweep.checkpoint import State

PAST_FRAMES = max(GAPS)
VIEWS = 3  # earlier frames in which a point is remembered
NESTED = {"template": Patches, "recent_template": Patches, "support": Support}  # the fields that are no arrays
# Running means of these cues tell what is usual for a point. They start with these values.
USUAL = {"query correlation": 0.9, "query misfit": -1.2, "query cosine": -2.0, "recent cosine": -2.3, "at rest": 0.3}


class Points(NamedTuple):
    """The state of N points. All arrays have N rows, and are updated in place."""

    first: np.ndarray  # the frame of the query
    query: np.ndarray  # its position
    xy: np.ndarray
    visible: np.ndarray
    confidence: np.ndarray
    error: np.ndarray
    score: np.ndarray  # the expected share of TAP-Vid's thresholds that the position meets while it is visible
    past_xy: np.ndarray  # [N, PAST_FRAMES, 2], a ring buffer
    past_score: np.ndarray  # likewise; 0 before the query
    velocity: np.ndarray
    rest: np.ndarray  # where it has last come to rest
    unsure_frames: np.ndarray  # since it was last sure
    departed_frames: np.ndarray  # since its thing has flown away from it, or 0
    is_absent: np.ndarray  # whether it has left the frame or the shot, and has not been found again
    was_absent: np.ndarray  # whether that has ever happened
    may_be_twin: np.ndarray  # whether it has left the frame, or returned elsewhere from another shot; see `revisits`
    in_sight: np.ndarray  # the probability that it is visible, wherever it is
    jump: np.ndarray  # px by which it was found away from where its motion led; this fades
    usual: np.ndarray  # [N, len(USUAL)]
    shape: np.ndarray  # [N, 2, 2], the turn and zoom of its templates
    template: Patches  # of the query
    recent_template: Patches
    renewed: np.ndarray  # the frame of the recent template
    descriptors: np.ndarray  # of the query, [N, C]
    recent_descriptors: np.ndarray  # their running means
    support: Support
    views: np.ndarray  # [N, VIEWS], their numbers; see `revisits`
    view_warps: np.ndarray  # [N, VIEWS, 2, 3], its shape and position in each

    @classmethod
    def start(cls, seen: Observation, xy: np.ndarray, shape: np.ndarray | None = None) -> Points:
        """Points with the queries float32 [N, 2] in a frame. Their surroundings may have a ``shape`` already."""

        def each(value: Any, dtype: type = np.float32) -> np.ndarray:
            return np.full((len(xy), *np.shape(value)), value, dtype)

        shape = each(np.eye(2)) if shape is None else shape.astype(np.float32)
        template, descriptors = templates.cut(seen, xy, shape), seen.descriptors.at(xy)
        points = cls(
            first=each(seen.t, int),
            query=xy,
            xy=xy,
            visible=each(True, bool),
            confidence=each(1),
            error=each(0),
            score=each(1),
            past_xy=xy[:, None].repeat(PAST_FRAMES, 1),
            past_score=each(np.arange(PAST_FRAMES) == seen.t % PAST_FRAMES),
            velocity=each([0, 0]),
            rest=xy,
            unsure_frames=each(0),
            departed_frames=each(0),
            is_absent=each(False, bool),
            was_absent=each(False, bool),
            may_be_twin=each(False, bool),
            in_sight=each(1),
            jump=each(0),
            usual=each(list(USUAL.values())),
            shape=shape,
            template=template,
            recent_template=template,
            renewed=each(seen.t, int),
            descriptors=descriptors,
            recent_descriptors=descriptors,
            support=Support.around(xy),
            views=each([seen.view] * VIEWS, int),
            view_warps=warps(xy, shape)[:, None].repeat(VIEWS, 1),
        )
        return copied(points)  # so that no two fields share an array

    @property
    def coasting(self) -> np.ndarray:
        """Where each point would be in the next frame if it flew straight on from ``rest``, its last sure place."""
        return self.rest + self.velocity * (self.unsure_frames[:, None] + 1)

    def of(self, rows: np.ndarray | slice) -> Points:
        """Some points. A slice gives views, through which they can be updated."""
        return take(self, rows)

    def joined(self, other: Points) -> Points:
        """These points, followed by the others."""
        return concatenated(self, other)

    def move(self, rows: np.ndarray, xy: np.ndarray) -> None:
        """Put some points at other places [n, 2], and let them forget how they have looked since their queries."""
        self.xy[rows], self.rest[rows], self.past_xy[rows], self.jump[rows] = xy, xy, xy[:, None], 0
        self.recent_template.put(rows, self.template.of(rows))
        self.recent_descriptors[rows] = self.descriptors[rows]

    def drift(self, chosen: np.ndarray, seen: Observation) -> None:
        """Move the ``chosen`` points, bool [N], which are absent, with the camera alone into the observed frame."""
        self.xy[chosen] = (self.xy[chosen] + seen.camera).clip(-MARGIN_PX, max(seen.size) + MARGIN_PX)
        self.past_xy[chosen, seen.t % PAST_FRAMES], self.past_score[chosen, seen.t % PAST_FRAMES] = self.xy[chosen], 0
        self.unsure_frames[chosen] += 1

    def scaled(self, scaling: Scaling) -> Points:
        """The points in other coordinates. Each of their views keeps its own."""
        places: dict[str, Any] = {name: scaling.of(getattr(self, name)) for name in ("query", "xy", "past_xy", "rest")}
        lengths: dict[str, Any] = {
            "velocity": scaling.factor * self.velocity,
            "shape": scaling.factor[:, None] * self.shape,
        }
        return self._replace(**places, **lengths, support=self.support.scaled(scaling))

    def with_queries_of(self, other: Points) -> Points:
        """These points, which start again somewhere, with what the ``other`` ones know of their queries.

        One that has been absent may have come back on a twin, until the matches confirm it again.
        """
        names = "first", "query", "template", "descriptors", "views", "view_warps", "was_absent"
        return self._replace(**{name: getattr(other, name) for name in names}, may_be_twin=other.was_absent)

    def state(self) -> State:
        """The arrays by name, for a checkpoint."""
        return {name: of._asdict() if name in NESTED else of for name, of in self._asdict().items()}

    @classmethod
    def from_state(cls, state: State) -> Points:
        """The inverse of :meth:`state`."""
        return cls(**state | {name: kind(**state[name]) for name, kind in NESTED.items()})
