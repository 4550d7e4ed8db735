"""Tracks points through one step of ``quick``: propose, select, refine. Only difficult points get every source."""

import functools
from collections.abc import Sequence
from types import ModuleType
from typing import TYPE_CHECKING

import numpy as np

from everypoint.base.array_trees import take
from everypoint.base.host import progress
from everypoint.base.host.threads import together
from everypoint.base.track_arrays import Follow, TracksWithError, rows_of
from everypoint.config.trackers import WalkPreset
from everypoint.geometry import inside_index, length
from everypoint.trackers.alignment.full_resolution import POINTS_PER_DECODING, at_full_resolution
from everypoint.trackers.alignment.texture import surfaces_of
from everypoint.trackers.blocks import in_blocks
from everypoint.trackers.quick.between_keys import in_all_frames
from everypoint.trackers.quick.past import KeyPast, KeySource, Past, StepFollow
from everypoint.trackers.quick.proposal import Proposal, Sources
from everypoint.trackers.quick.sources import at_rest, flows, live, moving, networks, rigid, textureless
from everypoint.trackers.quick.video import AllFrames, KeyVideo
from everypoint.trackers.selection.candidates import Candidate
from everypoint.trackers.selection.cues import unit_px
from everypoint.trackers.track_inputs import TrackInputs

if TYPE_CHECKING:
    import torch

    from everypoint.trackers.quick.selection import Selection
    from everypoint.trackers.selection.decision import RatedCandidates

CHEAP_SOURCES = (flows, at_rest)
EXPENSIVE_SOURCES = (networks, live, textureless)
EVERY_FRAME_SOURCES = (rigid, moving)  # key frames skip a bounce, and flows miss a ball
FIRST_RATED = ("track", "template", "neighbours", "camera")  # the candidates that decide an easy point
EASY_CONFIDENCE, MAX_UNSURE_SHARE = 0.7, 0.25  # an easy point is less confident in at most this share of the key frames
SAME_UNITS = 2.0  # between the track of an easy point and the candidates that check it; see `unit_px`
POSITIONS_AT_ONCE = 2**16  # whose candidates and ratings are in memory, about 1 kB each; then a job saves them


def open_tracker(preset: WalkPreset, inputs: TrackInputs, device: torch.device | str) -> Follow:
    """See :func:`everypoint.trackers.base.open_tracker`. All frames are key frames of one step."""
    frames = AllFrames.of(inputs)
    return in_one_step(StepTracker(KeyVideo.of(preset, inputs, device), frames).track, frames)


def in_one_step(follow: StepFollow, frames: AllFrames) -> Follow:
    """The tracker of a video that is a single step, so that its points have an empty past."""

    def from_queries(queries: np.ndarray) -> TracksWithError:
        if not len(queries):
            return TracksWithError.empty(len(frames.inputs.frames), queries)
        return follow(queries, Past.empty(frames, queries))

    return in_blocks(from_queries, points_at_once(len(frames.inputs.frames)))


def points_at_once(frames: int) -> int:
    """How many points pass a step of so many frames together."""
    return min(POINTS_PER_DECODING, 1 + POSITIONS_AT_ONCE // frames)


class StepTracker:
    """The tracker of one step, whose key frames are prepared. docs/quick.md describes it under the same names."""

    def __init__(self, video: KeyVideo, frames: AllFrames, of_every_frame: Sequence[ModuleType] | None = None) -> None:
        self._video, self._frames = video, frames
        self._sources = Sources(frames, EVERY_FRAME_SOURCES if of_every_frame is None else of_every_frame)
        self._cheap = [source.open_source(video) for source in CHEAP_SOURCES]
        self._expensive = [source.open_source(video) for source in EXPENSIVE_SOURCES]

    def track(self, queries: np.ndarray, past: Past) -> TracksWithError:
        """Follow points from where they start the step, [N, 3] (t, x, y index), each as if it were the only one."""
        inputs, count, points = self._frames.inputs, len(self._frames.inputs.frames), self.start(queries, past)
        found = live.drifting(points)
        parts = rows_of(live.may_be_in_view(points), points_at_once(count))
        for number, rows in enumerate(parts):
            with progress.within(number / len(parts), (number + 1) / len(parts)):
                tracks, shapes = self._propose_and_select(some := points.part(rows))
                found.put(rows, at_full_resolution(tracks, some.queries, shapes, inputs, some.appearance("original")))
                progress.tell(1, 1)
        return found

    def start(self, queries: np.ndarray, past: Past) -> KeyPast:
        """The points in the key frames, as the sources get them."""
        return live.with_live_pass(self._video, KeyPast.of(past, self._frames, self._video, queries))

    def propose_cheaply(self, points: KeyPast) -> list[Candidate]:
        """The candidates that every point gets. The track is the first."""
        return _candidates(self._cheap, points, [])

    def propose_fully(self, points: KeyPast, cheap: Sequence[Candidate]) -> Proposal:
        """The proposal of all sources, given the ``cheap`` candidates. Rivals need only the track, so need not wait."""
        queries, extend = points.for_selection(), functools.partial(self._frames.extend, queries=points.queries)
        on_keys, rivals = together(
            lambda: _candidates(self._expensive, points, cheap),
            lambda: self._sources.rivals(queries, cheap[0], extend(cheap[:1])),
        )
        return Proposal(queries, on_keys, extend(on_keys), *rivals)

    def _propose_and_select(self, points: KeyPast) -> tuple[TracksWithError, np.ndarray]:
        """The tracks of some points, and the shapes [T, N, 2, 2] of their templates.

        Easy points are decided from a brief rating of the cheap candidates. All others get every source, and so does an
        easy point whose track a rival disputes.
        """
        selection, queries, cheap = self._selection, points.for_selection(), self.propose_cheaply(points)
        found = TracksWithError.empty(len(self._frames.inputs.frames), points.queries)
        first = [of for of in cheap if of.kind in FIRST_RATED]
        ratings = selection.rater.rate_briefly(queries, first)
        unsure_share = self._is_unsure(points, first, ratings).mean(0)
        is_easy = points.starts.is_anchored & (unsure_share <= MAX_UNSURE_SHARE)
        if len(rows := np.flatnonzero(is_easy)):
            easy = self._sources.complete(take(queries, rows), _columns(first, rows), is_sure=unsure_share[rows] == 0)
            found.put(rows, selection.decide(selection.rater.rate(easy, ratings.columns(rows)), easy))
            is_easy[rows] = ~easy.is_disputed.any(0)
        if len(rows := np.flatnonzero(~is_easy)):
            found.put(rows, selection.select(self.propose_fully(points.part(rows), _columns(cheap, rows))))
        template = next(of for of in cheap if of.kind == "template")
        return found, in_all_frames(template.shape, self._frames.keys.times, len(found.tracks))

    def _is_unsure(self, points: KeyPast, candidates: Sequence[Candidate], ratings: RatedCandidates) -> np.ndarray:
        """Where [K, N] a key frame may show a point, but its best candidate is not confident.

        Its track must also agree with the pass of ``live``, if that has run. A textureless point looks right
        anywhere, so it must move with the camera.
        """
        size, track = self._video.evidence.size, candidates[0]
        camera, passed = next(of for of in candidates if of.kind == "camera"), points.live_pass
        confidence = np.take_along_axis(ratings.confidence, ratings.merit.argmax(0)[None], 0)[0]
        is_unsure = (inside_index(track.xy, *size) | inside_index(camera.xy, *size)) & (confidence < EASY_CONFIDENCE)
        is_plain = surfaces_of(self._video.inputs.frames, points.key_anchors).plain
        for other, counts in (
            (passed, passed.cue("in sight") > 0),
            (camera, is_plain & inside_index(camera.xy, *size)),
        ):
            is_unsure |= counts & (length(other.xy - track.xy) > SAME_UNITS * unit_px(size))
        return np.asarray(is_unsure)

    @functools.cached_property
    def _selection(self) -> Selection:
        """The selection in these frames."""
        from everypoint.trackers.quick.selection import Selection  # torch is needed for networks only

        return Selection(self._frames, self._video.cues(), self._video.inputs)


def _candidates(sources: Sequence[KeySource], points: KeyPast, given: Sequence[Candidate]) -> list[Candidate]:
    """The ``given`` candidates, followed by those of each source in turn."""
    candidates = list(given)
    for source in sources:
        candidates += source(points, candidates)
    return candidates


def _columns(candidates: Sequence[Candidate], rows: np.ndarray) -> list[Candidate]:
    return [of.part(np.s_[:, rows]) for of in candidates]
