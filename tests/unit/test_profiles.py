"""The profiles agree with each other and with the rules."""

from __future__ import annotations

import re
from pathlib import Path

import pytest
import yaml

from everypoint.jobs.costs import GPU_SPEED

ROOT = Path(__file__).parents[2]
PROFILE = ROOT / "profiles" / "slurm" / "profile.v9+.yaml"
RULES = {
    match[1]: match[0]
    for path in (*sorted((ROOT / "rules").glob("*.smk")), ROOT / "pips_training" / "Snakefile")
    for match in re.finditer(
        r"^(?:rule|checkpoint|use rule \w+ as) (\w+)(?: with)?:\n(?:(?: .*)?\n)*", path.read_text(), re.MULTILINE
    )
}


def asks_for_a_gpu(rule: str) -> bool:
    return "gpu=" in rule or any(f'needs.of("{stage}")' in rule for stage in GPU_SPEED)


@pytest.fixture(scope="module")
def slurm() -> dict:
    return yaml.safe_load(PROFILE.read_text())


def test_rules_are_read_here_as_they_are_written():
    assert {"frames", "optimize", "report", "train"} <= set(RULES)
    assert asks_for_a_gpu(RULES["optimize"])
    assert not asks_for_a_gpu(RULES["frames"])


def test_what_makes_a_result_stale_is_the_same_everywhere(slurm):
    default = yaml.safe_load((ROOT / "profiles" / "default" / "profile.v9+.yaml").read_text())
    same = ("rerun-triggers", "max-checksum-file-size", "keep-going", "rerun-incomplete", "nolock")
    assert {key: slurm[key] for key in same} == {key: default[key] for key in same}


def test_tries_are_counted_in_the_profile_alone(slurm):
    assert slurm["retries"] == 2
    assert not any("retries" in text for text in RULES.values())


def test_no_array_or_group_spans_several_videos(slurm):
    assert not any("array" in key or "group" in key for key in slurm)
    assert all(text.count("group:") == text.count("placement.group(") for text in RULES.values())


def test_the_kind_of_gpu_is_named_for_every_stage_that_asks_for_one():
    named = set(re.findall(r"^# {3}(\w+): (?:&gpu|\*gpu)", PROFILE.read_text(), re.MULTILINE))
    assert named == {rule for rule, text in RULES.items() if asks_for_a_gpu(text)}


def test_the_commented_lines_are_what_they_should_be():
    """Uncommented they are a profile that names a GPU once for all of these rules."""
    text = PROFILE.read_text()
    start = text.index("# set-resources:")
    lines = text[start : text.index("\n\n", start)].splitlines()
    uncommented = yaml.safe_load("\n".join(re.sub("^# ?", "", line) for line in lines))
    assert set(map(str, uncommented["set-resources"]["tracks"])) == {"gpu_model"}


def test_there_is_a_partition_with_gpus_and_one_without(slurm):
    partitions = yaml.safe_load((PROFILE.parent / slurm["slurm-partition-config"]).read_text())["partitions"]
    assert {bool(limits["max_gpu"]) for limits in partitions.values()} == {True, False}
