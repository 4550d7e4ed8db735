"""What people should know about their presets before a run starts."""

from __future__ import annotations

import logging
import os
from collections.abc import Container, Iterator
from pathlib import Path

from everypoint.applications.report.collect import shard_logs
from everypoint.base.artifacts.runs.result import Result, record_path
from everypoint.config.depth import DepthFiles
from everypoint.config.models import Cadex
from everypoint.config.shards import USUAL_SIZE
from everypoint.config.trackers import ModelPreset
from everypoint.config.variants import idle_options
from everypoint.data.video.sizes import MAX_FRAMES, chosen_frames
from everypoint.errors import some
from everypoint.pipeline.plan.plan import Plan
from everypoint.pipeline.plan.resources.needs import Needs
from everypoint.pipeline.plan.videos import UNKNOWN

LONG = 3600.0  # s of one optimisation from which people are warned
MANY_VIDEOS = 2000
logger = logging.getLogger(__name__)


class _Missing:
    """Contains the paths that do not exist."""

    def __contains__(self, path: object) -> bool:
        return not os.path.exists(str(path))


MISSING = _Missing()


def needs_a_gpu(name: str, preset: ModelPreset, hours: float, videos: int = 1) -> str:
    """The sentence for a preset that takes so many hours of one core."""
    time = f"{hours:.{0 if hours >= 10 else 1}f} hours" + (f" for {videos} videos" if videos > 1 else "")
    return f"{name} needs a GPU: on a CPU its optimisation takes about {time}. {preset.faster} takes minutes per clip."


def unproven(name: str, preset: ModelPreset) -> str:
    """The warning for CaDeX++ on pairwise matches; empty for other presets."""
    model = preset.model
    if not isinstance(model, Cadex) or preset.long_tracks:
        return ""
    text = f"{name} learns from pairwise matches, as published. On the one clip measured, cadex-fast is more accurate."
    if isinstance(preset.depth, DepthFiles) and not (model.median_depth or model.prior_scale):
        text += (
            " Its depth losses are weighted for an eighth of the depth in metres. With metres they can outweigh the"
            " flow loss, so that it misses what moves: set model.prior_scale to 0.125."
        )
    return text


def advice(needs: Needs, coming: Container[str] = MISSING) -> Iterator[str]:
    """Sentences about optimisations that take hours or may fail, and about temporal windows.

    ``coming`` are the results that will be computed.
    """
    plan = needs.plan
    videos = plan.videos.all_parts()
    yield from idle_options(plan.config, plan.runs)
    drawn = [video for video, entry in plan.videos.entries.items() if entry.propagate]
    if unused := [v for v in drawn if all(of.stage != "propagate" for of in plan.made(v))]:
        yield f"nothing is propagated in {some(unused, 2)}: that needs quick or a motion model."
    for name, preset in plan.presets.items():
        if not isinstance(preset, ModelPreset):
            continue
        models = [plan.videos.path(video, "optimize", name, file="model.pt") for video in videos]
        fits = [model for model in models if model in coming]
        seconds = [on_cpu for model in fits if (on_cpu := _on_cpu(needs, model))]
        if preset.faster and max(seconds, default=0) > LONG:
            yield needs_a_gpu(name, preset, sum(seconds) / 3600, len(seconds))
        if fits and (sentence := unproven(name, preset)):
            yield sentence
        if long := [model.video for model in fits if plan.window_jobs(model.video, name)]:
            jobs = sum(plan.window_jobs(video, name) for video in long)
            yield (
                f"{name} fits {some(long, 2)} in overlapping windows of up to {preset.window_frames} frames ({jobs} "
                "jobs), so its cost grows linearly with the frames."
            )


def _on_cpu(needs: Needs, model: Result) -> float:
    """Seconds that a model takes if it is fitted without a GPU; else 0."""
    jobs = [of for of in needs.plan.inputs(model) if of.stage == "window"] or [model]
    return 0.0 if needs.on_gpu(jobs[0].stage, model) else sum(needs.seconds(of.stage, of) for of in jobs)


def refusals(plan: Plan) -> Iterator[str]:
    """Sentences about the videos that jobs will refuse, as far as their headers tell; one per reason."""
    videos = plan.videos
    sizes = {name: size for name in videos.entries if (size := videos.source_size(name)) is not UNKNOWN}
    used = {name: len(chosen_frames(size.frames, videos.frames_of(name))) for name, size in sizes.items()}
    if few := [name for name, count in used.items() if count < 2]:
        yield f"Fewer than 2 frames of {some(few, 2)} are in use. Check --start, --stride and --max-frames."
    if many := [name for name, count in used.items() if count > MAX_FRAMES]:
        yield f"More than {MAX_FRAMES} frames of {some(many, 2)} are in use. Add --max-frames {MAX_FRAMES} or --stride."


def too_many_videos(plan: Plan) -> Iterator[str]:
    """The sentence that recommends shards, if a run has very many videos."""
    if (count := len(plan.videos.entries)) >= MANY_VIDEOS:
        yield (
            f"{count:,} videos take long to plan, and each leaves about 30 files. For so many, add --shard-size "
            f"{USUAL_SIZE} or set shards.size: one job then tracks many clips into Parquet files (docs/scale.md)."
        )


def recommend_shards(plan: Plan) -> None:
    """Log that sentence."""
    for sentence in too_many_videos(plan):
        logger.warning("%s", sentence)


def advise(needs: Needs, coming: Container[str]) -> None:
    """Log the :func:`advice` of a run that starts."""
    plan = needs.plan
    for sentence in (*advice(needs, coming), *refusals(plan)):
        logger.warning("%s", sentence)
    for name, about in plan.report_presets().items():
        for video in plan.videos.all_parts():
            if plan.videos.path(video, "optimize", name, file="model.pt") in coming:
                _forget_failures(Path(plan.videos.path(video, "logs")), about["logs"])


def _forget_failures(logs: Path, jobs: list[str]) -> None:
    """Remove old failures of a model that is fitted now. With or without windows, other jobs may make it this time."""
    for job in shard_logs(logs, jobs):
        record_path(logs / f"{job}.log").unlink(missing_ok=True)
