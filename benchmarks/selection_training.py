"""The training of the selection's network on examples: candidates, their cues and the truth."""

from __future__ import annotations

from collections.abc import Sequence
from typing import NamedTuple

import numpy as np
import torch
import torch.nn.functional as F
from torch import Tensor

from everypoint.selection.network import THRESHOLDS, Ratings, SelectionNetwork
from everypoint.selection.selector import blended, of_chosen

VIDEOS_PER_STEP, POINTS_PER_VIDEO = 3, 10
LEARNING_RATE, FINE_TUNING_RATE, WEIGHT_DECAY = 4e-3, 1e-3, 0.15
OCCLUDED_WEIGHT = 0.15  # of the position of an occluded point, where it is known
REAL_WEIGHT = 2.5  # how much more often a real video is drawn
DROPOUT = {"track": 0.0, "trained": 0.85, "chained": 0.2}  # of a candidate, by its kind; 0.1 for the others
CUE_DROPOUT = 0.15
# Cues that some users of the network lack. Each group is left out as a whole.
OPTIONAL_CUES = (("flow",), ("has features", "like ", "stands out"))
# Cues whose level differs between renderings and real videos. Each point's are shifted at random by about this much.
SHIFTED_CUES, CUE_SHIFT = ("fine ", "coarse ", "like ", "stands out", "flow", "misfit", "deviation"), 0.12


class Example(NamedTuple):
    """One video with K candidates of N points. Lengths are in the network's units."""

    kinds: np.ndarray  # text [K], of the candidates
    names: np.ndarray  # text [F], of the cues
    cues: np.ndarray  # float16 [K, T, N, F]
    xy: np.ndarray  # [K, T, N, 2]
    own: np.ndarray  # int [N], the frames of the queries
    truth: np.ndarray  # [T, N, 2]
    visible: np.ndarray  # bool [T, N]
    right_within: np.ndarray  # the error up to which the confidence counts a point as right
    is_real: np.ndarray  # then occluded points have no position


def train(
    examples: Sequence[Example], steps: int, seed: int = 0, start: SelectionNetwork | None = None
) -> SelectionNetwork:
    """A network for the cues of these examples. It may be fine-tuned from a ``start`` that knows only some of them."""
    names = examples[0].names.tolist()
    torch.manual_seed(seed)
    network, random = SelectionNetwork(names), np.random.default_rng(seed)
    rate = LEARNING_RATE if start is None else FINE_TUNING_RATE
    if start is not None:
        network.load_state_dict(with_further_cues(start, names))
    optimizer = torch.optim.AdamW(network.parameters(), rate, weight_decay=WEIGHT_DECAY, fused=True)
    warm_up = max(0.1, 1.5 / steps)  # torch divides by zero if it lasts exactly one step
    schedule = torch.optim.lr_scheduler.OneCycleLR(optimizer, rate, steps, pct_start=warm_up)
    groups = np.array([[any(word in name for word in words) for name in names] for words in OPTIONAL_CUES])
    is_shifted = np.array([any(word in name for word in SHIFTED_CUES) for name in names])
    chance = np.array([REAL_WEIGHT if example.is_real else 1.0 for example in examples])
    for _ in range(steps):
        optimizer.zero_grad()
        for number in random.choice(len(examples), VIDEOS_PER_STEP, p=chance / chance.sum()):
            batch = drawn(examples[number], groups, is_shifted, random)
            loss_of(network(*map(torch.from_numpy, (batch.cues, batch.xy, batch.own))), batch).backward()
        torch.nn.utils.clip_grad_norm_(network.parameters(), 3.0)
        optimizer.step()
        schedule.step()
    return network.requires_grad_(False)


def with_further_cues(network: SelectionNetwork, names: list[str]) -> dict[str, Tensor]:
    """The state of a network that takes the cues ``names``, and ignores those that ``network`` does not know."""
    state, known = network.state_dict(), len(network.names)
    old = state["embed.0.weight"]
    of_cues = old.new_zeros(len(old), len(names))
    of_cues[:, [names.index(name) for name in network.names]] = old[:, :known]
    return state | {"embed.0.weight": torch.cat([of_cues, old[:, known:]], 1)}


def drawn(example: Example, groups: np.ndarray, is_shifted: np.ndarray, random: np.random.Generator) -> Example:
    """Some points of an example, without some of its candidates and of the ``groups`` of cues, bool [G, F].

    Each point's cues for which ``is_shifted`` [F] holds get a random offset.
    """
    rows = random.integers(len(example.own), size=POINTS_PER_VIDEO)
    kept = np.flatnonzero(random.random(len(example.kinds)) >= [DROPOUT.get(kind, 0.1) for kind in example.kinds])
    missing = (groups[:, None] & (random.random((len(groups), len(rows), 1)) < CUE_DROPOUT)).any(0)
    cues = torch.from_numpy(example.cues[:, :, rows][kept]).float().numpy() * ~missing  # torch converts float16 faster
    cues += random.normal(0, CUE_SHIFT, cues.shape[2:]).astype(np.float32) * is_shifted * ~missing
    points = {"own": example.own[rows], "truth": example.truth[:, rows], "visible": example.visible[:, rows]}
    return example._replace(kinds=example.kinds[kept], cues=cues, xy=example.xy[:, :, rows][kept], **points)


def loss_of(ratings: Ratings, example: Example) -> Tensor:
    """The loss in all frames but those of the queries.

    It adds cross entropies of all probabilities, the blended position's error, the expected miss of a soft choice
    among the candidates, and the negative log-likelihood of that error under an exponential distribution.
    """
    xy, truth, visible = map(torch.from_numpy, (example.xy, example.truth, example.visible))
    scored = torch.arange(len(truth))[:, None] != torch.from_numpy(example.own)
    placed = scored * torch.where(visible, 1.0, 0.0 if example.is_real else OCCLUDED_WEIGHT)
    within = ((xy - truth).norm(dim=-1)[..., None] < torch.tensor(THRESHOLDS)).float()
    score = ratings.within.sigmoid().mean(-1)
    chosen = score.argmax(0)
    error = ((blended(xy, ratings.weight, chosen) - truth).square().sum(-1) + 0.01).sqrt()
    right, log_error = of_chosen(ratings.right, chosen), of_chosen(ratings.error, chosen)
    is_right = (visible & (error < float(example.right_within))).float()
    of_positions = _entropy(ratings.within, within).mean((0, -1)) + 0.5 * torch.log1p(error)
    of_positions += 1 - ((8 * score).softmax(0) * within.mean(-1)).sum(0)  # the order of the candidates matters most
    of_errors = (log_error + error.detach().clamp(max=64) / log_error.exp()) * visible
    of_visibility = _entropy(ratings.visible, visible.float()) + 0.5 * _entropy(right, is_right)
    return (placed * of_positions + scored * (0.5 * of_visibility + 0.03 * of_errors)).mean()


def _entropy(log_odds: Tensor, target: Tensor) -> Tensor:
    return F.binary_cross_entropy_with_logits(log_odds, target, reduction="none")
