"""Network, optimiser and schedule of a training of PIPs++, with one training step and one validation."""

from __future__ import annotations

import contextlib
import copy
import time
from collections.abc import Callable, Iterator, Sequence
from typing import Any, NamedTuple

import numpy as np
import torch
from torch import Tensor, nn

from everypoint.config.pips_training import PipsTrainOptions
from everypoint.evaluate.survival import THRESHOLDS
from everypoint.pips_training.clip import Sample
from everypoint.pips_training.distributed import Ranks
from everypoint.pips_training.loss import measures, sequence_loss
from everypoint.pips_training.train_data import Batch
from everypoint.trackers.trained.pips.network import PipsInference, PipsNetwork

MORE_STEPS = 100  # the schedule is longer than the training, as published
EPSILON = 1e-8
MEASURES = (
    *(f"d_{x}" for x in THRESHOLDS),
    "d_avg",
    "survival_16",
    "median_l2",
    *("l1", "l1_vis", "ate_all", "ate_vis", "ate_occ"),
)


class Stepped(NamedTuple):
    """The result of one step."""

    loss: float  # of the last batch, divided by ``options.accumulate``
    measures: dict[str, float]
    clip: Sample  # first sample of the last batch
    estimate: np.ndarray  # estimated positions in it, [S, N, 2]
    waited: float  # seconds spent waiting for the batches


class PipsTrainer:
    """One process's part of a training.

    Args:
        network: with its initial weights; moved to ``device``.
        options: options of the training.
        device: where it runs.
        ranks: the processes that share each batch.
    """

    def __init__(
        self, network: PipsNetwork, options: PipsTrainOptions, device: torch.device, ranks: Ranks | None = None
    ) -> None:
        self.options, self.device, self.ranks = options, device, ranks or Ranks()
        self.network = network.to(device).train()
        self._wrapped: nn.Module = self.ranks.wrap(self.network, device)
        self.optimizer = torch.optim.AdamW(
            self.network.parameters(), lr=options.learning_rate, weight_decay=options.weight_decay, eps=EPSILON
        )
        self.schedule = None
        if options.schedule:
            self.schedule = torch.optim.lr_scheduler.OneCycleLR(
                self.optimizer,
                options.learning_rate,
                total_steps=options.steps + MORE_STEPS,
                pct_start=0.1,
                anneal_strategy="linear",
                cycle_momentum=False,
            )

    @property
    def learning_rate(self) -> float:
        """Learning rate of the next step."""
        return self.optimizer.param_groups[0]["lr"]

    def step(self, batches: Iterator[Batch]) -> Stepped:
        """Sum the gradients of ``options.accumulate`` batches, clip them, and update the weights once."""
        self.optimizer.zero_grad(set_to_none=True)
        waited = 0.0
        for number in range(self.options.accumulate):
            started = time.monotonic()
            batch = next(batches)
            waited += time.monotonic() - started
            last = number + 1 == self.options.accumulate
            with contextlib.nullcontext() if last or self.ranks.world == 1 else self._wrapped.no_sync():
                loss, predictions = self._loss(batch)
                loss.backward()
        if self.options.clip:
            nn.utils.clip_grad_norm_(self.network.parameters(), self.options.clip)
        self.optimizer.step()
        if self.schedule is not None:
            self.schedule.step()
        shared = self.ranks.sum(loss.detach()) / self.ranks.world
        clip, estimate = _side_by_side(batch), predictions[-1].detach().float().cpu().numpy()
        found = measures(np.concatenate(list(estimate), 1), clip)
        return Stepped(float(shared), found, batch.clip(0), estimate[0], waited)

    def _loss(self, batch: Batch) -> tuple[Tensor, Tensor]:
        """Loss divided by ``options.accumulate``, and predictions [K + 1, B, S, N, 2]."""
        rgb, truth, _, valids, start = (part.to(self.device, non_blocking=True) for part in batch)
        with torch.autocast(rgb.device.type, torch.bfloat16, enabled=self.options.precision == "bfloat16"):
            predictions = self._wrapped(rgb, start, self.options.iterations)
        total = self.ranks.sum(valids.sum())
        # Gradients are averaged over processes, but the loss is one mean over their shared batch; hence the factor.
        loss = sequence_loss(predictions[:-1], truth, valids, total) * self.ranks.world
        return loss / self.options.accumulate, predictions

    @torch.no_grad()
    def validate(
        self, clips: Sequence[Callable[[], Sample]]
    ) -> tuple[dict[str, float], tuple[Sample, np.ndarray] | None]:
        """Mean metrics over validation clips, and the first clip with its estimate.

        Each function in ``clips`` reads one clip, so only one is in memory. Processes share the clips. All points start
        at their first position and are refined for twice as many iterations as in training.
        """
        inference = PipsInference(self.network, self.device)
        sums = torch.zeros(2, len(MEASURES), dtype=torch.float64)  # of the finite values, and their numbers
        shown = None
        for read in clips[self.ranks.rank :: self.ranks.world]:
            clip = read()
            start = torch.from_numpy(clip.trajs[:1]).expand(len(clip.trajs), -1, -1)[None]
            pyramid = inference.pyramid(torch.from_numpy(np.ascontiguousarray(clip.rgb)))
            tracked = inference.track(pyramid, start, 2 * self.options.iterations)
            estimate = tracked.predictions[-1, 0].cpu().numpy()
            shown = shown or (clip, estimate)
            found = measures(estimate, clip)
            values = torch.tensor([found[name] for name in MEASURES], dtype=torch.float64)
            sums += torch.stack([values.nan_to_num(0, 0, 0), values.isfinite().double()])
        sums = self.ranks.sum(sums.to(self.device)).cpu()
        return {name: float(total / count) for name, total, count in zip(MEASURES, *sums, strict=True) if count}, shown

    def state(self) -> dict[str, Any]:
        """The content of a checkpoint, under the published names. It is on the CPU, so it loads on any machine."""
        found = {
            "model_state_dict": _on_cpu(self.network.state_dict()),
            "optimizer_state_dict": _on_cpu(self.optimizer.state_dict()),
        }
        return found | ({"scheduler_state_dict": self.schedule.state_dict()} if self.schedule else {})

    def load_state(self, state: dict[str, Any]) -> None:
        """Continue from a checkpoint."""
        self.network.load_state_dict(state["model_state_dict"])
        self.optimizer.load_state_dict(state["optimizer_state_dict"])
        if self.schedule is not None:
            self.schedule.load_state_dict(state["scheduler_state_dict"])

    def is_finite(self) -> bool:
        """Whether all weights are finite."""
        return bool(torch.stack([value.isfinite().all() for value in self.network.state_dict().values()]).all())


def _side_by_side(batch: Batch) -> Sample:
    """A batch as one clip with the tracks of all samples, because the metrics average over frames and tracks."""
    parts = [np.concatenate(list(part.numpy()), 1) for part in (batch.trajs, batch.visibs, batch.valids)]
    return Sample(batch.rgb[0].numpy(), *parts)


def _on_cpu(state: Any) -> Any:
    """The same nested dictionaries with their tensors on the CPU."""
    if not isinstance(state, dict):
        return state.cpu() if isinstance(state, Tensor) else state
    moved = copy.copy(state)  # keeps the versions of layers that torch attaches
    moved.update((name, _on_cpu(value)) for name, value in state.items())
    return moved
