"""The profiles agree with each other and with the rules."""

import re
from pathlib import Path

import pytest
import yaml

ROOT = Path(__file__).parents[2]
PROFILE = ROOT / "profiles" / "slurm" / "profile.v9+.yaml"
RULES = {
    match[1]: match[0]
    for path in (*sorted((ROOT / "rules").glob("*.smk")), ROOT / "pips_training" / "Snakefile")
    for match in re.finditer(
        r"^(?:rule|checkpoint|use rule \w+ as) (\w+)(?: with)?:\n(?:(?: .*)?\n)*", path.read_text(), re.MULTILINE
    )
}


@pytest.fixture(scope="module")
def slurm() -> dict:
    return yaml.safe_load(PROFILE.read_text())


def test_rules_are_read_here_as_they_are_written():
    assert {"frames", "optimize", "report", "train"} <= set(RULES)


def test_what_makes_a_result_stale_is_the_same_everywhere(slurm):
    default = yaml.safe_load((ROOT / "profiles" / "default" / "profile.v9+.yaml").read_text())
    same = ("rerun-triggers", "max-checksum-file-size", "keep-going", "rerun-incomplete", "nolock")
    assert {key: slurm[key] for key in same} == {key: default[key] for key in same}


def test_tries_are_counted_in_the_profile_alone(slurm):
    assert slurm["retries"] == 2
    assert not any("retries" in text for text in RULES.values())


def test_no_array_or_group_spans_several_videos(slurm):
    assert not any("array" in key or "group" in key for key in slurm)
    assert all(text.count("group:") == text.count("placement.group") for text in RULES.values())


def test_every_submitted_rule_states_its_need_of_gpus():
    """Otherwise a profile's ``gres`` would give it one."""
    sized = [text for text in RULES.values() if "resources:" in text]
    assert all(re.search(r"\*\*resources|needs\.of\(|gpus_of\(|NEEDED_GPUS", text) for text in sized)


def test_the_commented_kinds_of_gpu_are_default_resources():
    uncommented = yaml.safe_load(re.sub(r"# (gres|gpu_model):", r"\1:", PROFILE.read_text()))["default-resources"]
    assert (uncommented["gpu_model"], uncommented["gres"]) == ("'h200'", "'gpu:h200:1'")


def test_there_is_a_partition_with_gpus_and_one_without(slurm):
    partitions = yaml.safe_load((PROFILE.parent / slurm["slurm-partition-config"]).read_text())["partitions"]
    assert {bool(limits["max_gpu"]) for limits in partitions.values()} == {True, False}
