"""Fit the weights of confidence and error (doubt.json), and check them on clips that were left out.

    python benchmarks/calibration.py quick            # each of the 8 annotated clips is left out in turn
    python benchmarks/calibration.py best --write     # and store the weights of all clips and scenes

Run it after any change to the tracks or the signs. On 2 cores it takes ten minutes for quick, and fifty for best.
"""

from __future__ import annotations

import argparse
import json
from collections.abc import Callable
from operator import attrgetter
from typing import Any, NamedTuple
from unittest import mock

import cases
import numpy as np
from runs import markdown, percent, provenance
from scipy.optimize import minimize
from scipy.special import expit
from tracking import NAMES

import everypoint
from everypoint.artifacts import atomic
from everypoint.artifacts.tracks import DOUBTFUL
from everypoint.geometry import inside_index, raster_to_index
from everypoint.scenes.presets import PRESETS
from everypoint.scenes.thin import THIN
from everypoint.tracking.step4_finish import doubt, finish

LOOKS = {"quick": "raft", "best": "joined"}
SCENES = {"quick": [*THIN, *PRESETS], "best": ["rods4", "foot", "hand"]}
CAUTION = 10  # times that a lost point counts in the fit of their risk if it is shown, because they are few
RIDGE = 2.5  # draws weights towards 0; the frames of a track are far from independent


class Seen(NamedTuple):
    """A case as a preset has tracked it. Arrays are [T, N]."""

    case: cases.Case
    signs: doubt.Signs
    xy: np.ndarray
    visible: np.ndarray  # before the confidence has its say
    off: np.ndarray  # px of the tracked frames
    limit: float  # such px within which a point is right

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
        return self.case.asked & inside_index(raster_to_index(self.xy), *self.case.frames.shape[1:3])

    @property
    def table(self) -> np.ndarray:
        """All signs, [T, N, K]."""
        return np.stack(list(self.signs.values()), -1)


def observe(case: cases.Case, preset: str) -> Seen:
    """Track a case, and note the signs."""
    calls, signs_of = [], doubt.signs_of

    def noting(found: Any, *others: Any) -> doubt.Signs:
        calls.append(signs_of(found, *others))
        return calls[-1]

    def unrated(signs: doubt.Signs, _: str) -> np.ndarray:
        return np.ones((2, *signs["seen"].shape), np.float32)

    clip = everypoint.open_clip(case.frames, preset, on_cut="ignore")
    with mock.patch.multiple(doubt, signs_of=noting, rate=unrated):
        xy = clip.track(case.queries).xy
    signs = {name: np.hstack([call[name] for call in calls]) for name in calls[0]}
    side = max(clip.preset.tracked_size(clip.meta.size))
    off = np.linalg.norm(xy - case.xy, axis=-1) * side / max(clip.meta.size)
    return Seen(case, signs, xy, signs["seen"] > 0, off, doubt.RIGHT * side)


def fit(seen: list[Seen]) -> doubt.Weights:
    """Two logistic regressions for the confidence, and a gamma regression for the error of visible points."""
    x, right, lost, off, visible, in_sight = (
        np.concatenate([attrgetter(name)(one)[one.counts] for one in seen])
        for name in ("table", "right", "lost", "off", "visible", "case.visible")
    )
    scale = np.where(x.std(0) > 0, x.std(0), 0.1)  # so that the ridge treats all signs alike
    x = x / scale

    def solved(loss: Callable[[np.ndarray], tuple[np.ndarray, np.ndarray]], counts: np.ndarray) -> dict[str, float]:
        def total(w: np.ndarray) -> tuple[float, np.ndarray]:
            value, slope = loss(x @ w)
            return counts @ value + RIDGE * w @ w, (counts * slope) @ x + 2 * RIDGE * w

        weights = minimize(total, np.zeros(len(scale)), jac=True).x / scale
        return dict(zip(seen[0].signs, weights.round(3).tolist(), strict=True))

    def logistic(true: np.ndarray, counts: np.ndarray) -> dict[str, float]:
        return solved(lambda z: (np.logaddexp(0, z) - true * z, expit(z) - true), counts)

    risk = logistic(lost, np.where(lost & visible, CAUTION, 1))
    return {
        "right": logistic(right, np.ones(len(x))),
        "lost": risk | {"seen": round(risk["seen"] - np.log(CAUTION), 3)},
        "error": solved(lambda z: (z + off * np.exp(-z), 1 - off * np.exp(-z)), visible & in_sight),
    }


def check(clips: list[Seen], scenes: list[Seen]) -> str:
    """Tables of how right the predictions for visible points are, each clip by weights fitted without it."""
    columns, scores = [], []
    for one in clips:
        weights = fit([other for other in clips + scenes if other is not one])
        sure, error = doubt.predicted(one.signs, weights)
        shown = one.counts & (sure > np.where(one.visible, finish.HIDDEN, finish.SHOWN))
        columns.append([of[shown] for of in (sure, error, one.right, np.where(one.case.visible, one.off, np.nan))])
        scores.append(one.case.scores(one.xy, shown))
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
            markdown(["AJ", "delta_avg", "OA", *NAMES], [percent(mean) + [percent(one)[0] for one in scores]]),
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
    parser.add_argument("preset", choices=LOOKS)
    parser.add_argument("--write", action="store_true", help="store the weights in the package")
    arguments = parser.parse_args()
    preset = arguments.preset
    sizes = {name: ((480, 854), 16) if name in THIN else ((256, 256), 24) for name in SCENES[preset]}
    clips = [observe(cases.real(name), preset) for name in NAMES]
    scenes = [observe(cases.rendered(name, *size), preset) for name, size in sizes.items()]
    print(provenance(), check(clips, scenes), sep="\n\n")
    if arguments.write:
        named = fit(clips + scenes)
        atomic.write_text(
            doubt.WEIGHTS, json.dumps(atomic.read_json(doubt.WEIGHTS) | {LOOKS[preset]: named}, indent=1) + "\n"
        )


if __name__ == "__main__":
    main()
