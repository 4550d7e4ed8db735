"""A lower bound of CoTracker3's time: its large layers at the published sizes, on made-up weights and inputs.

Its own package is in no registry. The sizes are those of the offline model and its predictor (Karaev et al. 2024).
Sampling, normalising and copying are left out, and nothing is tracked.
"""

from __future__ import annotations

import time
from unittest import mock

import torch
from torch import nn

from everypoint.trackers.trained.pips import encoder

SIZE, STRIDE = (384, 512), 4  # it resizes every video; its encoder is that of PIPs++ with a finer output
UPDATES, LEVELS, BLOCKS = 6, 4, 3
WINDOW, CHANNELS, TOKEN, WIDTH, HEADS = 7 * 7, 128, 1110, 384, 8
SUPPORT, VIRTUAL = 6 * 6, 64  # tracks that it adds to the queries


def _two_layers(inputs: int, hidden: int, outputs: int) -> nn.Module:
    return nn.Sequential(nn.Linear(inputs, hidden), nn.GELU(), nn.Linear(hidden, outputs))


@torch.inference_mode()
def seconds(frames: int, points: int) -> float:
    """Processor seconds for so many frames and queries."""
    count = points + SUPPORT
    encode, embed, enter = encoder.Encoder(), _two_layers(WINDOW**2, WIDTH, 256), nn.Linear(TOKEN, WIDTH)
    attend, mix = nn.MultiheadAttention(WIDTH, HEADS, batch_first=True).eval(), _two_layers(WIDTH, 4 * WIDTH, WIDTH)
    image, tokens = torch.randn(1, 3, *SIZE), torch.randn(count, frames, TOKEN)
    windows, queries = torch.randn(count, frames * WINDOW, CHANNELS), torch.randn(count, CHANNELS, WINDOW)
    tracks = torch.randn(count + VIRTUAL, frames, WIDTH)
    real, virtual = torch.randn(frames, count, WIDTH), torch.randn(frames, VIRTUAL, WIDTH)
    began = time.process_time()
    with mock.patch.object(encoder, "STRIDE", STRIDE):
        for _ in range(frames):
            encode(image)
    for _ in range(UPDATES):
        for _ in range(LEVELS):
            embed((windows @ queries).view(-1, WINDOW**2))
        enter(tokens)
        for asking, asked in BLOCKS * [(tracks, tracks), (virtual, real), (virtual, virtual), (real, virtual)]:
            mix(attend(asking, asked, asked, need_weights=False)[0])
    return time.process_time() - began
