"""Fit the weights of the fast models' confidence, error and refinement, and score the models with them.

    python benchmarks/model_calibration.py --write     # fit on five tuning clips and two scenes, and store the weights
    python benchmarks/model_calibration.py --more      # score the held-out clips with the stored weights

Models are kept in --work as CLIP.PRESET.pt. Delete them after a change to the long tracks or to the training.
"""

from __future__ import annotations

import argparse
import functools
import json
from collections.abc import Callable
from pathlib import Path
from unittest import mock

import cases
import numpy as np
import torch
from calibration import Table
from runs import ROOT, markdown, percent, provenance
from tracking import NAMES

import everypoint
from everypoint.artifacts import atomic
from everypoint.confidence.regression import WEIGHTS, Predictors, Weights, weights_of
from everypoint.geometry import inside_index, length
from everypoint.motion.inference import fusion
from everypoint.motion.inference.confidence import ConfidenceEstimator

PRESETS = ("motion-model", "cadex-fast", "omnimotion-fast")
TUNING = ("bmx-trees", "car-roundabout", "dog", "horsejump-high", "libby")
SCENES = ("occluder", "parallax")
OF_FEATURES = ("like the query", "like it in all frames", "stands out", "plainly like it")
RIGHT = 8.0  # px
EXACT = 0.5  # px below which the fusion gains nothing from a smaller error
RIDGE = 1e-3  # draws its weights towards 0
PER_CASE = 1500  # positions that each clip counts as, however many it has

Seen = tuple[cases.Case, np.ndarray, Predictors]  # with index positions [T, N, 2]


def model_of(name: str, preset: str, work: Path) -> tuple[cases.Case, everypoint.Model]:
    """A clip or scene, and its model."""
    case = cases.rendered(name, (256, 256), 24) if name in SCENES else cases.real(name)
    if not (path := work / f"{name}.{preset}.pt").exists():
        everypoint.fit(case.frames, preset, folder=work / "stages", on_cut="ignore").save(path)
    return case, everypoint.load_model(path, case.frames)


def observed(case: cases.Case, model: everypoint.Model, refine: bool) -> Seen:
    """Track a case, and note the predictors."""
    with mock.patch.object(ConfidenceEstimator, "rated", autospec=True, side_effect=ConfidenceEstimator.rated) as rated:
        model.track(case.queries, refine=refine)
    return case, *rated.call_args_list[0].args[2:4]  # later calls follow what was found again


def fit(seen: list[Seen], without: tuple[str, ...] = ()) -> Weights:
    """A logistic regression for the confidence, and a gamma regression for the error of visible points."""
    chosen = [case.asked & inside_index(xy, *case.frames.shape[1:3]) for case, xy, _ in seen]
    table = Table.of([{name: of for name, of in signs.items() if name not in without} for *_, signs in seen], chosen)
    off = np.concatenate([length(xy + 0.5 - case.xy)[some] for (case, xy, _), some in zip(seen, chosen, strict=True)])
    visible = np.concatenate([case.visible[some] for (case, *_), some in zip(seen, chosen, strict=True)])
    counts = np.concatenate([np.full(some.sum(), PER_CASE / some.sum()) for some in chosen])
    error = table.solved(lambda z: (z + off * np.exp(-z), 1 - off * np.exp(-z)), counts * (visible & (off < 4 * RIGHT)))
    return {"right": table.logistic(visible & (off < RIGHT), counts), "error": error}


def sources(lattices: list[tuple[cases.Case, everypoint.Model]], without: tuple[str, ...] = ()) -> dict[str, float]:
    """The weights by which the fusion puts visible points nearest to their true places."""
    tables, errors, counts = [], [], []
    for case, model in lattices:
        with mock.patch.object(fusion, "fused", wraps=fusion.fused) as fused:
            model.track(case.queries)
        (places, signs, _), some = fused.call_args_list[1].args, case.asked & case.visible
        names = [name for name in signs[0] | signs[2] if name not in without]
        tables.append(np.array([[own.get(name, 0 * some)[some] for name in names] for own in signs]))
        errors.append((np.array(places) + 0.5 - case.xy)[:, some])
        counts.append(np.full(some.sum(), 1 / some.sum() / len(lattices)))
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


def calibrate(work: Path) -> None:
    """Store the weights of the fusion, then those of confidence and error. Lattices and CaDeX++ teach together."""
    lattices = [model_of(name, PRESETS[0], work) for name in TUNING + SCENES]
    stored, variants = atomic.read_json(WEIGHTS), {"": (), " without features": OF_FEATURES}

    def store(kind: str, weights: Callable[[tuple[str, ...]], Weights]) -> None:
        for variant, without in variants.items():
            stored[kind + variant] |= weights(without)
        atomic.write_text(WEIGHTS, json.dumps(stored, indent=1) + "\n")
        weights_of.cache_clear()

    store("refined model", lambda without: {"source": sources(lattices, without)})
    store("refined model", functools.partial(fit, [observed(*one, True) for one in lattices]))
    others = [model_of(name, PRESETS[1], work) for name in TUNING]
    store("model", functools.partial(fit, [observed(*one, False) for one in lattices + others]))


def scored(names: tuple[str, ...], preset: str, work: Path) -> list[str]:
    """A row with the mean scores, the share of confident positions and how many are right, and each clip's AJ."""
    scores, sure, right = [], [], []
    for case, model in (model_of(name, preset, work) for name in names):
        found = model.track(case.queries)
        scores.append(case.scores(found.xy, found.visible))
        sure.append(found.confidence[case.asked] >= 0.9)
        right.append((case.visible & (length(found.xy - case.xy) < RIGHT))[case.asked][sure[-1]])
    mean = {name: np.mean([one[name] for one in scores]) for name in scores[0]}
    shares = [f"{100 * np.concatenate(of).mean():.1f} %" for of in (sure, right)]
    return [preset, *percent(mean), *shares, *(percent(one)[0] for one in scores)]


def main() -> None:
    """Print the table."""
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--write", action="store_true", help="fit the weights and store them in the package")
    parser.add_argument("--more", action="store_true", help="score the held-out clips instead of the tuning clips")
    parser.add_argument("--presets", nargs="+", default=PRESETS, choices=PRESETS)
    parser.add_argument("--work", type=Path, default=ROOT / "benchmarks" / "out" / "models")
    arguments = parser.parse_args()
    arguments.work.mkdir(parents=True, exist_ok=True)
    if arguments.write:
        calibrate(arguments.work)
        return
    names = cases.FURTHER if arguments.more else NAMES
    header = ["preset", "AJ", "delta_avg", "OA", "confidence 0.9 and more", "of these right", *names]
    print(provenance(), markdown(header, [scored(names, of, arguments.work) for of in arguments.presets]), sep="\n\n")


if __name__ == "__main__":
    main()
