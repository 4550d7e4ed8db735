"""How often each preset may wait for the mock GPU while it tracks the clips of test_on_cuda.py."""

import contextlib
from unittest import mock

import torch
from torch.overrides import _get_current_function_mode

# Today's counts, rounded up. Presets that are not listed must not wait at all. Training steps have test_no_sync.py.
WAITS_PER_FRAME = {
    "quick": 1,
    "live": 2,  # with features, forwards and backwards
    **dict.fromkeys(("motion-model", "cadex-fast", "omnimotion-fast"), 2.5),
    **dict.fromkeys(("omnimotion", "omnimotion-depth", "omnimotion-lite", "cadex", "cadex-nomatch", "imported"), 1),
    "alltracker": 7,
    "pips2": 10,
    "cotracker": 107,  # with those of its test double
}


@contextlib.contextmanager
def limited_waits(preset: str, frames: int):
    """Fail if the block waits too often. Moving a network's weights, which happens once, does not count."""
    waits, move, moving = getattr(_get_current_function_mode(), "waits", None), torch.nn.Module.to, []
    if waits is None:  # on the CPU
        yield
        return

    def counted_move(*arguments, **options):
        before, module = waits.total(), move(*arguments, **options)
        moving.append(waits.total() - before)
        return module

    waits.clear()
    with mock.patch.object(torch.nn.Module, "to", counted_move):
        yield
    per_frame = (waits.total() - sum(moving)) / frames
    assert per_frame <= WAITS_PER_FRAME.get(preset, 0), f"{preset} waits {per_frame:.2f} times per frame: {waits}"
