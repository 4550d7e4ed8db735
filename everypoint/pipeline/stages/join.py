"""Stage join: the models of all temporal windows of a long video, as one model."""

import dataclasses
import json
from collections.abc import Sequence
from pathlib import Path
from typing import Any

from everypoint.base.artifacts import atomic
from everypoint.base.artifacts.runs.fit_log import fit_warnings
from everypoint.base.artifacts.video import VideoMeta, load_meta
from everypoint.base.artifacts.window_models import save_windows
from everypoint.config.cost import PLAIN_MB, START, Cost
from everypoint.config.trackers import ModelPreset
from everypoint.pipeline.jobs import costs
from everypoint.pipeline.stages import optimize
from everypoint.pipeline.stages.framework.declaration import Step, UserFile
from everypoint.pipeline.stages.optimize import VERSION as VERSION

BYTES_PER_SECOND = 50e6


def run(
    *,
    windows: Sequence[Path],
    meta: Path,
    options: ModelPreset,
    output: Path,
    seed: int = 0,
    arrays: dict[str, UserFile | None] | None = None,
) -> None:
    """Write ``model.pt`` and ``train.jsonl``. The ``seed`` and the ``arrays`` are those that the windows have had."""
    models = [model for folder in windows for model in sorted(folder.glob("*.pt"))]
    join(models, load_meta(meta.parent), options.features and options.features.depends(), output)


def join(models: Sequence[Path], video: VideoMeta, features: dict[str, Any] | None, output: Path) -> None:
    """Write the models of all temporal windows as one file, and their training logs as one whose steps run on."""
    rows: list[dict[str, Any]] = []
    for model in models:
        before, lines = rows[-1]["step"] if rows else 0, model.with_suffix(".jsonl").read_bytes().splitlines()
        for row in map(json.loads, lines):
            steps = {key: before + row.get(key, 1) for key in ("step", "phase_start")}
            rows.append(row | steps | {"window": model.stem})
    atomic.write_text(output.with_name("train.jsonl"), "".join(f"{json.dumps(row)}\n" for row in rows))
    save_windows(output, models, video, features, fit_warnings(rows))


def _cost(step: Step) -> Cost:
    size, count = costs.windows(step.video.size, step.options)
    disk = count * costs.optimize(size, step.options).disk
    return Cost(disk / BYTES_PER_SECOND, PLAIN_MB, START, disk=disk)


STAGE = dataclasses.replace(
    optimize.STAGE, module=__name__, instead_of="optimize", gpu_speed=None, fits=False, cost=_cost, imports=()
)
