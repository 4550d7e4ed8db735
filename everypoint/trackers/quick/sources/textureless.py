"""The candidates for points without texture: rest in the image, rest against the camera, and the outline's motion."""

from __future__ import annotations

from collections.abc import Sequence

import numpy as np

from everypoint.trackers.quick.past import KeyPast
from everypoint.trackers.quick.sources.base import KeySource
from everypoint.trackers.quick.video import KeyVideo
from everypoint.trackers.selection.candidates import Candidate, at_rest, camera_by_flows, with_camera
from everypoint.trackers.selection.outline import by_outline, follow_outlines


def open_source(video: KeyVideo) -> KeySource:
    """Estimate the camera's motion, which all points share."""
    images, flows = video.inputs.frames, video.chains.evidence.store
    camera = camera_by_flows(flows, len(images))

    def propose(queries: np.ndarray, _: Sequence[Candidate], past: KeyPast | None = None) -> list[Candidate]:
        if past is None:
            return [at_rest(queries, len(images)), with_camera(queries, camera), by_outline(images, flows, queries)]
        times, outlines = queries[:, 0], past.looks("looks").outlines.zoomed(past.to_keys.zoom)
        rest = at_rest(np.column_stack([times, past.to_keys.of(past.starts.query)]), len(images))
        start = past.start_warps("camera", queries)[0]
        by_camera = with_camera(np.column_stack([times, start[..., 2]]), camera).deformed(start[..., :2])
        outline = follow_outlines(outlines, images, flows, times, past.start_warps("outline", queries)[0])
        past.save_candidate(by_camera)
        past.save_candidate(outline)
        return [rest, by_camera, outline]

    return propose
