"""Keeps the caller's modes of torch out of our computations."""

import contextlib
import sys
from collections.abc import Iterator


@contextlib.contextmanager
def default_modes() -> Iterator[None]:
    """Suspend ``no_grad``, ``inference_mode`` and ``autocast`` in a block or a function, without importing torch."""
    with contextlib.ExitStack() as modes:
        if "torch" in sys.modules:
            import torch  # waits if another thread is still importing it

            if torch.is_inference_mode_enabled():
                modes.enter_context(torch.inference_mode(False))
            modes.enter_context(torch.enable_grad())
            for device in filter(torch.is_autocast_enabled, ("cpu", "cuda")):
                modes.enter_context(torch.autocast(device, enabled=False))
        yield


def gradients(*, enabled: bool) -> contextlib.AbstractContextManager[object]:
    """Switch torch's autograd on or off in a block, unless torch has not been imported."""
    if "torch" not in sys.modules:
        return contextlib.nullcontext()
    import torch

    return torch.enable_grad() if enabled else torch.no_grad()
