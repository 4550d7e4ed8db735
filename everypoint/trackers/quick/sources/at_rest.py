"""The candidates of a point that does not move: in the image, or in the scene under a moving camera."""

from collections.abc import Sequence

import numpy as np

from everypoint.trackers.quick.past import KeyPast, KeySource
from everypoint.trackers.quick.video import KeyVideo
from everypoint.trackers.selection.candidates import Candidate, at_rest, camera_by_flows, with_camera


def open_source(video: KeyVideo) -> KeySource:
    """Estimate the camera's motion, which all points share."""
    camera = camera_by_flows(video.evidence.store, len(video.inputs.frames))

    def propose(past: KeyPast, _: Sequence[Candidate]) -> list[Candidate]:
        times, start = past.key_queries[:, 0], past.start_warps("camera")[0]
        by_camera = with_camera(np.column_stack([times, start[..., 2]]), camera).deformed(start[..., :2])
        past.save_candidate(by_camera)
        return [at_rest(np.column_stack([times, past.to_keys.of(past.starts.query)]), len(camera)), by_camera]

    return propose
