"""Our RAFT with its default options beside torchvision's, with the same weights and on the same pairs of judo."""

from typing import NamedTuple

import cv2
import numpy as np
import torch
from torchvision.models.optical_flow import raft_large

from benchmarks.speed.gpu_chain import CLIP
from benchmarks.speed.step import seconds_of
from everypoint.base.artifacts.flows import decode_flow
from everypoint.base.networks.raft_encoder import to_network_range
from everypoint.base.numerics.reproducible import full_precision
from everypoint.config.flow import Raft
from everypoint.correspondences.flow.pairs import plan_pairs
from everypoint.correspondences.flow.raft.weights import load_weights

SIZE = 856, 480  # a multiple of 8, so that neither pads
UPDATES = 20
COMPARED = 24  # pairs that torchvision computes


class Comparison(NamedTuple):
    """Milliseconds per pair, from frames to flows on the host, and the distance between the two flows."""

    ours: float
    theirs: float
    median_px: float
    rare_px: float  # the 99th percentile


def compare(device: str, *, tiny: bool) -> Comparison:
    """Time each after a warm-up. Ours computes all pairs of the default gaps, and torchvision an even sample."""
    files = sorted((CLIP / "color").glob("*.jpg"))[: 2 if tiny else None]
    frames = np.stack([cv2.resize(cv2.imread(file), (128, 128) if tiny else SIZE)[..., ::-1] for file in files])
    options = Raft(iterations=UPDATES)
    backend, plan = options.open(device), plan_pairs(len(frames), options.gaps)
    pairs = [(source, row) for source, targets in plan.items() for row in range(len(targets))]
    sample = pairs[:: max(1, len(pairs) // COMPARED)]
    network = raft_large().eval()
    network.load_state_dict(load_weights(backend.weights)[0])
    network.to(device)
    found, expected = {}, {}

    def ours() -> None:
        found.update(backend.open(frames).group_flows(plan))

    @torch.inference_mode()
    @full_precision()
    def theirs() -> None:
        for source, row in sample:
            first, second = (to_network_range(frames[t], device)[None] for t in (source, plan[source][row]))
            expected[source, row] = network(first, second, UPDATES)[-1][0].permute(1, 2, 0).cpu().numpy()

    ours(), theirs()
    times = 1e3 * seconds_of(ours, device) / len(pairs), 1e3 * seconds_of(theirs, device) / len(sample)
    off = [np.linalg.norm(decode_flow(found[source][row]) - flow, axis=-1) for (source, row), flow in expected.items()]
    return Comparison(*times, *np.quantile(off, (0.5, 0.99)))
