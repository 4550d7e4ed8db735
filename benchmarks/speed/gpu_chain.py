"""Whole runs of Snakemake on the clip judo at 256x256, for :mod:`gpu_parts`. Each starts with empty results."""

import json
import os
import shutil
from collections.abc import Iterator
from pathlib import Path
from typing import Any

from benchmarks.common.runs import SHARED, Run, run_workflow
from benchmarks.speed.gpu import OUT
from everypoint.base.artifacts import atomic
from everypoint.base.host.system import processors
from everypoint.config.presets import load_preset

CLIP = SHARED / "data" / "whole" / "judo"
FIRST_JOBS = ("flow", "features", "matches")
SEEDS = [0, 1, 2]
TINY_BATCH = {"model": {"sampler": {"pairs": 2, "points": 4}}}
DINO = {"features": {"weights": "timm-dino-vits16"}}  # timm's copy of the authors' weights, which has a hash


def _run(name: str, config: dict[str, Any], device: str, *, tiny: bool, further: str = "") -> Run:
    work = OUT / name
    shutil.rmtree(work, ignore_errors=True)
    shutil.copytree(CLIP, work / "videos" / CLIP.name)
    shutil.copy(CLIP.with_suffix(".annotations.npz"), work / "videos")
    config = config | {"videos": str(work / "videos"), "device": device, "frames": {"resize": [256, 256]}}
    if tiny:
        few = TINY_BATCH | {"optimize": {"steps": 6}}
        config |= {"frames": {"resize": [128, 128], "max_frames": 3}, "overrides": config["overrides"] | {"all": few}}
    os.environ["TORCHINDUCTOR_CACHE_DIR"] = str(work / "compiled")  # as in a user's first run
    return run_workflow(work, config, processors(), further)


def _job_seconds(results: Path, rule: str) -> float:
    """The wall time of a rule's jobs, each with the start of its process."""
    records = (results / CLIP.name / "logs").glob(f"{rule}.*.jsonl")
    return sum(json.loads(record.read_text("utf-8").splitlines()[-1])["s"] for record in records)


def _first_jobs(results: Path) -> tuple[str, str]:
    seconds = [_job_seconds(results, rule) for rule in FIRST_JOBS]
    each = " + ".join(f"{value:.1f}" for value in seconds)
    return "`flow`, `features` and `matches` for the 1,122 pairs of judo", f"{each} = {sum(seconds):.1f} s"


def _scores(results: Path, method: str) -> dict[str, float]:
    return atomic.read_json(results / CLIP.name / "evaluate" / method / "metrics.json")["modes"]["strided"]


def before_the_fit(device: str, *, tiny: bool) -> Iterator[tuple[str, str]]:
    """The time of RAFT, DINO and the filter."""
    config = {"methods": ["omnimotion"], "overrides": {"omnimotion": DINO}}
    yield _first_jobs(_run("chain", config, device, tiny=tiny, further="--until matches").results)


def whole(device: str, steps: int, *, tiny: bool) -> Iterator[tuple[str, str]]:
    """The time and the scores of `omnimotion`, beside those of chaining its flows."""
    chained = {"preset": "chain", "flow": load_preset("omnimotion").flow.model_dump(mode="json")}
    config = {
        "methods": ["omnimotion", "raft-chained"],
        "variants": {"raft-chained": chained},
        "overrides": {"omnimotion": DINO | {"optimize": {"steps": 6 if tiny else steps, "score_every": steps // 10}}},
        "overlay": {"enabled": True},
    }
    run = _run("whole-chain", config, device, tiny=tiny)
    yield "`snakemake` from the frames of judo to the report", f"{run.seconds / 60:.1f} min"
    yield _first_jobs(run.results)
    yield f"`optimize` with {steps:,} steps", f"{_job_seconds(run.results, 'optimize') / 60:.1f} min"
    for method, title in (("omnimotion", "`omnimotion`"), ("raft-chained", "chained RAFT from the same flows")):
        scores = _scores(run.results, method)
        figures = (scores[name] for name in ("average_jaccard", "average_pts_within_thresh", "occlusion_accuracy"))
        yield f"AJ, δ and OA of {title}", ", ".join(f"{100 * figure:.1f}" for figure in figures)


def fast_presets(device: str, *, tiny: bool) -> Iterator[tuple[str, str]]:
    """The AJ of `omnimotion-raft` and `cadex-fast` with three seeds."""
    methods = ["omnimotion-raft", "cadex-fast"]
    config = {"methods": methods, "seeds": SEEDS, "overrides": {}}
    results = _run(f"fast-presets-{device}", config, device, tiny=tiny).results
    for method in methods:
        names = (f"{method}-seed{seed}" if seed else method for seed in SEEDS)
        scores = (_scores(results, name)["average_jaccard"] for name in names)
        yield f"AJ of `{method}` on judo, by seed", ", ".join(f"{100 * score:.1f}" for score in scores)
