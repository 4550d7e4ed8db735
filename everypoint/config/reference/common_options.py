"""Which options of presets are common: those that a preset sets or a guide explains. The others are advanced."""

import functools
from collections.abc import Iterator
from types import NoneType
from typing import get_args

from pydantic import BaseModel
from pydantic.fields import FieldInfo

from everypoint.config.base import Method, Options, methods_of, type_arguments
from everypoint.config.effects import flat_options
from everypoint.config.presets import FOLDER, built_in_names, load_preset
from everypoint.config.reading.yaml_file import read_yaml
from everypoint.config.trackers import TRACKERS

# The options that the manual names. A test finds those that are missing here.
IN_GUIDES = [
    "appearance",
    "depth.folder",
    "depth.kind",
    "depth.weights",
    "features.kind",
    "features.model",
    "features.precision",
    "features.weights",
    "flow",
    "flow.batch",
    "flow.gaps",
    "flow.iterations",
    "flow.refine",
    "flow.volume_gib",
    "flow.warm_start",
    "long_tracks.every_frame",
    "long_tracks.per_frame",
    "long_tracks.seed",
    "long_tracks.selected",
    "matches.appearance_threshold",
    "matches.budget_mb",
    "matches.chain",
    "matches.count_maps",
    "matches.cycle_threshold",
    "matches.depth_mask",
    "matches.filter_neighbours",
    "matches.per_pair",
    "model.depth_scale",
    "model.far",
    "model.field.occlusion_th",
    "model.field.samples",
    "model.field.use_max_loc",
    "model.field.keep_colours",
    "model.losses.colour",
    "model.losses.depth",
    "model.losses.depth_prior",
    "model.losses.mask_near",
    "model.losses.ramp_steps",
    "model.median_depth",
    "model.motion_nearer",
    "model.near",
    "model.nvp.affine",
    "model.nvp.encoding",
    "model.nvp.freeze_code",
    "model.nvp.frequencies",
    "model.nvp.hash_grid",
    "model.nvp.hidden",
    "model.nvp.network",
    "model.plane_channels",
    "model.plane_resolutions",
    "model.prior_scale",
    "model.sampler.hard_share",
    "model.sampler.long_points",
    "model.sampler.maps_every",
    "model.sampler.mining",
    "model.sampler.pairs",
    "model.sampler.points",
    "model.time_channels",
    "optimize.array_folder",
    "optimize.capture",
    "optimize.compile",
    "optimize.checkpoint_seconds",
    "optimize.code_learning_rate",
    "optimize.decay",
    "optimize.depth_from_tracks",
    "optimize.depth_learning_rate",
    "optimize.extra_losses",
    "optimize.field_learning_rate",
    "optimize.gradient_clip",
    "optimize.learning_rate",
    "optimize.log_every",
    "optimize.loss_learning_rate",
    "optimize.match_weights",
    "optimize.matmul",
    "optimize.precision",
    "optimize.pictures",
    "optimize.plugin_options",
    "optimize.roll_back",
    "optimize.score_every",
    "optimize.steps",
    "optimize.subject_share",
    "options",
    "refine",
    "semantic.cells",
    "semantic.every",
    "source",
    "sparse.cotracker.cycle_threshold",
    "sparse.alltracker",
    "sparse.appearance_threshold",
    "sparse.mutual",
    "sparse.per_pair",
    "sparse.plugin.name",
    "sparse.plugin.options",
    "sparse.plugin.weights",
    "sparse.quick",
    "sparse.quick.points",
    "sparse.tracks",
]

Option = tuple[type[BaseModel], str]  # a class of options, and one of its keys


def section_of(field: FieldInfo) -> type[Options] | None:
    """The option class of a section, also of one that may be null; None for values and for methods."""
    parts = get_args(field.annotation) if NoneType in get_args(field.annotation) else (field.annotation,)
    kinds = [part for part in parts if isinstance(part, type) and issubclass(part, Options)]
    return next((kind for kind in kinds if not issubclass(kind, Method)), None)


def is_common(model: type[BaseModel], path: str) -> bool:
    """Whether the option at a path such as ``losses.flow`` below a class of options is common."""
    return set(options_along(model, path)) <= _common()


def options_along(model: type[BaseModel], path: str) -> Iterator[Option]:
    """The option of each key of a path, as far as it exists. Below a choice of methods, each method counts."""
    key, _, rest = path.partition(".")
    if (field := model.model_fields.get(key)) is None:
        return
    yield model, key
    for section in _classes_of(field) if rest else ():
        yield from options_along(section, rest)


def _classes_of(field: FieldInfo) -> list[type[BaseModel]]:
    """The classes of options that a field can hold."""
    if section := section_of(field):
        return [section]
    types = (field.annotation, *type_arguments(field.annotation))
    stages = [part for part in types if isinstance(part, type) and issubclass(part, Method)]
    return [method for stage in stages for method in (stage, *methods_of(stage).values())]


@functools.cache
def _common() -> frozenset[Option]:
    paths = [(tracker, path) for tracker in TRACKERS.values() for path in IN_GUIDES]
    for name in built_in_names():
        paths += [(type(load_preset(name)), path) for path in flat_options(read_yaml(FOLDER / f"{name}.yaml"))]
    return frozenset(option for tracker, path in paths for option in options_along(tracker, path))
