"""Shared code of the depth networks: their keys and the size of the input."""

from __future__ import annotations

import math
from typing import Literal

import numpy as np
import torch
from torch import Tensor

ATTENTION = (  # from the keys of files published for transformers to those of the installed package
    (r"\.attention\.attention\.query\.", ".attention.q_proj."),
    (r"\.attention\.attention\.key\.", ".attention.k_proj."),
    (r"\.attention\.attention\.value\.", ".attention.v_proj."),
    (r"\.attention\.output\.dense\.", ".attention.o_proj."),
)


def input_size(
    size: tuple[int, int], target: tuple[int, int], multiple: int, rule: Literal["at least", "nearest"]
) -> tuple[int, int]:
    """Size (H, W) to which a frame of ``size`` (H, W) is resized for a network, as in MiDaS.

    The aspect ratio is kept, except for rounding to multiples. With ``at least``, both sides reach ``target``. With
    ``nearest``, one side reaches its target: the one that needs less scaling.
    """
    scales = [wanted / side for side, wanted in zip(size, target, strict=True)]
    if rule == "at least":
        scale = max(scales)
    else:
        scale = scales[1] if abs(1 - scales[1]) < abs(1 - scales[0]) else scales[0]
    sides = []
    for side, wanted in zip(size, target, strict=True):
        rounded = max(multiple, round(scale * side / multiple) * multiple)
        if rule == "at least" and rounded < wanted:
            rounded = math.ceil(scale * side / multiple) * multiple
        sides.append(rounded)
    return sides[0], sides[1]


def to_unit(frame: np.ndarray, device: torch.device) -> Tensor:
    """A frame uint8 [H, W, 3] as float32 [1, 3, H, W] in [0, 1]."""
    return torch.from_numpy(np.array(frame)).to(device).permute(2, 0, 1)[None].float() / 255
