"""``everypoint init`` writes a project that is valid, and never replaces a user's file."""

from pathlib import Path

import pytest
import yaml

from everypoint.__main__ import main
from everypoint.config.load import parse_config

CONFIG = Path("workflow_config.yaml")


@pytest.fixture(autouse=True)
def _in_an_empty_folder(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)


@pytest.mark.slow_repeats
@pytest.mark.parametrize("chain", ["raft", "cotracker"])
def test_the_commented_example_is_valid_and_has_an_effect(chain, monkeypatch):
    monkeypatch.setattr("everypoint.config.effects._warn_once", pytest.fail)
    assert main(["init", "a: b #c", "--chain", chain]) == 0
    head, _, example = CONFIG.read_text("utf-8").partition("# overrides:")
    config = parse_config(yaml.safe_load(head + "overrides:" + example.replace("#", "")))
    assert config.videos == "a: b #c"
    assert list(config.overrides) == list(config.methods) == [f"omnimotion-{chain}"]


def test_videos_in_the_folder_itself_are_used():
    Path("clip.MP4").touch()
    assert main(["init"]) == 0
    assert yaml.safe_load(CONFIG.read_text("utf-8")) == {"videos": ".", "methods": ["quick"]}


def test_a_second_call_adds_only_what_is_missing():
    CONFIG.write_text("seed: 3\n", "utf-8")
    assert main(["init"]) == main(["init"]) == 0
    assert CONFIG.read_text("utf-8") == "seed: 3\n"
    assert Path("profiles/slurm/partitions.yaml").is_file()


@pytest.mark.parametrize(
    ("mine", "flags", "message"),
    [
        ("Snakefile", [], "another Snakefile"),
        (CONFIG.name, ["--chain", "raft"], "already"),
        ("notes.txt", ["--methods", "raft"], "omnimotion-raft"),
    ],
)
def test_a_refusal_writes_nothing(mine, flags, message, capsys):
    Path(mine).write_text("# mine\n", "utf-8")
    assert main(["init", *flags]) == 1
    assert message in capsys.readouterr().err
    assert [path.name for path in Path().iterdir()] == [mine]
