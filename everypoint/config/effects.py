"""Which options a motion model ignores, so that changing one causes a warning instead of a false "no effect".

``tests/unit/motion/test_option_effects.py`` compares these rules with real fits.
"""

import functools
import logging
from collections.abc import Iterator, Mapping
from typing import Any

from everypoint.config.base import Options
from everypoint.config.features import Vit
from everypoint.config.models import Cadex, Lattice, Pixels, RayField
from everypoint.config.trackers import ModelPreset, Preset

Rules = Iterator[tuple[list[str], str]]  # options or whole sections, and why they are ignored
ON_TRACKS = "it learns from long tracks"
THRESHOLDS = ("cycle_threshold", "appearance_threshold", "appearance_gap")  # of `matches`, for the stage filter

_warn_once = functools.cache(logging.getLogger(__name__).warning)


def warn_of_ignored(name: str, base: Preset, preset: Preset) -> None:
    """Log the options in which ``preset`` differs from ``base`` without any effect."""
    if base.grows and preset.tracker == base.tracker and not preset.grows:
        _warn_once(f"{name} stores this flow, so it uses no key frames, regions, temporal windows or enlarged frames.")
    by_reason: dict[str, list[str]] = {}
    for path in changed_options(base, preset):
        if why := why_ignored(preset, path):
            by_reason.setdefault(why, []).append(path)
    for why, paths in by_reason.items():
        _warn_once(f"{', '.join(paths)} {'have' if paths[1:] else 'has'} no effect on {name}: {why}.")


def why_ignored(preset: Preset, path: str) -> str:
    """Why an option such as ``model.losses.flow`` cannot change the results of a preset; empty if it can."""
    if not isinstance(preset, ModelPreset):
        return ""
    rules = *_of_inputs(preset), *_of_features_and_depth(preset), *_of_training(preset)
    for paths, why in rules:
        if any(f"{path}.".startswith(f"{ignored}.") for ignored in paths):
            return why
    return ""


def changed_options(base: Options, options: Options) -> dict[str, Any]:
    """The values that differ from those of ``base``, by path. A section that is new or of another kind counts once."""
    changed: dict[str, Any] = {}
    plain = options.model_dump(mode="json")
    runtime = options.runtime()
    for name in type(options).model_fields:
        old = getattr(base, name, None)
        new = getattr(options, name)
        if not isinstance(new, Options):
            if new != old and name not in runtime:
                changed[name] = plain[name]
        elif isinstance(old, Options) and isinstance(new, type(old)):
            changed |= {f"{name}.{path}": value for path, value in changed_options(old, new).items()}
        else:
            changed |= {f"{name}.kind": plain[name]["kind"]} if "kind" in plain[name] else {name: {}}
            chosen = flat_options(new.model_dump(mode="json", exclude_defaults=True))
            changed |= {f"{name}.{path}": value for path, value in chosen.items()}
    return changed


def flat_options(values: Mapping[str, Any], prefix: str = "") -> dict[str, Any]:
    """Nested values by their paths.

    >>> flat_options({"flow": {"gaps": 4}, "refine": True})
    {'flow.gaps': 4, 'refine': True}
    """
    flat: dict[str, Any] = {}
    for key, value in values.items():
        is_section = isinstance(value, Mapping) and value
        flat |= flat_options(value, f"{prefix}{key}.") if is_section else {f"{prefix}{key}": value}
    return flat


def _of_inputs(preset: ModelPreset) -> Rules:
    of_flows = [f"matches.{name}" for name in type(preset.matches).model_fields]
    if preset.sparse.appearance_threshold == "auto" and preset.sources_threshold is not None:
        of_flows.remove("matches.appearance_threshold")
    if preset.long_tracks:
        yield ["sparse.mutual", "sparse.xfeat", "sparse.per_pair", "sparse.tracks.gap"], ON_TRACKS
        yield [f"matches.{name}" for name in type(preset.matches).model_fields if name not in THRESHOLDS], ON_TRACKS
        if preset.has_cheap_flow:
            yield of_flows, "a cheap flow is not stored, so no filter precedes its long tracks"
    if not preset.can_skip_frames:
        yield ["long_tracks.every_frame"], "only the tracks of a cheap flow alone use key frames"
    if not (preset.track_sources if preset.long_tracks else preset.sparse.sources):
        yield ["sparse.per_pair", "sparse.appearance_threshold"], "it uses no source in sparse"
    if not preset.flow:
        filters = [path for path in of_flows if path != "matches.depth_mask"]
        yield [*filters, "long_tracks.per_frame", "long_tracks.selected"], "flow is null"
    if not preset.chains_with_features:
        yield ["semantic"], "it needs long_tracks, features and a flow"
    if not preset.matches.chain:
        yield ["matches.chain_appearance", "matches.chain_colour"], "matches.chain is false"
    if not preset.matches.rescue_gap:
        yield ["matches.rescue_factor"], "matches.rescue_gap is 0"


def _of_features_and_depth(preset: ModelPreset) -> Rules:
    reads_features = preset.optimize.losses_and_rule  # a plug-in may
    if not preset.features:
        checks = ["matches.appearance_threshold", "matches.appearance_gap", "matches.chain_appearance"]
        yield [*checks, "sparse.appearance_threshold"], "features is null"
    elif not (preset.feature_maps or reads_features):
        yield ["features"], "it has no flow, and sparse.appearance_threshold is null"
    elif preset.long_tracks and preset.long_tracks.features and not (preset.filter_features or reads_features):
        yield ["features"], "long_tracks.features replaces them, and no filter reads them"
    if not preset.depth:
        scales = ["model.median_depth", "model.prior_scale"]
        yield ["matches.depth_mask", "long_tracks.losses.prior", *scales], "it has no depth prior"
    elif not (preset.depth_prior or preset.masking_depth or preset.optimize.losses_and_rule):
        yield ["depth"], "its model starts without a prior, and its matches use no depth mask"
    mutual = preset.sparse.mutual and preset.sparse.mutual.features
    for section, features in (("features", preset.features), ("sparse.mutual.features", mutual)):
        if isinstance(features, Vit) and features.resize != "omnimotion":
            yield [f"{section}.short_side"], f"{section}.resize is {features.resize}"


def _of_training(preset: ModelPreset) -> Rules:
    model = preset.model
    if not preset.optimize.losses:
        yield ["optimize.loss_learning_rate"], "optimize.extra_losses enables no loss"
    if not preset.optimize.losses_and_rule:
        yield ["optimize.plugin_options"], "it has no loss or rule of a plug-in"
    if type(model) not in (Cadex, Lattice, Pixels, RayField):  # a plug-in may read any option
        return
    yield from _on_tracks(preset) if preset.long_tracks else _on_matches(preset)
    if not isinstance(model, RayField):
        yield ["optimize.field_learning_rate"], "its model has no canonical field"
    elif model.field.encoding != "periodic-63":
        yield ["model.field.damp_waves"], f"model.field.encoding is {model.field.encoding}"
    if isinstance(model, (RayField, Pixels)) and model.nvp.network:
        yield ["model.nvp.hidden", "model.nvp.layers"], "model.nvp.network builds the networks"
    if isinstance(model, (RayField, Pixels)) and model.nvp.encoding and model.nvp.affine == "none":
        yield ["model.nvp.frequencies"], "model.nvp.encoding replaces them"
    if preset.optimize.match_weights and not preset.long_tracks:
        mining = ["model.sampler.hard_share", "model.sampler.mining", "model.sampler.refresh"]
        yield [*mining, "model.sampler.maps_every"], "optimize.match_weights replaces hard mining"
    if not isinstance(model, (RayField, Pixels)):
        yield ["optimize.code_learning_rate"], "its model has no codes of frames"
    elif not model.sampler.hard_share:
        yield [f"model.sampler.{name}" for name in ("mining", "refresh", "maps_every")], "model.sampler.hard_share is 0"
    elif model.sampler.mining == "error-maps":
        yield ["model.sampler.refresh"], "error maps follow model.sampler.maps_every"
    else:
        yield ["model.sampler.maps_every"], "model.sampler.mining is not error-maps"


def _on_tracks(preset: ModelPreset) -> Rules:
    model = preset.model
    starts = ["model.motion_nearer", "model.median_depth", "model.prior_scale"]
    schedules = ["model.losses.ramp_steps", "model.sampler.maps_every", "optimize.decay"]
    yield [*starts, "model.sampler.long_points", *schedules], ON_TRACKS
    if not isinstance(model, Lattice):
        yield ["long_tracks.losses.smoothness"], "only the kind lattice has this loss"
    else:
        yield ["optimize.compensate_camera"], "its lattices learn the camera's motion"
    mining = ["model.sampler.hard_share", "model.sampler.refresh"]
    if not isinstance(model, RayField):
        yield ["model.losses"], f"{ON_TRACKS}, with the weights in long_tracks.losses"
        yield [*mining, "model.sampler.mining", "model.nvp.freeze_code"], ON_TRACKS
        return
    yield ["model.losses.mask_near"], "its rays have samples only around the surface"
    yield ["model.field.use_max_loc", "model.field.occlusion_th"], "its tracks and their visibility come from its depth"
    if not model.sampler.mining:
        yield mining, "it draws long tracks evenly unless model.sampler.mining is set"


def _on_matches(preset: ModelPreset) -> Rules:
    model = preset.model
    of_tracks = ["optimize.per_frames", "optimize.compensate_camera", "optimize.depth_from_tracks"]
    yield of_tracks, "it does not learn from long tracks"
    if isinstance(model, RayField):
        yield ["optimize.depth_learning_rate"], "its model has no depth maps"
    if isinstance(model, Cadex):
        yield ["optimize.gradient_clip"], "the kind cadex uses it only with long tracks"
    if isinstance(model, Cadex) and not preset.sparse.sources:
        yield ["model.losses.long_range", "model.sampler.long_points"], "it has no long-range matches"
    if isinstance(model, Cadex) and not model.losses.long_range:
        yield ["model.sampler.long_points"], "model.losses.long_range is 0"
