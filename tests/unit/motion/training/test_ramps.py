"""The published schedules at the published steps, and what stretches them."""

import pytest

from everypoint.config.models import CadexLosses, FieldLosses
from everypoint.motion.cadex.training import cadex_weights, long_cut, long_range
from everypoint.motion.omnimotion import schedules as omnimotion_schedules
from everypoint.motion.omnimotion.sampler import RaySampler
from everypoint.motion.training import schedules


@pytest.mark.parametrize(
    "ramp, published",
    [
        (
            omnimotion_schedules.colour,
            {0: 0, 2500: 0.5, 5000: 1, 25_000: 5, 49_999: 9.9998, 50_000: 10, 50_001: 10, 99_999: 10},
        ),
        (
            omnimotion_schedules.flow_difference,
            {0: 0, 500: 0.001, 25_000: 0.05, 49_999: 0.099998, 50_000: 0.1, 99_999: 0.1},
        ),
        (
            omnimotion_schedules.distortion,
            {0: 0, 39_999: 0, 40_000: 0, 42_000: 1, 50_001: 5.0005, 60_000: 10, 60_001: 10, 99_999: 10},
        ),
        (schedules.rate, {0: 1, 19_999: 1, 20_000: 0.5, 39_999: 0.5, 40_000: 0.25, 60_000: 0.125, 99_999: 0.0625}),
    ],
)
def test_published_numbers(ramp, published):
    assert {step: ramp(step) for step in published} == pytest.approx(published, rel=1e-12)


def test_schedules_of_cadex_at_their_published_steps():
    published = {0: 1, 999: 1, 1000: 0.1, 1999: 0.1, 2000: 0.01, 21_999: 0.01, 23_999: 0.01, 24_000: 0}
    assert {step: long_range(step) for step in published} == published
    assert {step: long_range(step, 0.1) for step in (99, 100, 199, 200)} == {99: 1, 100: 0.1, 199: 0.1, 200: 0.01}
    assert [long_cut(step) for step in (0, 1999, 2000, 21_999)] == [False, False, True, True]
    assert [long_cut(step, 0.05) for step in (99, 100)] == [False, True]
    active = {0: 20, 99: 20, 100: 40, 199: 40, 1000: 220}
    assert {step: schedules.grown(step, 20, 20, 100) for step in active} == active
    assert [schedules.rate(step, 1.0, 5000, 0.33) for step in (4999, 5000, 21_999)] == pytest.approx([1, 0.33, 0.33**4])


def test_published_phases_of_cadex_fit_any_plan():
    """The same weights at the same share of a run of another length, or of the run that ramp_steps names."""
    options, other = CadexLosses(), CadexLosses(ramp_steps=2200)
    for step in (0, 99, 100, 150, 200, 2199):
        assert cadex_weights(step, 2200, options) == pytest.approx(cadex_weights(10 * step, 22_000, options))
        assert cadex_weights(step, 9999, other) == pytest.approx(cadex_weights(step, 2200, options))


def window(step: int, scale: float = 1.0) -> int:
    """The largest gap of OmniMotion's pairs."""
    return schedules.grown(step, RaySampler.start_interval, 1, RaySampler.grow_every, scale)


def test_the_window_grows_by_one_frame_every_2000_steps():
    published = {0: 20, 1999: 20, 2000: 21, 3999: 21, 4000: 22, 58_000: 49, 99_999: 69}
    assert {step: window(step) for step in published} == published


@pytest.mark.slow_repeats
@pytest.mark.parametrize("steps", [100, 1000, 2000, 5000, 12_345, 50_000, 300_000])
def test_a_run_of_another_length_passes_through_the_same_phases(steps):
    """At every share of the run the values are those of the published run at that share."""
    scale = schedules.scale_of(steps)
    for part in range(101):
        step, published = part * steps / 100, part * 1000
        for ramp in (
            omnimotion_schedules.colour,
            omnimotion_schedules.flow_difference,
            omnimotion_schedules.distortion,
        ):
            assert ramp(step, scale) == pytest.approx(ramp(published), rel=1e-9, abs=1e-12)
        assert schedules.rate(step, scale) == schedules.rate(published)
        assert window(step, scale) == window(published)


def test_no_step_of_any_short_run_is_late_by_rounding():
    """A period ends at the step at which it ends in whole numbers, for all lengths of runs."""
    for steps in range(50, 5000, 37):
        for step in range(0, steps, max(1, steps // 97)):
            whole = 20 + step * 100_000 // (steps * 2000)
            assert window(step, schedules.scale_of(steps)) == whole


def test_scale_is_the_plans_own_unless_it_is_given():
    assert schedules.scale_of(100_000) == 1
    assert schedules.scale_of(2000) == 0.02
    assert schedules.scale_of(2000, 50_000) == 0.5


def test_the_ramps_end_at_the_weights_that_are_asked_for():
    assert omnimotion_schedules.colour(99_999, weight=3.0) == pytest.approx(3)
    assert omnimotion_schedules.colour(25_000, weight=3.0) == pytest.approx(1.5)
    assert omnimotion_schedules.flow_difference(25_000, weight=4.0) == pytest.approx(2)
    assert omnimotion_schedules.distortion(50_000, weight=1.0) == pytest.approx(0.5)
    assert {
        ramp(99_999, weight=0.0)
        for ramp in (omnimotion_schedules.colour, omnimotion_schedules.flow_difference, omnimotion_schedules.distortion)
    } == {0}


def test_loss_weights_are_the_published_ones_by_default():
    options = FieldLosses()
    names = set(FieldLosses.model_fields) - {"ramp_steps", "mask_near"}
    constant = {"flow": 1, "depth_range": 10, "acceleration": 20}
    assert set(omnimotion_schedules.loss_weights(0, 100_000, options)) == names
    start, late = (omnimotion_schedules.loss_weights(step, 100_000, options) for step in (0, 99_999))
    assert start == constant | {"colour": 0, "flow_difference": 0, "distortion": 0}
    assert late == pytest.approx(constant | {"colour": 10, "flow_difference": 0.1, "distortion": 10})
    middle = omnimotion_schedules.loss_weights(900, 2000, options)  # 45,000 of 100,000
    assert middle == pytest.approx(constant | {"colour": 9, "flow_difference": 0.09, "distortion": 2.5})


def test_ramp_steps_keep_the_published_ramps_in_a_shorter_run():
    options = FieldLosses(ramp_steps=100_000, colour=20, acceleration=0)
    weights = omnimotion_schedules.loss_weights(1000, 2000, options)
    assert weights["colour"] == pytest.approx(0.4)
    assert weights["distortion"] == 0
    assert weights["acceleration"] == 0


@pytest.mark.parametrize(("steps", "ramp_steps"), [(100_000, None), (200_000, 100_000)])
def test_the_near_mask_ends_at_step_4000_of_the_published_schedule(steps, ramp_steps):
    losses = FieldLosses(mask_near=0.04, ramp_steps=ramp_steps)
    masked = [step for step in (0, 3999, 4000, 99_999) if omnimotion_schedules.near_masked(step, steps, losses)]
    assert masked == [0, 3999]
    assert not omnimotion_schedules.near_masked(0, steps, FieldLosses(ramp_steps=ramp_steps))


def test_shares_of_a_run_turn_into_its_steps():
    assert [omnimotion_schedules.code_frozen(step, 100_000, 0.4) for step in (39_999, 40_000)] == [False, True]
    assert not omnimotion_schedules.code_frozen(99_999, 100_000, None)
    assert omnimotion_schedules.code_frozen(0, 10, 0.0)
    assert not omnimotion_schedules.code_frozen(9, 10, 1.0)
    assert schedules.step_of(0.29, 100) == 29  # 0.29 * 100 is 28.999...
