"""The candidates of large networks, if the preset asks for them: RAFT's direct matches, and AllTracker."""

from __future__ import annotations

from collections.abc import Sequence

import numpy as np

from everypoint.config.trackers import AllTrackerPreset
from everypoint.trackers import base
from everypoint.trackers.quick.past import KeyPast
from everypoint.trackers.quick.sources.base import KeySource
from everypoint.trackers.quick.video import KeyVideo
from everypoint.trackers.selection.candidates import Candidate, tracked


def open_source(video: KeyVideo) -> KeySource:
    """Load the networks."""
    preset, inputs, trained, direct = video.preset, video.inputs, None, None
    if preset.alltracker is not None:
        trained = base.open_tracker(AllTrackerPreset(**preset.alltracker.model_dump()), inputs, video.device)
    if preset.direct is not None and preset.patches:
        from everypoint.trackers.selection.direct import DirectMatches  # torch is needed for networks only

        direct = DirectMatches.by_raft(inputs.frames, video.chains.evidence.store, preset.direct, video.device)

    def from_queries(queries: np.ndarray, track: Candidate) -> list[Candidate]:
        candidates = [direct.candidate(queries, track.xy, track.visible)] if direct else []
        return candidates + ([tracked("trained", *trained(queries)[:2])] if trained else [])

    def propose(queries: np.ndarray, others: Sequence[Candidate], past: KeyPast | None = None) -> list[Candidate]:
        if past is None:
            return from_queries(queries, others[0])
        chosen = past.starts.is_anchored
        track = others[0].part(np.s_[:, chosen])
        if chosen.any():
            found = from_queries(past.key_anchors[chosen], track)
        else:  # a lost point gets the same candidates whichever others are tracked with it
            found = [Candidate("direct", track.xy)] if direct else []
            found += [tracked("trained", track.xy, track.visible)] if trained else []
        return [of.deformed(past.starts.shapes[chosen]).among(others[0], chosen) for of in found]

    return propose
