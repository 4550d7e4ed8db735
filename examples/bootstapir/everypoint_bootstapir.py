"""An adapter for BootsTAPIR (Doersch et al., 2024) of https://github.com/google-deepmind/tapnet."""

import functools
from pathlib import Path

import numpy as np
import torch
from tapnet.torch.tapir_model import TAPIR

from everypoint.plugins import Tracker


@functools.lru_cache(maxsize=1)
def network(weights: Path, device: str) -> TAPIR:
    """Load the network once for all calls and clips of a process."""
    model = TAPIR(pyramid_level=1)
    model.load_state_dict(torch.load(weights, map_location="cpu", weights_only=True))
    return model.to(device).eval()


@Tracker(size=(256, 256), coordinates="raster", points_at_once=1024, seconds_per_frame=10, megabytes_per_frame=20)
def track(frames: np.ndarray, queries: np.ndarray, weights: Path, device: str) -> tuple[torch.Tensor, torch.Tensor]:
    """BootsTAPIR, a trained tracker of Google DeepMind."""
    video = torch.from_numpy(frames).to(device) / 255 * 2 - 1
    points = torch.from_numpy(queries[:, [0, 2, 1]]).to(device)  # it takes (t, y, x), but returns (x, y)
    found = network(weights, device)(video[None], points[None])
    visibility = (1 - found["occlusion"][0].sigmoid()) * (1 - found["expected_dist"][0].sigmoid())
    return found["tracks"][0].transpose(0, 1), visibility.T
