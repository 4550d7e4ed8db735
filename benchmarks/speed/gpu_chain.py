"""Whole runs of Snakemake on the clip judo, for :mod:`gpu_parts`. Each starts with empty results."""

import json
import os
import shutil
from collections.abc import Iterator
from pathlib import Path
from typing import Any

from benchmarks.common.runs import SHARED, Run, run_workflow
from benchmarks.speed.gpu import OUT
from everypoint.base.artifacts import atomic
from everypoint.base.artifacts.runs.fit_log import RETRIES, SCORES, load_rows
from everypoint.base.host.system import processors
from everypoint.config.presets import load_preset

CLIP = SHARED / "data" / "whole" / "judo"
FIRST_JOBS = ("flow", "features", "matches")
SEEDS = [0, 1, 2]
TINY_BATCH = {"model": {"sampler": {"pairs": 2, "points": 4}}}
DINO = {"features": {"weights": "timm-dino-vits16"}}  # timm's copy of the authors' weights, which has a hash
SIZES = {"omnimotion": [256, 256], "cadex": [480, 854]}  # as in their papers
CHAIN_THRESHOLDS_PX = (48, 3)  # of the cycle check: that of OmniMotion's paper, and the default of `chain`
SNAPSHOTS = 10  # of a whole fit


def _run(name: str, config: dict[str, Any], device: str, *, tiny: bool, further: str = "") -> Run:
    work = OUT / name
    shutil.rmtree(work, ignore_errors=True)
    shutil.copytree(CLIP, work / "videos" / CLIP.name)
    shutil.copy(CLIP.with_suffix(".annotations.npz"), work / "videos")
    config = {"videos": str(work / "videos"), "device": device, "frames": {"resize": SIZES["omnimotion"]}} | config
    if tiny:
        few = TINY_BATCH | {"optimize": {"steps": 6}}
        config |= {"frames": {"resize": [128, 128], "max_frames": 3}, "overrides": config["overrides"] | {"all": few}}
    for variable in ("TORCHINDUCTOR_CACHE_DIR", "TRITON_CACHE_DIR"):  # empty, as in a user's first run
        os.environ[variable] = str(work / "compiled")
    return run_workflow(work, config, processors(), further)


def _job_seconds(results: Path, rule: str) -> float:
    """The wall time of a rule's jobs, each with the start of its process."""
    records = (results / CLIP.name / "logs").glob(f"{rule}.*.jsonl")
    return sum(json.loads(record.read_text("utf-8").splitlines()[-1])["s"] for record in records)


def _first_jobs(results: Path) -> tuple[str, str]:
    seconds = [_job_seconds(results, rule) for rule in FIRST_JOBS]
    each = " + ".join(f"{value:.1f}" for value in seconds)
    return "`flow`, `features` and `matches` for judo", f"{each} = {sum(seconds):.1f} s"


def _scores(results: Path, method: str) -> dict[str, float]:
    return atomic.read_json(results / CLIP.name / "evaluate" / method / "metrics.json")["modes"]["strided"]


def before_the_fit(device: str, *, tiny: bool) -> Iterator[tuple[str, str]]:
    """The time of RAFT, DINO and the filter."""
    config = {"methods": ["omnimotion"], "overrides": {"omnimotion": DINO}}
    yield _first_jobs(_run("chain", config, device, tiny=tiny, further="--until matches").results)


def full_run(method: str, changes: dict[str, Any], device: str, *, tiny: bool) -> Iterator[tuple[str, str]]:
    """Run a paper's preset with some ``changes``. Yields its times, curves and scores, and those of chained RAFT."""
    preset = load_preset(method, {method: changes})
    steps = 6 if tiny else preset.optimize.steps
    flow = preset.flow.model_dump(mode="json")
    every = steps if tiny else max(steps // SNAPSHOTS, 1)
    chains = {f"chained-{px}": {"preset": "chain", "flow": flow, "cycle_threshold": px} for px in CHAIN_THRESHOLDS_PX}
    config = {
        "methods": [method, *chains],
        "variants": chains,
        "frames": {"resize": SIZES[method]},
        "overrides": {method: changes | {"optimize": {"steps": steps, "score_every": every}}},
        "overlay": {"enabled": True},
    }
    run = _run(f"whole-{method}", config, device, tiny=tiny)
    yield "`snakemake` from the frames of judo to the report", f"{run.seconds / 60:.1f} min"
    yield _first_jobs(run.results)
    yield f"`optimize` with {steps:,} steps", f"{_job_seconds(run.results, 'optimize') / 60:.1f} min"
    yield from _training_summary(load_rows(run.results / CLIP.name / "optimize" / method / "train.jsonl"))
    titles = [f"chained RAFT from the same flows, occluded from {px} px on" for px in CHAIN_THRESHOLDS_PX]
    for name, title in zip(config["methods"], [f"`{method}`", *titles], strict=True):
        scores = _scores(run.results, name)
        yield f"AJ, δ and OA of {title}", ", ".join(f"{100 * scores[score]:.1f}" for score in SCORES)


def _training_summary(rows: list[dict[str, Any]]) -> Iterator[tuple[str, str]]:
    """The training time, the roll-backs, and the AJ and held-out error at each snapshot, from ``train.jsonl``."""
    snapshots = [row for row in rows if row.get("snapshot")]
    yield "training time, including its log", f"{rows[-1]['seconds'] / 60:.1f} min"
    yield "roll-backs", str(rows[-1].get(RETRIES, 0))
    yield "AJ after each tenth of the steps", ", ".join(f"{100 * row['average_jaccard']:.1f}" for row in snapshots)
    errors = (f"{row['error_moving']:.2f}" if "error_moving" in row else "none" for row in snapshots)
    yield "error of held-out moving points after each tenth, px", ", ".join(errors)


def fast_presets(device: str, *, tiny: bool) -> Iterator[tuple[str, str]]:
    """The AJ of `omnimotion-raft` and `cadex-fast` with three seeds."""
    methods = ["omnimotion-raft", "cadex-fast"]
    config = {"methods": methods, "seeds": SEEDS, "overrides": {}}
    results = _run(f"fast-presets-{device}", config, device, tiny=tiny).results
    for method in methods:
        names = (f"{method}-seed{seed}" if seed else method for seed in SEEDS)
        scores = (_scores(results, name)["average_jaccard"] for name in names)
        yield f"AJ of `{method}` on judo, by seed", ", ".join(f"{100 * score:.1f}" for score in scores)
