"""Copy flows from the device to the host while the device continues to compute."""

from __future__ import annotations

from collections.abc import Callable, Iterable, Iterator
from typing import TypeVar

import numpy as np
import torch
from torch import Tensor

from everypoint.base.artifacts.flows import NOT_REPRESENTABLE, SCALE

Item = TypeVar("Item")


def encode(flow: Tensor) -> Tensor:
    """Like :func:`everypoint.base.artifacts.flows.encode_flow`, but on the device: flow [..., 2] in pixels as int16."""
    steps = torch.round(flow * SCALE)
    good = steps.abs() <= 32767  # False for NaN
    return torch.where(good, steps, float(NOT_REPRESENTABLE)).to(torch.int16)


def to_host(tensor: Tensor) -> Callable[[], np.ndarray]:
    """Start copying a tensor to the host. Call the result to wait for the copy and get the values."""
    if tensor.device.type != "cuda":
        return tensor.cpu().numpy
    copy = torch.empty(tensor.shape, dtype=tensor.dtype, pin_memory=True).copy_(tensor, non_blocking=True)
    copied = torch.cuda.Event()
    copied.record(torch.cuda.current_stream(tensor.device))  # by default that of the current device

    def wait() -> np.ndarray:
        copied.synchronize()
        return copy.numpy()

    return wait


def one_ahead(items: Iterable[Item]) -> Iterator[Item]:
    """Yield each item only after the next one was requested, so that the device computes while results are stored."""
    waiting: list[Item] = []
    for item in items:
        yield from waiting
        waiting = [item]
    yield from waiting
