"""The plan of training and tests, the launch of several processes, and the demo."""

import json
import sys

import numpy as np
import pytest

from everypoint.base.artifacts.stored_tracks import Tracks
from everypoint.errors import ConfigError, InputError, TrainingError
from everypoint.pipeline.jobs import devices
from everypoint.pips_training.plan import plan_training
from everypoint.pips_training.stages import demo as pips_demo
from everypoint.pips_training.stages import train as pips_train


def plan(**keys):
    return plan_training(keys, "c.yaml")


def test_the_defaults():
    made = plan()
    assert made.tests == []
    assert made.clips == "pod_export/aa_36_128_256x384"
    assert made.shards == ["1of1"]
    assert made.model("train") == "pips/train/model-000200000.pth"
    assert made.model("finetune") == "pips/finetune/model-000010000.pth"


def test_training_reads_what_is_exported_and_fine_tuning_goes_on_from_it():
    made = plan(export={"root": "/path/pod", "name": "bb"}, train={"steps": 7}, folder="out")
    assert made.training_inputs("train") == {"clips": "pod_export/bb_36_128_256x384/export.json"}
    assert made.training_options("train")["source"] == "pod_export/bb_36_128_256x384"
    assert made.training_inputs("finetune") == {"weights": "out/train/model-000000007.pth"}
    assert made.training_options("finetune")["source"] == "/path/pod"
    assert not {"workers", "checkpoint_seconds"} & made.training_options("train").keys()
    assert made.runtime()["options"]["train"]["workers"] == 6
    own = plan(train={"source": "mine"}, finetune={"weights": "a.pth"})
    assert own.training_inputs("train") == own.training_inputs("finetune") == {}
    assert own.training_options("train")["source"] == "mine"


def test_tests_use_the_weights_of_a_target_or_those_named():
    made = plan(test={"weights": "finetune", "crohd": "HT21", "tapvid": "davis.pkl"})
    assert made.tests == ["tapvid", "crohd"]
    assert made.test_inputs() == {"weights": "pips/finetune/model-000010000.pth"}
    assert "tapvid" not in made.test_options("crohd")
    assert "memory_gib" not in made.test_options("crohd")
    assert plan(test={"weights": "mine.pth", "crohd": "HT21"}).test_inputs() == {}


def test_long_exports_are_split(tmp_path):
    """300 frames give 133 + 115 + 79 clips; at 1.5 s per clip that is 8.2 minutes, and 8 jobs of about a minute."""
    rgbs = tmp_path / "train" / "s" / "rgbs"
    rgbs.mkdir(parents=True)
    (tmp_path / "train" / "s" / "anno.npz").touch()
    for number in range(300):
        (rgbs / f"{number}.jpg").touch()
    assert len(plan(export={"root": str(tmp_path)}, jobs={"minutes": 1.1}).shards) == 8
    assert len(plan(export={"root": str(tmp_path)}).shards) == 1


def test_gpus(monkeypatch):
    two = {"train": {"processes": 2}}
    monkeypatch.setattr(devices, "likely", lambda: False)
    assert plan(**two).gpus("train", here=False) == 2
    assert plan(**two).gpus("train", here=True) == 0
    assert plan(**two, device="cuda").gpus("train", here=True) == 2
    assert plan(**two, device="cpu").gpus("train", here=False) == 0
    assert plan(**two).gpus("measure", here=False) == 1


def test_a_finished_model_is_kept_unless_it_is_named(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    made, model = plan(finetune={"steps": 7}), "pips/finetune/model-000000007.pth"
    assert not made.keeps(model, {"test"})  # there is none
    (tmp_path / model).parent.mkdir(parents=True)
    (tmp_path / model).touch()
    assert made.keeps(model, {"test", "train"})
    assert made.keeps(model, set())
    assert not made.keeps(model, {"test", "finetune"})
    assert not made.keeps(model, {f"./{model}"})


@pytest.mark.parametrize(
    ("keys", "complaint"),
    [
        ({"train": {"learning_rates": 3}}, "unknown key 'learning_rates' under train, did you mean 'learning_rate'."),
        ({"folder": "a{b}"}, "folder 'a{b}' cannot be used: "),
        ({"export": {"folder": "file"}}, "export.folder 'file' cannot be used: file is not a folder"),
    ],
)
def test_a_mistake_ends_with_one_sentence(tmp_path, monkeypatch, keys, complaint):
    monkeypatch.chdir(tmp_path)
    (tmp_path / "file").touch()
    with pytest.raises(SystemExit) as end:
        plan(**keys)
    assert end.value.code.startswith(f"everypoint: c.yaml: {complaint}")


# --------------------------------------------------------------------------------------------------- the launch


def options(**changes):
    """Options as a rule passes them."""
    made = plan(train={"source": "clips", "processes": 2, **changes})
    return {**made.training_options("train"), **made.runtime()["options"]["train"]}


def launched(tmp_path, monkeypatch, program: str, **changes):
    """Run the stage with a program in torchrun's place; returns the command that it would have been."""
    script = tmp_path / "torchrun.py"
    script.write_text(f"import os, signal, sys\n{program}")
    real = pips_train.subprocess.Popen
    commands = []

    def popen(command, **kwargs):
        commands.append(command)
        return real([sys.executable, str(script)], **kwargs)

    monkeypatch.setattr(pips_train.subprocess, "Popen", popen)
    output = tmp_path / "train" / "model-000000001.pth"
    pips_train.run(options=options(**changes), seed=5, output=str(output), device="cpu", weights="w.pth")
    return commands[0]


def test_processes_of_one_machine(tmp_path, monkeypatch):
    command = launched(tmp_path, monkeypatch, "")
    assert command[1:5] == ["-m", "torch.distributed.run", "--nproc-per-node=2", "--standalone"]
    assert command[5:7] == ["-m", "everypoint.pips_training.stages.train"]
    spec = json.loads((tmp_path / "train" / "launch.json").read_text())
    assert spec["seed"] == 5
    assert spec["options"]["weights"] == "w.pth"
    assert spec["options"]["batch"] == 4


def test_machines_of_a_slurm_job(tmp_path, monkeypatch):
    monkeypatch.setenv("SLURMD_NODENAME", "node7")
    command = launched(tmp_path, monkeypatch, "", nodes=2)
    assert command[:3] == ["srun", "--nodes=2", "--ntasks-per-node=1"]
    assert "--nnodes=2" in command
    assert "--rdzv-endpoint=node7:29431" in command


def test_failure_and_stop(tmp_path, monkeypatch):
    with pytest.raises(TrainingError, match="ended with 3"):
        launched(tmp_path, monkeypatch, "sys.exit(3)")
    stopped = (
        "signal.signal(signal.SIGTERM, lambda *_: sys.exit(1))\nos.kill(os.getppid(), signal.SIGUSR1)\nsignal.pause()"
    )
    with pytest.raises(SystemExit) as stop:
        launched(tmp_path, monkeypatch, stopped)
    assert stop.value.code == 75


# --------------------------------------------------------------------------------------------------- the demo


def test_the_grid_is_square_and_8_px_inside():
    assert len(pips_demo.grid(256, (512, 896))) == 256
    assert len(pips_demo.grid(200, (512, 896))) == 196
    points = pips_demo.grid(9, (100, 200))
    assert points[0].tolist() == [8, 8]
    assert points[-1].tolist() == [192, 92]
    assert points[1].tolist() == [100, 8]
    assert pips_demo.grid(1, (100, 200)).tolist() == [[100, 50]]


@pytest.mark.slow
def test_every_clip_is_tracked_the_last_partial_one_too(tmp_path, monkeypatch, capsys):
    from everypoint.__main__ import main
    from everypoint.data.video.writing.encode import write_mp4
    from tests.unit.trackers.trained.pips.weights import formula_network

    asked, drawn = [], []

    def follow(features, numbers, start, plan):
        asked.append((numbers, plan))
        return np.repeat(start[None], len(numbers), 0)

    monkeypatch.setattr(pips_demo, "follow", follow)
    monkeypatch.setattr(pips_demo, "load_network", lambda path: formula_network())
    monkeypatch.setattr(pips_demo, "draw_overlay", lambda frames, tracks, options, out: drawn.append((frames, tracks)))
    write_mp4(tmp_path / "a.mp4", iter(np.zeros((11, 40, 64, 3), np.uint8)), 25.0)
    (tmp_path / "w.pth").write_bytes(b"")
    monkeypatch.chdir(tmp_path)
    flags = ["--weights", "./w.pth", "--points", "4", "--frames", "4", "--size", "128x160", "--threads", "1"]
    assert main(["demo-pips", "a.mp4", *flags]) == 0
    assert capsys.readouterr().out.startswith("inference time: ")
    assert [numbers for numbers, _ in asked] == [[0, 1, 2, 3], [4, 5, 6, 7], [8, 9, 10]]
    assert all(plan.beautify and plan.iterations == 16 for _, plan in asked)
    frames, tracks = drawn[0]
    assert isinstance(tracks, Tracks)
    assert frames.shape == (11, 128, 160, 3)
    assert tracks.visible.sum(1).tolist() == [4] * 11  # those of the frame's own clip
    assert np.allclose(tracks.xy[8:, 8:], tracks.queries[None, 8:, 1:])


def test_wrong_size_is_told(capsys):
    from everypoint.__main__ import main

    assert main(["demo-pips", "a.mp4", "--size", "512"]) == 1
    assert "--size 512 is not a frame size" in capsys.readouterr().err
    assert main(["demo-pips", "a.mp4", "--points", "0"]) == 1


def test_training_without_data_is_told(tmp_path):
    with pytest.raises(ConfigError, match=r"no data; set export\.root"):
        pips_train.run(options={}, seed=0, output=str(tmp_path / "model.pth"), device="cpu")


def test_no_test_set_is_told(tmp_path):
    from everypoint.pips_training.stages import measure as pips_test

    with pytest.raises(InputError, match=r"test\.tapvid"):
        pips_test.summary(inputs=[], output=str(tmp_path / "a"), text=str(tmp_path / "b"))


def test_a_process_selects_its_own_gpu_before_any_gpu_is_tested(monkeypatch):
    calls = []
    monkeypatch.setenv("WORLD_SIZE", "2")
    monkeypatch.setenv("LOCAL_RANK", "1")
    monkeypatch.setattr("torch.cuda.is_available", lambda: True)
    monkeypatch.setattr("torch.cuda.device_count", lambda: 2)
    monkeypatch.setattr("torch.cuda.set_device", calls.append)
    monkeypatch.setattr("everypoint.pipeline.jobs.device.prepare", lambda *_, **__: sys.exit())
    with pytest.raises(SystemExit):
        pips_train.work({"device": "auto"})
    assert calls == [1]
