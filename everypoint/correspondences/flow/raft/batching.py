"""How much of RAFT's work a device takes at once."""

import math
from collections.abc import Callable
from typing import NamedTuple

import torch

from everypoint.base.numerics.transfers import free_bytes
from everypoint.config.flow import CPU_BATCH, CPU_VOLUME_GIB, Raft, gaps_within

MEMORY_SHARE = 0.5  # of a GPU's free memory, for one call
MAX_PAIRS, MAX_PIXELS = 32, 2**23  # of a call
FLOW_BYTES = 4  # per pixel of a stored flow
GROUP_BYTES = 2**29  # of the flows that a group of sources keeps on the host, unless a CPU's group needs more


class Batching(NamedTuple):
    """The sizes in which a video's pairs are computed."""

    pairs: int  # per network call
    sources: int  # source frames per group; a call may mix the pairs of a group


def volume_bytes(options: Raft, device: torch.device) -> float:
    """The largest size of the correlations that one call stores."""
    if options.volume_gib is None and device.type == "cuda":
        return MEMORY_SHARE * free_bytes(device)
    return (options.volume_gib or CPU_VOLUME_GIB) * 2**30


def batching(options: Raft, device: torch.device, shape: tuple[int, ...], call_bytes: Callable[[int], int]) -> Batching:
    """The batching for frames of ``shape`` (T, H, W); ``call_bytes`` tells the memory of a call with so many pairs.

    On a GPU, all correlation volumes of a call must fit in memory, because computing them on demand is far slower.
    """
    if options.batch or device.type != "cuda":
        pairs = options.batch or CPU_BATCH
        return Batching(pairs, pairs)
    frames, pixels = shape[0], math.prod(shape[1:])
    room = min(MEMORY_SHARE * free_bytes(device), volume_bytes(options, device))
    pairs = max(1, min(MAX_PAIRS, MAX_PIXELS // pixels, int(room / call_bytes(1))))
    targets = max(1, min(frames - 1, 2 * len(gaps_within(frames, options.gaps))))
    return Batching(pairs, min(pairs, max(CPU_BATCH, GROUP_BYTES // (FLOW_BYTES * pixels * targets))))
