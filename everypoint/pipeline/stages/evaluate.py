"""Stage evaluate: one video's tracks measured against its ground truth."""

from __future__ import annotations

import json
import logging
from pathlib import Path
from typing import Any

from everypoint.base.artifacts import atomic
from everypoint.base.artifacts.runs.fit_log import SCORES
from everypoint.base.artifacts.stored_tracks import load_tracks
from everypoint.base.artifacts.video import load_meta
from everypoint.config.sections import EvaluateOptions
from everypoint.pipeline.stages.framework.declaration import Stage, Step

VERSION = 2

logger = logging.getLogger(__name__)


def run(
    *, tracks: Path, annotations: Path, meta: Path, options: EvaluateOptions, video: str, preset: str, output: Path
) -> None:
    """Write ``metrics.json``: the scores of every query mode with the protocol they were measured under."""
    from everypoint.data.video.datasets.registry import READERS
    from everypoint.data.video.sources.badja import Joints
    from everypoint.evaluate.datasets import evaluate_dataset
    from everypoint.evaluate.joints import evaluate_joints
    from everypoint.evaluate.protocol import evaluate_tracks, is_scored, why_unscored

    truth, described = atomic.load_npz(annotations), load_meta(meta.parent)
    labels = {name.removeprefix("labels/"): array for name, array in truth.items() if name.startswith("labels/")}
    if labels:
        reader = READERS[str(truth["dataset"])]
        scores = evaluate_dataset(load_tracks(tracks), reader, reader.labels_type(**labels), described.original_size)
    elif "area" in truth:
        joints = Joints(truth["points"].swapaxes(0, 1), ~truth["occluded"].T, truth["area"])
        scores = evaluate_joints(load_tracks(tracks), joints)
    else:
        scores = evaluate_tracks(
            load_tracks(tracks),
            truth["points"],
            truth["occluded"],
            options.query_modes,
            options.query_stride,
            working_size=described.size,
        )
    for mode, own in scores["modes"].items():
        if not is_scored(own):
            logger.warning("%s", why_unscored(mode, own))
    scores["protocol"] |= {"dataset": str(truth["dataset"])} if "dataset" in truth else {}
    scores |= {"rendered": True} if truth.get("rendered") else {}
    atomic.write_json(output, {"video": video, "preset": preset, **scores})


def _columns(step: Step, path: str) -> dict[str, Any]:
    """TAP-Vid's main scores in the first query mode, and as JSON all that does not grow with the frames."""
    metrics = atomic.read_json(path)
    scores = metrics["modes"][metrics["protocol"]["query_modes"][0]]
    evaluation = {key: metrics[key] for key in ("protocol", "modes", "by_time") if key in metrics}
    return {name: scores.get(name) for name in SCORES} | {"evaluation": json.dumps(evaluation)}


STAGE = Stage(__name__, per="preset", outputs=("metrics.json",), columns=_columns)
