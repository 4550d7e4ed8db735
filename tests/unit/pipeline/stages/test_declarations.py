"""The declarations agree with the functions that they describe, and with the rules that people read."""

import inspect
import re

import pytest

from everypoint.pipeline.stages.framework.declaration import Frames
from everypoint.pipeline.stages.framework.registry import all_stages
from tests.shared import ROOT

OF_EVERY_JOB = {"output", "device", "threads", "frames", "meta", "video", "preset", "shard", "kind"}
RULES = {
    match[1]: match[0]
    for file in (ROOT / "rules").glob("*.smk")
    for match in re.finditer(
        r"^(?:use rule \w+ as|checkpoint) (\w+).*\n(?:(?: .*)?\n)+", file.read_text(), re.MULTILINE
    )
}


@pytest.mark.parametrize("stage", all_stages().values(), ids=all_stages())
def test_a_stage_its_function_and_its_rule_agree(stage):
    taken = inspect.signature(stage.run).parameters
    required = {name for name, argument in taken.items() if argument.default is argument.empty}
    assert required <= {*OF_EVERY_JOB, *stage.inputs, *stage.outputs, *stage.parameters}
    assert stage.inputs.keys() <= taken.keys()

    rule = RULES[stage.name]
    folder = {"video": stage.whole, "key": stage.name + "/{key}", "preset": stage.name + "/{preset}"}[stage.per]
    assert re.findall(rf'"<results>/{{video}}/{re.escape(folder)}/([\w.]+)"', rule) == list(stage.outputs.values())
    if not rule.startswith("use rule frames"):  # which inherits its inputs
        read = {path.partition("/")[0] for path in stage.inputs.values()}
        read |= set() if stage.frames is Frames.NONE else {"frames"}
        assert read <= set(re.findall(r"\w+", rule.split('"""')[1].partition("Reads")[2]))
