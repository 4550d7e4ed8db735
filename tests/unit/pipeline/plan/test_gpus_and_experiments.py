"""``everypoint run`` uses all GPUs of the machine, and finds the ready experiments from any folder."""

import pytest

from everypoint.__main__ import main
from everypoint.config.load import read_yaml
from everypoint.pipeline.jobs import devices
from everypoint.pipeline.plan.files import workflow_folder


@pytest.fixture
def commands(tmp_path, monkeypatch):
    started = []
    monkeypatch.chdir(tmp_path)
    monkeypatch.setattr(
        "everypoint.interfaces.commands.run.watch.watch", lambda command, *_: started.append(command) or 0
    )
    return started


@pytest.mark.parametrize(("gpus", "per_gpu", "limit"), [("", 3, []), ("0,1,2", 1, ["gpu=3"]), ("0,1", 3, ["gpu=6"])])
def test_as_many_gpu_jobs_run_as_the_machine_has_room_for(commands, tmp_path, monkeypatch, gpus, per_gpu, limit):
    monkeypatch.setenv(devices.STAND_INS, gpus)
    (tmp_path / "my.yaml").write_text(f"jobs: {{per_gpu: {per_gpu}}}")
    assert main(["run", "videos", "--config", "my.yaml"]) == 0
    assert [word for word in commands[0] if word.startswith("gpu=")] == limit


def test_a_ready_experiment_is_found_outside_of_the_checkout(commands, tmp_path):
    assert main(["run", "videos", "--config", "experiments/thesis.yaml"]) == 0
    expected = read_yaml(workflow_folder() / "experiments/thesis.yaml")
    (written,) = tmp_path.glob("**/config.yaml")
    assert read_yaml(written)["variants"] == expected["variants"]
