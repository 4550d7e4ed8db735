"""The candidates of AllTracker, if the preset has it."""

from collections.abc import Sequence

import numpy as np

from everypoint.config.trackers import AllTrackerPreset
from everypoint.trackers import base
from everypoint.trackers.quick.past import KeyPast, KeySource
from everypoint.trackers.quick.video import KeyVideo
from everypoint.trackers.selection.candidates import Candidate, tracked


def open_source(video: KeyVideo) -> KeySource:
    """The source of AllTracker's candidate. It proposes nothing if the preset lacks AllTracker."""
    if video.preset.alltracker is None:
        return lambda past, others: []
    trained = base.open_tracker(AllTrackerPreset(**video.preset.alltracker.model_dump()), video.inputs, video.device)

    def propose(past: KeyPast, others: Sequence[Candidate]) -> list[Candidate]:
        chosen = past.starts.is_anchored
        track = others[0].part(np.s_[:, chosen])
        # Lost points get a copy of the track. So do they if all are lost, or a track would depend on its batch.
        xy, visible = trained(past.key_anchors[chosen])[:2] if chosen.any() else (track.xy, track.visible)
        return [tracked("trained", xy, visible).among(others[0], chosen)]

    return propose
