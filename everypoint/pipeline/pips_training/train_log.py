"""The log of a training: its name, the table of parameters, running means and TensorBoard.

Names have the format of the published training, so tools that parse its logs work here too.
"""

from __future__ import annotations

import math
import time
from collections import deque
from typing import Any

import cv2
import numpy as np
from torch import nn

from everypoint.config.pips_training import PipsTrainOptions
from everypoint.pipeline.pips_training.clip import Sample

POOL = 1000
LARGE = 100_000  # smallest tensor that the table lists, in elements


class Pools:
    """Running means, each over the last ``POOL`` values of its name."""

    def __init__(self, state: dict[str, list[float]] | None = None) -> None:
        self._pools = {name: deque(values, maxlen=POOL) for name, values in (state or {}).items()}

    def add(self, group: str, values: dict[str, float]) -> None:
        """Add finite values, each to the pool ``group/key``."""
        for key, value in values.items():
            if math.isfinite(value):
                self._pools.setdefault(f"{group}/{key}", deque(maxlen=POOL)).append(value)

    def mean(self, name: str) -> float:
        """The mean of one pool; nan if it is empty."""
        return float(np.mean(self._pools[name])) if name in self._pools else math.nan

    def means(self, group: str) -> dict[str, float]:
        """The means of all pools of a group, by key."""
        return {name.split("/", 1)[1]: self.mean(name) for name in self._pools if name.startswith(f"{group}/")}

    def state(self) -> dict[str, list[float]]:
        """All values by pool, for a checkpoint."""
        return {name: list(values) for name, values in self._pools.items()}


def run_name(options: PipsTrainOptions, now: time.struct_time | None = None) -> str:
    """``4_36_128_i6_5e-4s_A_aa03_113745``: batch, frames, points, iterations, rate, schedule, augmentation, time."""
    rate = f"{options.learning_rate:.1e}"
    mantissa, exponent = rate.split("e")
    rate = f"{mantissa.removesuffix('.0')}e{exponent[0].replace('+', '')}{exponent[1:].lstrip('0')}"
    name = f"{options.batch}_{options.frames}_{options.points}_i{options.iterations}"
    name += f"x{options.accumulate}" if options.accumulate > 1 else ""
    name += f"_{rate}{'s' if options.schedule else ''}{'_A' if options.augment else ''}"
    return f"{name}_{options.name}_{time.strftime('%H%M%S', now or time.localtime())}"


def parameter_table(network: nn.Module) -> str:
    """Large tensors with their numbers of elements, and the total, in the format of the published log."""
    rows = [(f"module.{key}", value.numel()) for key, value in network.named_parameters()]
    shown = [row for row in rows if row[1] > LARGE]
    wide = max((len(name) for name, _ in shown), default=len("Modules"))
    rule = f"+{'-' * (wide + 2)}+{'-' * 12}+"
    lines = [rule, f"| {'Modules':^{wide}} | {'Parameters':^10} |", rule]
    lines += [f"| {name:^{wide}} | {count:^10} |" for name, count in shown]
    return "\n".join([*lines, rule, f"total params: {sum(count for _, count in rows) / 1e6:.2f} M"])


def show(board: Any, step: int, values: dict[str, float], tracked: tuple[Sample, np.ndarray] | None) -> None:
    """Write the values of a step to TensorBoard, if there is one, and a clip's true tracks beside estimated ones."""
    if board is None:
        return
    for name, value in values.items():
        board.add_scalar("total_loss" if name == "loss" else f"_/{name}", value, step)
    if tracked is not None:
        both = [drawn(tracked[0], tracked[0].trajs), drawn(*tracked)]
        board.add_image("tracks/truth_and_estimate", np.concatenate(both, 1), step, dataformats="HWC")


def drawn(clip: Sample, trajs: np.ndarray) -> np.ndarray:
    """The first frame with tracks [S, N, 2] drawn from blue (start) to red (end), uint8 [H, W, 3]."""
    picture = np.ascontiguousarray(clip.rgb[0].transpose(1, 2, 0))
    places = np.round(np.clip(np.nan_to_num(trajs), -1e4, 1e4)).astype(int)
    for t in range(1, len(trajs)):
        share = t / (len(trajs) - 1)
        for n in np.flatnonzero(clip.valids[0] > 0):
            colour = (round(255 * share), 64, round(255 * (1 - share)))
            cv2.line(picture, places[t - 1, n].tolist(), places[t, n].tolist(), colour, 1, cv2.LINE_AA)
    return picture
