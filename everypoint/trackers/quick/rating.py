"""Rates all candidates of a proposal in every frame, with the selection's networks.

The networks run on the key frames, where they see flows, features and support points. A frame between two key frames
blends their ratings by how much it resembles each. Where a source of every frame disputes the track, they run in that
frame too, with all candidates. A cue is one input of the networks: a number that speaks for or against a position.
"""

from collections.abc import Callable, Sequence

import numpy as np

from everypoint.base.array_trees import take
from everypoint.base.artifacts.stored_tracks import DOUBTFUL
from everypoint.base.host.threads import in_threads
from everypoint.base.track_arrays import batches, rows_of
from everypoint.geometry import length
from everypoint.trackers.alignment.texture import surfaces_of
from everypoint.trackers.confidence.regression import RIGHT_SHARE, Predictors
from everypoint.trackers.quick.between_keys import UNCONFIRMED_CONFIDENCE
from everypoint.trackers.quick.proposal import Proposal, Queries
from everypoint.trackers.quick.video import AllFrames
from everypoint.trackers.selection import network
from everypoint.trackers.selection.candidates import Candidate
from everypoint.trackers.selection.cues import VOTE, Cues
from everypoint.trackers.selection.decision import ABSENT, RatedCandidates

POSITIONS_AT_ONCE = 2**12  # of one thread, whose cues are in memory: 5 kB each
APART_UNITS = 2.0  # from the track, beyond which a rival is another place even where its source has not found it


class Rater:
    """The rating in one video, given the cues ``in_keys`` of its key frames."""

    def __init__(self, frames: AllFrames, in_keys: Cues) -> None:
        self._frames, self._in_keys, self._key_images = frames, in_keys, in_keys.images
        self._in_all_frames = Cues(frames.not_enlarged.frames)
        self.unit = self._in_keys.unit * frames.placement.scale  # of the networks' lengths, in px

    def rate(self, proposal: Proposal, on_keys: RatedCandidates | None = None) -> RatedCandidates:
        """The candidates of the key frames, followed by the rivals.

        If no rival disputes a track, the caller may know the ratings ``on_keys`` already.
        """
        if on_keys is None:
            if proposal.is_disputed.any():
                _ = self._in_all_frames.thumbnails  # as in `_in_batches`
            rated = self._in_batches(len(proposal.queries), lambda rows: self._by_networks(proposal.columns(rows)))
        else:
            rated = _in_all_frames(proposal, on_keys)
        self._add_source_evidence(rated, proposal)
        return rated

    def rate_briefly(self, points: Queries, candidates: Sequence[Candidate]) -> RatedCandidates:
        """The ratings that the first network alone gives some candidates in the key frames."""

        def rate(rows: slice) -> RatedCandidates:
            some, own = take(points, rows), [of.part(np.s_[:, rows]) for of in candidates]
            return self._on_key_frames(some, own, self.key_cues(some, own), members=1)

        return self._in_batches(len(points.places), rate)

    def _in_batches(self, count: int, rate: Callable[[slice], RatedCandidates]) -> RatedCandidates:
        parts = batches(count, max(1, POSITIONS_AT_ONCE // len(self._key_images)))
        _ = self._in_keys.thumbnails  # they belong to the frames, and all batches would wait for them
        return RatedCandidates.joined(list(in_threads(rate, parts)), axis=2)

    def key_cues(self, points: Queries, candidates: Sequence[Candidate]) -> Predictors:
        """The cues [C, K, N] of C candidates of the K key frames."""
        shape = len(candidates), *candidates[0].xy.shape[:-1]
        if len(self._key_images) == 1:  # it has only the queries
            return {VOTE: np.ones(shape, np.float32)}
        cues = self._in_keys.of(candidates, points.key_places, points.key_origin)
        return {name: np.broadcast_to(values, shape) for name, values in cues.items()}

    def cues_in_all_frames(self, proposal: Proposal, key_cues: Predictors) -> Predictors:
        """The cues [C + R, T, N] of the C candidates of the key frames and of the R rivals, in all T frames.

        The C candidates keep their ``key_cues``. Between key frames, the cues that need only positions and pixels are
        measured again. The rivals have only such cues, since flows and features miss a small and fast thing.
        """
        extension, count = proposal.extension, len(proposal.on_keys)
        between = np.setdiff1d(range(len(proposal.is_disputed)), extension.times)
        # If all are key frames, the C candidates need no new cues. But some cues compare a rival with the track.
        extended = [proposal.in_all_frames(of.kind) for of in proposal.on_keys[: count if len(between) else 1]]
        measured = [self._frames.in_not_enlarged(of) for of in (*extended, *proposal.rivals)]
        origin = proposal.points.origin
        of_pixels = self._in_all_frames.of(measured, self._frames.not_enlarged_queries(proposal.queries), origin)
        shape = count + len(proposal.rivals), *proposal.is_disputed.shape
        cues = {name: np.zeros(shape, np.float32) for name in key_cues | of_pixels}
        for name, values in key_cues.items():
            cues[name][:count] = extension.spread(values)
        for name in of_pixels.keys() - {VOTE}:
            values = np.broadcast_to(of_pixels[name], (len(measured), *shape[1:]))
            cues[name][: len(extended), between] = values[: len(extended), between]
            cues[name][count:] = values[len(extended) :]
        cues[VOTE][count:] = cues[VOTE][0]  # all candidates see whether the track is visible
        return cues

    def _by_networks(self, proposal: Proposal) -> RatedCandidates:
        """Rate the key frames, and extend these ratings to all frames. Then rate some points again with the rivals.

        These are the points whose track a rival disputes, or which a rival shows where the first rating would hide
        them. The second rating replaces the first there, if the rival beats a disputed track, and wherever the track is
        lost. A rival also gets it where it lies apart from the track, so that a path can stay on a ball through a gap.
        """
        key_cues, count = self.key_cues(proposal.points, proposal.on_keys), len(proposal.on_keys)
        rated = _in_all_frames(proposal, self._on_key_frames(proposal.points, proposal.on_keys, key_cues))
        is_hidden = (rated.merit <= rated.visible_above).all(0)
        is_overlooked = is_hidden & np.any([of.visible for of in proposal.rivals], 0) & ~proposal.is_disputed
        is_lost = ~proposal.extension.shows(proposal.on_keys[0].visible)
        is_rated_again = np.any(proposal.is_disputed | is_overlooked, 0)
        for rows in rows_of(is_rated_again, max(1, POSITIONS_AT_ONCE // len(proposal.is_disputed))):
            some = proposal.columns(rows)
            again = self._with_rivals(some, {name: values[..., rows] for name, values in key_cues.items()})
            is_apart = length(again.xy - again.xy[0]) > APART_UNITS * self.unit
            is_apart[:count] = False
            is_beaten = some.is_disputed & (again.merit[count:].max(0) > again.merit[0])
            rated.put(rows, again, where=is_beaten | is_apart | (is_overlooked | is_lost)[:, rows])
        return rated

    def _on_key_frames(
        self, points: Queries, candidates: Sequence[Candidate], cues: Predictors, members: int | None = None
    ) -> RatedCandidates:
        xy, own = np.array([of.xy for of in candidates], np.float32), points.key_places[:, 0].astype(int)
        rated = self._rated(cues, xy, self._in_keys.unit, own, members)
        asked = np.s_[:, own, np.arange(len(own))]  # the networks have not learned to rate the query itself
        rated.merit[asked], rated.weight[asked], rated.confidence[asked], rated.error[asked] = 1, 0, 1, 0
        return rated

    def _with_rivals(self, proposal: Proposal, key_cues: Predictors) -> RatedCandidates:
        return self._rated(self.cues_in_all_frames(proposal, key_cues), proposal.xy, self.unit, proposal.queries[:, 0])

    def _rated(
        self, cues: Predictors, xy: np.ndarray, unit: float, own: np.ndarray, members: int | None = None
    ) -> RatedCandidates:
        """Candidates [C, T, N, 2] in frames whose ``unit`` is so many px, of queries in the frames ``own`` [N]."""
        networks = network.in_use()
        ratings = networks.rate(network.stacked(cues, networks.names), xy / unit, own, members)
        return RatedCandidates.of(ratings, xy, self.unit, cues[VOTE][0], networks.calibration)

    def _add_source_evidence(self, rated: RatedCandidates, proposal: Proposal) -> None:
        """Add what the networks have no cue for, or are known to misjudge.

        A position that is covered between key frames is occluded, and gives way to a rival that shows the point. An
        unconfirmed query limits the confidence. A rival's own source votes on its visibility in place of the track's.
        It may also lower that threshold further, and raise its merit. A point on a bare line may have slid along it.
        """
        count, is_covered = len(proposal.on_keys), proposal.extension.is_covered
        rated.visible_above[:count][is_covered], rated.confidence[:count][is_covered] = np.inf, 0
        rated.merit[:count][is_covered & proposal.is_disputed] = 0
        highest = np.where(proposal.points.is_confirmed, 1, UNCONFIRMED_CONFIDENCE)
        rated.confidence[:count] = np.minimum(rated.confidence[:count], highest)
        calibration = network.in_use().calibration
        for number, rival in enumerate(proposal.rivals, count):
            rated.visible_above[number][rival.visible] = calibration.visible_above - calibration.tracker_vote
            if rival.visible_above is not None:
                rated.visible_above[number] = np.fmin(rated.visible_above[number], rival.visible_above)
            if rival.min_merit is not None:
                is_rated = rated.merit[number] > ABSENT
                np.fmax(rated.merit[number], rival.min_merit, out=rated.merit[number], where=is_rated)
        if any(of.kind == "camera" for of in proposal.on_keys):
            self._doubt_lines(rated, proposal)

    def _doubt_lines(self, rated: RatedCandidates, proposal: Proposal) -> None:
        """On a bare cable or edge, nothing tells how far a point that moves against the camera has slid along it."""
        right_px = RIGHT_SHARE * max(self._in_keys.size) * self._frames.placement.scale
        has_moved = length(rated.xy - proposal.in_all_frames("camera").xy) > right_px
        # This factor keeps the confidence below the threshold at which pictures mark a position as uncertain.
        rated.confidence[has_moved & surfaces_of(self._key_images, proposal.key_queries).line] *= DOUBTFUL


def _in_all_frames(proposal: Proposal, on_keys: RatedCandidates) -> RatedCandidates:
    """Extend the ratings of the key frames to all frames. The rivals are absent."""
    rated = RatedCandidates.absent(proposal.xy)
    for whole, values in zip(rated.ratings, on_keys.ratings, strict=True):
        whole[: len(values)] = proposal.extension.spread(values)
    return rated
