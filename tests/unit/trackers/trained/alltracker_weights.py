"""Formula-made weights of AllTracker: the ones under which the reference vectors were made."""

import functools
import zlib
from pathlib import Path

import numpy as np
import torch
from torch import Tensor

from everypoint.base.artifacts import atomic
from everypoint.trackers.trained.alltracker.parts import AllTrackerParts

FACTORS = {"flow_head.2.weight": 0.12, "visconf_head.2.weight": 0.04}


def formula(key: str, shape: tuple[int, ...]) -> Tensor:
    """One tensor, from its key and shape alone."""
    r = np.random.RandomState(zlib.crc32(key.encode())).standard_normal(shape).astype(np.float32)
    if key.endswith("layer_scale"):
        made = 0.3 + 0.1 * r
    elif len(shape) == 1:
        made = 0.1 * r + key.endswith(".weight")
    else:
        made = r / np.sqrt(np.prod(shape[1:])) * FACTORS.get(key, 1)
    return torch.from_numpy(np.asarray(made, np.float32))


@functools.cache
def formula_state(*, tiny: bool) -> dict[str, Tensor]:
    """All tensors of one of the networks; not to be changed."""
    state = AllTrackerParts(tiny=tiny).state_dict()
    return {key: value if key == "time_emb" else formula(key, tuple(value.shape)) for key, value in state.items()}


def alltracker_weights(path: Path, *, tiny: bool = True) -> Path:
    """A weight file as the authors publish theirs, with those weights."""
    atomic.write_with(path, lambda file: torch.save({"model": formula_state(tiny=tiny)}, file))
    return path
