"""The plan of a run: the steps of each video, and what its report shows.

Every Snakemake process makes the plan first, also that of a cluster job. So it opens no video and imports no torch.
"""

from __future__ import annotations

import dataclasses
import functools
import os
import re
from collections.abc import Callable, Iterable, Iterator, Mapping
from pathlib import Path
from typing import Any, cast

import numpy as np

from everypoint.applications.report.experiment import Experiment
from everypoint.applications.report.experiment_files import FOLDER, file_names
from everypoint.applications.report.experiment_tables import FILES
from everypoint.base.artifacts.folder import fingerprint_of
from everypoint.base.artifacts.runs.result import Result
from everypoint.base.artifacts.runs.store import Store
from everypoint.config.cost import Size
from everypoint.config.trackers import ModelPreset, Preset
from everypoint.config.user import Config
from everypoint.config.variants import Run
from everypoint.data.video.sources.discover import Entry
from everypoint.pipeline.jobs import costs
from everypoint.pipeline.plan.figures import figure_names, pictured_videos
from everypoint.pipeline.plan.places import Places
from everypoint.pipeline.plan.recipes import compare_recipes, protocol_of
from everypoint.pipeline.plan.videos import Videos
from everypoint.pipeline.stages.chain import Chain
from everypoint.pipeline.stages.framework.declaration import Step, all_stages
from everypoint.pipeline.stages.framework.keys import has_optional_weights
from everypoint.pipeline.stages.framework.video import Video

MAX_NAME_LENGTH = 40  # of the methods' names in that of an experiment's folder


class PlannedVideo(Video):
    """A video or shot of a run. Its sizes come from headers, and digests stay the same within one plan."""

    def __init__(self, plan: Plan, name: str) -> None:
        videos, (parent, shot) = plan.videos, plan.videos.parent(name)
        own = {"frames": videos.frames_of(name), "queries": videos.queries_of(name), "measure": videos.measure_of(name)}
        config = plan.config.model_copy(update=own | {"seed": plan.config.seed_of(name, parent)})
        entry = dataclasses.replace(videos.entry(name), name=name) if shot else videos.entry(name)
        super().__init__(config, name, entry, shot, cache=videos.cache)
        self._plan, self._videos, self.chain = plan, videos, Chain(self, plan.runs)

    @functools.cached_property
    def wanted(self) -> dict[str, list[Step]]:
        """By preset, the steps whose results the run shows."""
        return {name: self.chain.wanted([name]) for name in self._plan.runs_of(self.name)}

    @functools.cached_property
    def steps(self) -> dict[tuple[str, str], Step]:
        """All its steps by stage and name. Of flows that differ only in their batch, the largest chosen one counts."""
        steps = [step for wanted in self.wanted.values() for last in wanted for step in last.with_inputs()]
        steps += [self.chain.networks(step) for step in steps if step.stage.name == "long_tracks"]
        steps += [
            self.chain.frames,
            *([self.chain.cuts()] if self._videos.is_split(self.name) and not self.shot else []),
        ]
        steps.sort(key=lambda step: (getattr(step.options, "batch", 0) or 0) if step.stage.name == "flow" else 0)
        return {(step.stage.name, step.name): step for step in steps if step.video is self}

    @property
    def whole(self) -> Video:
        return self._plan.video(self.parent)

    @functools.cached_property
    def size(self) -> Size:
        return self._videos.size(self.name)

    @property
    def source_size(self) -> Size:
        return self._videos.source_size(self.name)

    @property
    def is_streamed(self) -> bool:
        return self._videos.is_streamed(self.name)

    @property
    def is_pictured(self) -> bool:
        """The first shot stands for a video that is split."""
        return self.name in self._plan.pictured or (self.shot == 1 and self.parent in self._plan.pictured)

    @property
    def points(self) -> int:
        from everypoint.pipeline.plan.resources.points import count_points  # imports OpenCV

        return count_points(self._videos, self.name, self._own_queries())

    def query_rounds(self) -> list[np.ndarray]:
        from everypoint.pipeline.plan.resources.points import query_rounds

        return query_rounds(self._videos, self.name, self._own_queries())

    def _own_queries(self) -> str | None:
        entry = cast(Entry, self.entry)
        return self.made(self.chain.queries, "queries.npz") if entry.queries or entry.is_annotated else None

    def made(self, step: Step, file: str) -> str | None:
        if not os.path.isdir(self.results):  # so no key is needed
            return None
        return path if os.path.exists(path := self._plan.places.path(step, file)) else None

    @functools.cached_property
    def may_have_enough_labels(self) -> bool:
        if self.entry is None or self.entry.queries is None:
            return False
        from everypoint.pipeline.plan.resources.points import may_have_enough_labels

        return may_have_enough_labels(self.entry.queries)

    def content(self, *paths: Path) -> str:
        return self._videos.content(*paths)

    def source_content(self) -> str:
        return self._videos.source_content(self.name)

    def pixel_content(self) -> str:
        return self._videos.pixel_content(self.name)

    @property
    def results(self) -> str:
        return f"{self._videos.results}/{self.name}"

    def count_windows(self, preset: Preset) -> int:
        is_long = isinstance(preset, ModelPreset) and preset.in_windows(self.size.frames)
        return costs.windows(self.size, cast(ModelPreset, preset))[1] if is_long else 0

    def count_parts(self, step: Step) -> int:
        """It depends on the speed of a GPU wherever jobs run, because other parts would compute finished work again."""
        wanted = costs.pieces(step.cost().seconds / (step.stage.gpu_speed or 1), self.config.jobs.minutes)
        return min(wanted, costs.power_of_two(self.size.frames // 2))


class Plan:
    """One configuration over the videos that were found. ``runs`` are its presets, with one seed each, by name."""

    def __init__(self, config: Config, videos: Videos, runs: Mapping[str, Run]) -> None:
        self.config, self.videos, self.runs = config, videos, runs
        self.presets: dict[str, Preset] = {name: run.preset for name, run in runs.items()}
        self.results, self.store = videos.results, Store.of(videos.results, config.store)
        # Tells whether jobs will have the optional weights. A driver, which may download them, replaces it.
        self.finds_weights: Callable[[], bool] = functools.partial(has_optional_weights, config.assets, download=False)
        self.places = Places(self.results, self.store, lambda: self.finds_weights(), videos.cache)
        self.video = functools.cache(functools.partial(PlannedVideo, self))
        videos.listing_of = lambda name: self.video(name).made(self.video(name).chain.cuts(), "shots.json")

    def runs_of(self, video: str) -> list[str]:
        """The runs that track a video or shot."""
        methods = self.videos.methods_of(video)
        return [name for name, run in self.runs.items() if methods is None or run.method in methods]

    def step(self, video: str, stage: str, name: str | None = None) -> Step:
        """The step of a stage that has this name, or else its first one."""
        steps = self.video(video).steps
        return steps[stage, name] if name is not None else next(step for of, step in steps.items() if of[0] == stage)

    @functools.cached_property
    def pictured(self) -> list[str]:
        """The videos that the figures of an experiment show."""
        return pictured_videos(self.videos)

    def has_objects(self, video: str) -> bool:
        """Whether objects are marked beside a video."""
        return self.video(video).chain.objects is not None

    def imported(self, video: str) -> str:
        """The model that ``everypoint import`` writes. No rule makes it."""
        return str(self.video(video).imported_model)

    @functools.cached_property
    def examples(self) -> dict[str, list[Step]]:
        """By preset, the steps of a short video that has every kind of file beside it. They tell what jobs may load."""
        entry = Entry("", "video", any_file := Path("any"), "", any_file, any_file, None, None, any_file, any_file)
        chain = Chain(Video(self.config, "", entry), self.runs)
        steps = {name: (step for last in chain.wanted([name]) for step in last.with_inputs()) for name in self.runs}
        return {name: list({(step.stage.name, step.name): step for step in of}.values()) for name, of in steps.items()}

    # ------------------------------------------------------------------------------------------------ the report

    def shown(self, video: str, name: str) -> list[Step]:
        """The jobs of a video and preset whose results the report shows, with the filter's statistics."""
        wanted = self.video(video).wanted[name]
        fit = next((step for step in wanted if step.stage.name == "optimize"), None)
        data = fit and fit.arguments.get("long_tracks", fit.arguments.get("matches"))
        checked = data and (data if data.step.stage.name == "matches" else data.step.arguments.get("masks"))
        return [job for step in (*wanted, *([checked.step] if checked else [])) for job in step.jobs()]

    def made(self, video: str) -> list[Result]:
        """Every file of one video or shot that the report shows."""
        steps = {step.identity: step for name in self.runs_of(video) for step in self.shown(video, name)}
        return [file for step in steps.values() if step.video.name == video for file in self._shown_files(step)]

    def _shown_files(self, step: Step) -> Iterator[Result]:
        stage, folder = step.stage, step.video.results
        if stage.is_published:
            names = (stage.outputs or [""]) if stage.shown is None else stage.shown
            paths = [f"{self.places.documented(step)}/{name}".removesuffix("/") for name in names]
        else:
            paths = [self.places.path(step, "filter.json")]
        return (Result.of(folder, stage.folder, step.name, path.removeprefix(f"{folder}/")) for path in paths)

    def all_made(self) -> dict[str, list[Result]]:
        """The report's files by video or shot."""
        return {name: self.made(name) for name in self.videos.all_parts()}

    def streamed_sources(self) -> dict[str, Entry]:
        """The sources of the videos and shots that are read in windows."""
        videos = self.videos
        return {name: videos.entry(name) for video in videos.streamed for name in videos.parts(video)}

    def report_presets(self) -> dict[str, Any]:
        """Of each preset: its description, weights, the name of its filter (or None), and its jobs' logs."""
        return {name: self._report_preset(name, preset) for name, preset in self.presets.items()}

    def _report_preset(self, name: str, preset: Preset) -> dict[str, Any]:
        steps = [step for step in self._own_steps(self.examples[name], name) if step.name]
        matches = next((step.name for step in steps if step.stage.name in ("matches", "filter")), None)
        weights = [(section or "tracks", name) for section, name in preset.weights_used()]
        weights += [("objects", self.config.objects.weights)] * any(map(self.has_objects, self.videos.entries))
        weights += list(self.config.geometry.weights_used()) if self.config.geometry.enabled else []
        logs = [*(log for step in steps for log in _logs_of(step)), f"measure.{name}", f"publish.{name}"]
        return {
            "description": preset.description,
            "weights": weights,
            "matches": matches,
            "logs": [*dict.fromkeys(logs)],
        }

    def _own_steps(self, steps: Iterable[Step], name: str) -> list[Step]:
        """Those of the steps of a preset that do not only serve the model which it trains further."""
        found: dict[tuple[str, str], Step] = {}

        def add(step: Step) -> None:
            for source in (source for source in step.sources() if source.stage.per == "method"):
                add(source)
            found[step.stage.name, step.name] = step

        for step in (step for step in steps if step.name == name):
            add(step)
        return list(found.values())

    @functools.cached_property
    def report_files(self) -> list[str]:
        """The outputs of the rule report, within the folder of results."""
        files = ["report.html", "metrics.csv", "report/summary.json"]
        if self.experiment:
            folder, names = f"{FOLDER}/{self.experiment['name']}", file_names(Experiment(**self.experiment))
            files += [*FILES, *(f"{folder}/{name}" for name in names)]
        return files

    def tables(self) -> list[str]:
        """The files with the table of an experiment; none for other runs."""
        return [f"{self.results}/{name}" for name in FILES] if self.config.is_experiment else []

    @functools.cached_property
    def experiment(self) -> dict[str, Any] | None:
        """The fields of the run's :class:`Experiment`; None for other runs."""
        if not self.config.is_experiment:
            return None
        runs: dict[str, list[str]] = {}
        for name, run in self.runs.items():
            runs.setdefault(run.method, []).append(name)
        baseline = self.config.table.baseline or next(iter(runs))
        published = self.config.table.depends()["published"]
        name = self.config.table.name or self._default_name(runs, [baseline, published])
        filtered = [self.presets[name] for name, shown in self.report_presets().items() if shown["matches"]]
        filters = any(isinstance(preset, ModelPreset) and preset.has_checks for preset in filtered)
        protocol = protocol_of(self.config, self.videos)
        return Experiment(
            runs,
            baseline,
            protocol.dataset,
            published,
            name,
            self.config.table.display_names,
            [list(figure) for figure in figure_names(self.videos, self.runs, filters=filters)],
            self.config.figures.width,
            self.config.figures.frames,
            compare_recipes(self.config, self.runs, protocol),
            {method: self._supervision(own[0]) for method, own in runs.items()},
        )._asdict()

    def _supervision(self, name: str) -> str:
        """The name of the correspondences from which a preset's model learns; empty without a model."""
        steps = self._own_steps(self.examples[name], name)
        return next((step.name for step in steps if step.stage.name in ("long_tracks", "matches")), "")

    def _default_name(self, methods: Iterable[str], table: Any) -> str:
        """The methods' names, and a digest of all that is compared: options, seeds, videos, frames and protocol."""
        videos, config = self.videos, self.config
        runs = {name: [run.preset.settings(), run.seed, run.start] for name, run in self.runs.items()}
        clips = {name: [videos.source_content(name), videos.frames_of(name).settings()] for name in videos.entries}
        seeds = [config.seed_of(name, name) for name in videos.entries]
        names = re.sub(r"[^\w.+-]", "_", "+".join(methods), flags=re.ASCII)[:MAX_NAME_LENGTH]
        return f"{names}-{fingerprint_of([runs, clips, seeds, config.evaluate.settings(), table])[:6]}"


def _logs_of(step: Step) -> list[str]:
    """The names of the logs that the jobs of a step may have for any video, where a star stands for any part."""
    helpers = [stage for stage in all_stages().values() if stage.whole == step.stage.name and stage is not step.stage]
    names = []
    for stage in (*sorted(helpers, key=lambda stage: not stage.part_of), step.stage):
        if "part" in stage.types:
            names += [stage.log_name(step.name, part) for part in (step.parts if stage.is_published else ["*"])]
        if stage.outputs or "part" not in stage.types:
            names.append(stage.log_name(step.name))
    return names


def expanded(folder: str | None) -> str | None:
    """A folder with the user's home in place of ``~``."""
    return os.path.expanduser(folder) if folder else None
