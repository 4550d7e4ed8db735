"""Training with several processes: their setup by torchrun, and the values that they exchange."""

from __future__ import annotations

import os
from collections.abc import Iterator
from contextlib import contextmanager
from dataclasses import dataclass

import torch
import torch.distributed as dist
from torch import Tensor, nn


@dataclass(frozen=True)
class Ranks:
    """The processes of one training."""

    rank: int = 0  # number of this process
    world: int = 1  # number of processes
    local: int = 0  # number of this process on its machine, and of its GPU

    @property
    def is_first(self) -> bool:
        """Whether this is the process that writes files and the log."""
        return self.rank == 0

    def sum(self, value: Tensor) -> Tensor:
        """The sum of a tensor over all processes."""
        if self.world > 1:
            value = value.clone()
            dist.all_reduce(value)
        return value

    def any(self, here: bool, device: torch.device) -> bool:
        """Whether ``here`` is true in any process."""
        if self.world == 1:  # every step asks: a tensor would make the host wait for the device
            return here
        return bool(self.sum(torch.tensor(float(here), device=device)).item())

    def wrap(self, network: nn.Module, device: torch.device) -> nn.Module:
        """The network whose gradients are averaged over all processes."""
        if self.world == 1:
            return network
        return nn.parallel.DistributedDataParallel(network, device_ids=[device] if device.type == "cuda" else None)


def select_own_gpu(device: str) -> None:
    """Make this process's GPU the current one, if torchrun started several. Call it before anything uses CUDA.

    Until then ``cuda`` means GPU 0, on which every process would keep a context.
    """
    if device != "cpu" and int(os.environ.get("WORLD_SIZE", "1")) > 1 and torch.cuda.is_available():
        torch.cuda.set_device(int(os.environ.get("LOCAL_RANK", "0")) % torch.cuda.device_count())


@contextmanager
def ranks(device: str) -> Iterator[Ranks]:
    """The processes that torchrun started (RANK, WORLD_SIZE, LOCAL_RANK), or this process alone.

    ``device``: ``cpu`` or ``cuda``, where they compute. See :func:`select_own_gpu`.
    """
    world = int(os.environ.get("WORLD_SIZE", "1"))
    if world == 1:
        yield Ranks()
        return
    local = int(os.environ.get("LOCAL_RANK", "0"))
    dist.init_process_group("nccl" if device == "cuda" else "gloo")
    try:
        yield Ranks(dist.get_rank(), world, local)
    finally:
        dist.destroy_process_group()
