"""``everypoint check`` names the cause of each fault that is injected into the mock GPU, and no fault without one."""

import functools
import re
from pathlib import Path

import numpy as np
import pytest
import torch

from everypoint.__main__ import main
from everypoint.config.presets import load_preset, preset_names
from everypoint.interfaces.commands.check import gpu
from everypoint.interfaces.commands.check.scene import TinyScene
from everypoint.interfaces.commands.check.training import PRESETS
from everypoint.pipeline.jobs import devices
from tests.fakes.gpu_machine import gpu_machine
from tests.shared import cached

smaller_scene = functools.cache(lambda: TinyScene(frames=4, side=48))


@pytest.fixture
def check(tmp_path, monkeypatch, capsys):
    """Runs the command; returns its exit code, the status and text of each subject, and the verdict."""
    monkeypatch.chdir(tmp_path)
    monkeypatch.setenv("EVERYPOINT_OFFLINE", "1")
    monkeypatch.setattr(gpu, "TinyScene", smaller_scene)

    def run(*stages):
        code = main(["check", *(["--stages", *stages] if stages else [])])
        *rows, _, verdict, _ = capsys.readouterr().out.splitlines()
        report = Path("everypoint-check.txt").read_text()
        assert all(line in report for line in (*rows, verdict))
        return code, {row[9:35].strip(): f"{row[:8].strip()}: {row[36:]}" for row in rows}, verdict

    return run


@pytest.mark.slow
def test_a_healthy_gpu_passes(check):
    with gpu_machine():
        code, found, verdict = check("matches", "motion-model")
    assert (code, verdict) == (0, "Ready.")
    assert list(found) == ["software", "driver", "GPU", "matches", "motion-model", "motion-model training"]
    assert found["GPU"] == "ok: NVIDIA A100-SXM4-80GB (sm_80), 79.0 of 80.0 GiB free"
    assert re.fullmatch(
        r"ok: graph within .* ms per step .* 1\.0 GiB; 400 steps take .*", found["motion-model training"]
    )


def test_an_old_driver(check):
    with gpu_machine(driver="550.54.15"):
        code, found, verdict = check("matches")
    assert (code, verdict) == (1, "Not ready: see the lines above for GPU.")
    assert re.match(r"failed: the driver 550.54.15 is too old for CUDA 13.0.*make venv TORCH_CUDA=12", found["GPU"])
    assert "matches" not in found


def test_a_missing_architecture(check):
    with gpu_machine(name="Tesla V100", capability=(7, 0)):
        code, found, _ = check("matches")
    assert code == 1
    assert re.match(r"failed: Tesla V100 \(sm_70\): .*no kernel image.*make venv TORCH_CUDA=12", found["GPU"])
    assert "driver" not in found["GPU"]


@pytest.mark.slow
def test_wrong_numbers(check):
    with gpu_machine(wrong=("grid_sample", "log1p")):
        code, found, _ = check("matches", "motion-model")
    assert code == 1
    assert found["matches"].startswith("failed: wrong numbers: the GPU's results differ from the CPU's by")
    assert found["motion-model"].startswith("failed: wrong numbers")


@pytest.mark.slow
def test_a_failed_capture_is_a_warning_since_fits_go_on_without_graphs(check):
    with gpu_machine(graphs="fail"):
        code, found, verdict = check("motion-model")
    assert (code, verdict) == (0, "Ready, except for the warnings about motion-model training.")
    assert re.match(r"warning: a step cannot be captured .*when stream is capturing", found["motion-model training"])
    assert "Traceback" in Path("everypoint-check.txt").read_text()


@pytest.mark.slow
def test_a_replay_that_differs_from_plain_steps(check):
    with gpu_machine(graphs="stall"):
        code, found, _ = check("motion-model")
    assert code == 1
    assert found["motion-model"].startswith("ok")
    assert re.match(r"failed: a CUDA graph does not repeat .*capture to never", found["motion-model training"])


@pytest.mark.slow
def test_too_little_memory(check):
    with gpu_machine(free_bytes=20_000):
        code, found, _ = check("motion-model")
    assert code == 1
    expected = r"failed: not enough GPU memory for optimize \(the GPU had 0.0 of 80.0 GiB free\).*model.sampler.batch"
    assert re.match(expected, found["motion-model training"])


@pytest.mark.slow
def test_a_network_with_its_published_weights(check):
    cached("resnet18")
    with gpu_machine():
        assert check("resnet")[1]["resnet"].startswith("ok: within")


@pytest.mark.skipif(torch.cuda.is_available(), reason="there is a GPU")
def test_a_machine_without_gpu_and_weights_is_told_what_was_not_checked(check, tmp_path, monkeypatch):
    monkeypatch.setenv(devices.STAND_INS, "")
    monkeypatch.setenv("EVERYPOINT_ASSETS", str(tmp_path))
    monkeypatch.setattr("everypoint.data.assets.fetch.in_hub_cache", lambda _: None)
    code, found, verdict = check()
    assert code == 0
    assert verdict.endswith("No GPU was checked.")
    assert re.match(r"warning: .*assets fetch raft-things", found["weights of raft"])
    assert "--stages xfeat zoedepth" in found["other weights"]
    assert check("raft")[0] == 1  # what the user asks for must be there


def test_an_unknown_stage_is_refused(capsys):
    assert main(["check", "--stages", "rafts"]) == 1
    assert "choose from raft, resnet" in capsys.readouterr().err


def test_every_kind_of_model_is_checked():
    presets = {name: load_preset(name) for name in preset_names()}
    kinds = {name: (of.model.kind, bool(of.long_tracks)) for name, of in presets.items() if of.tracker == "model"}
    assert set(kinds.values()) == {kinds[name] for name in PRESETS}


def test_the_relative_error():
    assert gpu.relative_error(np.array([3.0, 4.5]), np.array([3.0, 4.0])) == pytest.approx(0.1)
    assert gpu.relative_error(np.zeros(2), np.zeros(2)) == 0
    assert gpu.relative_error(np.array([np.nan]), np.ones(1)) == np.inf
