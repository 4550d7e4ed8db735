"""Fit the weights of confidence and error, and check them on clips that they were not fitted to. refit.py stores them.

    python benchmarks/calibration.py quick            # each of the 8 development clips is left out in turn
    python benchmarks/calibration.py quick --more     # and 8 further clips, which chose nothing

It takes a minute for draft, five for quick, fifty for best.
"""

from __future__ import annotations

import argparse
from collections.abc import Callable
from operator import attrgetter
from typing import Any, NamedTuple
from unittest import mock

import cases
import numpy as np
from fitting import WITHOUT_SEARCH, Workspace, gamma_regression, logistic_regression, pooled, pooled_predictors
from runs import ROOT, markdown, percent, provenance
from tracking import NAMES

from everypoint.artifacts.stored_tracks import DOUBTFUL
from everypoint.confidence import flow_predictors
from everypoint.confidence.regression import Predictors, Weights, predicted, rated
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

# Wheel and cables are held out, as kinds of losses that the confidence was not fitted to.
SCENES = tuple(name for name in THIN | PRESETS if name not in ("wheel", "cables"))
CAUTION = 10  # times that a lost point counts in the fit of their risk if it is shown, because they are few
RARE = 0.02  # share of the right positions that exceed the limit of an alarm


class Tracker(NamedTuple):
    """A preset with options that has weights of its own, and the scenes that these are fitted on."""

    kind: str  # the key in weights.json
    preset: str
    options: dict[str, Any]
    scenes: tuple[str, ...] = SCENES


TRACKERS = {
    "draft": Tracker("draft", "draft", {}),
    "raft": Tracker("raft", "quick", WITHOUT_SEARCH | {"features": None, "points": {}}),
    "best": Tracker("joined", "best", WITHOUT_SEARCH, ("rods4", "foot", "hand")),
    "quick": Tracker("resnet", "quick", WITHOUT_SEARCH),
}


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


def observe(name: str, method: Tracker, workspace: Workspace) -> Seen:
    """Track a clip or a scene, and note the predictors."""
    case = workspace.case(name)
    if method.preset == "draft":
        return drafted(case)
    clip = workspace.open(name, case.frames, method.preset, method.options)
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


def _without(one: Seen, seen: list[Seen]) -> list[Seen]:
    return [other for other in seen if other is not one]


def fit(seen: list[Seen]) -> Weights:
    """Logistic regressions for the confidence, and a gamma regression for the error of visible points."""
    counts = [one.counts for one in seen]
    predictors = pooled_predictors([one.signs for one in seen], counts)
    right, lost, off, in_sight = (
        pooled(list(map(attrgetter(name), seen)), counts) for name in ("right", "lost", "off", "case.visible")
    )
    visible = predictors["seen"] > 0
    alarms = {name: predictors.pop(name)[right] for name in flow_predictors.THRESHOLDED if name in predictors}
    weights = {
        "right": logistic_regression(predictors, right),
        "error": gamma_regression(predictors, off, visible & in_sight),
    }
    if not alarms:
        return weights
    risk = logistic_regression(predictors, lost, np.where(lost & visible, CAUTION, 1))
    limits = {name: round(float(np.quantile(values, 1 - RARE)), 3) for name, values in alarms.items()}
    return weights | {"lost": risk | {"seen": round(risk["seen"] - np.log(CAUTION), 3)}, "limits": limits}


def refit(name: str, workspace: Workspace) -> Weights:
    """The weights of one of the ``TRACKERS``, from all tuning clips and its scenes."""
    method = TRACKERS[name]
    return fit([observe(of, method, workspace) for of in (*workspace.select(NAMES), *workspace.select(method.scenes))])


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
    parser.add_argument("preset", choices=TRACKERS)
    parser.add_argument("--more", action="store_true", help="check them on the 8 further clips too")
    arguments = parser.parse_args()
    method, workspace = TRACKERS[arguments.preset], Workspace(ROOT / "benchmarks" / "out" / "models")
    clips, scenes = ([observe(name, method, workspace) for name in names] for names in (NAMES, method.scenes))
    tables = check(dict(zip(NAMES, clips, strict=True)), lambda one: fit(_without(one, clips) + scenes))
    print(provenance(), tables, sep="\n\n", flush=True)
    if arguments.more:
        weights, held_out = fit(clips + scenes), {name: observe(name, method, workspace) for name in cases.FURTHER}
        print("", check(held_out, lambda _: weights), sep="\n")


if __name__ == "__main__":
    main()
