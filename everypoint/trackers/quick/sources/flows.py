"""The first source: chains of flows over several intervals, without any correction."""

from __future__ import annotations

from collections.abc import Sequence

import numpy as np

from everypoint.base.track_arrays import TrackArrays
from everypoint.trackers.alignment.appearance import Appearance
from everypoint.trackers.quick.past import KeyPast
from everypoint.trackers.quick.sources.base import KeySource
from everypoint.trackers.quick.video import KeyVideo
from everypoint.trackers.selection.candidates import Candidate, tracked


def open_source(video: KeyVideo) -> KeySource:
    """Proposes the candidate "chained"."""

    def propose(queries: np.ndarray, _: Sequence[Candidate], past: KeyPast | None = None) -> list[Candidate]:
        return [tracked("chained", *chains_of(video, queries, past))]

    return propose


def chains_of(video: KeyVideo, queries: np.ndarray, past: KeyPast | None) -> TrackArrays:
    """The chains of queries [N, 3]. In a step of a long video they begin at the anchors, and a lost point drifts."""
    if past is None:
        return video.chains.chain(queries)
    return video.chains.chain(past.key_anchors, appearance_of(video, queries, past), past.starts.is_anchored)


def appearance_of(video: KeyVideo, queries: np.ndarray, past: KeyPast | None) -> Appearance:
    """What compares places with the features of the points."""
    appearance = video.chains.evidence.appearance(queries)
    return appearance if past is None else appearance.with_features(past.features)
