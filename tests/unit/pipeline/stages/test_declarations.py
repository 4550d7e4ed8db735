"""The rules agree with the functions of their stages, and a command carries a step's arguments unchanged."""

import re

import pytest

from everypoint.config.presets import preset_names
from everypoint.pipeline.plan.make import make_plan
from everypoint.pipeline.stages.framework.command import arguments_in, parser_of, words_of
from everypoint.pipeline.stages.framework.declaration import all_stages
from tests.shared import ROOT

LENS = {"focal": [50, 50], "centre": [32, 32], "distortion": [0.1, 0, 0, 0]}
RULES = {
    match[1]: match[0]
    for file in (ROOT / "rules").glob("*.smk")
    for match in re.finditer(r"^(?:rule|checkpoint) (\w+).*\n(?:(?: .*)?\n)+", file.read_text(), re.MULTILINE)
    if file.name != "shards.smk"
}


@pytest.mark.parametrize("stage", all_stages().values(), ids=all_stages())
def test_a_rule_names_all_inputs_and_outputs_of_its_stage_and_passes_them_on(stage):
    rule = RULES[stage.name]
    inputs, outputs = rule.partition("    input:")[2].split("    output:")
    assert set(re.findall(r'(\w+)=result\("\1"\)', inputs)) - {"descriptions"} == set(stage.input_names)
    assert re.findall(r'"<results>/{video}/\w+/.*{key}[^/]*/(\w+\.[\w.]+)"', outputs) == list(stage.outputs)
    assert f" stage {stage.name} " in rule
    for name in stage.input_names:
        assert f"--{name.replace('_', '-')} {{input.{name}:q}}" in rule


@pytest.mark.slow_repeats
@pytest.mark.parametrize("preset", preset_names())
def test_the_flags_of_a_command_give_the_arguments_of_its_step(preset, tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    (tmp_path / "videos").mkdir()
    for name in ("-a '$(b)'.mp4", "-a '$(b)'.queries.csv", "-a '$(b)'.objects.csv", "-a '$(b)'.propagate.png"):
        (tmp_path / "videos" / name).touch()
    keys = {"methods": [preset], "seed": 2, "geometry": {"enabled": True}, "measure": {"lens": LENS}}
    keys |= {"dense": {"frames": [0, 3]}, "figures": {"frames": 4}}
    plan = make_plan(keys, "c.yaml")
    for step in plan.video(*plan.videos.entries).steps.values():
        flags = parser_of(step.stage).parse_args([*words_of(step), "--output=o", "--key=k", "--store=s"])
        own = {name: value for name, value in step.arguments.items() if name not in step.stage.input_names}
        assert arguments_in(step.stage, flags) == own, step.stage.name
