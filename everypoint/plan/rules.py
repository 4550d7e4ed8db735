"""The inputs and parameters of each rule: which file is made from which, with which options."""

from __future__ import annotations

import dataclasses
import functools
import os
from collections.abc import Mapping
from dataclasses import dataclass, field
from pathlib import Path
from types import SimpleNamespace
from typing import Any, cast

from everypoint.artifacts.folder import fingerprint_of
from everypoint.artifacts.result import Result
from everypoint.config.base import Method
from everypoint.config.depth import DepthFiles
from everypoint.config.trackers import ModelPreset, Preset
from everypoint.config.user import Config
from everypoint.config.variants import Run
from everypoint.jobs import costs
from everypoint.jobs.costs import reads_windows
from everypoint.plan.legacy import has_former_model, whole_frames
from everypoint.plan.preset_jobs import Job, jobs_of, window_options
from everypoint.plan.videos import Videos
from everypoint.points.formats.deeplabcut import surroundings
from everypoint.points.units import names_a_length
from everypoint.video.discover import Entry
from everypoint.video.user_files import user_paths

OF_PRESETS = ("flow", "depth", "sparse", "matches", "long_tracks", "optimize", "features", "tracks")


@dataclass(frozen=True)
class Rules:
    """The rules of one configuration over the videos that were found.

    Methods that take ``wildcards`` are input and parameter functions of rules; they return paths or plain values.
    The stages from flow to tracks get theirs from :func:`everypoint.plan.preset_jobs.jobs_of`.
    """

    config: Config
    videos: Videos
    runs: Mapping[str, Run]  # by the wildcard preset
    former: Mapping[str, Preset] = field(default_factory=dict)  # recipes that finished models keep, by preset
    _kept: dict[tuple[str, str], bool] = field(default_factory=dict, init=False, compare=False)
    _windows: dict[tuple[str, str], int] = field(default_factory=dict, init=False, compare=False)

    @functools.cached_property
    def presets(self) -> dict[str, Preset]:
        """The options of each run."""
        return {name: run.preset for name, run in self.runs.items()}

    def runs_of(self, video: str) -> list[str]:
        """The runs that track a video or shot."""
        methods = self.videos.methods_of(video)
        return [name for name, run in self.runs.items() if methods is None or run.method in methods]

    def preset(self, video: str, name: str) -> Preset:
        """The options of a preset for one video."""
        return self.former[name] if self.keeps_former(video, name) else self.presets[name]

    def keeps_former(self, video: str, name: str) -> bool:
        """Whether a video's model was fitted with the former recipe of a preset. Within one plan it stays the same."""
        if (video, name) not in self._kept:
            self._kept[video, name] = name in self.former and has_former_model(self.model_folder(video, name))
        return self._kept[video, name]

    def is_long(self, video: str, name: str) -> bool:
        """Whether a video is so long that a preset fits it in temporal windows."""
        preset = self.preset(video, name)
        return isinstance(preset, ModelPreset) and preset.in_windows(self.videos.size(video).frames)

    def window_jobs(self, video: str, name: str) -> int:
        """How many jobs fit the temporal windows of a video; 0 without windows. Within one plan it stays the same.

        A finished model of a long video stays whole, unless the user has chosen other windows than the default ones.
        """
        if (video, name) not in self._windows:
            preset, count = cast(ModelPreset, self.preset(video, name)), 0
            if self.is_long(video, name):
                chosen = preset.long_tracks or (preset.windows.frames, preset.windows.above) != (None, None)
                if chosen or whole_frames(self.model_folder(video, name)) <= preset.window_frames:
                    count = costs.windows(self.videos.size(video), preset)[1]
            self._windows[video, name] = count
        return self._windows[video, name]

    def model_folder(self, video: str, name: str) -> Path:
        """Where the model of a video and preset is."""
        return Path(self.videos.path(video, "optimize", name))

    @property
    def results(self) -> str:
        """The folder of results."""
        return self.videos.results

    def frames(self, video: str) -> dict[str, str]:
        """The input that nearly all rules have."""
        return {
            "frames": self.videos.path(video, "frames", file="frames.npy"),
            "meta": self.videos.path(video, "frames", file="video.json"),
        }

    def windows(self, video: str) -> dict[str, str]:
        """The frames for stages that can read a long video from its source: of such a video, only its description."""
        return {"meta": self.frames(video)["meta"]} if self.videos.is_streamed(video) else self.frames(video)

    def objects(self, video: str) -> dict[str, Result]:
        """The input with the objects of a video; empty if none are marked beside it."""
        entry, listing = self.videos.entry(video), self.videos.path(video, "objects", file="objects.json")
        return {"objects": listing} if entry.objects or entry.drawn_objects else {}

    def geometry(self, video: str) -> dict[str, Result]:
        """The input with the cameras of a video; empty unless they are asked for."""
        cameras = self.videos.path(video, "geometry", file="geometry.npz")
        return {"geometry": cameras} if self.config.geometry.enabled else {}

    def fitted_objects(self, wildcards: Any) -> dict[str, Result]:
        """The same for a fit that can use them. They are no part of its origin, so new marks fit no model again."""
        return self.objects(wildcards.video) if self.job("optimize", wildcards).of.long_tracks else {}

    def stores_frames(self, video: str) -> bool:
        """Whether the run writes ``frames.npy`` of a video."""
        streams = (reads_windows(self.presets[name]) or self.window_jobs(video, name) for name in self.runs_of(video))
        return not self.videos.is_streamed(video) or not all(streams)

    def inputs(self, result: Result) -> list[Result]:
        """What the job of a result reads besides the frames, which every run makes."""
        if result.stage == "overlay":
            return [self.videos.path(result.video, "tracks", result.preset, file="tracks.npz")]
        if result.stage == "propagate":
            return self.inputs(self.videos.path(result.video, "tracks", result.preset))[:-1]  # without the queries
        found = (
            [*self.inputs_of(result.stage, result).values()] if result.stage in OF_PRESETS and not result.shard else []
        )
        found += [self.videos.path(result.video, "queries", file="queries.npz")] if result.stage == "tracks" else []
        return [path for value in found for path in ([cast(Result, value)] if isinstance(value, str) else value)]

    # ---------------------------------------------------------------------------------- rules: frames, queries

    def entry(self, wildcards: Any) -> Entry:
        """Where the source and the files beside it are.

        Snakemake records plain values only. So a result does not depend on this, but on :meth:`source`: it stays when
        the source is moved or its path is written in another way.
        """
        return dataclasses.replace(self.videos.entry(wildcards.video), name=wildcards.video)

    def original(self, wildcards: Any) -> Entry | None:
        """The source for trackers, which look at the original frames unless an exact size is set."""
        return None if self.videos.frames_of(wildcards.video).resize else self.entry(wildcards)

    def source(self, wildcards: Any) -> list[str]:
        """The name of the source and a digest of its content."""
        return self.videos.identity(wildcards.video)

    def shots_file(self, wildcards: Any) -> dict[str, str]:
        """Inputs of rule frames: for a shot, where the video is cut."""
        video, shot = self.videos.parent(wildcards.video)
        return {"shots": self.videos.path(video, "shots", file="shots.json")} if shot else {}

    def shot(self, wildcards: Any) -> int:
        """Which shot of its video this is, from 1; 0 for a whole video."""
        return self.videos.parent(wildcards.video)[1]

    def frames_options(self, wildcards: Any) -> dict[str, Any]:
        """Parameters of rules shots and frames, without keys that others override."""
        options = self.videos.frames_of(wildcards.video)
        unread = {"max_side"} if options.resize is not None else set()
        unread |= {"cut_threshold"} if options.on_cut == "ignore" else set()
        return options.model_dump(mode="json", exclude=unread)

    def queries_inputs(self, wildcards: Any) -> dict[str, str]:
        """Inputs of rule queries, which reads the description in the folder of ``frames``."""
        inputs, entry = self.windows(video := wildcards.video), self.videos.entry(video)
        chosen = entry.queries or entry.mask or self.videos.is_annotated(video)
        objects = {} if chosen or self.videos.queries_of(video).mask == "ignore" else self.objects(video)
        return ({"frames": inputs["meta"]} if len(inputs) == 1 else inputs) | objects

    def objects_content(self, wildcards: Any) -> str:
        """A digest of the marks and drawn masks of objects beside a video."""
        entry = self.videos.entry(wildcards.video)
        return self.videos.content(*filter(None, (entry.objects, entry.drawn_objects)))

    def lens(self, wildcards: Any) -> dict[str, Any] | None:
        """The lens of the configuration. That of the file beside the video replaces it in the job."""
        return self.measure_options(wildcards)["lens"]

    def geometry_content(self, wildcards: Any) -> str:
        """A digest of the user's files that the geometry of a video depends on: its measures and its depth."""
        (name, entry), depth = self._source(wildcards), self.config.geometry.depth
        paths = [entry.measure] if entry.measure else []
        if isinstance(depth, DepthFiles):
            paths += user_paths(depth.folder or "", name, entry, depth=True)
        return self.videos.content(*paths) if paths else ""

    def sampling_options(self, wildcards: Any) -> dict[str, Any]:
        """Which queries the ground truth gives, if there is one; parameters of rules queries and evaluate."""
        return self.config.evaluate.depends() if self.videos.is_annotated(wildcards.video) else {}

    def query_options(self, wildcards: Any) -> dict[str, Any]:
        return self.videos.queries_of(wildcards.video).depends()

    def beside(self, wildcards: Any) -> str:
        """A digest of the annotations, queries and mask beside a video, a parameter of rule queries."""
        entry = self.videos.entry(wildcards.video)
        mask = entry.mask if self.videos.queries_of(wildcards.video).mask != "ignore" else None
        scale = entry.measure if entry.measure and entry.queries and names_a_length(entry.queries) else None
        content = self.videos.content(*filter(None, (entry.annotations, entry.queries, mask, scale)))
        project = entry.queries and surroundings(entry.queries, entry.path.absolute())
        return f"{content} {fingerprint_of(repr(project))[:16]}" if project else content

    # ---------------------------------------------------------------------------------- rules: flow to tracks

    @functools.cached_property
    def jobs(self) -> dict[str, dict[str, Job]]:
        """The jobs of all presets and of their former recipes, by stage and key.

        Of several flows that differ in ``Runtime`` options only, the one with the largest batch counts.
        """
        jobs = [job for recipe in (*self.former.items(), *self.presets.items()) for job in jobs_of(*recipe)]
        jobs.sort(key=lambda job: getattr(job.of, "batch", 0) if job.stage == "flow" else 0)
        return {stage: {job.key: job for job in jobs if job.stage == stage} for stage in OF_PRESETS}

    @functools.cached_property
    def methods(self) -> dict[str, dict[str, Method]]:
        """The methods of the stages flow, features and depth, by key."""
        return {
            stage: {key: job.of for key, job in self.jobs[stage].items()} for stage in ("flow", "features", "depth")
        }

    def job(self, stage: str, wildcards: Any) -> Job:
        """The job of a stage that has these wildcards."""
        if stage not in ("optimize", "tracks"):
            return self.jobs[stage][wildcards.key]
        if self.keeps_former(wildcards.video, name := wildcards.preset):
            return next(job for job in jobs_of(name, self.former[name]) if job.stage == stage)
        return self.jobs[stage][name]

    def of(self, stage: str) -> SimpleNamespace:
        """A rule's functions for its varying ``inputs``, its ``options``, the user's ``file`` and its ``content``."""

        def content(wildcards: Any) -> str:
            paths = self.job(stage, wildcards).user_paths(*self._source(wildcards))
            return self.videos.content(*paths) if paths else ""

        def options(wildcards: Any) -> dict[str, Any]:
            job = self.job(stage, wildcards)
            return window_options(job) if stage == "optimize" and self._joins(wildcards) else job.options

        return SimpleNamespace(
            inputs=lambda wildcards: self.inputs_of(stage, wildcards),
            options=options,
            file=lambda wildcards: self.job(stage, wildcards).user_file(*self._source(wildcards)),
            content=content,
        )

    def video_seed(self, wildcards: Any) -> int:
        """The seed of the stages that runs share."""
        return self.config.seed_of(wildcards.video, self.videos.parent(wildcards.video)[0])

    def run_seed(self, wildcards: Any) -> int:
        """The seed of a fit."""
        seed = self.runs[wildcards.preset].seed
        return self.video_seed(wildcards) if seed is None else seed

    def start_model(self, wildcards: Any) -> dict[str, Result]:
        """The input with the finished model that a fit trains further; empty if it starts from scratch."""
        start = self.runs[wildcards.preset].start
        return {"start": self.videos.path(wildcards.video, "optimize", start, file="model.pt")} if start else {}

    def _joins(self, wildcards: Any) -> int:
        return self.window_jobs(wildcards.video, wildcards.preset)

    def window_job(self, wildcards: Any) -> Job:
        """What rule window runs on its frames. Snakemake does not record it, but the options of rule optimize."""
        return self.job("optimize", wildcards)

    def _source(self, wildcards: Any) -> tuple[str, Entry]:
        entry = self.videos.entry(wildcards.video)
        return entry.name, entry

    def inputs_of(self, stage: str, wildcards: Any) -> dict[str, Any]:
        """The inputs of a job that depend on its preset or on the length of its video."""
        video, job = wildcards.video, self.job(stage, wildcards)
        if stage == "optimize" and (count := self._joins(wildcards)):
            windows = [self.videos.path(video, "window", job.key, f"{n}of{count}") for n in range(1, count + 1)]
            return {"windows": windows, "meta": self.frames(video)["meta"]}
        inputs = {name: self._results(video, given) for name, given in job.inputs.items()}
        if stage == "features":
            return self.feature_parts(wildcards)
        if stage == "long_tracks" and self.refusal(wildcards):  # refused at once
            return {}
        if stage == "optimize":
            return inputs | self.frames(video) | self.fitted_objects(wildcards) | self.start_model(wildcards)
        if stage != "tracks":
            return inputs
        if job.of.tracker == "imported" and os.path.exists(model := self.imported(video)):  # else its job explains
            inputs["model"] = model
        return (self.windows(video) if reads_windows(job.of) or self._joins(wildcards) else self.frames(video)) | inputs

    def _results(self, video: str, job: Job | list[Job]) -> Any:
        """The path of a job's result, or the paths of several jobs or shards."""
        if isinstance(job, list):
            return [self._results(video, one) for one in job]
        if job.stage != "flow":
            return self.videos.path(video, job.stage, job.key, file=job.result)
        count = self.shards("flow", video, job.key)
        return [self.videos.path(video, "flow", job.key, f"{shard}of{count}") for shard in range(1, count + 1)]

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
        wanted = costs.pieces(method.cost(size).seconds / costs.GPU_SPEED[stage], self.config.jobs.minutes)
        return min(wanted, costs.power_of_two(size.frames // 2))

    def refusal(self, wildcards: Any) -> str:
        """Why a video gets no long tracks; empty if it gets some."""
        return self.job("long_tracks", wildcards).of.refusal(self.videos.size(wildcards.video).frames)

    def refused(self, video: str, name: str) -> str:
        """Why a preset refuses a video; empty if it does not."""
        preset = self.preset(video, name)
        return preset.refusal(self.videos.size(video).frames) if isinstance(preset, ModelPreset) else ""

    def imported(self, video: str) -> Result:
        """The model that ``everypoint import`` writes. No rule makes it."""
        return self.videos.path(video, "imported", file="model.pt")

    # ----------------------------------------------------------------------------------------- rules: results

    def overlay_options(self, wildcards: Any) -> dict[str, Any]:
        return self.config.overlay.model_dump(mode="json", exclude={"enabled"})

    def measure_options(self, wildcards: Any) -> dict[str, Any]:
        return self.videos.measure_of(wildcards.video).depends()

    def measure_content(self, wildcards: Any) -> str:
        """A digest of the ``NAME.measure.yaml`` beside a video."""
        file = self.videos.entry(wildcards.video).measure
        return self.videos.content(file) if file else ""

    def propagate_content(self, wildcards: Any) -> str:
        """A digest of the mask or paint beside a video."""
        return self.videos.content(cast(Path, self.videos.entry(wildcards.video).propagate))

    def paint_options(self) -> dict[str, Any]:
        """A parameter of rule propagate. It has the options of SAM 2 only where that may carry masks."""
        options = self.config.paint.depends()
        del options["methods"]
        return options | ({"objects": self.config.objects.depends()} if self.config.paint.segments else {})
