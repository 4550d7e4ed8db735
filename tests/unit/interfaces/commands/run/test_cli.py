"""What ``everypoint run`` hands to the workflow, and how it ends."""

import os
from pathlib import Path

import cv2
import numpy as np
import pytest
import yaml

from everypoint.__main__ import main
from everypoint.base.artifacts.locks import take
from everypoint.config.load import parse_config
from everypoint.interfaces.commands.run import cli, watch
from everypoint.pipeline.jobs import devices
from everypoint.pipeline.plan.results import LOCK


@pytest.fixture
def started(tmp_path, monkeypatch):
    """The workflows that the command starts, from a new working directory; they are noted, not run."""
    workflows = []

    def snakemake(file, **options):
        workflows.append((file, yaml.safe_load(file.read_text()), options))
        return 0

    monkeypatch.setattr(cli, "snakemake", snakemake)
    (tmp_path / "here" / "videos").mkdir(parents=True)
    monkeypatch.chdir(tmp_path / "here")
    return workflows


def chosen(*arguments: str) -> dict:
    """Keys of the configuration that the command leaves for the workflow."""
    assert main(["run", "videos", *arguments]) == 0
    return yaml.safe_load(Path("results/config.yaml").read_text())


def test_without_methods_the_preset_is_quick_on_every_machine(started, monkeypatch):
    monkeypatch.setattr(devices, "present", lambda: pytest.fail("the command looked for a GPU"))
    keys = chosen()
    assert parse_config(keys).methods == ("quick",)
    options = {"cores": None, "extra": (), "verbose": False, "sharded": False}
    assert started == [(Path("results/config.yaml"), keys, options)]


def test_a_run_with_shards_hides_its_configuration_since_that_names_folders(started):
    chosen()
    assert main(["run", "videos", "--shard-size", "2"]) == 0
    assert started[1][0] == Path("results/.config.yaml")
    assert os.listdir("results") == [".config.yaml"]


def test_a_data_set_replaces_the_videos(started):
    assert main(["run", "--dataset", "tapvid-davis", "--methods", "alltracker", "live"]) == 0
    ((_, keys, _),) = started
    assert keys == {"videos": None, "dataset": "tapvid-davis", "methods": ["alltracker", "live"]}


def test_arguments_choose_frames_and_leave_the_other_keys_of_frames(started):
    Path("my.yaml").write_text("frames: {max_side: 100, stride: 5}")
    found = chosen("--config", "my.yaml", "--start", "0", "--stride", "2", "--max-frames", "600")
    assert found["frames"] == {"max_side": 100, "start": 0, "stride": 2, "max_frames": 600}


def test_a_dry_run_uses_the_same_keys_and_writes_nothing(started):
    """Nor over the configuration of the run before."""
    assert main(["run", "videos", "-n"]) == 0
    assert not Path("results").exists()
    before = chosen("--methods", "chain")
    assert main(["run", "videos", "--dry-run", "--cores", "3"]) == 0
    assert yaml.safe_load(Path("results/config.yaml").read_text()) == before
    (file, keys, options), _, (_, _, three) = started
    assert not file.exists()
    assert keys == {"videos": "videos"}
    dry = {"cores": None, "extra": ("--dry-run", "--quiet", "rules", "host", "reason"), "verbose": True}
    dry |= {"sharded": False}
    assert (options, three) == (dry, dry | {"cores": 3})


def refused(capsys, *arguments: str) -> str:
    assert main(["run", "videos", *arguments]) == 1
    return capsys.readouterr().err


def test_mistakes_are_told_of_the_file_or_of_the_command_line(started, capsys):
    Path("bad.yaml").write_text("fraems: 3\n")
    assert refused(capsys, "--config", "bad.yaml", "--methods", "chain").startswith(
        "everypoint: bad.yaml: unknown key 'fraems'"
    )
    Path("good.yaml").write_text("seed: 3\n")
    told = refused(capsys, "--config", "good.yaml", "--methods", "chan")
    assert told == "everypoint: the command line: unknown preset 'chan', did you mean 'chain'.\n"
    assert "the command line: results is ''" in refused(capsys, "--config", "good.yaml", "--results", "")
    Path("workflow_config.yaml").write_text("seed: -1\n")
    assert refused(capsys).startswith("everypoint: workflow_config.yaml: seed is -1")
    assert started == []


@pytest.mark.slow_repeats
@pytest.mark.parametrize("cores", ["0", "-2", "two", "1.5", ""])
@pytest.mark.parametrize("command", [["run", "videos"], ["demo"]])
def test_cores_are_one_or_more(started, capsys, command, cores):
    with pytest.raises(SystemExit) as end:
        main([*command, f"--cores={cores}"])
    assert end.value.code == 2
    assert f"argument --cores: must be a positive integer, not '{cores}'" in capsys.readouterr().err


def test_results_of_the_home_folder(started, tmp_path, monkeypatch):
    monkeypatch.setenv("HOME", str(tmp_path / "home"))
    assert main(["run", "videos", "--results", "~/out"]) == 0
    assert started[0][0] == tmp_path / "home" / "out" / "config.yaml"


@pytest.mark.slow_repeats
@pytest.mark.parametrize(
    ("arguments", "file", "changes"),
    [
        ((), None, {}),
        (("--methods", "chain"), None, {"methods": ["chain"]}),
        (("--device", "cpu"), None, {"device": "cpu"}),
        (("--config", "mine.yaml"), "mine.yaml", {"seed": 3}),
        ((), "workflow_config.yaml", {"seed": 3}),
        (("--methods", "chain"), "workflow_config.yaml", {"seed": 3, "methods": ["chain"]}),
    ],
)
def test_the_command_line_changes_the_configuration(started, arguments, file, changes):
    if file:
        Path(file).write_text("seed: 3\n")
    assert chosen(*arguments) == {"videos": "videos", **changes}


def test_a_plan_never_asks_the_machine(started, monkeypatch):
    """Jobs on nodes without a GPU make the plan again."""
    from everypoint.pipeline.plan.make import make_plan

    (Path("videos") / "clip").mkdir()
    cv2.imwrite("videos/clip/0.png", np.zeros((32, 32, 3), np.uint8))
    monkeypatch.setattr(devices, "present", lambda: pytest.fail("the machine was asked"))
    plan = make_plan({"videos": "videos"}, "the test")
    assert (list(plan.videos.entries), list(plan.presets)) == (["clip"], ["quick"])


@pytest.mark.slow_repeats
@pytest.mark.parametrize(("extra", "way"), [((), "watch"), (("--verbose",), "run"), (("-n",), "run")])
def test_snakemake_is_watched_unless_everything_is_to_be_seen(tmp_path, monkeypatch, capsys, extra, way):
    """Both ways return 130 after Ctrl-C; then people learn how to go on."""
    monkeypatch.chdir(tmp_path)
    calls = []
    for name in ("run", "watch"):
        monkeypatch.setattr(watch, name, lambda command, *_, name=name, **__: calls.append((name, command)) or 130)
    assert main(["run", "videos", *extra]) == 130
    ((called, command),) = calls
    assert called == way
    assert command[1:3] == ["-m", "snakemake"]
    assert "repeat the command to resume" in capsys.readouterr().err


def test_a_run_stays_on_this_machine_whatever_a_site_sets_for_snakemake(tmp_path, monkeypatch, capsys):
    monkeypatch.chdir(tmp_path)
    for name in ("SNAKEMAKE_PROFILE", "SNAKEMAKE_SLURM_PARTITIONS", "OURS"):
        monkeypatch.setenv(name, "site")
    passed = {}
    monkeypatch.setattr(watch, "watch", lambda _, environment, __: passed.update(environment) or 0)
    assert main(["run", "videos"]) == 0
    assert [name for name, value in passed.items() if value == "site"] == ["OURS"]
    assert "ignores SNAKEMAKE_PROFILE" in capsys.readouterr().err


def test_a_second_run_leaves_the_configuration_of_the_first(started, capsys):
    chosen("--methods", "chain")
    lock = take(Path("results") / LOCK)
    assert "another run is using results" in refused(capsys)
    os.close(lock)
    assert yaml.safe_load(Path("results/config.yaml").read_text())["methods"] == ["chain"]


def test_the_default_configuration_replaces_no_other_values(tmp_path, monkeypatch, capsys):
    monkeypatch.chdir(tmp_path)
    file = Path("workflow_config.yaml")
    assert main(["config", "write"]) == 0
    assert [path.name for path in tmp_path.iterdir()] == [file.name]
    assert main(["config", "check"]) == 0
    file.write_text("seed: 3\n")
    assert main(["config", "write"]) == 0
    assert "other values, which are now in workflow_config.yaml.1.old" in capsys.readouterr().out
    assert Path("workflow_config.yaml.1.old").read_text() == "seed: 3\n"
    file.write_text("vidoes: x\n")
    assert main(["config", "check"]) == 1
