"""The network that rates candidates by their cues."""

import functools
import itertools
import json
from collections.abc import Sequence
from pathlib import Path
from typing import NamedTuple, cast

import numpy as np
import safetensors
import safetensors.torch
import torch
import torch.nn.functional as F
from torch import Tensor, nn

from everypoint.base.artifacts import atomic
from everypoint.base.networks.empty import without_values
from everypoint.base.numerics.reproducible import infer_each
from everypoint.base.track_arrays import batches
from everypoint.trackers import bundled
from everypoint.trackers.confidence.regression import Predictors

WEIGHTS = Path(__file__).with_name("weights.safetensors")
THRESHOLDS = (1.0, 2.0, 4.0, 8.0, 16.0)  # TAP-Vid's, in the units of `cues.unit_px`
AGREEMENT_UNITS = (1.0, 4.0)  # distances at which two candidates half agree
CHANNELS, MESSAGE_CHANNELS = 48, 16  # of a state, and those of them that the candidates nearby see
REACHES = (1, 2, 4)  # frames to either side that the blocks see, one block each
POSITIONS_AT_ONCE = 512  # of one call, whose states then stay in the processor's cache


class Ratings(NamedTuple):
    """What the network predicts for K candidates of N points in T frames. Probabilities are log-odds."""

    within: Tensor  # [K, T, N, 5], that a candidate is within each of the ``THRESHOLDS`` if the point is visible
    weight: Tensor  # [K, T, N], the logarithm of its weight in a mean of the candidates that agree
    right: Tensor  # [K, T, N], that the point is visible and in its place, if this candidate is chosen
    error: Tensor  # [K, T, N], the logarithm of the expected error then
    visible: Tensor  # [T, N], that the point is visible, wherever it is


class Calibration(NamedTuple):
    """How ratings become visibility and confidence. The training fits this on held-out videos."""

    visible_above: float = 0.4  # expected share of the thresholds, from which showing a point raises the Jaccard
    tracker_vote: float = 0.0  # lowers that where the tracker shows a point, and raises it elsewhere
    temperature: float = 1.0  # divides the log-odds of the confidence


class Block(nn.Module):
    """Lets each position see the other candidates, nearby frames, the way from its query, and its whole track."""

    def __init__(self, reach: int) -> None:
        super().__init__()
        self._reach, self.norm = reach, nn.LayerNorm(CHANNELS)
        self.own, self.rivals, self.whole, self.out = (nn.Linear(CHANNELS, CHANNELS) for _ in range(4))
        self.in_time = nn.Linear(3 * CHANNELS // 2, CHANNELS)

    def forward(self, x: Tensor, away: Tensor) -> Tensor:
        """Update the states [K, T, N, C] of positions that are ``away`` [T, N, 1] frames after their queries."""
        state = self.norm(x)
        near, far = state.chunk(2, -1)
        padded = F.pad(near, (0, 0, 0, 0, self._reach, self._reach))
        before, after = padded[:, : len(away)], padded[:, -len(away) :]
        in_time = torch.cat([before + after, (after - before) * away.sign(), _mean_since_query(far, away)], -1)
        shared = self.rivals(state.mean(0)) + self.whole(state.mean(1, keepdim=True))
        return x + self.out(self.own(state).add_(self.in_time(in_time)).add_(shared).relu_())


def _mean_since_query(values: Tensor, away: Tensor) -> Tensor:
    """The means of values [K, T, N, C] over the frames from each query's, exclusive, to each frame."""
    sums = (values * (away > 0)).cumsum(1)
    if (away < 0).any():
        sums += (values * (away < 0)).flip(1).cumsum(1).flip(1)
    return sums / away.abs().clamp(min=1)


class SelectionNetwork(nn.Module):
    """Rates any number of candidates by the cues with these ``names``. Points never see each other."""

    def __init__(self, names: Sequence[str]) -> None:
        super().__init__()
        self.names = list(names)
        self.embed = nn.Sequential(nn.Linear(len(names) + len(AGREEMENT_UNITS), 64), nn.ReLU(), nn.Linear(64, CHANNELS))
        self.messages = nn.Linear(MESSAGE_CHANNELS, CHANNELS)
        self.blocks = nn.ModuleList(map(Block, REACHES))
        self.norm = nn.LayerNorm(CHANNELS)
        self.head = nn.Linear(CHANNELS, len(THRESHOLDS) + 3)
        self.visibility = nn.Sequential(nn.Linear(CHANNELS, CHANNELS), nn.ReLU(), nn.Linear(CHANNELS, 1))

    def forward(self, cues: Tensor, xy: Tensor, own: Tensor) -> Ratings:
        """Rate candidates [K, T, N, 2], in units, by their :func:`stacked` cues. ``own`` [N] are query frames."""
        x, y = xy.unbind(-1)
        apart = (x[:, None] - x).square() + (y[:, None] - y).square()  # [K, K, T, N]
        agreement = torch.stack([1 / (1 + apart / scale**2) for scale in AGREEMENT_UNITS], -1)
        state = self.embed(torch.cat([cues, 3 * agreement.mean(0) - 1.5], -1))
        # Each candidate sends a part of its state to those near it, so that they know which sources support them.
        sent = agreement.mean(-1, keepdim=True) * state[:, None, ..., :MESSAGE_CHANNELS]  # [sender, receiver, T, N, C]
        state = state + self.messages(sent.mean(0))
        away = (torch.arange(cues.shape[1])[:, None] - own)[..., None].float()
        for block in self.blocks:
            state = block(state, away)
        state = self.norm(state)
        within, others = self.head(state).split([len(THRESHOLDS), 3], -1)
        weight, right, error = others.unbind(-1)
        likeliest = (within.mean(-1, keepdim=True).detach().softmax(0) * state).sum(0)
        return Ratings(within, weight, right, error, self.visibility(likeliest)[..., 0])


class Ensemble(nn.ModuleList):
    """Networks that were trained from different seeds. Their mean errs less on videos unlike those of the training."""

    def __init__(self, members: Sequence[SelectionNetwork], calibration: Calibration | None = None) -> None:
        super().__init__(members)
        self.names, self.calibration = members[0].names, calibration or Calibration()

    def forward(self, cues: Tensor, xy: Tensor, own: Tensor, members: int | None = None) -> Ratings:
        """The mean ratings of all networks, or of the first ``members``; see :meth:`SelectionNetwork.forward`."""
        ratings = [member(cues, xy, own) for member in itertools.islice(self, members)]
        return Ratings(*(torch.stack(values).mean(0) for values in zip(*ratings, strict=True)))

    def rate(self, cues: np.ndarray, xy: np.ndarray, own: np.ndarray, members: int | None = None) -> Ratings:
        """The same for arrays, without gradients, and for a few points at a time."""
        values, places, query_frames = map(torch.from_numpy, (cues, xy, own.astype(np.int64)))

        def rate(rows: slice) -> Ratings:
            return cast(Ratings, self(values[:, :, rows].contiguous(), places[:, :, rows], query_frames[rows], members))

        parts = infer_each(rate, batches(len(own), max(1, POSITIONS_AT_ONCE // xy.shape[1])), "cpu")
        within, *others = zip(*parts, strict=True)  # only `within` has an axis after that of the points
        return Ratings(torch.cat(within, -2), *(torch.cat(of, -1) for of in others))

    def save(self, path: Path) -> None:
        """Write the weights, the names of the cues and the calibration."""
        layout = json.dumps({"cues": self.names, "members": len(self), "calibration": self.calibration._asdict()})
        atomic.write_bytes(path, safetensors.torch.save(self.state_dict(), {"layout": layout}))


def stacked(cues: Predictors, names: Sequence[str]) -> np.ndarray:
    """The named cues as one array float32 [K, T, N, F]. Missing ones are 0, as they were at times in training."""
    shape = np.broadcast_shapes(*(values.shape for values in cues.values()))
    found = np.zeros((len(names), *shape), np.float32)
    for row, name in zip(found, names, strict=True):
        row[:] = cues.get(name, 0)
    return np.moveaxis(found, 0, -1)


def in_use() -> Ensemble:
    """The networks of the package, or those that stand in for them."""
    return load_network(bundled.in_use(WEIGHTS))


@functools.cache
def load_network(path: Path) -> Ensemble:
    """The networks that :meth:`Ensemble.save` has written."""
    with safetensors.safe_open(path, "pt") as file:
        layout = json.loads(file.metadata()["layout"])
    members = without_values(lambda: [SelectionNetwork(layout["cues"]) for _ in range(layout["members"])])
    ensemble = Ensemble(members, Calibration(**layout.get("calibration", {})))
    ensemble.load_state_dict(safetensors.torch.load_file(path), assign=True)
    return ensemble.requires_grad_(False)
