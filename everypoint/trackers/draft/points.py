"""Points carried from a frame to its neighbour by their templates, and found again after they were occluded.

The template of a point's query cannot drift, so it is tried first. Where it does not fit at once, a template from the
frame before carries the point and turns it. From there the query's is tried again, after a wider one from the query's
frame at half the size, which places points with little texture of their own.
"""

from collections.abc import Callable
from typing import NamedTuple

import numpy as np

from everypoint.geometry import inside_index, length
from everypoint.trackers.alignment.patches import Aligned, Patches, angle, turned, warps
from everypoint.trackers.alignment.patches import cut as template
from everypoint.trackers.draft.frames import Levels
from everypoint.trackers.draft.search import best, cut, likeness, twice
from everypoint.trackers.sweep.checkpoint import State

RADIUS = 10  # px on each side of the point
STIFFNESS = 20.0  # resists changes of shape
TURN = 0.3  # radians per frame, at most
SMALL, LARGE = 4, 8  # px on each side of the patches that are searched at half and at a quarter of the size
REACH, PRICE = 40, 0.4  # px that a point may move per frame, and what that costs in correlation
REGAINED, REGAIN_PRICE = 64, 0.1  # likewise, for points that were occluded
CLEAR = 0.9  # correlation with a template that needs no second try
CERTAIN = 0.8  # that with which the wide template places a point, and an occluded point is found again
VAGUE = 0.3  # px of deviation from which on a template has too little texture
CORRECTED, REGAIN_CORRECTED = 4.0, 10.0  # px by which the alignment with the query may correct the search
RETURN = 2.5  # px by which the way back may miss ...
LEAST = 0.3  # ... of a point that still looks this much like its query (correlation)
REST, EVERY = 4, 4  # frames for which an occluded point is looked for in each; afterwards in every fourth
OUTSIDE = 20.0  # px beyond the border that a point is followed

Align = Callable[[Patches, np.ndarray, np.ndarray, float], Aligned]


class Found(NamedTuple):
    """Where templates [n] lie."""

    warp: np.ndarray  # [n, 2, 3]
    alike: np.ndarray  # [n], correlation
    deviation: np.ndarray  # [n], px

    def near(self, xy: np.ndarray, limit: float) -> np.ndarray:
        """Whether they are within so many px of points [n, 2]."""
        return length(self.warp[..., 2] - xy) < limit

    def put(self, rows: np.ndarray, other: Found, chosen: np.ndarray | slice = slice(None)) -> None:
        """Replace the ``chosen`` ones of some rows."""
        for mine, theirs in zip(self, other, strict=True):
            mine[rows[chosen]] = theirs[chosen]


class Points:
    """What is known of N points on their way in one direction of time. They never change each other's results."""

    def __init__(self, count: int, align: Align) -> None:
        self._align, self._templates = align, list[Patches]()  # of the queries, at the whole and at half the size
        self.warp, self._motion = np.zeros((count, 2, 3), np.float32), np.zeros((count, 2), np.float32)
        self._seen = np.zeros((count, 2), np.float32)  # where each was visible last
        self.hidden = np.zeros(count, int)  # for so many frames
        self.is_given_up = np.zeros(count, bool)  # those are no longer carried
        self._alike, self._least, self._deviation = np.ones((3, count), np.float32)  # correlation: now, and its lowest
        self._blind = np.zeros(count, np.float32)  # px that each has gone without a clear match with its query
        # The surroundings in the query's frame, and in the last that was like it.
        self._around = np.zeros((count, 2, 2 * LARGE + 1, 2 * LARGE + 1), np.uint8)

    @property
    def xy(self) -> np.ndarray:
        """The points [N, 2]."""
        return self.warp[..., 2]

    def predictors(self, rows: np.ndarray) -> dict[str, np.ndarray]:
        """What tells whether some points [n] are in sight and in their places."""
        return {
            "always": np.ones(len(rows), np.float32),
            "seen": np.float32(1) * (self.hidden[rows] == 0),
            "unlike": np.log(1.02 - self._alike[rows]),
            "most unlike on the way": np.log(1.02 - self._least[rows]),
            "deviation": np.log(0.02 + self._deviation[rows].clip(max=1)),
            "blind way": np.log1p(self._blind[rows] / CORRECTED),
        }

    def state(self) -> State:
        """All arrays by name, for a checkpoint."""
        arrays = {name: value for name, value in vars(self).items() if isinstance(value, np.ndarray)}
        return {"arrays": arrays, "templates": {str(level): of._asdict() for level, of in enumerate(self._templates)}}

    def restore(self, state: State) -> None:
        """The inverse of :meth:`state`, once some points have begun."""
        vars(self).update(state["arrays"])
        self._templates = [Patches(**arrays) for arrays in state["templates"].values()]

    def begin(self, rows: np.ndarray, frame: Levels, xy: np.ndarray) -> None:
        """Start some points at their queries [n, 2]."""
        self.warp[rows], self._seen[rows] = warps(xy), xy
        self._around[rows] = cut(frame.grey[1], xy / 4, LARGE)[:, None]
        made = [template(image, warps(xy / 2**level), RADIUS) for level, image in enumerate(frame.colour)]
        self._templates = self._templates or [new.of(np.zeros(len(self.warp), int)) for new in made]
        for kept, new in zip(self._templates, made, strict=True):
            kept.put(rows, new)

    def replace_templates(self, rows: np.ndarray, templates: list[Patches], shapes: np.ndarray) -> None:
        """Give points that have just begun the templates of earlier queries, which have these shapes [n, 2, 2] now."""
        self.warp[rows] = _unsheared(warps(self.xy[rows], shapes))
        for kept, earlier in zip(self._templates, templates, strict=True):
            kept.put(rows, earlier)

    def carry(self, rows: np.ndarray, here: Levels, there: Levels, similarity: float) -> None:
        """Take some points from the frame ``here`` to its neighbour ``there``. Those long occluded mostly rest."""
        resting = ((self.hidden[rows] >= REST) & (self.hidden[rows] % EVERY != 0)) | self.is_given_up[rows]
        self.hidden[rows[resting]] += 1
        if not len(rows := rows[~resting]):
            return
        (height, width), before, ahead = there.colour[0].shape[:2], self.xy[rows], self.xy[rows] + self._motion[rows]
        found = self._found(0, rows, there, warps(ahead, self.warp[rows, :, :2]))
        visible = (found.alike > CLEAR) & found.near(ahead, CORRECTED) & (found.deviation < VAGUE)
        if len(rest := np.flatnonzero(~visible)):
            stepped, visible[rest] = self._stepped(rows[rest], here, there, similarity)
            found.put(rest, stepped)
        found.warp[..., 2] = np.clip(found.warp[..., 2], -OUTSIDE, (width + OUTSIDE, height + OUTSIDE))
        self._motion[rows] = found.warp[..., 2] - before
        self._least[rows] = np.minimum(self._least[rows], found.alike)
        clear = found.alike > CLEAR
        if len(lost := np.flatnonzero(~visible)):
            again = self._regained(rows[lost], found.warp[lost], there)
            visible[lost] = again.alike > CERTAIN
            found.put(lost, again, visible[lost])
        self.warp[rows], self._alike[rows], self._deviation[rows] = _unsheared(found.warp), *found[1:]
        self._blind[rows] += ~clear * length(self.xy[rows] - before)
        visible &= inside_index(self.xy[rows], height, width)
        self.hidden[rows] = np.where(visible, 0, self.hidden[rows] + 1)
        self._seen[rows[visible]] = self.xy[rows[visible]]
        typical = rows[visible & (found.alike > CERTAIN)]
        self._around[typical, 1] = cut(there.grey[1], self.xy[typical] / 4, LARGE)

    def _found(self, level: int, rows: np.ndarray, frame: Levels, start: np.ndarray) -> Found:
        """Align the queries' templates of one level."""
        own, scale = self._templates[level].of(rows), np.array([1, 1, 2**level], np.float32)
        found = self._align(own, frame.colour[level], start / scale, STIFFNESS)
        return Found(found.warp * scale, own.correlation(found.colours), found.deviation * scale[2])

    def _stepped(self, rows: np.ndarray, here: Levels, there: Levels, similarity: float) -> tuple[Found, np.ndarray]:
        """Where points are that did not simply go on, and whether they are visible there.

        They are if they are like their queries by ``similarity``, or else if the step is sound.
        """
        before, shape = self.xy[rows], self.warp[rows, :, :2]
        renewed, near = template(here.colour[0], self.warp[rows], RADIUS), _searched(here, there, before)
        step = self._align(renewed, there.colour[0], warps(near, shape), STIFFNESS)
        fits = length(step.xy - near) < CORRECTED
        ahead = np.where(fits[:, None], step.xy, near)
        start = warps(ahead, turned(shape, fits * angle(shape, step.warp[..., :2]).clip(-TURN, TURN)))
        wide = self._found(1, rows, there, start)
        placed = (wide.alike > CERTAIN) & wide.near(ahead, CORRECTED)
        found = self._found(0, rows, there, np.where(placed[:, None, None], wide.warp, start))
        anchored = (found.alike > similarity) & found.near(ahead, CORRECTED)
        placed &= ~anchored | ((found.deviation > VAGUE) & (wide.alike > found.alike))
        found.warp[~anchored] = start[~anchored]
        found.warp[placed], found.deviation[placed] = wide.warp[placed], wide.deviation[placed]
        carried = (self.hidden[rows] == 0) & (found.alike > LEAST)
        visible = anchored | placed | (carried & fits & (renewed.correlation(step.colours) > CLEAR))
        if len(asked := np.flatnonzero(carried & ~visible)):
            visible[asked] = length(_searched(there, here, ahead[asked]) - before[asked]) < RETURN
        return found, visible

    def _regained(self, rows: np.ndarray, warp: np.ndarray, there: Levels) -> Found:
        """Look for points: as in the query's frame, where they may have moved, and as seen last, where that was."""
        near, both = np.concatenate([warp[..., 2], self._seen[rows]]) / 4, np.tile(rows, 2)
        around = np.concatenate([self._around[rows, 0], self._around[rows, 1]])
        begun = 4 * best(likeness(around, there.grey[1], near, REGAINED // 4), near, REGAIN_PRICE)
        found = self._found(0, both, there, warps(begun, self.warp[both, :, :2]))
        found.alike[~found.near(begun, REGAIN_CORRECTED)] = 0
        chosen = np.arange(len(rows)) + len(rows) * found.alike.reshape(2, -1).argmax(0)
        return Found(*(of[chosen] for of in found))


def _unsheared(warp: np.ndarray) -> np.ndarray:
    """The nearest warps [n, 2, 3] that only turn and scale: with little texture, a shear would grow without end."""
    (a, b, _), (c, d, _) = warp.transpose(1, 2, 0)
    return warps(warp[..., 2], np.array([[a + d, b - c], [c - b, a + d]]).transpose(2, 0, 1) / 2)


def _searched(here: Levels, there: Levels, xy: np.ndarray) -> np.ndarray:
    """Where points [N, 2] of one frame are about in the next.

    A small patch follows thin things, and a large one is not mistaken where a texture repeats itself.
    """
    fine = likeness(cut(here.grey[0], xy / 2, SMALL), there.grey[0], xy / 2, REACH // 2)
    coarse = likeness(cut(here.grey[1], xy / 4, LARGE), there.grey[1], xy / 4, REACH // 4)
    return 2 * best((fine + twice(coarse)) / 2, xy / 2, PRICE)
