"""A few optimiser steps of the presets with a motion model, in a form that can be compared."""

import copy
import statistics
import time
from typing import Any, NamedTuple, cast

import numpy as np
import torch
from torch import Tensor

from everypoint.config.optimize import OptimizeOptions
from everypoint.config.presets import load_preset
from everypoint.config.trackers import ModelPreset
from everypoint.interfaces.commands.check.scene import TinyScene
from everypoint.motion.fit import prepare
from everypoint.motion.inference.readout import model_tracks
from everypoint.motion.training.cuda_graph import WARM_UP, mapped
from everypoint.motion.training.trainer import Trainer

PRESETS = (
    "motion-model",
    "cadex-fast",
    "omnimotion-fast",
    "cadex",
    "omnimotion-depth",
    "omnimotion-lite",
    "omnimotion",
)
SMALL_BATCH = {"batch": 256, "pairs": 4, "points": 32}  # which a CPU computes within a second
TIMED_STEPS = 4
TYPICAL_SHARE, LATE_SHARE = 0.45, 0.96  # of the schedule; at the second, every loss term counts


class Training(NamedTuple):
    """What some steps have done."""

    losses: np.ndarray  # all terms of all steps
    update: np.ndarray  # the change of all parameters
    step_seconds: float
    options: OptimizeOptions


def step_on_both(name: str, scene: TinyScene, device: torch.device) -> tuple[dict[str, Any], dict[str, Any]]:
    """Tracks, losses and gradients of one step with a small batch: on the device, and on the CPU.

    Both get the CPU's state and batch, because CUDA draws other random numbers.
    """
    sampler = cast(ModelPreset, load_preset(name)).model.sampler
    changes = {"model": {"sampler": {key: value for key, value in SMALL_BATCH.items() if hasattr(sampler, key)}}}
    host, other = (_trainer(name, scene, place, "never", changes) for place in (torch.device("cpu"), device))
    host.step(round(TYPICAL_SHARE * host.options.steps))  # layers that start at 0 would hide the gradients before them
    step = round(LATE_SHARE * host.options.steps)
    for trainer in (host, other):
        trainer.before(step)  # may draw random numbers, so the state is copied afterwards
    other.load_state(copy.deepcopy(host.state()))
    batch = host.draw(step)

    def results(trainer: Trainer) -> dict[str, np.ndarray]:
        plan = trainer.plan(step)
        trainer.write_depth_maps()
        tracks = model_tracks(trainer.model, scene.queries).tracks
        losses = trainer.update(mapped(lambda tensor: tensor.to(trainer.device), batch), plan)
        gradients = [torch.zeros_like(one) if one.grad is None else one.grad for one in trainer.model.parameters()]
        return {"tracks": tracks, "losses": _flat(list(losses.values())), "gradients": _flat(gradients)}

    return results(other), results(host)


def train(name: str, scene: TinyScene, device: torch.device, capture: str) -> Training:
    """Take steps with the preset's own batch. ``capture`` is the option ``optimize.capture``."""
    trainer = _trainer(name, scene, device, capture, {})
    before, first = _flat(list(trainer.model.parameters())), round(TYPICAL_SHARE * trainer.options.steps)
    losses, seconds = [], []
    for step in range(first, first + WARM_UP + 1 + TIMED_STEPS):  # one step records the graph
        started = time.perf_counter()
        losses.append(_flat(list(trainer.step(step).values())))  # waits for the device
        seconds.append(time.perf_counter() - started)
    update = _flat(list(trainer.model.parameters())) - before
    return Training(np.concatenate(losses), update, statistics.median(seconds[-TIMED_STEPS:]), trainer.options)


def _trainer(name: str, scene: TinyScene, device: torch.device, capture: str, changes: dict[str, Any]) -> Trainer:
    preset = cast(ModelPreset, load_preset(name, {name: changes | {"optimize": {"capture": capture}}}))
    return prepare(scene.long_tracks if preset.long_tracks else scene.matches, preset, device, 0, scene.frames)


def _flat(tensors: list[Tensor]) -> np.ndarray:
    return torch.cat([tensor.detach().float().flatten() for tensor in tensors]).cpu().numpy()
