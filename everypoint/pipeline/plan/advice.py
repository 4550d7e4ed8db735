"""What people should know about their presets before a run starts."""

import logging
from collections.abc import Callable, Iterator

from everypoint.config.depth import DepthFiles
from everypoint.config.models import Cadex
from everypoint.config.shards import USUAL_SIZE
from everypoint.config.trackers import ModelPreset
from everypoint.config.variants import idle_options
from everypoint.data.video.sizes import MAX_FRAMES, chosen_frames
from everypoint.errors import some
from everypoint.pipeline.plan.plan import Plan
from everypoint.pipeline.plan.recipes import published_notes
from everypoint.pipeline.plan.resources.needs import Needs
from everypoint.pipeline.plan.videos import UNKNOWN
from everypoint.pipeline.stages.framework.declaration import Step

Coming = Callable[[Step], bool]

LONG = 3600.0  # s of one optimisation from which people are warned
MANY_VIDEOS = 2000
logger = logging.getLogger(__name__)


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


def advice(needs: Needs, coming: Coming) -> Iterator[str]:
    """Sentences about optimisations that take hours or may fail, and about temporal windows.

    ``coming`` tells whether the job of a step will compute.
    """
    plan = needs.plan
    videos = plan.videos.all_parts()
    yield from idle_options(plan.config, plan.runs)
    yield from published_notes(plan.config, plan.videos, plan.runs)
    drawn = [video for video, entry in plan.videos.entries.items() if entry.propagate]
    if unused := [v for v in drawn if all(stage != "propagate" for stage, _ in plan.video(v).steps)]:
        yield f"nothing is propagated in {some(unused, 2)}: that needs quick or a motion model."
    for name, preset in plan.presets.items():
        if not isinstance(preset, ModelPreset):
            continue
        wanted = (step for video in videos for step in plan.video(video).wanted.get(name, ()))
        fits = [step for step in wanted if step.stage.folder == "optimize" and coming(step)]
        seconds = [on_cpu for model in fits if (on_cpu := _on_cpu(needs, model))]
        if preset.faster and max(seconds, default=0) > LONG:
            yield needs_a_gpu(name, preset, sum(seconds) / 3600, len(seconds))
        if fits and (sentence := unproven(name, preset)):
            yield sentence
        if long := {fit.video.name: count for fit in fits if (count := fit.video.count_windows(preset))}:
            jobs = sum(long.values())
            yield (
                f"{name} fits {some(list(long), 2)} in overlapping windows of up to {preset.window_frames} frames "
                f"({jobs} jobs), so its cost grows linearly with the frames."
            )


def _on_cpu(needs: Needs, model: Step) -> float:
    """Seconds that a model takes if it is fitted without a GPU; else 0."""
    jobs = model.arguments["windows"].step.jobs() if "windows" in model.arguments else [model]
    return 0.0 if needs.on_gpu(jobs[0]) else sum(map(needs.seconds, jobs))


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
            f"{USUAL_SIZE} or set shards.size: one job then tracks many clips into Parquet files (docs/datasets.md)."
        )


def recommend_shards(plan: Plan) -> None:
    """Log that sentence."""
    for sentence in too_many_videos(plan):
        logger.warning("%s", sentence)


def advise(needs: Needs, coming: Coming) -> None:
    """Log the :func:`advice` of a run that starts."""
    plan = needs.plan
    for sentence in (*advice(needs, coming), *refusals(plan)):
        logger.warning("%s", sentence)
