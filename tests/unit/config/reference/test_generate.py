"""The default file, the schema and the reference say what the models say."""

import json
from pathlib import Path

import pytest
import yaml

from everypoint.config.load import parse_config
from everypoint.config.pips_training import PipsTrainingConfig, parse_training
from everypoint.config.reference import generate
from everypoint.config.trackers import TRACKERS
from everypoint.config.user import Config

ROOT = Path(__file__).resolve().parents[4]


def test_generated_files_have_not_drifted():
    difference = generate.drift(ROOT)
    assert not difference, f"{difference}\nrun: {generate.CURE}"


@pytest.mark.slow
def test_drift_shows_a_diff(tmp_path):
    for name, make in generate.FILES.items():
        (tmp_path / name).parent.mkdir(exist_ok=True)
        (tmp_path / name).write_text(make())
    assert generate.drift(tmp_path) == ""
    file = tmp_path / "workflow_config.yaml"
    file.write_text(file.read_text().replace("stride: 1", "stride: 7"))
    assert "-  stride: 7\n+  stride: 1\n" in generate.drift(tmp_path)
    assert list(generate.stale(tmp_path)) == ["workflow_config.yaml"]


def test_the_default_file_is_the_defaults():
    assert parse_config(yaml.safe_load(generate.default_yaml())) == Config()
    assert parse_training(yaml.safe_load(generate.training_yaml())) == PipsTrainingConfig()


def test_every_key_has_its_description_above_it():
    lines = generate.default_yaml().splitlines()
    keys = [number for number, line in enumerate(lines) if line and not line.lstrip().startswith("#")]
    assert len(keys) > 25
    assert all(lines[number - 1].lstrip().startswith("# ") for number in keys)


@pytest.mark.slow_repeats
@pytest.mark.parametrize("word", ["off", "no", "null", "1e3", "a: b", "x-y", "", " "])
def test_text_reads_back_as_itself(word):
    assert yaml.safe_load(generate._scalar(word)) == word


@pytest.mark.slow
def test_no_option_is_a_word_that_yaml_takes_for_a_truth_value():
    """``mask: off`` would arrive as False."""
    schemas = [Config.model_json_schema(), *(tracker.model_json_schema() for tracker in TRACKERS.values())]
    words = {word for schema in schemas for word in _enumerated(schema)}
    assert {"auto", "strided", "raft"} <= words
    assert all(yaml.safe_load(word) == word for word in words)


def _enumerated(schema: object) -> set[str]:
    if isinstance(schema, dict):
        own = set(schema.get("enum", [])) | ({schema["const"]} if "const" in schema else set())
        return own.union(*(_enumerated(value) for value in schema.values()))
    return set().union(*map(_enumerated, schema)) if isinstance(schema, list) else set()


@pytest.mark.slow
def test_the_reference_names_every_key_and_preset():
    text = generate.reference_markdown()
    for key in ("`frames.max_side`", "### `kind: raft`", "### `kind: cadex`", "`every_frame`", "* **`quick`**"):
        assert key in text
    assert "kind: planes" not in text  # it cannot be trained


@pytest.mark.slow
def test_the_reference_lists_shared_keys_once():
    text = generate.reference_markdown()
    assert text.count("| `nvp.hidden` |") == 1
    assert "`nvp` has the keys of `kind: field`" in text.partition("### `kind: pixels`")[2]
    assert [f"| `{key}` |" in text for key in ("train.workers", "finetune.workers", "finetune.steps")] == [1, 0, 1]


@pytest.mark.slow
def test_the_schema_describes_overrides():
    schema = json.loads(generate.schema_json())
    assert schema["additionalProperties"] is False
    for tracker in schema["properties"]["overrides"]["additionalProperties"]["anyOf"]:
        preset = schema["$defs"][tracker["$ref"].removeprefix("#/$defs/")]
        assert "tracker" in preset["properties"]
        assert "required" not in preset


def test_dumped_keys_read_back():
    keys = {"videos": "a: b #c", "methods": ["chain"], "frames": {"resize": [256, 256]}}
    assert yaml.safe_load(generate.dump_yaml(keys)) == keys


@pytest.mark.slow
def test_the_reference_shows_the_defaults_that_presets_have():
    text = generate.reference_markdown()
    listed = text.partition("* **`motion-model`**")[2].partition("\n")[0]
    assert "`flow.kind: dis`, `flow.quality: lean`" in listed
    assert "cycle_threshold" not in listed


@pytest.mark.slow
def test_options_that_no_preset_or_guide_uses_come_last():
    table = generate.reference_markdown().partition("### `optimize`")[2].partition("###")[0]
    advanced = {row.split("`")[1]: "*Advanced.*" in row for row in table.splitlines() if row.startswith("| `")}
    assert (advanced["steps"], advanced["early_stop"]) == (False, True)
    assert list(advanced.values()) == sorted(advanced.values())
