"""Rates all candidates of a proposal in every frame, with the selection's networks.

The networks run on the key frames, where they see flows, features and support points. A frame between two key frames
blends their ratings by how much it resembles each. Where a source of every frame disputes the track, they run in that
frame too, with all candidates. A cue is one input of the networks: a number that speaks for or against a position.
"""

from __future__ import annotations

import numpy as np

from everypoint.base.artifacts.stored_tracks import DOUBTFUL
from everypoint.base.numerics import reproducible
from everypoint.base.track_arrays import batches, rows_of
from everypoint.geometry import length
from everypoint.trackers.alignment.texture import surfaces_of
from everypoint.trackers.confidence.regression import RIGHT_SHARE, Predictors
from everypoint.trackers.quick.between_keys import UNCONFIRMED_CONFIDENCE
from everypoint.trackers.quick.proposal import Proposal
from everypoint.trackers.quick.video import AllFrames
from everypoint.trackers.selection import network
from everypoint.trackers.selection.cues import VOTE, Cues
from everypoint.trackers.selection.decision import ABSENT, RatedCandidates

POSITIONS_AT_ONCE = 2**12  # of one thread, whose cues are in memory: 5 kB each
APART_UNITS = 2.0  # from the track, beyond which a rival is another place even where its source has not found it


class Rater:
    """The rating in one video, given the cues ``in_keys`` of its key frames, which so many ``threads`` may read."""

    def __init__(self, frames: AllFrames, in_keys: Cues, threads: int = 1) -> None:
        self._threads = threads
        self._frames, self._in_keys, self._key_images = frames, in_keys, in_keys.images
        self._in_all_frames = Cues(frames.not_enlarged.frames)
        self.unit = self._in_keys.unit * frames.placement.scale  # of the networks' lengths, in px

    def rate(self, proposal: Proposal) -> RatedCandidates:
        """The candidates of the key frames, followed by the rivals."""
        parts = batches(len(proposal.queries), max(1, POSITIONS_AT_ONCE // len(self._key_images)))
        with reproducible.threads(self._threads):
            ratings = list(reproducible.side_by_side(self._by_networks, [proposal.columns(of) for of in parts], "cpu"))
        rated = RatedCandidates.joined(ratings, axis=2)
        self._add_source_evidence(rated, proposal)
        return rated

    def key_cues(self, proposal: Proposal) -> Predictors:
        """The cues [C, K, N] of the C candidates of the K key frames."""
        if len(self._key_images) == 1:  # it has only the queries
            return {VOTE: np.ones(proposal.key_xy.shape[:-1], np.float32)}
        origin, shape = proposal.past.origin() if proposal.past else None, proposal.key_xy.shape[:-1]
        cues = self._in_keys.of(proposal.on_keys, proposal.key_queries, origin)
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
        origin = proposal.past.not_enlarged_origin() if proposal.past else None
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
        """Rate the key frames, and extend these ratings to all frames. Then rate the disputed points with the rivals.

        That second rating replaces the first for all candidates where a rival disputes and beats the track. A rival
        also gets it wherever it lies apart from the track, so that a path can stay on a ball through a gap.
        """
        key_cues, count = self.key_cues(proposal), len(proposal.on_keys)
        rated = RatedCandidates.absent(proposal.xy)
        for whole, on_keys in zip(rated.ratings, self._on_key_frames(proposal, key_cues).ratings, strict=True):
            whole[:count] = proposal.extension.spread(on_keys)
        for rows in rows_of(np.any(proposal.is_disputed, 0), max(1, POSITIONS_AT_ONCE // len(proposal.is_disputed))):
            disputed = proposal.columns(rows)
            again = self._with_rivals(disputed, {name: values[..., rows] for name, values in key_cues.items()})
            is_apart = length(again.xy - again.xy[0]) > APART_UNITS * self.unit
            is_apart[:count] = False
            is_beaten = disputed.is_disputed & (again.merit[count:].max(0) > again.merit[0])
            rated.put(rows, again, where=is_beaten | is_apart)
        return rated

    def _on_key_frames(self, proposal: Proposal, key_cues: Predictors) -> RatedCandidates:
        xy, own = proposal.key_xy, proposal.key_queries[:, 0].astype(int)
        rated = self._rated(key_cues, xy, self._in_keys.unit, own)
        asked = np.s_[:, own, np.arange(len(own))]  # the networks have not learned to rate the query itself
        rated.merit[asked], rated.weight[asked], rated.confidence[asked], rated.error[asked] = 1, 0, 1, 0
        return rated

    def _with_rivals(self, proposal: Proposal, key_cues: Predictors) -> RatedCandidates:
        return self._rated(self.cues_in_all_frames(proposal, key_cues), proposal.xy, self.unit, proposal.queries[:, 0])

    def _rated(self, cues: Predictors, xy: np.ndarray, unit: float, own: np.ndarray) -> RatedCandidates:
        """Candidates [C, T, N, 2] in frames whose ``unit`` is so many px, of queries in the frames ``own`` [N]."""
        networks = network.in_use()
        ratings = networks.rate(network.stacked(cues, networks.names), xy / unit, own)
        return RatedCandidates.of(ratings, xy, self.unit, cues[VOTE][0], networks.calibration)

    def _add_source_evidence(self, rated: RatedCandidates, proposal: Proposal) -> None:
        """Add what the networks have no cue for, or are known to misjudge.

        A position that is covered between key frames is occluded. An unconfirmed query limits the confidence. A rival's
        own source votes on its visibility in place of the track's. It may also lower that threshold further, and raise
        its merit. A point on a bare line may have slid along it.
        """
        count, is_covered = len(proposal.on_keys), proposal.extension.is_covered
        rated.visible_above[:count][is_covered], rated.confidence[:count][is_covered] = np.inf, 0
        highest = np.where(proposal.is_confirmed, 1, UNCONFIRMED_CONFIDENCE)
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
