"""PCK-T, the share of BADJA's joints that a tracker keeps, by the protocol of PIPs (Harley et al., 2022).

All joints are queried in the first labelled frame. A later visible label is right if its track is nearer than 0.2 times
the root of the animal's area, whatever visibility is predicted.
"""

from typing import Any

import numpy as np

from everypoint.base.artifacts.stored_tracks import Tracks
from everypoint.data.video.sources.badja import LABELLED, Joints
from everypoint.errors import InputError
from everypoint.evaluate.protocol import protocol_of
from everypoint.evaluate.sampling import SampledQueries
from everypoint.geometry import length

MODE = "badja"  # beside the query modes of TAP-Vid
IDS = [f"joint-{number}" for number in LABELLED]
SCORED_SIZE = (320, 512)
TOLERANCE, EXACT_PX = 0.2, 3.0


def joint_queries(joints: Joints) -> SampledQueries:
    """The queries of the protocol with their tracks, divided by (W, H)."""
    queries = joints.queries((1, 1)).astype(np.float64)[:, [0, 2, 1]]
    return SampledQueries(queries, joints.xy.swapaxes(0, 1), ~joints.visible.T, np.array(IDS))


def joint_scores(joints: Joints, xy: np.ndarray, visible: np.ndarray) -> dict[str, float]:
    """The scores, 0 to 1, of tracks [T, N, 2] that are divided by (W, H), with their visibility [T, N]."""
    scored = joints.visible & (np.arange(len(xy)) > joints.first)[:, None]
    off = length((xy - joints.xy) * SCORED_SIZE[::-1])
    right = off < TOLERANCE * np.sqrt(joints.area * np.prod(SCORED_SIZE))[:, None]
    shares = {"pck_t": right, "pck_t_visible": right & visible, "pck_3px": off < EXACT_PX}
    return {name: float(of[scored].mean()) for name, of in shares.items()} | {"queries": xy.shape[1]}


def evaluate_joints(tracks: Tracks, joints: Joints) -> dict[str, Any]:
    """As :func:`everypoint.evaluate.protocol.evaluate_tracks`, for one track per joint, in their order."""
    if tracks.query_ids[: len(IDS)].tolist() == IDS:  # a run may have added a grid
        tracks = tracks.select(np.arange(len(IDS)))
    if tracks.visible.shape != joints.visible.shape:
        why = f"their frames and points are {tracks.visible.shape} and {joints.visible.shape}"
        raise InputError("tracks and joints do not match", why, "track the joints of the first labelled frame")
    protocol = protocol_of(tracks, [MODE], len(IDS)) | {"scored_size": list(SCORED_SIZE)}
    scores = joint_scores(joints, tracks.xy / tracks.frame_size[::-1], tracks.visible)
    return {"protocol": protocol, "modes": {MODE: scores}, "per_frame": {}}
