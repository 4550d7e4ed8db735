"""An adapter for TAPNext++ of https://github.com/google-deepmind/tapnet, which tracks one frame at a time."""

import functools
from pathlib import Path

import numpy as np
import torch
from tapnet.tapnext.tapnext_torch import TAPNext, TAPNextTrackingState

from everypoint.plugins import Tracker

SIDE = 256  # of the network's coordinates, also for the weights that take frames of 512x512


@functools.lru_cache(maxsize=1)
def network(weights: Path, device: str) -> TAPNext:
    """Load the network once for all calls and clips of a process."""
    saved = torch.load(weights, map_location="cpu", weights_only=True)
    tensors = saved.get("state_dict", saved)
    model = TAPNext(image_size=(SIDE, SIDE))
    model.load_state_dict({key.removeprefix("tapnext."): tensor for key, tensor in tensors.items()})
    return model.to(device).eval()


@Tracker(
    stateful=True, size=(SIDE, SIDE), coordinates="raster", points_at_once=1024, seconds_per_frame=20, megabytes=4000
)
def track(
    frame: np.ndarray, queries: np.ndarray, state: TAPNextTrackingState | None, weights: Path, device: str
) -> tuple[np.ndarray, np.ndarray, TAPNextTrackingState]:
    """TAPNext++, a trained causal tracker of Google DeepMind."""
    video = torch.from_numpy(frame).to(device)[None, None] / 127.5 - 1
    pixels = np.float32([frame.shape[1], frame.shape[0]]) / SIDE  # per unit of the network's coordinates
    points = None  # later, the state has them
    if state is None:
        queries[:, 1:] /= pixels
        points = torch.from_numpy(queries[None, :, [0, 2, 1]]).to(device)  # (t, y, x)
    yx, _, logits, state = network(weights, device)(video=video, query_points=points, state=state)
    found = torch.cat([yx.flip(-1), logits.sigmoid()], -1)[0, 0].cpu().numpy()
    return found[:, :2] * pixels, found[:, 2], state
