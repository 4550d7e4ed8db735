"""Moves lost points to where DINOv2 finds them, and rates these places.

In each key frame a point stays on its track or takes a candidate. The path through all key frames pays for each jump
that neither the flows nor its neighbours explain, which keeps it on one leg.
``training/semantic_calibration.py`` fits the rating.
"""

import contextlib
import functools
from collections.abc import Iterator, Sequence
from contextvars import ContextVar
from dataclasses import dataclass, field
from typing import NamedTuple

import numpy as np
from scipy.ndimage import binary_dilation, grey_dilation, map_coordinates, uniform_filter1d
from scipy.special import expit

from everypoint.base.artifacts.long_tracks import Labels
from everypoint.base.artifacts.stored_tracks import DOUBTFUL
from everypoint.base.host.threads import in_threads
from everypoint.base.track_arrays import (
    TrackArrays,
    TracksWithError,
    batches,
    before_and_after,
    cheapest_path,
    in_shots_of,
)
from everypoint.config.flow import Dis
from everypoint.correspondences.features.key_frames import KeyFrames
from everypoint.correspondences.flow.live import LiveFlows
from everypoint.correspondences.flow.pairs import plan_pairs
from everypoint.geometry import inside_index, length, scale_index
from everypoint.trackers.chaining.cycle import Flows
from everypoint.trackers.confidence.regression import (
    REDETECTED_CONFIDENCE,
    Predictors,
    Weights,
    predicted,
    weighted,
    weights_of,
)
from everypoint.trackers.redetection.semantic.candidates import Candidates, candidates_of
from everypoint.trackers.redetection.semantic.shifts import shifts_of

SIDE_PX = 854  # of the frames to which all lengths refer
MIN_LOST_FRAMES = 3  # in which a point is occluded or no example inside the frame, from which it is searched
EXAMPLE_FRAMES, EXAMPLE_CONFIDENCE = 15, 0.5  # near its query or where it is searched, a sure track gives examples
OCCLUDED_COSINE = 0.6  # that a track scores at least, so that a point without a good match stays occluded
KEEP_COSINE = 0.35  # by which a track is preferred, times its confidence
RIVAL_SHARE = 0.5  # of a rival's lead that counts against a place
JUMP_COSINE, JUMP_PX = 0.3, 30.0  # a jump of d px costs JUMP_COSINE log(1 + d / JUMP_PX)
MIN_MOTION = 0.1  # of a point's best matches; grass and fences match anywhere, and their neighbours place them better
SAME_PX = 12.0  # within which a match only confirms a track
VISIBLE_ABOVE = (8, 40), (0.7, 0.3)  # probability by frames from the query; far from it, hiding does more harm
LONG_GAP_FRAMES = 30  # a short gap in a track is more often a true occlusion
SMOOTH_FRAMES = 5  # over which that is averaged, so that a point does not blink
POINTS_AT_ONCE, FLOWS_MB = 512, 64

_WANTED = ContextVar("semantic search", default=True)


@contextlib.contextmanager
def without_search() -> Iterator[None]:
    """Leave lost points lost within the block. Matches are too coarse to carry paint or dense tracks."""
    token = _WANTED.set(False)
    try:
        yield
    finally:
        _WANTED.reset(token)


class Matches(NamedTuple):
    """What the search has found of N points in T frames."""

    xy: np.ndarray  # [T, N, 2], the tracks with their new places
    moved: np.ndarray  # bool [T, N]
    judged: np.ndarray  # bool [T, N]: moved, or occluded and compared with the key frames around
    predictors: Predictors  # of the judged positions

    def changes(self, is_shown: np.ndarray) -> np.ndarray:
        """Where [T, N] they move a point or show an occluded one, given which of them are good enough to be shown."""
        return np.asarray(self.moved | (self.judged & is_shown))


class Estimates(NamedTuple):
    """How good matches [T, N] are."""

    margin: np.ndarray  # by which the probability of being on the right part exceeds what is needed to show a match
    confidence: np.ndarray
    error: np.ndarray  # px


@dataclass
class SemanticSearch:
    """The search in ``images`` uint8 [T, H, W, 3]. No point crosses one of the ``cuts``, or leaves its object.

    Without ``flows`` between neighbouring images, it computes coarse ones.
    """

    images: np.ndarray
    keys: KeyFrames
    cuts: Sequence[int] = ()
    labels: Labels | None = None
    visible_above: tuple[tuple[int, int], tuple[float, float]] = VISIBLE_ABOVE
    flows: Flows | None = None
    _shifts: dict[tuple[int, int], np.ndarray] = field(default_factory=dict, init=False)

    def redetect(self, found: TrackArrays | TracksWithError, queries: np.ndarray) -> TracksWithError:
        """The tracks [T, N] of queries [N, 3] (t, x, y index), with their lost points found again."""
        found = TracksWithError.of(found)
        rows = self.lost(found, queries)
        if not (len(rows) and self.provide(found.columns(rows), queries[rows])):
            return found
        out = TracksWithError(*map(np.array, found))
        if self.flows is None:
            self._flows.prepare()
        for part in batches(len(rows), POINTS_AT_ONCE):
            old = out.columns(rows[part])
            out.put(rows[part], self._rated(old, self.matches(old, queries[rows[part]])))
        return out

    def provide(self, found: TracksWithError, queries: np.ndarray) -> bool:
        """Encode the key frames that some lost points need; returns whether that was possible."""
        examples, searched = self._uses(found, queries)
        used = examples.any(1) | binary_dilation(searched.any(1))  # a jump also looks at the key frame where it starts
        return self.keys.provide(np.flatnonzero(used).tolist())

    def lost(self, found: TracksWithError, queries: np.ndarray) -> np.ndarray:
        """The numbers of the points that are searched, in the order of their queries' frames."""
        if len(self.keys.times) < 2 or not _WANTED.get():
            return np.zeros(0, int)
        unsure = (~found.visible | (found.confidence < EXAMPLE_CONFIDENCE)) & self._possible(found.tracks, queries)
        rows = np.flatnonzero((unsure.sum(0) >= MIN_LOST_FRAMES) & found.visible[self.keys.times].any(0))
        return rows[np.argsort(queries[rows, 0], kind="stable")]

    def matches(self, found: TracksWithError, queries: np.ndarray) -> Matches:
        """Search points that are :meth:`lost`, in key frames that are known."""
        times = self.keys.times
        home = self._home(found, queries)
        examples, searched = self._uses(found, queries)
        candidates = candidates_of(self.keys, found.tracks[times], home, examples, searched | examples)
        motion = candidates.motion[..., 1].sum(0) / (searched | examples).sum(0)
        searched &= motion >= MIN_MOTION
        allowed = searched[..., None] & self._on_objects(candidates.xy, home)
        path = self._path(candidates, found.confidence[times], allowed)
        chosen = Candidates(*(of[*np.indices(path.shape), path] for of in candidates))
        xy, moved, apart = self._between_keys(found, chosen.xy)
        frames = np.abs(np.arange(len(xy))[:, None] - queries[:, 0])
        possible = self._possible(xy, queries) & (frames > 0)
        moved &= possible
        xy = np.where(moved[..., None], xy, found.tracks)
        before, after = before_and_after(found.visible)
        compared = self._in_all_frames(searched)

        def spread(values: np.ndarray) -> np.ndarray:
            return self._in_all_frames(values * searched) / np.maximum(compared, 1e-6)

        predictors = {
            "frames": frames,
            "always": np.ones(moved.shape),
            "cosine": spread(chosen.cosine),
            "rival": spread(chosen.rival),
            "from the best match": spread(np.log1p(length(chosen.xy - candidates.xy[:, :, 1]) / (SAME_PX * self._px))),
            "flows disagree": np.log1p(apart / self._px),
            "moved": moved,
            "motion": spread(chosen.motion),
            "best cosine": spread(candidates.cosine[..., 1]),
            "gain": spread(chosen.cosine - candidates.cosine[..., 0]),
            "frames lost": np.log1p(np.minimum(after - before, LONG_GAP_FRAMES)),
            "confidence": np.sqrt(found.confidence) * ~moved,
        }
        return Matches(xy, moved, moved | (possible & ~found.visible & (compared > 0)), predictors)

    def estimates(self, matches: Matches, weights: Weights) -> Estimates:
        """What a regression makes of the predictors of matches."""
        confidence, error = predicted(matches.predictors, weights)
        likely = expit(weighted(matches.predictors, weights["visible"]))
        needed = np.interp(matches.predictors["frames"], *self.visible_above)
        margin = uniform_filter1d((likely - needed) * matches.judged, SMOOTH_FRAMES, 0)
        return Estimates(margin, np.minimum(confidence, REDETECTED_CONFIDENCE), self._px * error)

    def _rated(self, old: TracksWithError, new: Matches) -> TracksWithError:
        """A match is shown if it is probably on the right part. Its confidence tells whether it is also exact."""
        margin, confidence, error = self.estimates(new, weights_of("semantic"))
        changed = new.changes(margin > 0)
        return TracksWithError(
            np.where(changed[..., None], new.xy, old.tracks),
            np.where(changed, margin > 0, old.visible),
            np.where(changed, confidence, old.confidence),
            np.where(changed, error, old.error),
        )

    @property
    def _px(self) -> float:
        return max(self.images.shape[1:3]) / SIDE_PX

    @functools.cached_property
    def _shots(self) -> np.ndarray:
        """The number [T] of each frame's shot."""
        return np.searchsorted(self.cuts, np.arange(len(self.images)), "right")

    def _possible(self, xy: np.ndarray, queries: np.ndarray) -> np.ndarray:
        return inside_index(xy, *self.images.shape[1:3]) & in_shots_of(queries, self.cuts, len(xy))

    def _home(self, found: TracksWithError, queries: np.ndarray) -> np.ndarray:
        """The key frame [N] nearest to each query that shows its point."""
        away = np.abs(self.keys.times[:, None] - queries[:, 0])
        return np.where(found.visible[self.keys.times], away, np.inf).argmin(0)

    def _uses(self, found: TracksWithError, queries: np.ndarray) -> tuple[np.ndarray, np.ndarray]:
        """Which key frames give examples of each point, and in which it is searched; both bool [K, N]."""
        times = self.keys.times
        at_home = np.arange(len(times))[:, None] == self._home(found, queries)
        searched = ((found.confidence < DOUBTFUL) & in_shots_of(queries, self.cuts, len(self.images)))[times]
        near = np.abs(times[:, None] - queries[:, 0]) <= EXAMPLE_FRAMES
        return at_home | ((found.confidence[times] > EXAMPLE_CONFIDENCE) & (near | searched)), searched & ~at_home

    def _on_objects(self, xy: np.ndarray, home: np.ndarray) -> np.ndarray:
        """Whether candidates [K, N, P, 2] are on or next to the object of their query, or like it on none."""
        if self.labels is None:
            return np.ones(xy.shape[:-1], bool)
        on, beside = np.zeros((2, *xy.shape[:-1]), int)
        for k, t in enumerate(self.keys.times.tolist()):
            image = self.labels(range(t, t + 1))[0]
            y_and_x = np.moveaxis(scale_index(xy[k], self.images.shape[1:3], image.shape), -1, 0)[::-1]
            on[k] = map_coordinates(image, y_and_x, order=0, mode="nearest")
            grown = grey_dilation(image, 2 * round(SAME_PX * max(image.shape) / SIDE_PX) + 1)
            beside[k] = map_coordinates(grown, y_and_x, order=0, mode="nearest")
        own = on[home, np.arange(len(home)), :1]
        return (on == own) | ((on == 0) & (beside == own))

    def _path(self, candidates: Candidates, confidence: np.ndarray, allowed: np.ndarray) -> np.ndarray:
        """The candidate [K, N] that each point takes in each key frame; 0 is its track."""
        score = candidates.cosine - RIVAL_SHARE * candidates.rival
        stay = np.maximum(score[..., 0], OCCLUDED_COSINE) + KEEP_COSINE * confidence
        score[~allowed] = -np.inf
        score[..., 0] = stay
        shots = self._shots[self.keys.times]

        def jumps(k: int) -> np.ndarray:
            before, after = candidates.xy[k - 1 : k + 1]
            if shots[k - 1] != shots[k] or not allowed[k - 1 : k + 1].any():
                return np.zeros((*before.shape[:2], after.shape[1]))
            ends = [(before, after)]  # at rest, like a foot on the ground
            ends += [(moved, after) for moved in self._expected(before, k - 1, k)]
            ends += [(before, moved) for moved in self._expected(after, k, k - 1)]
            unexplained = np.min([length(first[:, :, None] - last[:, None]) for first, last in ends], axis=0)
            return JUMP_COSINE * np.log1p(unexplained / (JUMP_PX * self._px))

        prices = list(in_threads(jumps, range(1, len(score))))
        return cheapest_path(-score, lambda k: prices[k - 1])

    def _expected(self, xy: np.ndarray, first: int, last: int) -> tuple[np.ndarray, np.ndarray]:
        """Index points [..., 2] of a key frame in its neighbour: by the flows, and by the matches around them."""
        source = self.keys.known[first]
        cells = source.grid.numbers(source.grid.to_cells(xy))
        return self._carried(xy, first, last)[-1], xy + self._shifts_between(first, last)[cells]

    def _shifts_between(self, first: int, last: int) -> np.ndarray:
        if (first, last) not in self._shifts:
            self._shifts[first, last] = shifts_of(self.keys.known[first], self.keys.known[last], self._px)
        return self._shifts[first, last]

    def _between_keys(self, found: TracksWithError, chosen: np.ndarray) -> tuple[np.ndarray, np.ndarray, np.ndarray]:
        """Places [K, N, 2] of key frames in all frames, where they replace the track, and the px between both ways."""
        times = self.keys.times
        away = length(chosen - found.tracks[times]) > SAME_PX * self._px
        chosen = np.where(away[..., None], chosen, found.tracks[times])
        xy = found.tracks.copy()
        apart = np.zeros(found.visible.shape)
        for k in range(1, len(times)):
            frames = slice(times[k - 1], times[k] + 1)
            forwards = self._carried(chosen[k - 1], k - 1, k)
            backwards = self._carried(chosen[k], k, k - 1)[::-1]
            if (later := self._shots[frames] != self._shots[frames.start]).any():  # no flow holds across a cut
                forwards = backwards = np.where(later[:, None, None], backwards, forwards)
            xy[frames] = forwards + np.linspace(0, 1, len(forwards))[:, None, None] * (backwards - forwards)
            apart[frames] = length(backwards - forwards)
        return xy, self._in_all_frames(away) > found.confidence, apart

    def _in_all_frames(self, values: np.ndarray) -> np.ndarray:
        """Values [K, N] of key frames, interpolated: [T, N]. They are 0 before the first and after the last."""
        frames = np.arange(len(self.images))
        return np.column_stack([np.interp(frames, self.keys.times, column, 0, 0) for column in values.T])

    def _carried(self, xy: np.ndarray, first: int, last: int) -> np.ndarray:
        """Index points [..., 2] along the flows from one key frame to its neighbour, in both and all between."""
        step = last - first
        places = [xy.reshape(-1, 2).astype(np.float32)]
        for t in range(self.keys.times[first], self.keys.times[last], step):
            places.append(places[-1] + (self.flows or self._flows).sample(t, t + step, places[-1]))
        return np.reshape(places, (-1, *xy.shape))

    @functools.cached_property
    def _flows(self) -> LiveFlows:
        """Coarse ones of its own, for a model."""
        return LiveFlows(self.images, Dis(quality="ultrafast"), plan_pairs(len(self.images), (1,)), FLOWS_MB)
