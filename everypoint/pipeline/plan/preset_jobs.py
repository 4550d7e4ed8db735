"""The jobs of a preset: which stage reads what, with which options. The rules, ``fit`` and the report read this list.

The folder of an intermediate result has the name of its method and a hash of its options.
Presets with equal options share it.
"""

from __future__ import annotations

from collections.abc import Mapping
from dataclasses import replace
from pathlib import Path
from typing import Any, cast

from everypoint.base.artifacts.folder import fingerprint_of
from everypoint.base.artifacts.runs.key import Key
from everypoint.config.base import Method
from everypoint.config.depth import DepthFiles
from everypoint.config.effects import THRESHOLDS, why_ignored
from everypoint.config.extensions.used import declared_inputs
from everypoint.config.features import ResNet
from everypoint.config.matches import CotrackerMatches
from everypoint.config.presets import changed_preset
from everypoint.config.trackers import ModelPreset, Preset
from everypoint.config.user import Config
from everypoint.config.variants import Run, preset_of
from everypoint.data.video.sources.discover import Entry
from everypoint.errors import ConfigError, nearest
from everypoint.pipeline.stages.framework.declaration import Step, stage_named
from everypoint.pipeline.stages.framework.job import Job, Recipe
from everypoint.pipeline.stages.framework.keys import Keys
from everypoint.pipeline.stages.framework.video import Video


def jobs_of(name: str, preset: Preset) -> list[Job]:
    """The jobs of a preset, each once and after its inputs. The last one is that of the stage tracks."""
    inputs: dict[str, Any] = {of: _method("flow", flow) for of, flow in preset.stored_flows.items()}
    inputs["features"] = _method("features", preset.feature_maps)
    if isinstance(preset, ModelPreset):
        inputs = {"model": optimize_job(name, preset)} | ({} if preset.long_tracks or not preset.refine else inputs)
    tracks = Job("tracks", name, preset, preset.depends(), preset.runtime(), _given(**inputs))
    tracks = _with_settings(tracks, preset, "")
    return list({(job.stage, job.key): job for job in tracks.with_inputs()}.values())


def tracker_key(config: Config, name: str) -> str:
    """The key of a preset's tracks without a video and its files: their versions, options, weights and plug-ins."""
    any_video = Video(config, "", Entry("", "video", Path()))
    step = Step(stage_named("tracks"), any_video, Recipe(jobs_of(name, preset_of(config, name))))
    return Keys(frames=Key(""), objects="", reads_clips=False).of(step).digest


def _with_settings(job: Job, preset: Preset, *sections: str, besides: tuple[str, ...] = ()) -> Job:
    """Give a job the options that make up its key: those in these sections of its preset, ``besides`` some paths.

    The section "" is the whole preset. An intermediate result's folder gets the hash of the options.
    """

    def in_sections(options: dict[str, Any]) -> dict[str, Any]:
        prefixes = tuple(f"{section}." if section else "" for section in sections)
        paths = (path for path in options if f"{path}.".startswith(prefixes) and not path.startswith(besides))
        return {path: options[path] for path in paths}

    changed = {path: value for path, value in in_sections(preset.settings()).items() if not why_ignored(preset, path)}
    return _named(replace(job, settings=changed, values=in_sections(preset.settings(with_defaults=True))))


def _named(job: Job) -> Job:
    """Append a hash of a job's options and inputs to the name of its folder."""
    if job.stage in ("optimize", "tracks"):  # whose folders have the preset's name
        return job
    inputs = [one.key for one in job.with_inputs() if one is not job]
    return replace(job, key=f"{job.key}-{fingerprint_of([job.settings, inputs])[:6]}")


def recipe_of(name: str, runs: Mapping[str, Run]) -> Recipe:
    """The jobs of a run, with those of the runs whose models it trains further."""
    run = runs[name]
    return Recipe(jobs_of(name, run.preset), run.method, run.seed, recipe_of(run.start, runs) if run.start else None)


def _given(**inputs: Any) -> dict[str, Any]:
    return {name: given for name, given in inputs.items() if given}


def _method(stage: str, method: Method | None) -> Job | None:
    """The job of flow, features or depth."""
    if method is None:
        return None
    file = (method.folder or "") if isinstance(method, DepthFiles) else None
    settings, values = (
        {f"{stage}.{path}": value for path, value in method.settings(with_defaults=whole).items()}
        for whole in (False, True)
    )
    return _named(Job(stage, method.kind, method, method.depends(), method.runtime(), {}, file, (), settings, values))


def _track_file(preset: ModelPreset) -> str | None:
    return (preset.sparse.tracks.file or "") if preset.sparse.tracks else None


def _sparse(preset: ModelPreset, name: str) -> Job:
    source, inputs = preset.sparse.sources[name], {}
    options = {"source": {name: source.depends()}, "per_pair": preset.sparse.per_pair}
    depth = preset.masking_depth if name == "mutual" else None
    if name == "mutual" and preset.sparse.mutual:
        inputs = _given(features=_method("features", preset.sparse.mutual.features), depth=_method("depth", depth))
    file = _track_file(preset) if name == "tracks" else None
    job = Job("sparse", name, preset, options, {"source": {name: source.runtime()}}, inputs, file)
    return _with_settings(job, preset, f"sparse.{name}", "sparse.per_pair")


def _matches(preset: ModelPreset) -> Job:
    sparse, features = [_sparse(preset, name) for name in preset.sparse.sources], preset.feature_maps
    options = {
        "matches": preset.matches.depends() if preset.flow else {},
        "appearance_threshold": preset.sparse.appearance_threshold if sparse and features else None,
    }
    depth = _method("depth", preset.masking_depth if preset.flow else None)
    inputs = _given(features=_method("features", features), flow=_method("flow", preset.flow), depth=depth)
    name = preset.flow.kind if preset.flow else sparse[0].source
    job = Job("matches", name, preset, options, {}, inputs | _given(sparse=sparse))
    return _with_settings(job, preset, "matches", "sparse.appearance_threshold")


def _source_tracks(preset: ModelPreset, name: str) -> Job:
    if name == "cotracker":  # its threshold belongs to the filter, so that another one does not track again
        default = {"cycle_threshold": CotrackerMatches.model_fields["cycle_threshold"].default}
        preset = cast(ModelPreset, changed_preset(preset, {"sparse": {name: default}}, name))
    source, file = preset.sparse.sources[name], _track_file(preset) if name == "tracks" else None
    options, runtime = {"source": {name: source.depends()}}, {"source": {name: source.runtime()}}
    return _with_settings(Job("source_tracks", name, preset, options, runtime, {}, file), preset, f"sparse.{name}")


def _filter(preset: ModelPreset, correspondences: Mapping[str, Any], name: str) -> Job:
    """The job that checks the results of the jobs ``correspondences``, which are given by their arguments."""
    options = {
        "matches": preset.matches.model_dump(include=set(THRESHOLDS)) if preset.stored_flows else {},
        "cycle_thresholds": [getattr(source, "cycle_threshold", 0.0) for source in preset.track_sources.values()],
        "appearance_threshold": preset.sparse.appearance_threshold,
    }
    inputs = _given(**correspondences, features=_method("features", preset.filter_features))
    sections = "matches", "sparse.appearance_threshold", "sparse.cotracker.cycle_threshold"
    return _with_settings(Job("filter", name, preset, options, {}, inputs), preset, *sections)


def _long_tracks(preset: ModelPreset) -> Job:
    name = preset.flow.kind if preset.flow else next(iter(preset.track_sources))
    sources = [_source_tracks(preset, source) for source in preset.track_sources]
    inputs = _given(flow=_method("flow", preset.stored_flows.get("flow")), source_tracks=sources)
    if inputs:  # a cheap flow is never stored, and is checked only while it is chained
        inputs["masks"] = _filter(preset, inputs, name)
    if not isinstance(preset.track_features, ResNet):  # whose deeper stages the job needs too, so it runs that itself
        inputs |= _given(features=_method("features", preset.track_features))
    job = Job("long_tracks", name, preset, {}, {}, inputs)
    return _with_settings(job, preset, "long_tracks", "flow", "features", "semantic", besides=("long_tracks.losses",))


def optimize_job(name: str, preset: ModelPreset) -> Job:
    """The job that fits the model of a preset."""
    if not (preset.model.track_training or preset.model.match_training):
        raise ConfigError(f"{name} has a model of kind {preset.model.kind}", "it is no longer trained", "use lattice")
    data = _long_tracks(preset) if preset.long_tracks else _matches(preset)
    inputs = _given(**{data.stage: data}, depth=_method("depth", preset.depth_prior))
    known = {*preset.optimize.extra_losses, *preset.optimize.losses_and_rule}
    if known and (unknown := preset.optimize.plugin_options.keys() - known):
        what = f"optimize.plugin_options of {name} has {min(unknown)!r}, which is none of its losses and rules"
        raise ConfigError(what, cure=nearest(min(unknown), known))
    declared = declared_inputs(preset.optimize)
    for stage in (stage for stage in ("features", "depth") if getattr(declared, stage)):
        if (method := getattr(preset, stage)) is None:
            what = f"the plug-in {' or '.join(preset.optimize.losses_and_rule)} reads {stage}, but {name} has none"
            raise ConfigError(what, cure=f"set its option {stage}")
        inputs[stage] = _method(stage, method)
    job = Job("optimize", name, preset, {}, {}, inputs, arrays=tuple(declared.arrays))
    return _with_settings(job, preset, "model", "optimize", "long_tracks.losses")
