"""The examples of docs/change-omnimotion.md, as a reader would copy them, but with small networks and few steps."""

import csv
import functools
import importlib
import json
import re
import runpy
import tomllib

import numpy as np
import pytest
import torch
import yaml

import everypoint
from everypoint.config.reading.checking import deep_merge
from tests.plugins import install, page_blocks, run_script
from tests.shared import ROOT
from tests.unit.supervision.long_tracks.made import images, small
from tests.workflow.conftest import NO_PICTURES, add_mp4, sha256
from tests.workflow.test_plugin_page import add_pan

PAGE = "change-omnimotion.md"
FUNCTIONS, DEPTH_LOSS, _, SCRIPT = page_blocks("python", PAGE)
SMALL = small("omnimotion-fast", 6, optimize={"log_every": 2})
OWN_LOSS = {"optimize": {"extra_losses": {"mine": 0.1}}}


def test_the_code_of_every_equation_exists():
    rows = re.findall(r"(?m)^\| \d\.\d .*", (ROOT / "docs" / PAGE).read_text(encoding="utf-8"))
    names = re.findall(r"`(\w+)\.(\w+)`", "".join(rows))
    assert len(names) >= 8
    for module, name in names:
        assert hasattr(importlib.import_module(f"everypoint.motion.omnimotion.{module}"), name)


@pytest.mark.slow
def test_the_functions_are_scored_beside_the_preset_and_fitted_again_after_an_edit(workspace, tmp_path):
    (code := tmp_path / "my_omni.py").write_text(FUNCTIONS)
    ((group, entries),) = tomllib.loads(page_blocks("toml", PAGE)[0])["project"]["entry-points"].items()
    environment = install(tmp_path, "my_omni", entries, group)
    keys = yaml.safe_load(page_blocks("yaml", PAGE)[0])
    base, *variants = keys["variants"].values()
    keys["variants"] = {"base": base, "mine": functools.reduce(deep_merge, variants)}  # one fit for all, to save time
    work = workspace(**keys | NO_PICTURES, methods=list(keys["variants"]), overrides={"omnimotion-fast": SMALL})
    add_pan(work.videos / "pan")
    work.finished(environment=environment)
    rows = csv.DictReader((work.results / "report/table.csv").read_text("utf-8").splitlines())
    assert len({row["temporal_coherence_mean"] for row in rows if row["mode"] == "strided"}) == len(keys["variants"])

    folder = work.results / "pan/optimize/mine"
    assert "loss/steady" in (folder / "train.jsonl").read_text()
    assert "Loss steady of mine" in (work.results / "report.html").read_text("utf-8")
    before = sha256(folder / "model.pt")
    code.write_text(FUNCTIONS.replace(".abs()", ".square()"))
    again = work.finished(environment=environment)
    assert [job for job in again.jobs if job.startswith(("optimize", "long_tracks"))] == ["optimize pan mine"]
    assert "the code of the plug-in steady has changed" in again.output
    assert sha256(folder / "model.pt") != before
    assert before in map(sha256, work.results.glob(".store/keys/optimize/*/model.pt"))
    functions = runpy.run_path(str(code))
    model = everypoint.load_model(folder / "model.pt", plugins={name: functions[name] for name in ("waves", "gelu")})
    assert model.map([40, 30], 0, 1).isfinite().all()  # without its loss and its rule


@pytest.mark.slow
def test_the_script_runs(tmp_path):
    add_mp4(tmp_path, "clip", images(frames=6))
    (tmp_path / "my_omni.py").write_text(FUNCTIONS)
    script = SCRIPT.replace("options=options", f"options={deep_merge(SMALL, OWN_LOSS)}")
    assert f"options = {json.dumps(OWN_LOSS)}" in script
    _, same, there, gradient = run_script(script, tmp_path, "same.detach()", "there.detach()", "xy.grad")
    assert torch.allclose(same, there, atol=0.01)
    assert gradient.any()


@pytest.mark.slow
def test_the_depth_loss_learns_from_each_videos_array_with_each_value_of_its_option(workspace, tmp_path):
    assert len(DEPTH_LOSS.splitlines()) <= 30
    (tmp_path / "my_omni.py").write_text(DEPTH_LOSS)
    environment = install(tmp_path, "my_omni", {"measured": "my_omni:MeasuredDepth"}, "everypoint.training")
    keys = yaml.safe_load(page_blocks("yaml", PAGE)[1])
    work = workspace(**keys | NO_PICTURES, methods=list(keys["variants"]), overrides={"omnimotion-fast": SMALL})
    for video, metres in (("near", 0.1), ("far", 10.0)):
        add_pan(work.videos / video)
        np.save(work.videos / f"{video}.metres.npy", np.full((20, 3, 4), metres))
    said = re.sub(r"(?m)^(    input|Shell command): .*", "", work.finished(environment=environment).output)
    assert "metres.npy" not in said

    def shift(video, variant):
        model = everypoint.load_model(work.results / video / "optimize" / variant / "model.pt")
        return model.loss_parameters()["measured"]["shift"].item()

    def first_loss(variant):
        log = (work.results / "far/optimize" / variant / "train.jsonl").read_text()
        return yaml.safe_load(log.splitlines()[0])["loss/measured"]

    assert all(shift("far", variant) < 0 < shift("near", variant) for variant in keys["variants"])
    assert 7 < first_loss("wide") / first_loss("narrow") < 10  # of a large error e, it is delta (e - delta / 2)
    np.save(work.videos / "far.metres.npy", np.full((20, 3, 4), 0.09))
    again = work.finished(environment=environment)
    fitted = {job for job in again.jobs if job.startswith(("optimize", "long_tracks"))}
    assert fitted == {"optimize far narrow", "optimize far wide"}
    assert shift("far", "wide") > 0
