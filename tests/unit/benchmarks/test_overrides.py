"""``--overrides`` means the same in every benchmark as in the configuration."""

import pytest

from everypoint.config.presets import load_preset
from everypoint.pipeline.clip.opening import preset_in_force


@pytest.mark.slow_repeats
@pytest.mark.parametrize("preset", ["draft", "chain", "quick", "motion-model", "cadex"])
@pytest.mark.parametrize(
    "given",
    [
        [],
        [
            "{all: {semantic: null, optimize: {steps: 7}}}",
            "{quick: {every_frame: true}, cadex: {optimize: {steps: 9}}}",
        ],
        ["{all: {features: {kind: vit, short_side: 224}}}"],
    ],
)
def test_python_gets_the_preset_that_the_workflow_gets(script, preset, given):
    runs = script("common.runs")
    overrides = runs.read_overrides(given, [preset])
    assert preset_in_force(None, preset, runs.options_of(preset, overrides), "test") == load_preset(preset, overrides)


def test_later_overrides_win_and_other_presets_are_left_out(script, tmp_path):
    (tmp_path / "a.yaml").write_text("quick: {every_frame: true, focus: false}\ndraft: {every_frame: true}")
    found = script("common.runs").read_overrides([str(tmp_path / "a.yaml"), '{"quick": {"focus": true}}'], ["quick"])
    assert found == {"quick": {"every_frame": True, "focus": True}}


@pytest.mark.parametrize(
    "text, complaint",
    [
        ("{flow: {kind: dis}}", "must have the form"),
        ("{quick: null}", "must have the form"),
        ("semantic", "must have the form"),
        ("{all: {semantik: null}}", "did you mean 'semantic'"),
        ("{quick: {semantik: null}}", "did you mean 'semantic'"),
        ("{quick: ", "while parsing"),
        ("missing.yaml", "missing.yaml"),
    ],
)
def test_overrides_that_would_be_ignored_are_refused(script, text, complaint):
    with pytest.raises(SystemExit, match=complaint):
        script("common.runs").read_overrides([text], ["quick"])
