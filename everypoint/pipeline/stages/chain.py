"""The chain: which stage reads what, with which options. Rules, shards, Python and the viewer all take it from here."""

import functools
from collections.abc import Iterator, Mapping, Sequence
from pathlib import Path
from typing import Any, cast

from everypoint.base.artifacts.matches import holds_matches
from everypoint.base.artifacts.runs.key import Key
from everypoint.config.base import Method
from everypoint.config.depth import DepthFiles
from everypoint.config.extensions.used import declared_inputs
from everypoint.config.features import ResNet
from everypoint.config.trackers import ModelPreset
from everypoint.config.user import Config
from everypoint.config.variants import Run, preset_of
from everypoint.data.points.units import names_a_length
from everypoint.data.video.sources.discover import Entry
from everypoint.data.video.sources.user_files import array_file, user_file, user_paths
from everypoint.errors import ConfigError, nearest
from everypoint.pipeline.clip.queries import has_grid_beside_truth
from everypoint.pipeline.jobs.costs import reads_windows
from everypoint.pipeline.stages.framework.declaration import Input, Role, Step, stage_named
from everypoint.pipeline.stages.framework.keys import Keys, method_name
from everypoint.pipeline.stages.framework.video import Video, only


class Chain:
    """The steps of one video. ``runs`` are the presets by their names."""

    def __init__(self, video: Video, runs: Mapping[str, Run]) -> None:
        self._video, self._config, self._runs = video, video.config, runs
        self._entry = video.entry or Entry(video.name, "video", Path())  # an array has no files beside it

    def wanted(self, names: Sequence[str]) -> list[Step]:
        """The steps whose results a run with these presets shows. Their inputs lead to all others."""
        steps = [self.shots, self.description, self.objects, self.geometry, self.queries]
        return [step for step in (*steps, *(step for name in names for step in self._of_preset(name))) if step]

    def of_shard(self, name: str) -> list[Step]:
        """Those of them whose results a data set keeps."""
        return [step for step in self.wanted([name]) if step.stage.role is Role.RESULT]

    # ------------------------------------------------------------------------------- from a source to its queries

    @functools.cached_property
    def shots(self) -> Step | None:
        """Where the video is cut, if this is one of its shots."""
        return Chain(self._video.whole, self._runs).cuts() if self._video.shot else None

    def cuts(self) -> Step:
        """Where this video is cut."""
        return self._step("shots", entry=self._source(), options=self._config.frames)

    @functools.cached_property
    def frames(self) -> Step:
        """The frames at their working size."""
        return self._decoded("frames")

    @functools.cached_property
    def description(self) -> Step:
        """The step that describes the frames. Those of a long video are stored only if a stage needs all of them."""
        return self._decoded("scan") if self._video.is_streamed else self.frames

    def _decoded(self, stage: str) -> Step:
        options, shot = self._config.frames, self._video.shot
        return self._step(stage, entry=self._source(), options=options, shots=self.shots, shot=shot)

    @functools.cached_property
    def objects(self) -> Step | None:
        """The masks of the objects that are marked beside the video."""
        if not (self._entry.objects or self._entry.drawn_objects):
            return None
        video = self._footage("objects", "drawn_objects")
        return self._step("objects", **video, options=self._config.objects, shot=self._video.shot)

    @functools.cached_property
    def geometry(self) -> Step | None:
        """Cameras and depth."""
        if not (options := self._config.geometry).enabled:
            return None
        lens, files = self._config.measure.lens, self._depth_files(options.depth)
        video = self._footage("measure")
        return self._step("geometry", **video, objects=self.objects, options=options, lens=lens, depth_files=files)

    @functools.cached_property
    def queries(self) -> Step:
        """The user's points and the ground truth, or else a grid in the mask, or else one on the objects."""
        config, entry = self._config, self._entry
        beside = ["annotations", "queries", *["mask"] * (config.queries.mask != "ignore")]
        beside += ["measure"] * bool(entry.measure and entry.queries and names_a_length(entry.queries))
        is_truth_alone = entry.is_annotated and not has_grid_beside_truth(entry, config.queries)
        is_chosen = entry.queries or entry.mask or is_truth_alone or config.queries.mask == "ignore"
        return self._step(
            "queries",
            **self._footage(*beside),
            objects=None if is_chosen else self.objects,
            options=config.queries,
            evaluate=config.evaluate if entry.is_annotated else None,
            seed=config.seed if config.queries.random else None,
            shot=self._video.shot,
        )

    # ------------------------------------------------------------------------- from frames to checked correspondences

    def flow(self, method: Method | None) -> Step | None:
        """Optical flow between pairs of frames."""
        if method is None:
            return None
        step = self._method("flow", method.kind, frames=self.frames, options=method)
        step.parts = _parts(self._video.count_parts(step))
        return step

    def features(self, method: Method | None) -> Step | None:
        """The appearance of every frame."""
        if method is None:
            return None
        step = self._method("features", method.kind, frames=self.frames, options=method)
        step.parts = _parts(count) if (count := self._video.count_parts(step)) > 1 else ()
        return step

    def depth(self, method: Method | None) -> Step | None:
        """A depth prior."""
        if method is None:
            return None
        files = self._depth_files(method)
        return self._method("depth", method.kind, frames=self.frames, entry=self._source(), options=method, files=files)

    def matches(self, preset: ModelPreset, seed: int) -> Step:
        """The filtered matches from which the published models learn."""
        file = self._track_file(preset)
        if preset.sparse.appearance_threshold == "auto" and file and holds_matches(file):
            # Converted matches have passed the authors' filter, and their occluded ones would fail ours.
            unchecked = preset.sparse.model_copy(update={"appearance_threshold": None})
            preset = preset.model_copy(update={"sparse": unchecked})
        favours_subject = preset.flow and preset.optimize.subject_share
        return self._method(
            "matches",
            preset.flow.kind if preset.flow else next(iter(preset.sparse.sources)),
            frames=self.frames,
            features=self.features(preset.feature_maps),
            flow=self.flow(preset.flow),
            depth=self.depth(preset.masking_depth if preset.flow else None),
            sparse=[self._sparse(preset, source, seed) for source in preset.sparse.sources],
            entry=self._source(*self._marking(preset)) if favours_subject else None,
            objects=self.objects if favours_subject else None,
            options=preset,
            seed=seed,
        )

    def _sparse(self, preset: ModelPreset, source: str, seed: int) -> Step:
        mutual = preset.sparse.mutual if source == "mutual" else None
        features, depth = (self.features(mutual.features), self.depth(preset.masking_depth)) if mutual else (None, None)
        return self._method("sparse", source, features=features, depth=depth, **self._of_source(preset, source, seed))

    def long_tracks(self, preset: ModelPreset, seed: int) -> Step:
        """The checked tracks from which the fast models learn. A cheap flow is checked while it is chained."""
        kind = preset.flow.kind if preset.flow else next(iter(preset.track_sources))
        flow = self.flow(preset.stored_flows.get("flow"))
        if preset.long_tracks and preset.long_tracks.seed is not None:
            seed = preset.long_tracks.seed
        sources = [self._source_tracks(preset, source, seed) for source in preset.track_sources]
        checked, masks = {"flow": flow, "source_tracks": sources, "options": preset}, None
        if flow or sources:
            features = self.features(preset.filter_features)
            masks = self._method("filter", kind, meta=self._meta, **checked, features=features)
        # The stage runs ResNet itself, since it needs deeper layers of it too.
        features = None if isinstance(preset.track_features, ResNet) else self.features(preset.track_features)
        return self._method(
            "long_tracks", kind, frames=self.frames, **checked, masks=masks, features=features, seed=seed
        )

    def _source_tracks(self, preset: ModelPreset, source: str, seed: int) -> Step:
        """A tracker draws its queries at random, while all seeds share the tracks of a file."""
        arguments = self._of_source(preset, source, None if source == "tracks" else seed)
        return self._method("source_tracks", source, **arguments)

    def networks(self, long_tracks: Step) -> Step:
        """The part of long tracks that is a job of its own if it gets a GPU."""
        return self._step("networks", long_tracks.name, frames=self.frames, options=long_tracks.options)

    def _of_source(self, preset: ModelPreset, source: str, seed: int | None) -> dict[str, Any]:
        file = self._track_file(preset) if source == "tracks" else None
        return {"frames": self.frames, "options": preset, "source": source, "file": file, "seed": seed}

    def _track_file(self, preset: ModelPreset) -> Path | None:
        tracks = preset.sparse.tracks
        return user_file(tracks.file or "", self._video.parent, self._video.entry, depth=False) if tracks else None

    # --------------------------------------------------------------------------------- from these to a model

    def model(self, name: str) -> Step:
        """The motion model of a preset: one fit, or the joined ones of the temporal windows of a long video."""
        preset = cast(ModelPreset, self._runs[name].preset)
        if not (count := self._video.count_windows(preset)):
            return self.fit(name)
        windows = self._step("window", name, **self._footage(*self._beside_fit(preset)), **self._of_fit(name))
        windows.parts = _parts(count)
        own = {"options": preset, "seed": self._seed(name), "arrays": self._arrays(preset)}
        return self._step("join", name, windows=windows, meta=self._meta, **own)

    def fit(self, name: str) -> Step:
        """One model of all frames."""
        preset = cast(ModelPreset, self._runs[name].preset)
        _check_training(name, preset)
        plugins = declared_inputs(preset.optimize)
        return self._step(
            "optimize",
            name,
            frames=self.frames,
            long_tracks=self.long_tracks(preset, self._seed(name)) if preset.long_tracks else None,
            matches=None if preset.long_tracks else self.matches(preset, self._seed(name)),
            depth=self.depth(preset.depth if plugins.depth else preset.depth_prior),
            features=self.features(preset.features if plugins.features else None),
            arrays=self._arrays(preset),
            entry=self._source(*self._beside_fit(preset)),
            **self._of_fit(name),
        )

    def _of_fit(self, name: str) -> dict[str, Any]:
        """Objects order the first depth of long tracks, and are the subject that a sampler may favour."""
        run = self._runs[name]
        preset = cast(ModelPreset, run.preset)
        objects = self.objects if preset.long_tracks or preset.optimize.subject_share else None
        start = self.model(run.start) if run.start else None
        return {"objects": objects, "start": start, "options": run.preset, "seed": self._seed(name)}

    def _beside_fit(self, preset: ModelPreset) -> list[str]:
        """The files beside the video that a fit reads. Annotations score its snapshots."""
        return ["annotations"] * bool(preset.optimize.score_every) + self._marking(preset)

    def _marking(self, preset: ModelPreset) -> list[str]:
        """The files beside the video that mark the subject, if the sampler favours it."""
        return ["mask"] * bool(preset.optimize.subject_share and self._config.queries.mask != "ignore")

    def _arrays(self, preset: ModelPreset) -> dict[str, Path | None]:
        """The user's arrays that the plug-ins of a fit read."""
        place = preset.optimize.array_folder, self._video.parent, self._video.entry
        return {name: array_file(name, *place) for name in declared_inputs(preset.optimize).arrays}

    # --------------------------------------------------------------------------- from a model to tracks and scores

    def tracks(self, name: str) -> Step:
        """The queries, followed through all frames."""
        learned = {"geometry": self.geometry, "appearance": self._appearance(name)}
        return self._step("tracks", name, **self._tracker(name), **learned, queries=self.queries, seed=self._seed(name))

    def _tracker(self, name: str, *beside: str) -> dict[str, Any]:
        """What the tracker of a preset reads."""
        preset = self._runs[name].preset
        is_model = isinstance(preset, ModelPreset)
        reads_flows = not isinstance(preset, ModelPreset) or (preset.refine and not preset.long_tracks)
        in_windows = reads_windows(preset) or self._video.count_windows(preset)
        return self._footage(*beside, all_frames=not in_windows) | {
            "model": self.model(name) if is_model else None,
            "imported": self._video.imported_model if preset.reads_checkpoint else None,
            "flow": self.flow(preset.stored_flows.get("flow")) if reads_flows else None,
            "features": self.features(preset.feature_maps) if reads_flows else None,
            "objects": self.objects,
            "options": preset,
            "resized": self._config.frames.resize is not None,
        }

    def _appearance(self, name: str) -> Step | None:
        if not ((learner := self._runs[name].preset.learner) and self._video.may_have_enough_labels):
            return None
        own = {"options": learner[0], "backbone": learner[1], "seed": self._seed(name)}
        return self._step("appearance", name, **self._footage(), queries=self.queries, **own)

    def _of_preset(self, name: str) -> Iterator[Step]:
        """The tracks of a preset, what they are made with, and all that is made of them."""
        config, entry, run, tracks = self._config, self._entry, self._runs[name], self.tracks(name)
        model = tracks.arguments.get("model")
        yield from (given.step for given in (model, tracks.arguments.get("appearance")) if given)
        yield tracks
        if entry.is_annotated:
            truth = self.queries.file("annotations.npz")
            yield self._step(
                "evaluate", name, meta=self._meta, annotations=truth, tracks=tracks, options=config.evaluate
            )
        if config.overlay.enabled:
            yield self._step("overlay", name, **self._footage(), tracks=tracks, options=config.overlay)
        if config.overlay.enabled and model:
            yield self._step("pseudo_depth", name, model=model)
        if model and self._video.is_pictured and name == self._first_seed(run.method):
            yield self._step("surfaces", name, model=model, depth_frames=config.figures.frames)
        if config.dense.frames and run.preset.has_dense and run.method in (config.dense.methods or [run.method]):
            tracker = self._tracker(name) | {"objects": None}
            yield self._step("dense", name, **tracker, dense=config.dense, seed=self._seed(name))
        if entry.measure or config.measure.model_dump(exclude_defaults=True):
            yield self._step("measure", name, tracks=tracks, file=entry.measure, options=config.measure)
        if config.exports:
            (export := self._step("export", name, tracks=tracks)).parts = config.exports
            yield export
        if entry.propagate and run.preset.propagates and run.method in (config.paint.methods or [run.method]):
            own = {"paint": config.paint, "segmentation": config.objects if config.paint.segments else None}
            place = {"shot": self._video.shot, "results": self._video.results}
            yield self._step("propagate", name, **self._tracker(name, "propagate"), **own, **place)

    # ---------------------------------------------------------------------------------------------------- helpers

    @functools.cached_property
    def _meta(self) -> Input:
        return self.description.file("video.json")

    def _first_seed(self, method: str) -> str:
        """The name of a method's first run."""
        return next(name for name, run in self._runs.items() if run.method == method)

    def _source(self, *beside: str) -> Entry | None:
        """The source, with only these kinds of files beside it."""
        return self._video.entry and only(self._video.entry, beside)

    def _footage(self, *beside: str, all_frames: bool = False) -> dict[str, Any]:
        """The arguments of a stage that can read the frames of a long video from its source."""
        if self._video.is_streamed and not all_frames:
            return {"meta": self._meta, "entry": self._source(*beside)}
        return {"frames": self.frames, "meta": self.frames.file("video.json"), "entry": self._source(*beside)}

    def _depth_files(self, method: Any) -> list[Path]:
        if not isinstance(method, DepthFiles):
            return []
        return user_paths(method.folder or "", self._video.parent, self._video.entry, depth=True)

    def _seed(self, name: str) -> int:
        return self._config.seed if (own := self._runs[name].seed) is None else own

    def _step(self, stage: str, name: str = "", /, **arguments: Any) -> Step:
        """A step. Another one among its arguments stands for its first output, and empty arguments are left out."""
        given = {of: _as_input(value) for of, value in arguments.items() if value}
        preset = run.preset if (run := self._runs.get(name)) else given.get("options")
        return Step(stage_named(stage), self._video, given, name, preset)

    def _method(self, stage: str, kind: str, /, **arguments: Any) -> Step:
        """A step that is named after its method, options and seed, so that presets with equal ones share it."""
        step = self._step(stage, **arguments)
        is_own_seed = arguments.get("seed") in (None, self._config.seed)
        step.name = method_name(kind if is_own_seed else f"{kind}-seed{arguments['seed']}", step)
        return step


def _as_input(value: Any) -> Any:
    if isinstance(value, list):
        return list(map(_as_input, value))
    return value.file() if isinstance(value, Step) else value


def _parts(count: int) -> list[str]:
    return [f"{number}of{count}" for number in range(1, count + 1)]


def _check_training(name: str, preset: ModelPreset) -> None:
    """Raise :class:`ConfigError` if a model cannot be fitted with these options."""
    options = preset.optimize
    if not (preset.model.track_training or preset.model.match_training):
        raise ConfigError(f"{name} has a model of kind {preset.model.kind}", "it is no longer trained", "use lattice")
    known = {*options.extra_losses, *options.losses_and_rule}
    if known and (unknown := options.plugin_options.keys() - known):
        what = f"optimize.plugin_options of {name} has {min(unknown)!r}, which is none of its losses and rules"
        raise ConfigError(what, cure=nearest(min(unknown), known))
    for stage in ("features", "depth"):
        if getattr(declared_inputs(options), stage) and getattr(preset, stage) is None:
            what = f"the plug-in {' or '.join(options.losses_and_rule)} reads {stage}, but {name} has none"
            raise ConfigError(what, cure=f"set its option {stage}")
    if declared_inputs(options).rays and not preset.model.has_rays:
        what = f"the plug-in {' or '.join(options.losses_and_rule)} reads rays, but {name} renders none"
        raise ConfigError(what, cure="use a model of kind field, such as that of omnimotion")


def tracker_key(config: Config, name: str) -> str:
    """The key of a preset's tracks without a video and its files: their versions, options, weights and plug-ins."""
    chain = Chain(Video(config, "", Entry("", "video", Path())), {name: Run(name, preset_of(config, name))})
    return Keys(frames=Key(""), reads_clips=False).of(chain.tracks(name)).digest
