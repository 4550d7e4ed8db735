"""Trains the network that chooses among the live tracker's candidates."""

from typing import NamedTuple

import numpy as np
import torch
from torch import Tensor, nn
from torch.nn.functional import binary_cross_entropy_with_logits as cross_entropy

from everypoint.base.numerics.convolution import BLOCK
from everypoint.trackers.confidence.regression import RIGHT_SHARE
from everypoint.trackers.live.choice import AGREEMENT_PX, ERROR, RIGHT, THRESHOLDS_PX, VISIBLE, WEIGHT, WITHIN
from everypoint.trackers.live.frames import WORKING_SIDE

CHANNELS, BATCH, LEARNING_RATE = 48, 128, 5e-3
OCCLUDED_WEIGHT = 0.15  # of the position of an occluded point
CUE_NOISE = 0.1  # in standard deviations, against learning single videos by heart


class Examples(NamedTuple):
    """M steps of single points, with K candidates each."""

    of_candidates: np.ndarray  # float16 [M, K, F]
    of_points: np.ndarray  # float16 [M, G]
    offsets: np.ndarray  # float32 [M, K, 2], of the candidates from the true position
    visible: np.ndarray  # bool [M]

    @classmethod
    def joined(cls, parts: list[Examples]) -> Examples:
        """All examples of some parts."""
        return cls(*map(np.concatenate, zip(*parts, strict=True)))


class Standardised(nn.Linear):
    """A linear layer whose inputs are standardised like some samples [..., F]."""

    def __init__(self, samples: np.ndarray) -> None:
        super().__init__(samples.shape[-1], CHANNELS)
        values = torch.tensor(samples[:: 1 + len(samples) // 5000]).float().flatten(0, -2)
        self.mean, self.deviation = values.mean(0), values.std(0) + 0.05

    def forward(self, x: Tensor) -> Tensor:
        """In training, all candidates of a point get the same noise."""
        noise = CUE_NOISE * self.training * torch.randn(len(x), 1, x.shape[-1])
        return super().forward((x - self.mean) / self.deviation + noise)


class TrainedChooser(nn.Module):
    """``Chooser`` in torch."""

    def __init__(self, examples: Examples) -> None:
        super().__init__()
        self.candidate, self.point = Standardised(examples.of_candidates), Standardised(examples.of_points)
        self.kinds = nn.Parameter(0.3 * torch.randn(examples.offsets.shape[1], CHANNELS))
        self.own, self.agreeing, self.rivals, self.hidden = (nn.Linear(CHANNELS, CHANNELS) for _ in range(4))
        self.head = nn.Linear(CHANNELS, BLOCK)

    def forward(self, of_candidates: Tensor, of_points: Tensor, agreement: Tensor) -> Tensor:
        """See ``Chooser.rate``."""
        x = (self.candidate(of_candidates) + self.point(of_points[:, None]) + self.kinds).relu_()
        x = self.own(x) + self.agreeing(agreement / x.shape[1] @ x) + self.rivals(x.max(1, keepdim=True).values)
        return self.head(self.hidden(x.relu_()).relu_())

    def weights(self) -> dict[str, np.ndarray]:
        """The weights for ``Chooser``, with the standardisation folded in."""
        state = {name: value.clone() for name, value in self.state_dict().items()}
        for name, layer in {"candidate": self.candidate, "point": self.point}.items():
            state[f"{name}.weight"] /= layer.deviation
            state[f"{name}.bias"] -= state[f"{name}.weight"] @ layer.mean
        return {name: value.numpy() for name, value in state.items()}


def loss_of(network: TrainedChooser, examples: Examples, rows: np.ndarray) -> Tensor:
    """The loss of all outputs on some examples."""
    of_candidates, of_points, offsets, visible = (torch.from_numpy(of[rows]).float() for of in examples)
    x, y = (offsets / AGREEMENT_PX).unbind(-1)
    agreement = 1 / (1 + ((x[:, None] - x[..., None]).square() + (y[:, None] - y[..., None]).square()).square())
    ratings = network(of_candidates, of_points, agreement)
    known = visible.clamp(min=OCCLUDED_WEIGHT)
    within, log_odds = (offsets.norm(dim=-1, keepdim=True) < torch.tensor(THRESHOLDS_PX)).float(), ratings[..., WITHIN]
    log_odds = log_odds.contiguous()
    best = torch.arange(len(rows)), log_odds.detach().sigmoid().mean(-1).argmax(1)
    weight = (ratings[..., WEIGHT] + 2 * agreement[best].clamp(min=1e-8).log()).softmax(1)
    error, chosen = (weight[..., None] * offsets).sum(1).norm(dim=-1), ratings[best]
    gamma_regression = chosen[:, ERROR] + error.detach().clamp(0.02, 30) * (-chosen[:, ERROR]).exp()
    return (
        2 * cross_entropy(log_odds, within, known[:, None, None])
        + 0.6 * (known * (0.3 + error.clamp(max=8)).log()).mean()
        + 0.7 * cross_entropy(chosen[:, VISIBLE], visible)
        + 0.3 * cross_entropy(chosen[:, RIGHT], visible * (error < RIGHT_SHARE * WORKING_SIDE))
        + 0.03 * (visible * gamma_regression).mean()
    )


def train_chooser(examples: Examples, steps: int, seed: int = 0) -> dict[str, np.ndarray]:
    """The weights of a chooser that is trained from scratch."""
    torch.manual_seed(seed)
    network, random = TrainedChooser(examples), np.random.default_rng(seed)
    optimiser = torch.optim.AdamW(network.parameters(), weight_decay=0.05, fused=True)
    schedule = torch.optim.lr_scheduler.OneCycleLR(optimiser, LEARNING_RATE, total_steps=steps, pct_start=0.1)
    losses = []
    for _ in range(steps):
        loss = loss_of(network, examples, random.integers(len(examples.visible), size=BATCH))
        optimiser.zero_grad()
        loss.backward()
        nn.utils.clip_grad_norm_(network.parameters(), 1.0)
        optimiser.step()
        schedule.step()
        losses.append(loss.item())
    print(f"choice: {len(examples.visible)} examples, loss {np.mean(losses[-300:]):.3f}", flush=True)
    return network.weights()
