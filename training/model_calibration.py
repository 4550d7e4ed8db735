"""Fits the regressions of the fast models: their refinement, confidence and error."""

from collections.abc import Iterator, Sequence
from typing import NamedTuple

import numpy as np
import torch

from everypoint.geometry import inside_index, length
from everypoint.motion.inference.confidence import ConfidenceEstimator
from everypoint.motion.inference.fusion import Blend, RefinedModelTracker
from everypoint.motion.inference.selection import ModelSelection
from everypoint.trackers.confidence.regression import Predictors, Weights
from everypoint.trackers.track_inputs import TrackInputs
from training.fitting import asked, gamma_regression, logistic_regression, pooled, pooled_predictors
from training.videos import Case

OF_FEATURES = ("like the query", "like it in all frames", "stands out", "plainly like it")
VARIANTS = {"": (), " without features": OF_FEATURES}  # suffix of the key in weights.json -> predictors left out
RIGHT = 8.0  # px
EXACT = 0.5  # px below which the fusion gains nothing from a smaller error
RIDGE = 1e-3  # draws its weights towards 0
PER_CASE = 500  # positions that each video counts as, however many it has
FUSION_ROUNDS = 2  # templates start from the fused tracks, and the first round from an equal mean

Seen = tuple[np.ndarray, Predictors]  # index positions [T, N, 2]


class Fitted(NamedTuple):
    """A case with its model, which enlarges small frames. All but the case is in the model's pixels."""

    case: Case
    queries: np.ndarray  # [N, 3] (t, x, y index)
    truth: np.ndarray  # [T, N, 2], index points
    inputs: TrackInputs
    alone: ConfidenceEstimator
    selection: ModelSelection

    @property
    def size(self) -> tuple[int, int]:
        """Height and width."""
        return self.inputs.frames.shape[1], self.inputs.frames.shape[2]

    def refined(self) -> RefinedModelTracker:
        """The refined tracker, with the weights that are in use now."""
        return RefinedModelTracker(self.alone, self.selection, self.inputs)


def refit(models: Sequence[Fitted], refined: Sequence[Fitted]) -> Iterator[tuple[str, Weights]]:
    """All fits, each with its key in weights.json. The caller must put each into use before it takes the next."""
    yield "refined model", {"source": {"model": 0.0}}
    for _ in range(FUSION_ROUNDS):
        blends = [model.refined().blend(model.queries) for model in refined]
        for suffix, without in VARIANTS.items():
            yield f"refined model{suffix}", {"source": sources(refined, blends, without)}
    seen = [model.alone.observe(model.queries) for model in models]
    for suffix, without in VARIANTS.items():
        yield f"model{suffix}", confidence_and_error(models, seen, without)


def confidence_and_error(models: Sequence[Fitted], seen: Sequence[Seen], without: tuple[str, ...]) -> Weights:
    """A logistic regression for the confidence, and a gamma regression for the error of visible points."""
    pairs = list(zip(models, seen, strict=True))
    chosen = [asked(model.case) & inside_index(xy, *model.size) for model, (xy, _) in pairs]
    off = pooled([length(xy - model.truth) for model, (xy, _) in pairs], chosen)
    visible = pooled([model.case.visible for model in models], chosen)
    counts = np.concatenate([np.full(some.sum(), PER_CASE / some.sum()) for some in chosen])
    predictors = pooled_predictors([signs for _, signs in seen], chosen)
    predictors = {name: values for name, values in predictors.items() if name not in without}
    error = gamma_regression(predictors, off, counts * (visible & (off < 4 * RIGHT)))
    return {"right": logistic_regression(predictors, visible & (off < RIGHT), counts), "error": error}


def sources(models: Sequence[Fitted], blends: Sequence[Blend], without: tuple[str, ...]) -> dict[str, float]:
    """The weights by which the fusion puts visible points nearest to their true places."""
    tables, errors, counts = [], [], []
    for model, blend in zip(models, blends, strict=True):
        some, signs = asked(model.case) & model.case.visible, blend.source_predictors
        names = [name for name in signs[0] | signs[2] if name not in without]
        tables.append(np.array([[own.get(name, 0 * some)[some] for name in names] for own in signs], float))
        errors.append((np.array(blend.sources, float) - model.truth)[:, some])
        counts.append(np.full(some.sum(), 1 / some.sum() / len(models)))
    x, error, count = (torch.tensor(np.concatenate(*of)) for of in ((tables, 2), (errors, 1), (counts, 0)))
    scale = (x - x.mean(0)).std((0, 2))
    weights = torch.zeros(len(names), dtype=x.dtype, requires_grad=True)
    search = torch.optim.LBFGS([weights], max_iter=60, line_search_fn="strong_wolfe")

    def loss() -> torch.Tensor:
        off = ((weights / scale @ x).softmax(0)[..., None] * error).sum(0)
        total = count @ (off.square().sum(1) + EXACT**2).log() / 2 + RIDGE * weights @ weights
        weights.grad = torch.autograd.grad(total, weights)[0]
        return total

    search.step(loss)
    return dict(zip(names, (weights / scale).detach().numpy().round(3).tolist(), strict=True))
