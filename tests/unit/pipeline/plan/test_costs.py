"""What jobs cost: near what was measured, growing with the work, and more at every try."""

import numpy as np
import pytest
import torch

from benchmarks.common.problem import problem
from everypoint.config.cost import START_TORCH, Cost, Size
from everypoint.config.flow import Raft
from everypoint.config.presets import load_preset, preset_names
from everypoint.config.trackers import ModelPreset
from everypoint.motion.fit import prepare
from everypoint.pipeline.jobs import costs

DAVIS, SCENE = Size(32, 480, 854), Size(24, 256, 256)
REDUCED = {"nvp": {"hidden": 64}, "field": {"samples": 16}, "sampler": {"points": 64}}
MEASURED = [  # CPU seconds and MB of jobs (2 cores, no GPU, 2026-11-20, tracks 2026-12-17): medians of several
    (lambda: ModelPreset().flow.cost(SCENE), 65.0, 850),
    (lambda: ModelPreset().features.cost(DAVIS), 19.2, 1090),
    (lambda: costs.matches(DAVIS, ModelPreset()), 21.0, 900),
    (
        lambda: costs.optimize(
            Size(24, 128, 128),
            load_preset(
                "omnimotion",
                {"omnimotion": {"model": REDUCED, "optimize": {"steps": 2000}}},
            ),
        ),
        370.0,
        1180,
    ),
    (lambda: costs.tracks(DAVIS, load_preset("chain"), 1024), 15.6, 342),
    (lambda: costs.tracks(DAVIS, load_preset("quick"), 576), 30.0, 1050),
    (lambda: costs.frames(DAVIS, DAVIS), 0.9, 122),
]


@pytest.mark.slow_repeats
@pytest.mark.parametrize(("cost", "seconds", "megabytes"), MEASURED)
def test_what_is_asked_for_holds_what_was_measured(cost, seconds, megabytes):
    estimate = cost()
    assert estimate.elapsed(1) * costs.TIME_SLACK > 1.5 * seconds
    assert estimate.megabytes * costs.MEMORY_SLACK > 1.1 * megabytes
    assert estimate.elapsed(1) < 3 * seconds + START_TORCH  # and is no waste
    assert estimate.megabytes < 2.5 * megabytes


@pytest.mark.parametrize(("name", "measured"), [("omnimotion", 547e-6), ("omnimotion-lite", 345e-6)])
def test_a_step_of_the_full_size_networks_costs_what_was_measured(name, measured):
    """Seconds per sample of a ray, on one idle thread of the Xeon, with 4 pairs of 32 points and 8 samples."""
    model = load_preset(name).model
    samples = model.sampler.pairs * model.sampler.points * model.field.samples
    assert model.step_cost(DAVIS).seconds / samples == pytest.approx(measured, rel=0.25)


@pytest.mark.slow
@pytest.mark.parametrize("name", ["omnimotion", "omnimotion-lite"])
def test_the_memory_of_a_step_is_what_autograd_keeps(name):
    def kept_and_estimated(points):
        preset = load_preset(name, {name: {"model": {"sampler": {"pairs": 1, "points": points}}}})
        images, matches = problem(4, (32, 40), per_pair=40)
        trainer, storages = prepare(matches, preset, "cpu", 0, images), {}

        def keep(tensor):
            storages[tensor.untyped_storage().data_ptr()] = tensor.untyped_storage().nbytes()
            return tensor

        with torch.autograd.graph.saved_tensors_hooks(keep, lambda tensor: tensor):
            _terms = trainer.losses(trainer.draw(5), trainer.plan(5))  # keeps the graph, so no address is used twice
        return np.array([sum(storages.values()) / 1e6, preset.model.step_cost(DAVIS).megabytes])

    kept, estimated = kept_and_estimated(16) - kept_and_estimated(8)
    assert kept < estimated < 1.3 * kept


@pytest.mark.parametrize("name", preset_names())
def test_more_frames_cost_more_in_every_stage(name, tmp_path, monkeypatch):
    preset = load_preset(name)
    stages = [lambda size: costs.frames(size, size), lambda size: costs.overlay(size, 960, 1024), costs.small]
    stages += [lambda size: costs.tracks(size, preset, 1024)]
    stages += [flow.cost for flow in preset.stored_flows.values()]
    if isinstance(preset, ModelPreset):
        stages += [method.cost for method in (preset.features, preset.depth) if method]
        stages += [lambda size: costs.matches(size, preset), lambda size: costs.optimize(size, preset)]
        stages += [lambda size, name=name: costs.sparse(size, preset.sparse, name) for name in preset.sparse.sources]
    for stage in stages:
        for more in (Size(240, 256, 256), Size(24, 1080, 1920)):
            few, many = stage(SCENE), stage(more)
            assert 0 <= few.host <= few.seconds <= many.seconds
            assert 0 < few.megabytes <= many.megabytes < 100_000
            assert 0 < few.disk <= many.disk


def test_long_videos_take_time_in_proportion_and_hardly_more_memory():
    short, long = (costs.tracks(Size(frames, 480, 854), load_preset("quick"), 576) for frames in (1000, 10_000))
    assert long.elapsed(1) == pytest.approx(10 * short.elapsed(1), rel=0.05)
    assert long.megabytes < min(1.2 * short.megabytes, 8000)
    assert costs.frames(Size(10_000, 480, 854), Size(10_000, 480, 854)).megabytes < 500


def test_every_try_asks_for_more():
    cost = Cost(3600.0, 8000.0)
    tries = [costs.minutes(cost.elapsed(1), 1.0, attempt) for attempt in (1, 2, 3)]
    assert tries == [181, 361, 722]  # 3 x (an hour and the start), doubled
    assert [costs.megabytes(cost, 1.0, attempt) for attempt in (1, 2, 3)] == [12000, 18000, 27000]
    assert costs.minutes(cost.elapsed(60), 1.0, 1) == costs.LEAST_MINUTES
    assert costs.minutes(cost.elapsed(1), 2.0, 1) == 91
    assert costs.megabytes(cost, 2.0, 1) == 24000


def test_memory_of_flows_is_bounded_by_its_option():
    huge = Size(10, 4320, 7680)
    bounded, more = (Raft(volume_gib=volume).cost(huge).megabytes for volume in (1.0, 4.0))
    assert more - bounded == pytest.approx(3 * 1024)


@pytest.mark.slow_repeats
@pytest.mark.parametrize(("seconds", "count"), [(0, 1), (600, 1), (601, 2), (2401, 8), (1e9, 1024)])
def test_work_is_split_into_powers_of_two(seconds, count):
    assert costs.pieces(seconds, 10.0) == count
