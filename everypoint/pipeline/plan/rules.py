"""Turns the declarations of the stages into the inputs and parameters of their rules."""

from __future__ import annotations

import dataclasses
import functools
import os
from collections.abc import Callable, Iterator, Mapping
from dataclasses import dataclass, field
from pathlib import Path
from typing import Any, NamedTuple, cast

import numpy as np

from everypoint.base.artifacts.runs.key import KEY_FILE, Key, load_key
from everypoint.base.artifacts.runs.result import Result
from everypoint.base.artifacts.runs.store import Store
from everypoint.config.base import Method
from everypoint.config.cost import Size
from everypoint.config.trackers import ModelPreset, Preset
from everypoint.config.user import Config
from everypoint.config.variants import Run
from everypoint.pipeline.jobs import costs
from everypoint.pipeline.plan.preset_jobs import recipe_of
from everypoint.pipeline.plan.videos import Videos
from everypoint.pipeline.stages.framework.declaration import Frames, Input, Role, Step, stage_named
from everypoint.pipeline.stages.framework.expected_files import ExpectedFiles
from everypoint.pipeline.stages.framework.job import Job, Recipe
from everypoint.pipeline.stages.framework.keyed import KeyedResult
from everypoint.pipeline.stages.framework.keys import Keys, has_optional_weights, weight_file, weights_of
from everypoint.pipeline.stages.framework.registry import all_stages, wanted_steps
from everypoint.pipeline.stages.framework.video import Video, source_files


class PlannedVideo(Video):
    """A video or shot of a run. Its sizes come from headers, and digests stay the same within one plan."""

    def __init__(self, rules: Rules, name: str) -> None:
        videos, (parent, shot) = rules.videos, rules.videos.parent(name)
        own = {"frames": videos.frames_of(name), "queries": videos.queries_of(name), "measure": videos.measure_of(name)}
        config = rules.config.model_copy(update=own | {"seed": rules.config.seed_of(name, parent)})
        super().__init__(config, name, dataclasses.replace(videos.entry(name), name=name), shot)
        self._rules, self._videos = rules, videos

    @property
    def size(self) -> Size:
        return self._videos.size(self.name)

    @property
    def source_size(self) -> Size:
        return self._videos.source_size(self.name)

    @property
    def points(self) -> int:
        from everypoint.pipeline.plan.resources.points import count_points  # imports OpenCV

        return count_points(self._videos, self.name)

    @functools.cached_property
    def may_have_enough_labels(self) -> bool:
        if self.entry is None or self.entry.queries is None:
            return False
        from everypoint.pipeline.plan.resources.points import may_have_enough_labels

        return may_have_enough_labels(self.entry.queries)

    def query_rounds(self) -> list[np.ndarray]:
        from everypoint.pipeline.plan.resources.points import query_rounds

        return query_rounds(self._videos, self.name)

    def content(self, *paths: Path) -> str:
        return self._videos.content(*paths)

    def source_content(self) -> str:
        return self._videos.source_content(self.name)

    @property
    def imported_model(self) -> Path:
        return Path(self._rules.imported(self.name))

    def window_jobs(self, recipe: Recipe) -> int:
        return self._rules.window_jobs(self.name, recipe.name)


class Output(NamedTuple):
    """What one job writes. ``folder`` also has its wildcards."""

    step: Step
    folder: Result

    @property
    def paths(self) -> list[str]:
        """The outputs of its rule."""
        return [f"{self.folder}/{name}" for name in self.step.stage.outputs.values()] or [self.folder]

    @property
    def key_file(self) -> str:
        """Where its key is recorded. The stage extract shares its folder with scan."""
        return f"{self.folder}/{'.extract' if self.step.stage.name == 'extract' else ''}{KEY_FILE}"

    @property
    def is_stored(self) -> bool:
        """Whether the store keeps it. Of features, it keeps only the joined ones."""
        return bool(self.step.stage.stored) and not (self.folder.shard and self.step.stage.outputs)


@dataclass(eq=False)
class Rules:
    """The rules of one configuration over the videos that were found.

    Methods that take ``wildcards`` are input and parameter functions of rules; they return paths or plain values.
    ``finds_weights`` tells whether jobs will have the optional weights; None: if these are in the cache.
    """

    config: Config
    videos: Videos
    runs: Mapping[str, Run]  # by the wildcard preset
    finds_weights: Callable[[], bool] | None = None
    _planned: dict[str, Video] = field(default_factory=dict, init=False, compare=False)
    _windows: dict[tuple[str, str], int] = field(default_factory=dict, init=False, compare=False)

    @functools.cached_property
    def presets(self) -> dict[str, Preset]:
        """The options of each run."""
        return {name: run.preset for name, run in self.runs.items()}

    def runs_of(self, video: str) -> list[str]:
        """The runs that track a video or shot."""
        methods = self.videos.methods_of(video)
        return [name for name, run in self.runs.items() if methods is None or run.method in methods]

    def window_jobs(self, video: str, name: str) -> int:
        """How many jobs fit the temporal windows of a video; 0 without windows. Within one plan it stays the same."""
        if (video, name) not in self._windows:
            preset, size = self.presets[name], self.videos.size(video)
            is_long = isinstance(preset, ModelPreset) and preset.in_windows(size.frames)
            self._windows[video, name] = costs.windows(size, cast(ModelPreset, preset))[1] if is_long else 0
        return self._windows[video, name]

    @property
    def results(self) -> str:
        """The folder of results."""
        return self.videos.results

    # ------------------------------------------------------------------------------------------------- steps

    @functools.cached_property
    def recipes(self) -> dict[str, Recipe]:
        """The jobs of each run."""
        return {name: recipe_of(name, self.runs) for name in self.runs}

    @functools.cached_property
    def jobs(self) -> dict[str, dict[str, Job]]:
        """The jobs of all presets, by stage and key.

        Of several flows that differ in ``Runtime`` options only, the one with the largest batch counts.
        """
        jobs = [job for recipe in self.recipes.values() for job in recipe.jobs]
        jobs.sort(key=lambda job: getattr(job.of, "batch", 0) if job.stage == "flow" else 0)
        return {stage: {job.key: job for job in jobs if job.stage == stage} for stage in all_stages()}

    @functools.cached_property
    def methods(self) -> dict[str, dict[str, Method]]:
        """The methods of the stages flow, features and depth, by key."""
        return {
            stage: {key: job.of for key, job in self.jobs[stage].items()} for stage in ("flow", "features", "depth")
        }

    def video(self, name: str) -> Video:
        """A video or shot, as the stages see it."""
        if name not in self._planned:
            self._planned[name] = PlannedVideo(self, name)
        return self._planned[name]

    def step(self, name: str, wildcards: Any) -> Step:
        """The step of a stage that has these wildcards."""
        stage, video = stage_named(name), self.video(wildcards.video)
        if stage.per == "key":
            return Step(stage, video, self.jobs[stage.whole][wildcards.key])
        return Step(stage, video, self.recipes[wildcards.preset] if stage.per == "preset" else None)

    def steps(self, video: str) -> Iterator[Step]:
        """The steps of a video or shot that a run asks for."""
        return wanted_steps(self.video(video), [self.recipes[name] for name in self.runs_of(video)])

    def job(self, stage: str, wildcards: Any) -> Job:
        """The preset's job of a stage that has these wildcards."""
        return self.step(stage, wildcards).job

    def window_job(self, wildcards: Any) -> Job:
        """What rule window runs on its frames."""
        return self.job("window", wildcards)

    def has_objects(self, video: str) -> bool:
        """Whether objects are marked beside a video."""
        return Step(stage_named("objects"), self.video(video)).is_wanted()

    def stores_frames(self, video: str) -> bool:
        """Whether the run writes ``frames.npy`` of a video."""
        return not self.videos.is_streamed(video) or any(step.frames() is Frames.ALL for step in self.steps(video))

    # -------------------------------------------------------------------------------------------------- keys

    @functools.cached_property
    def store(self) -> Store:
        """The store of the run."""
        return Store.of(self.results, self.config.store)

    @functools.cached_property
    def keys(self) -> Keys:
        """The keys of all steps."""
        in_cache = functools.partial(has_optional_weights, self.config.assets, download=False)
        has_weights = functools.cache(self.finds_weights or in_cache)

        def lacks_weights(step: Step, key: Key) -> bool:  # a result that has had them always counts
            found = load_key(self.videos.path(step.video.name, step.stage.name, step.key, file=KEY_FILE))
            is_made = found is not None and bool(found.files) and found.digest == key.digest
            return not (is_made or self.store.has(step.stage.name, key.digest) or has_weights())

        return Keys(lacks_weights)

    def output(self, stage: str, wildcards: Any) -> Output:
        """What the job of a stage writes. A path may serve as its wildcards, and then tells extract from scan."""
        video = wildcards.video
        if stage == "frames" and self.videos.is_streamed(video):
            stage = "extract" if getattr(wildcards, "inside", "").endswith(".npy") else "scan"
        step, shard = self.step(stage, wildcards), getattr(wildcards, "shard", "") or getattr(wildcards, "kind", "")
        folder = step.stage.whole if step.stage.role is Role.DECODING else stage
        return Output(step, self.videos.path(video, folder, step.key, shard))

    def key(self, output: Output) -> Key:
        """The key that a result must have."""
        return self.keys.of(output.step).of_shard(output.folder.shard)

    def keyed(self, output: Output, **more: Any) -> KeyedResult:
        """A result as its job gets it."""
        store, name = self.store if output.is_stored else None, os.path.basename(output.key_file)
        return KeyedResult.of(output.step, self.key(output), Path(output.folder), store, key_name=name, **more)

    def expected_files(self, step: Step) -> list[ExpectedFiles]:
        """The user's files that a job reads, with the content that its key covers."""
        videos, entry, is_decoding = self.videos, step.entry, step.stage.role is Role.DECODING
        paths = [*([] if is_decoding else step.files()), *filter(None, (weight_file(of) for of, _ in weights_of(step)))]
        expected = [ExpectedFiles([path], videos.content(path), videos.cache) for path in paths]
        reads_source = is_decoding or (step.stage.stored and "entry" in step.stage.arguments)
        if reads_source and not entry.is_part:  # other clips may be added to the file of a part
            files, frames = source_files(entry), step.config.frames
            content, snapshot = videos.content(*files), videos.snapshot(*files)
            has_end = bool(frames.max_frames or frames.end_time)
            expected.append(ExpectedFiles(files, content, videos.cache, snapshot, has_end))
        return expected

    # ------------------------------------------------------------------------------------------------- rules

    def arguments(self, stage: str, wildcards: Any) -> dict[str, Any]:
        """The arguments of a job's stage that are no files."""
        step = self.step(stage, wildcards)
        return {name: value(step) for name, value in step.stage.parameters.items()}

    def inputs_of(self, stage: str, wildcards: Any) -> dict[str, Any]:
        """The input files of a job, by the arguments of its stage."""
        step = self.step(stage, wildcards)
        inputs, video, frames = self._results_read(step, wildcards), wildcards.video, step.frames()
        if frames is Frames.ALL or (frames is Frames.ON_DEMAND and not self.videos.is_streamed(video)):
            inputs["frames"] = self.videos.path(video, "frames", file="frames.npy")
        meta = self.videos.path(video, "frames", file="video.json")
        if frames is not Frames.NONE and meta not in inputs.values():
            inputs["meta"] = meta
        return inputs

    def inputs_read(self, stage: str, wildcards: Any) -> list[Result]:
        """The same as a list, without the files that no job makes."""
        found = self.inputs_of(stage, wildcards).values()
        paths = [path for value in found for path in (value if isinstance(value, list) else [value])]
        return [path for path in paths if path.stage in all_stages()]

    def inputs(self, result: Result) -> list[Result]:
        """What the job of a result reads besides the frames, which every run makes."""
        return [of for of in self.inputs_read(result.stage, result) if stage_named(of.stage).role is not Role.DECODING]

    def _results_read(self, step: Step, wildcards: Any) -> dict[str, Any]:
        """The declared inputs, and the two that only the workflow has: parts of features, and an imported model."""
        inputs = {name: self._paths(given) for name, given in step.inputs().items()}
        if step.stage.name == "features" and not getattr(wildcards, "shard", ""):
            inputs |= self.feature_parts(wildcards)
        is_imported = "model" in step.stage.inputs and step.recipe.preset.reads_checkpoint
        if is_imported and os.path.exists(model := self.imported(wildcards.video)):  # else its job explains
            inputs["model"] = model
        return inputs

    def _paths(self, given: Input | list[Input]) -> Any:
        """The path of an input, or the paths of several inputs or shards."""
        if isinstance(given, list):
            return list(map(self._paths, given))
        stage, key = given.step.stage.name, given.step.key
        video = given.step.video.parent if stage == "shots" else given.step.video.name
        if given.file:
            return self.videos.path(video, stage, key, file=given.file)
        count = self.window_jobs(video, key) if stage == "window" else self.shards(stage, video, key)
        return [self.videos.path(video, stage, key, f"{shard}of{count}") for shard in range(1, count + 1)]

    def feature_parts(self, wildcards: Any) -> dict[str, list[str]]:
        """The files of rule features_part that rule features joins; empty for short videos."""
        count = self.shards("features", wildcards.video, wildcards.key)
        if count == 1:
            return {}
        places = [(wildcards.video, "features", wildcards.key, f"{n}of{count}") for n in range(1, count + 1)]
        names = {"parts": "features.npy", "descriptions": "features.json"}
        return {kind: [self.videos.path(*place, file=name) for place in places] for kind, name in names.items()}

    def shards(self, stage: str, video: str, key: str) -> int:
        """How many jobs share the flows or features of a video.

        It depends on the speed of a GPU wherever the jobs run, because other shards would compute finished work again.
        """
        size, method = self.videos.size(video), self.methods[stage][key]
        wanted = costs.pieces(method.cost(size).seconds / (stage_named(stage).gpu_speed or 1), self.config.jobs.minutes)
        return min(wanted, costs.power_of_two(size.frames // 2))

    def imported(self, video: str) -> Result:
        """The model that ``everypoint import`` writes. No rule makes it."""
        return self.videos.path(video, "imported", file="model.pt")
