"""Every option of every model preset has an effect, or a warning names it. New options are found automatically."""

import functools
import re
from operator import attrgetter
from typing import Literal, get_args, get_origin

import numpy as np
import pytest
import torch

from everypoint.base.artifacts.matches import OCCLUDED
from everypoint.config import effects
from everypoint.config.base import Options
from everypoint.config.extensions.functions import passing
from everypoint.config.inference import inference_options
from everypoint.config.presets import changed_preset, load_preset, preset_names
from everypoint.errors import ConfigError
from everypoint.motion.fit import _prior_scale, prepare
from everypoint.motion.inference.tracker import open_tracker
from everypoint.motion.training import on_tracks
from everypoint.supervision.subject import Subject
from everypoint.trackers.base import TrackInputs
from tests.plugins import install
from tests.stages import steps_of
from tests.unit.motion.training.made import camera_matches, with_long_range
from tests.unit.supervision.long_tracks.made import exact_tracks, images, random_queries

MODELS = [name for name in preset_names() if load_preset(name).tracker == "model"]
SMALL = {
    "model": {
        "blocks": 3,
        "plane_resolutions": [4, 8],
        "plane_channels": 4,
        "time_channels": 4,
        "side": 17,
        "near": -0.001,
        "far": 0.001,  # so that points leave the box
        "nvp": {"blocks": 3, "hidden": 8, "code_features": 8},
        "field": {"hidden": 8, "layers": 2, "samples": 6},
        "sampler": {"pairs": 4, "points": 8, "long_points": 8, "batch": 64, "refresh": 1},
    },
    "optimize": {"steps": 4, "learning_rate": 0.05},
}
TRAINING = re.compile(r"model\.|optimize\.|long_tracks\.losses\.")
# These are tested in training/, backends/ and test_rendering.py.
OF_THE_LOOP = re.compile(r"optimize\.(max_seconds|early_stop|roll_back|log_every|matmul|precision)|.*keep_colours")
LIMITS = {"gradient_clip": 1e-6, "least_depth": 100.0, "per_frames": 3, "steps": 5, "refresh": 9}  # these bind
LIMITS |= {"extra_losses": {"loss": 1.0}, "match_weights": "rule", "encoding": "encoding", "network": "network"}
LIMITS |= {"plugin_options": {"loss": {"power": 2}}}
SUBJECT = Subject(np.broadcast_to(np.arange(8) == 3, (8, 1, 8)))
PLUGINS = {
    "loss": lambda batch: batch.predicted.square(),
    "rule": lambda batch: batch.xy_i[:, 0],
    "encoding": torch.sin,
    "network": torch.nn.Linear,
}


def paths_of(options, prefix=""):
    for name in type(options).model_fields:
        value = getattr(options, name)
        if isinstance(value, Options):
            yield from paths_of(value, f"{prefix}{name}.")
        elif name not in ("kind", "tracker", *options.runtime()):
            yield prefix + name


def choices_of(annotation):
    parts = get_args(annotation)
    return list(parts) if get_origin(annotation) is Literal else [one for part in parts for one in choices_of(part)]


def changed(preset, path):
    """The preset with another valid value of one option; None if it refuses all."""
    section, _, name = path.rpartition(".")
    options = attrgetter(section)(preset) if section else preset
    old = getattr(options, name)
    values = [LIMITS[name]] if name in LIMITS else choices_of(type(options).model_fields[name].annotation)[::-1]
    values += [not old] if isinstance(old, bool) else [old / 2, old + 1] if isinstance(old, int | float) and old else []
    for value in (
        *values,
        0.4,
        9,
        [1, 3],
        [3, 5],
        "other",
        {},
        {"kind": "dis"},
        {"kind": "constant"},
        {"kind": "resnet"},
        {"name": "mine"},
    ):
        keys = functools.reduce(lambda inner, key: {key: inner}, reversed(path.split(".")), value)
        try:
            if (other := changed_preset(preset, keys, "test")) != preset:
                return other
        except ConfigError:
            continue
    refused_by_some_presets = "max_seconds", "early_stop", "long_tracks", "refine"
    assert name in refused_by_some_presets, f"this test knows no other value of {path}"
    return None


@functools.cache
def data_of(*, tracks, long_range):
    count = 8 if tracks else 3  # a lattice needs 8 for its acceleration; mining must draw a pair again
    matches = camera_matches(count, per_pair=30, square=(1.5, 0.5))
    matches.flags[1::5] |= OCCLUDED
    data = exact_tracks(frames=count, count=200) if tracks else with_long_range(matches) if long_range else matches
    prior = np.random.default_rng(0).uniform(1, 3, (count, 8, 12)).astype(np.float32)
    return data, images(frames=count)[:, : data.size[0], : data.size[1]], (prior, None)


def outcomes(preset):
    """The weights after each step of a tiny fit, and then its tracks. Most options show at once, which saves time."""
    data, frames, prior = data_of(tracks=bool(preset.long_tracks), long_range=bool(preset.sparse.sources))
    if getattr(preset.model, "prior_scale", None):  # a fit applies it to the stored depth, before it prepares
        prior = prior[0] * np.float32(_prior_scale(preset, depth_path=None)), prior[1]
    with passing(PLUGINS):
        trainer = prepare(data, preset, "cpu", 0, frames, prior if preset.depth_prior else None, SUBJECT)
    if hasattr(trainer, "_begins"):  # so few steps would leave none for the last phase
        trainer._begins[1:3] = 1, 2
        trainer.surface.values[::2] += 2  # some rays leave the box, so that its loss counts
    for step in range(trainer.options.steps):
        yield torch.cat([values.detach().flatten() for values in trainer.model.parameters()])
        trainer.step(step)
    trainer.write_depth_maps()
    yield torch.cat([values.detach().flatten() for values in trainer.model.parameters()])
    generator = torch.Generator().manual_seed(0)
    floats = filter(torch.is_floating_point, trainer.model.bijection.state_dict().values())
    for values in floats:  # so young a model would occlude nothing
        values += 0.1 * torch.randn(values.shape, generator=generator)
    track = open_tracker(preset.model_copy(update={"refine": False}), TrackInputs(frames, model=trainer.model), "cpu")
    yield from track(random_queries(40, data.frames) * np.float32([1, 0.4, 0.4]))


def gives(preset, expected):
    return all(map(np.array_equal, outcomes(preset), expected))


@pytest.fixture
def one_start(monkeypatch):
    """The camera and the first depth take longer than these fits, and read no option."""

    def once(function):
        found = []
        return lambda *arguments: (found or found.append(function(*arguments)) or found)[0].copy()

    for name in ("camera_of", "track_depths", "depth_maps"):
        monkeypatch.setattr(on_tracks, name, once(getattr(on_tracks, name)))
    monkeypatch.setattr("everypoint.motion.on_tracks.field.LEVELS", ((8, 8, 8), (4, 4, 4)))
    monkeypatch.setattr("everypoint.motion.omnimotion.training.SWEEP_EVERY", 0)  # each step would sweep and refresh
    monkeypatch.setattr("everypoint.motion.omnimotion.networks.AFFINE_HIDDEN", 8)
    monkeypatch.setattr("everypoint.motion.backends.cpu.backend.LOOPS", {})


@pytest.mark.slow
@pytest.mark.parametrize("name", [name for name in MODELS if name != "omnimotion-raft"])
def test_an_option_of_the_training_changes_the_fit_exactly_if_no_warning_names_it(name, one_start):
    """The two presets that are left out train as motion-model and omnimotion-fast do."""
    preset = all_ignored = changed_preset(load_preset(name), SMALL, "test", only_known=True)
    before = list(outcomes(preset))
    silent = []
    for path in filter(TRAINING.match, paths_of(preset)):
        if effects.why_ignored(preset, path):
            all_ignored = changed(all_ignored, path)
        elif not OF_THE_LOOP.match(path) and gives(changed(preset, path), before):
            silent.append(path)
    assert silent == []
    assert gives(all_ignored, before)


@pytest.mark.slow
@pytest.mark.parametrize("name", MODELS)
def test_every_other_option_reaches_a_stage_that_reads_it_or_is_named(name, monkeypatch, tmp_path):
    def inputs(preset):
        return [(step.stage.name, step.name) for step in steps_of(name, preset)]

    install(tmp_path, "mine", {"mine": "tests.unit.trackers.trained.test_plugin:with_blob"})
    monkeypatch.syspath_prepend(tmp_path)
    warnings = []
    monkeypatch.setattr(effects, "_warn_once", warnings.append)
    preset = load_preset(name)
    of_tracker = tuple(inference_options(preset))
    for path in paths_of(preset):
        if not TRAINING.match(path) and (other := changed(preset, path)):
            warnings.clear()
            effects.warn_of_ignored(name, preset, other)
            assert inputs(other) != inputs(preset) or path.startswith(of_tracker) or path in "".join(warnings), path
