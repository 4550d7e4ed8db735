"""The candidates for points without texture: rest in the image, rest against the camera, and the outline's motion."""

from __future__ import annotations

from collections.abc import Sequence

import numpy as np

from everypoint.trackers.quick.sources.base import Source
from everypoint.trackers.quick.video import KeyVideo
from everypoint.trackers.selection.candidates import Candidate, at_rest, camera_by_flows, with_camera
from everypoint.trackers.selection.outline import by_outline


def open_source(video: KeyVideo) -> Source:
    """Estimate the camera's motion, which all points share."""
    images, flows = video.inputs.frames, video.chains.evidence.store
    camera = camera_by_flows(flows, len(images))

    def propose(queries: np.ndarray, _: Sequence[Candidate]) -> list[Candidate]:
        return [at_rest(queries, len(images)), with_camera(queries, camera), by_outline(images, flows, queries)]

    return propose
