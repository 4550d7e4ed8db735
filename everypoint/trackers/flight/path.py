"""A beam search for the cheapest path of one thing through the blobs of successive frames.

Each hypothesis has a velocity, which keeps crossing things apart. In a new frame it takes a blob, or flies on unseen,
or stays if its pixels have not changed: the thing rests, or the frame repeats. Costs are negative log-likelihoods.
"""

from collections.abc import Callable
from typing import NamedTuple

import numpy as np

from everypoint.geometry import inside_index, length
from everypoint.trackers.flight.background import Blobs, Foreground, colours_of, patches_at
from everypoint.trackers.flight.launch import Thing

BEAM, PER_BLOB, BEAM_COST = 80, 3, 24.0  # hypotheses: in all, on one blob, and how far behind the best one
REACH_PX = 90  # of the search around a hypothesis, in frames of up to 1280 px
SPREAD = 3.0  # reaches from the best hypothesis, within which the others are searched
SPREAD_SHARE = 0.35  # of the longer side, if that is more: after a hit, the best one may fly on unseen for some frames
FIRST_DOUBT_PX, DOUBT_PX, DOUBT_SHARE = 20.0, 2.5, 0.15  # of a velocity: at first, per frame, and of the speed
STEADY_GAIN = 0.4  # share of a small surprise that changes the velocity, which so outlasts the merging of two blobs
BOUNCE_COST, PX_PER_COST = 8.0, 40.0  # of any change of velocity, at most; and besides, for its size
MISS_COST, OUTSIDE_COST = 5.0, 4.5  # of a frame without a blob, inside the image and outside
CLEAR_STRENGTH = 18.0  # of a blob that costs nothing
CROWDING_COST = 8.0  # of a blob amid other motion, which is more likely a hand or a shoe
LEVELS_PER_COST = 80.0  # by which its colour differs from the query's, and from the last one
UNCHANGED_SHARE = 0.35  # of a thing's strength, by which its pixels may differ while it rests
PATIENCE_FRAMES, LOST_COST = 16, 70.0  # a search ends if its best path has gained this cost within so many frames


class Steps(NamedTuple):
    """Positions with their evidence: of all hypotheses in a frame, or of one path in all frames."""

    xy: np.ndarray
    missed: np.ndarray  # frames since the last blob
    strength: np.ndarray  # of that blob
    blob_cost: np.ndarray  # for its weakness, crowding and colour
    turn_cost: np.ndarray  # for the change of velocity
    rival_cost: np.ndarray  # of the best other blob nearby


class Beam(NamedTuple):
    """What else each hypothesis carries into the next frame."""

    cost: np.ndarray
    parent: np.ndarray  # its number in the frame before
    velocity: np.ndarray  # against the background
    doubt: np.ndarray  # px by which its next position may be off
    patch: np.ndarray  # of its last blob


class PathSearch:
    """The search for a ``thing`` whose middle lies at ``xy`` [2] in an image."""

    def __init__(self, thing: Thing, image: np.ndarray, xy: np.ndarray) -> None:
        self._thing, self._size = thing, image.shape[:2]
        self._scale = max(1, max(self._size) / 1280)
        patch, zero = patches_at(image, xy[None], thing.sigma), np.zeros(1)
        self._colour = colours_of(patch)
        self._beam = Beam(zero, np.zeros(1, int), np.zeros((1, 2)), zero + FIRST_DOUBT_PX, patch)
        self._steps = [Steps(xy[None], zero, zero + thing.strength, zero, zero, zero + MISS_COST)]
        self._parents, self._best_costs = [self._beam.parent], [0.0]

    @property
    def is_lost(self) -> bool:
        """Whether it has lately seen next to nothing. Outside the image, it stays cheap enough to await a return."""
        recent = self._best_costs[-PATIENCE_FRAMES:]
        return recent[-1] - recent[0] > LOST_COST

    def expect(self, image: np.ndarray, carry: Callable[[np.ndarray], np.ndarray]) -> np.ndarray:
        """Begin the next frame, into which ``carry`` moves resting points. Returns the window that needs blobs."""
        last = self._last = self._steps[-1]._replace(xy=carry(self._steps[-1].xy))
        change = np.abs(patches_at(image, last.xy, self._thing.sigma) - self._beam.patch).mean((1, 2))
        self._stays = (last.missed == 0) & (change < UNCHANGED_SHARE * last.strength)
        reach, expected = self._scale * REACH_PX, last.xy + self._beam.velocity
        spread = max(SPREAD * reach, SPREAD_SHARE * max(self._size))
        near = expected.clip(expected[0] - spread, expected[0] + spread)  # the first hypothesis is the best
        corners = np.clip([near.min(0) - reach, near.max(0) + reach], 0, self._size[::-1]).astype(int)
        self._window: np.ndarray = corners * (not self._stays.all())
        return self._window

    def step(self, foreground: Foreground) -> None:
        """Extend all hypotheses into the frame that :meth:`expect` has begun."""
        last, stays = self._last, self._stays
        options = [self._without_blob(last, stays)]
        if len((blobs := foreground.blobs(self._window, self._thing.sigma)).xy):
            options.append(self._on_blobs(last, stays, blobs, foreground.image))
        cost = np.concatenate([beam.cost for beam, _ in options])
        kept = np.argsort(cost, kind="stable")[: min(BEAM, np.sum(cost < cost.min() + BEAM_COST))]
        beams, steps = zip(*options, strict=True)
        self._beam = Beam(*(np.concatenate(of)[kept] for of in zip(*beams, strict=True)))
        self._steps.append(Steps(*(np.concatenate(of)[kept] for of in zip(*steps, strict=True))))
        self._parents.append(self._beam.parent)
        self._best_costs.append(cost.min())

    def best_path(self) -> Steps:
        """The cheapest path from the query's frame on. It runs straight between the blobs on both sides of a gap."""
        rows, number = [], 0
        for steps, parents in zip(self._steps[::-1], self._parents[::-1], strict=True):
            rows.append([values[number] for values in steps])
            number = parents[number]
        path = Steps(*map(np.array, zip(*rows[::-1], strict=True)))
        seen = np.flatnonzero(path.missed == 0)
        inside = np.flatnonzero(inside_index(path.xy[: seen[-1]], *self._size))  # the others stay extrapolated
        path.xy[inside] = np.column_stack([np.interp(inside, seen, values) for values in path.xy[seen].T])
        return path

    def _without_blob(self, last: Steps, stays: np.ndarray) -> tuple[Beam, Steps]:
        """Each hypothesis where it ``stays``, or else where it flies unseen."""
        beam, flies = self._beam, ~stays
        xy = last.xy + flies[:, None] * beam.velocity
        cost = np.select([stays, inside_index(xy, *self._size)], [last.blob_cost, MISS_COST], OUTSIDE_COST)
        return (
            beam._replace(cost=beam.cost + cost, parent=np.arange(len(xy)), doubt=beam.doubt + DOUBT_PX * flies),
            last._replace(xy=xy, missed=last.missed + flies, turn_cost=np.zeros(len(xy))),
        )

    def _on_blobs(self, last: Steps, stays: np.ndarray, blobs: Blobs, image: np.ndarray) -> tuple[Beam, Steps]:
        """For each blob, the cheapest hypotheses that lead to it."""
        beam, patches = self._beam, patches_at(image, blobs.xy, self._thing.sigma)
        colours, surprise = colours_of(patches), blobs.xy - (last.xy + beam.velocity)[:, None]  # [H, B, 2]
        off, allowed = length(surprise) / self._scale, beam.doubt + DOUBT_SHARE * length(beam.velocity) / self._scale
        turn_cost = np.minimum(2 * np.log1p((off / allowed[:, None]) ** 2), BOUNCE_COST)
        turn_cost += off / (PX_PER_COST * np.sqrt(1 + last.missed[:, None]))
        blob_cost = 2 * np.log(CLEAR_STRENGTH / blobs.strength).clip(0) + CROWDING_COST * blobs.crowding
        blob_cost += np.abs(colours - self._colour).mean(-1) / LEVELS_PER_COST
        recolouring = np.abs(colours - colours_of(beam.patch)[:, None]).mean(-1) / LEVELS_PER_COST
        cost = np.where(stays, np.inf, beam.cost)[:, None] + turn_cost + blob_cost + recolouring
        parent = np.argsort(cost, axis=0, kind="stable")[:PER_BLOB].ravel()
        blob = np.arange(len(parent)) % len(blobs.xy)
        pair = parent, blob
        is_steady = (beam.doubt[parent] < 2 * DOUBT_PX) & (off[pair] < allowed[parent])
        gain = np.where(is_steady, STEADY_GAIN, 1 / (1 + last.missed[parent]))
        velocity = beam.velocity[parent] + gain[:, None] * surprise[pair]
        doubt = DOUBT_PX + DOUBT_SHARE * off[pair]  # a bounce between two frames shows a part of the new velocity
        best, second = np.sort([*blob_cost, MISS_COST])[:2]
        rival_cost = np.where(blob_cost[blob] == best, float(second), float(best))
        missed = np.zeros_like(blob)
        return (
            Beam(cost[pair], parent, velocity, doubt, patches[blob]),
            Steps(blobs.xy[blob], missed, blobs.strength[blob], blob_cost[blob], turn_cost[pair], rival_cost),
        )
