"""Doubles of the published weight files that tests cannot download: real container, keys, shapes and size.

Only the values are made up. Nothing here comes from everypoint's own networks: ``weight_layouts.yaml`` lists what the
authors' code creates, and torchvision and CoTracker create theirs themselves.
"""

import functools
import re
from collections import OrderedDict
from pathlib import Path

import pytest
import torch
import yaml
from safetensors.torch import save_file


@functools.cache
def layouts():
    return yaml.safe_load(Path(__file__).with_name("weight_layouts.yaml").read_text(encoding="utf-8"))


def _expanded(key, shape):
    if numbers := re.search(r"\[(\d+)-(\d+)\]", key):
        for number in range(int(numbers[1]), int(numbers[2]) + 1):
            yield from _expanded(key.replace(numbers[0], str(number), 1), shape)
    elif key.endswith(".*"):
        yield from ((key.replace("*", "weight"), shape), (key.replace("*", "bias"), shape[:1]))
    else:
        yield key, shape


def state_of(layout):
    """A state_dict in which each tensor is filled with a number of its own."""
    shapes = [pair for entry in layouts()[layout]["shapes"].items() for pair in _expanded(*entry)]
    return OrderedDict((key, torch.full(shape, 1e-4 * number)) for number, (key, shape) in enumerate(shapes, 1))


def _state_dict(name, path):
    """The hub files of DINO and DINOv2 are loaded with ``load_state_dict(torch.load(...), strict=True)``."""
    torch.save(state_of(name), path)


def _transformers(name, path):
    """As ``save_pretrained`` of transformers 4 writes it."""
    save_file(state_of(name), path, metadata={"format": "pt"})


def _alltracker(name, path):
    """aharley/alltracker, demo.py reads ``["model"]``. The sizes in the registry leave no room for an optimiser."""
    torch.save({"model": state_of(name.replace("robotracker", "alltracker"))}, path)


def _torchvision(name, path):
    """torchvision/models/optical_flow/raft.py loads a plain state_dict."""
    from torchvision.models.optical_flow import raft_large, raft_small

    torch.save((raft_small if "small" in name else raft_large)().state_dict(), path)


def _cotracker(name, path):
    """facebookresearch/co-tracker at 82e02e8, train_on_real_data.py saves a plain state_dict.

    The windows are those of hubconf.py. Its licence allows no copy here, so this needs the real package.
    """
    build = pytest.importorskip("cotracker.models.build_cotracker", reason="CoTracker is not installed").build_cotracker
    window = 8 if name == "cotracker2" else 60 if "offline" in name else 16
    torch.save(build(offline="offline" in name, window_len=window, v2=name == "cotracker2").state_dict(), path)


class _BoundMethod:
    """Pickles like the attribute ``anneal_func`` that OneCycleLR had until torch 2.3 (pytorch #42376)."""

    def __init__(self, scheduler):
        self.scheduler = scheduler

    def __reduce__(self):
        return getattr, (self.scheduler, "_annealing_linear")


def training_checkpoint(state):
    """What aharley/pips2 at 8b5bd9e saves: ``save`` of saverloader.py, with ``fetch_optimizer`` of train.py.

    The reference model was fine-tuned from a checkpoint. That restores a method bound to the first scheduler,
    with its optimiser and parameters. So the file has six times the size of the weights.
    """

    def trained():
        parameters = [torch.nn.Parameter(tensor.clone()) for tensor in state.values()]
        optimizer = torch.optim.AdamW(parameters, lr=5e-4, weight_decay=1e-6, eps=1e-8)
        scheduler = torch.optim.lr_scheduler.OneCycleLR(
            optimizer, 5e-4, 200_100, pct_start=0.1, cycle_momentum=False, anneal_strategy="linear"
        )
        sum(parameter.sum() for parameter in parameters).backward()
        optimizer.step()
        return optimizer, scheduler

    (_, first), (optimizer, scheduler) = trained(), trained()
    return {
        "optimizer_state_dict": optimizer.state_dict(),
        "model_state_dict": state,
        "scheduler_state_dict": scheduler.state_dict() | {"anneal_func": _BoundMethod(first)},
    }


def _pips(name, path):
    torch.save(training_checkpoint(state_of(name)), path)


WRITERS = {  # by the start of an asset's name
    "torchvision-raft": _torchvision,
    "dino": _state_dict,
    "depth-anything": _transformers,
    "zoedepth": _transformers,
    "cotracker": _cotracker,
    "alltracker": _alltracker,
    "robotracker": _alltracker,
    "pips2": _pips,
}


def write_double(name: str, path: Path) -> Path:
    """Write the double of an asset of the registry."""
    next(writer for start, writer in WRITERS.items() if name.startswith(start))(name, path)
    return path
