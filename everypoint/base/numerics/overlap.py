"""Keeps a GPU busy while the host prepares its inputs and uses its results.

Only the caller's thread queues work on the device, since torch keeps its modes and its stream per thread.
"""

from collections.abc import Callable, Iterable, Iterator, Sequence

import numpy as np
import torch
from torch import Tensor

from everypoint.base.host.threads import in_threads
from everypoint.base.numerics.reproducible import side_by_side

PREPARED_AHEAD = 4  # inputs that wait for the device


def beside_device[Item, Result](work: Callable[[Item], Result], items: Iterable[Item], ahead: int) -> Iterator[Result]:
    """:func:`in_threads` on as many threads as torch has, and at least two: the caller mostly waits for the device."""
    return in_threads(work, items, max(2, torch.get_num_threads()), ahead=ahead)


def through_device[Item, Input](
    prepare: Callable[[Item], Input],
    compute: Callable[[Input], Tensor],
    items: Sequence[Item],
    device: torch.device | str,
    on_cpu: Callable[..., Iterator[np.ndarray]] = side_by_side,
) -> Iterator[np.ndarray]:
    """Yield ``compute(prepare(item))`` for each item in order, as an array and without gradients.

    With a GPU, other threads ``prepare`` the next inputs on the host, and the next item is queued before a result is
    yielded. ``compute`` must therefore not wait for the device. On a CPU, ``on_cpu`` computes several items at once.
    """
    if torch.device(device).type == "cpu":
        return on_cpu(lambda item: compute(prepare(item)).numpy(), items, device)
    results = map(torch.inference_mode()(compute), beside_device(prepare, items, PREPARED_AHEAD))
    return (copied() for copied in one_ahead(map(to_host, results)))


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


def one_ahead[Item](items: Iterable[Item]) -> Iterator[Item]:
    """Yield each item only after the next one was requested, so that the device computes while results are stored."""
    waiting: list[Item] = []
    for item in items:
        yield from waiting
        waiting = [item]
    yield from waiting
