"""Fit the weights of confidence and error (weights.json), and check them on clips that they were not fitted to.

    python benchmarks/calibration.py quick            # each of the 8 development clips is left out in turn
    python benchmarks/calibration.py quick --more     # and 8 further clips, which chose nothing
    python benchmarks/calibration.py best --write     # store the weights of the development clips and the scenes

Run it after any change to the tracks or the predictors. It takes a minute for draft, five for quick, fifty for best.
"""

from __future__ import annotations

import argparse
import json
from collections.abc import Callable
from operator import attrgetter
from typing import NamedTuple
from unittest import mock

import cases
import numpy as np
from runs import markdown, percent, provenance
from scipy.optimize import minimize
from scipy.special import expit
from tracking import NAMES

import everypoint
from everypoint.artifacts import atomic
from everypoint.artifacts.stored_tracks import DOUBTFUL
from everypoint.confidence import flow_predictors
from everypoint.confidence.regression import WEIGHTS, Predictors, Weights, predicted, rated
from everypoint.config.draft import DraftOptions
from everypoint.geometry import (
    inside_index,
    length,
    queries_to_index,
    raster_to_index,
    scale_raster,
    tracks_to_original,
)
from everypoint.scenes.presets import PRESETS
from everypoint.scenes.thin import THIN
from everypoint.track_arrays import TracksWithError, empty_tracks
from everypoint.tracking import quick_and_best
from everypoint.tracking.draft import Draft, tracker

KINDS = {"draft": "draft", "quick": "resnet", "best": "joined"}
# Wheel and cables are held out, as kinds of losses that the confidence was not fitted to.
SCENES = {
    "quick": [name for name in THIN | PRESETS if name not in ("wheel", "cables")],
    "draft": [name for name in THIN | PRESETS if name not in ("wheel", "cables")],
    "best": ["rods4", "foot", "hand"],
}
CAUTION = 10  # times that a lost point counts in the fit of their risk if it is shown, because they are few
RARE = 0.02  # share of the right positions that exceed the limit of an alarm
RIDGE = 2.5  # draws weights towards 0; the frames of a track are far from independent

Loss = Callable[[np.ndarray], tuple[np.ndarray, np.ndarray]]  # weighted sums -> their losses, and the slopes of these


class Seen(NamedTuple):
    """A case as a preset has tracked it. Arrays are [T, N]."""

    case: cases.Case
    xy: np.ndarray  # index positions in the tracked frames
    signs: Predictors
    size: tuple[int, int]  # of these frames
    rate: Callable[[Weights], TracksWithError]

    @property
    def off(self) -> np.ndarray:
        """Errors in px of the tracked frames."""
        true = raster_to_index(scale_raster(self.case.xy, self.case.frames.shape[1:3], self.size))
        return length(self.xy - true)

    @property
    def limit(self) -> float:
        """Such px within which a point is right."""
        return flow_predictors.RIGHT_SHARE * max(self.size)

    @property
    def right(self) -> np.ndarray:
        """What the confidence predicts."""
        return self.case.visible & (self.off < self.limit)

    @property
    def lost(self) -> np.ndarray:
        """In sight, and twice as far off as is right."""
        return self.case.visible & (self.off > 2 * self.limit)

    @property
    def counts(self) -> np.ndarray:
        """Where there is something to predict."""
        return self.case.asked & inside_index(self.xy, *self.size)


def observe(case: cases.Case, preset: str) -> Seen:
    """Track a case, and note the predictors."""
    if preset == "draft":
        return drafted(case)
    clip = everypoint.open_clip(case.frames, preset, on_cut="ignore")
    clip.prepare()
    with mock.patch.object(quick_and_best, "rated", wraps=rated) as called:
        clip.track(case.queries)
    (xy, queries, signs, _, *rest), size = called.call_args.args, clip.preset.tracked_size(clip.meta.size)
    return Seen(case, xy, signs, size, lambda weights: rated(xy, queries, signs, weights, *rest))


def drafted(case: cases.Case) -> Seen:
    """:func:`observe` for ``draft``."""
    size, signs = case.frames.shape[1:3], {}
    queries = queries_to_index(case.queries, size, size)
    xy = empty_tracks(len(case.frames), queries).tracks
    with mock.patch.object(tracker, "predicted", lambda predictors, _: (predictors, None)):
        for direction in (1, -1):
            for (t, there, _, predictors, _), rows in Draft(case.frames, DraftOptions(), True).sweep(
                queries, direction
            ):
                xy[t, rows] = there
                for name, values in predictors.items():
                    signs.setdefault(name, np.zeros(xy.shape[:2], np.float32))[t, rows] = values
    return Seen(
        case, xy, signs, size, lambda weights: TracksWithError(xy, signs["seen"] > 0, *predicted(signs, weights))
    )


class Table(NamedTuple):
    """Signs [M] of some positions."""

    signs: Predictors

    @classmethod
    def of(cls, signs: list[Predictors], chosen: list[np.ndarray]) -> Table:
        """The chosen positions of several cases."""
        return cls({name: _joined([one[name] for one in signs], chosen) for name in signs[0]})

    def solved(self, loss: Loss, counts: np.ndarray | float = 1.0) -> dict[str, float]:
        """The weights of least loss, in which each position ``counts`` so many times."""
        x = np.stack(list(self.signs.values()), -1).astype(float)
        scale = np.where(x.std(0) > 0, x.std(0), 0.1)  # so that the ridge treats all signs alike
        x /= scale

        def total(w: np.ndarray) -> tuple[float, np.ndarray]:
            value, slope = loss(x @ w)
            return np.sum(counts * value) + RIDGE * w @ w, (counts * slope) @ x + 2 * RIDGE * w

        weights = minimize(total, np.zeros(len(scale)), jac=True).x / scale
        return dict(zip(self.signs, weights.round(3).tolist(), strict=True))

    def logistic(self, true: np.ndarray, counts: np.ndarray | float = 1.0) -> dict[str, float]:
        """The weights of the log-odds of ``true`` [M]."""
        return self.solved(lambda z: (np.logaddexp(0, z) - true * z, expit(z) - true), counts)


def _joined(values: list[np.ndarray], chosen: list[np.ndarray]) -> np.ndarray:
    return np.concatenate([of[some] for of, some in zip(values, chosen, strict=True)])


def _without(one: Seen, seen: list[Seen]) -> list[Seen]:
    return [other for other in seen if other is not one]


def fit(seen: list[Seen]) -> Weights:
    """Logistic regressions for the confidence, and a gamma regression for the error of visible points."""
    counts = [one.counts for one in seen]
    table = Table.of([one.signs for one in seen], counts)
    right, lost, off, in_sight = (
        _joined(list(map(attrgetter(name), seen)), counts) for name in ("right", "lost", "off", "case.visible")
    )
    visible = table.signs["seen"] > 0
    alarms = {name: table.signs.pop(name)[right] for name in flow_predictors.THRESHOLDED if name in table.signs}
    weights = {
        "right": table.logistic(right),
        "error": table.solved(lambda z: (z + off * np.exp(-z), 1 - off * np.exp(-z)), visible & in_sight),
    }
    if not alarms:
        return weights
    risk = table.logistic(lost, np.where(lost & visible, CAUTION, 1))
    limits = {name: round(float(np.quantile(values, 1 - RARE)), 3) for name, values in alarms.items()}
    return weights | {"lost": risk | {"seen": round(risk["seen"] - np.log(CAUTION), 3)}, "limits": limits}


def check(clips: dict[str, Seen], weights: Callable[[Seen], Weights]) -> str:
    """Tables of how right the predictions for visible points are, each clip with its ``weights``."""
    columns, scores = [], []
    for one in clips.values():
        xy, visible, sure, error = one.rate(weights(one))
        shown = visible & one.case.asked
        columns.append([of[shown] for of in (sure, error, one.right, np.where(one.case.visible, one.off, np.nan))])
        scores.append(one.case.scores(tracks_to_original(xy, one.size, one.case.frames.shape[1:3]), shown))
    sure, error, right, off = map(np.concatenate, zip(*columns, strict=True))
    tenths = [sure // 0.1 == n for n in np.unique(sure // 0.1)]
    spans = [np.isfinite(off) & (np.digitize(error, [1, 2, 4, 8, 16]) == n) for n in range(6)]
    mean = {name: np.mean([one[name] for one in scores]) for name in scores[0]}
    return "\n\n".join(
        [
            _compared(["confidence", "right"], sure, right, tenths),
            f"Of {(off > 16).sum()} positions more than 16 px off, {(sure[off > 16] > DOUBTFUL).sum()} look certain. "
            f"Of the right ones, {np.mean(sure[right] < DOUBTFUL):.0%} are doubted.",
            _compared(["expected error", "mean error"], error, off, spans),
            markdown(["AJ", "delta_avg", "OA", *clips], [percent(mean) + [percent(one)[0] for one in scores]]),
        ]
    )


def _compared(names: list[str], predicted: np.ndarray, true: np.ndarray, groups: list[np.ndarray]) -> str:
    rows = [
        [name, *(f"{of[some].mean():.2f}" for some in groups)]
        for name, of in zip(names, (predicted, true), strict=True)
    ]
    return markdown(rows[0], [rows[1], ["positions", *(str(some.sum()) for some in groups)]])


def main() -> None:
    """Print the tables."""
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("preset", choices=KINDS)
    parser.add_argument("--write", action="store_true", help="store the weights in the package")
    parser.add_argument("--more", action="store_true", help="check them on the 8 further clips too")
    arguments = parser.parse_args()
    preset = arguments.preset
    sizes = {name: ((480, 854), 16) if name in THIN else ((256, 256), 24) for name in SCENES[preset]}
    clips = [observe(cases.real(name), preset) for name in NAMES]
    scenes = [observe(cases.rendered(name, *size), preset) for name, size in sizes.items()]
    tables = check(dict(zip(NAMES, clips, strict=True)), lambda one: fit(_without(one, clips) + scenes))
    print(provenance(), tables, sep="\n\n", flush=True)
    named = fit(clips + scenes)
    if arguments.write:
        stored = atomic.read_json(WEIGHTS)
        stored[KINDS[preset]] |= named
        atomic.write_text(WEIGHTS, json.dumps(stored, indent=1) + "\n")
    if arguments.more:
        print("", check({name: observe(cases.real(name), preset) for name in cases.FURTHER}, lambda _: named), sep="\n")


if __name__ == "__main__":
    main()
