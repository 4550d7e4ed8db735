"""The candidates of large networks, if the preset asks for them: RAFT's direct matches, and AllTracker."""

from __future__ import annotations

from collections.abc import Sequence

import numpy as np

from everypoint.config.trackers import AllTrackerPreset
from everypoint.trackers import base
from everypoint.trackers.quick.sources.base import Source
from everypoint.trackers.quick.video import KeyVideo
from everypoint.trackers.selection.candidates import Candidate, tracked


def open_source(video: KeyVideo) -> Source:
    """Load the networks."""
    preset, inputs, trained, direct = video.preset, video.inputs, None, None
    if preset.alltracker is not None:
        trained = base.open_tracker(AllTrackerPreset(**preset.alltracker.model_dump()), inputs, video.device)
    if preset.direct is not None and preset.patches:
        from everypoint.trackers.selection.direct import DirectMatches  # torch is needed for networks only

        direct = DirectMatches.by_raft(inputs.frames, video.chains.evidence.store, preset.direct, video.device)

    def propose(queries: np.ndarray, others: Sequence[Candidate]) -> list[Candidate]:
        candidates = [direct.candidate(queries, others[0].xy, others[0].visible)] if direct else []
        return candidates + ([tracked("trained", *trained(queries)[:2])] if trained else [])

    return propose
