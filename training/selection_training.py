"""The training of the selection's network on examples: candidates, their cues and the truth."""

import functools
import math
from collections.abc import Sequence

import numpy as np
import torch
import torch.nn.functional as F
from torch import Tensor

from everypoint.trackers.quick.step_tracker import FIRST_RATED
from everypoint.trackers.selection.decision import blended, of_chosen
from everypoint.trackers.selection.network import CHANNELS, THRESHOLDS, Ratings, SelectionNetwork
from training.example_files import Example

VIDEOS_PER_STEP, POSITIONS_PER_VIDEO = 6, 256
MUON_RATE, ADAM_RATE, WEIGHT_DECAY, WARM_UP_STEPS = 8e-3, 4e-3, 0.25, 25
OCCLUDED_WEIGHT = 0.15  # of the position of an occluded point, where it is known
DROPOUT = {"track": 0.0, "trained": 0.88, "rigid": 0.0, "moving": 0.03}  # of a candidate, by its kind
OTHER_DROPOUT, CUE_DROPOUT = 0.06, 0.08
# Cues that some users of the network lack, by the starts of words in their names. Each group is left out as a whole.
OPTIONAL_CUES = {
    "flows": ("flow",),
    "features": ("has features", "like ", "stands out"),
    "support": ("support ",),
    "exact": ("track: exact", "track: held"),
}
# Sets of few candidates, with the groups of cues that they lack: those of a model, its long tracks, the geometry,
# and the first rating of quick.
SMALL_SETS = (
    (("track", "template", "neighbours", "rest", "rigid"), ("flows", "support")),
    (("track", "neighbours", "rest"), ("support", "exact")),
    (("track", "camera", "rest"), ("flows", "features", "support", "exact")),
    (FIRST_RATED, ()),
)
SMALL_SET_SHARES = (0.06, 0.03, 0.03, 0.1)  # of the batches
# Cues whose level differs between renderings and real videos. Each point's are shifted at random by about this much.
SHIFTED_CUES = ("fine ", "coarse ", "outline ", "like ", "stands out", "flow", "misfit", "deviation")
CUE_SHIFT = 0.16


def train(examples: Sequence[Example], draws: Sequence[int], steps: int, seed: int = 0) -> SelectionNetwork:
    """A network for all cues of these examples, which are drawn in the proportions of ``draws``."""
    names = sorted({name for example in examples for name in example.names.tolist()})
    torch.manual_seed(seed)
    network, random = SelectionNetwork(names), np.random.default_rng(seed)
    schedules = [
        torch.optim.lr_scheduler.LambdaLR(optimizer, lambda step: min((step + 1) / WARM_UP_STEPS, 1 - step / steps))
        for optimizer in optimizers_of(network)
    ]
    for _ in range(steps):
        network.zero_grad()
        for number in random.choice(len(examples), VIDEOS_PER_STEP, p=np.divide(draws, sum(draws))):
            batch = augmented(drawn(examples[number], names, random), random)
            loss_of(network(*map(torch.from_numpy, (batch.cues, batch.xy, batch.own))), batch).backward()
        torch.nn.utils.clip_grad_norm_(network.parameters(), VIDEOS_PER_STEP)
        for schedule in schedules:
            schedule.optimizer.step()
            schedule.step()
    return network.requires_grad_(False)


def optimizers_of(network: SelectionNetwork) -> list[torch.optim.Optimizer]:
    """Muon for all matrices but those of the outputs, since it needs fewer steps, and AdamW for the rest."""
    hidden, others = list[Tensor](), list[Tensor]()
    for parameter in network.parameters():
        (hidden if parameter.ndim == 2 and len(parameter) >= CHANNELS else others).append(parameter)
    return [
        torch.optim.Muon(hidden, MUON_RATE, weight_decay=WEIGHT_DECAY, adjust_lr_fn="match_rms_adamw"),
        torch.optim.AdamW(others, ADAM_RATE, weight_decay=WEIGHT_DECAY, fused=True),
    ]


def drawn(example: Example, names: list[str], random: np.random.Generator) -> Example:
    """Random points of an example, with the sorted cues ``names`` in float32. Those that it lacks are 0."""
    rows = random.integers(len(example.own), size=math.ceil(POSITIONS_PER_VIDEO / len(example.times)))
    known = torch.from_numpy(example.cues[:, :, rows]).float()  # torch converts float16 faster
    cues = np.zeros((*known.shape[:-1], len(names)), np.float32)
    cues[..., np.searchsorted(names, example.names)] = known.numpy()
    points = {"own": example.own[rows], "truth": example.truth[:, rows], "visible": example.visible[:, rows]}
    return example._replace(names=np.array(names), cues=cues, xy=example.xy[:, :, rows], **points)


def augmented(example: Example, random: np.random.Generator) -> Example:
    """An example without some of its candidates and optional cues, and with random offsets of the ``SHIFTED_CUES``."""
    of_groups, is_shifted = _columns_of(tuple(example.names.tolist()))
    kept = random.random(len(example.kinds)) >= [DROPOUT.get(kind, OTHER_DROPOUT) for kind in example.kinds]
    lacks_group = random.random((len(example.own), len(OPTIONAL_CUES))) < CUE_DROPOUT
    if (number := np.searchsorted(np.cumsum(SMALL_SET_SHARES), random.random())) < len(SMALL_SETS):
        kinds, groups = SMALL_SETS[number]
        kept = np.isin(example.kinds, kinds)
        lacks_group |= np.isin(list(OPTIONAL_CUES), groups)
    missing = lacks_group @ of_groups  # [N, F]
    cues = example.cues[kept]
    cues += random.normal(0, CUE_SHIFT, missing.shape).astype(np.float32) * is_shifted
    cues *= ~missing
    return example._replace(kinds=example.kinds[kept], cues=cues, xy=example.xy[kept])


@functools.cache
def _columns_of(names: tuple[str, ...]) -> tuple[np.ndarray, np.ndarray]:
    """Which of F cues belong to each group of ``OPTIONAL_CUES``, bool [G, F], and which are shifted, bool [F]."""

    def named(words: Sequence[str]) -> np.ndarray:
        return np.array([any(f" {word}" in f" {name}" for word in words) for name in names])

    return np.array([named(words) for words in OPTIONAL_CUES.values()]), named(SHIFTED_CUES)


def loss_of(ratings: Ratings, example: Example) -> Tensor:
    """The loss in all frames but those of the queries.

    It adds cross entropies of all probabilities, the blended position's error, the expected miss of a soft choice
    among the candidates, and the negative log-likelihood of that error under an exponential distribution.
    """
    xy, truth, visible = map(torch.from_numpy, (example.xy, example.truth, example.visible))
    scored = torch.arange(len(truth))[:, None] != torch.from_numpy(example.own)
    placed = scored * torch.where(visible, 1.0, 0.0 if example.is_model_labelled else OCCLUDED_WEIGHT)
    within = ((xy - truth).norm(dim=-1)[..., None] < torch.tensor(THRESHOLDS)).float()
    score = ratings.within.sigmoid().mean(-1)
    chosen = score.argmax(0)
    error = ((blended(xy, ratings.weight, chosen) - truth).square().sum(-1) + 0.01).sqrt()
    right, log_error = of_chosen(ratings.right, chosen), of_chosen(ratings.error, chosen)
    is_right = (visible & (error < example.right_within)).float()
    of_positions = _entropy(ratings.within, within).mean((0, -1)) + 0.5 * torch.log1p(error)
    of_positions += 1 - ((8 * score).softmax(0) * within.mean(-1)).sum(0)  # the order of the candidates matters most
    of_errors = (log_error + error.detach().clamp(max=64) / log_error.exp()) * visible
    of_visibility = _entropy(ratings.visible, visible.float()) + 0.5 * _entropy(right, is_right)
    return (placed * of_positions + scored * (0.5 * of_visibility + 0.03 * of_errors)).mean()


def _entropy(log_odds: Tensor, target: Tensor) -> Tensor:
    return F.binary_cross_entropy_with_logits(log_odds, target, reduction="none")
