"""A model of a plug-in's kind once started from the kind's defaults. An upgrade must not fit it again."""

import contextlib
import shutil
from typing import Literal
from unittest import mock

import pytest

import everypoint
from everypoint.config.models import RayField
from everypoint.config.presets import without_inheritance
from everypoint.pipeline.plan.in_process import run_stage
from tests.unit.motion.inputs.long_tracks import made
from tests.unit.pipeline.shards.test_incremental import run, write
from tests.workflow.conftest import add_mp4

PRESET = "omnimotion-fast"
OPTIONS = made.small(PRESET, 1, model={"kind": "former"})
KEYS = {"methods": [PRESET], "overrides": {PRESET: OPTIONS}}


@pytest.fixture(scope="module", autouse=True)
def kind():
    class Former(RayField):
        kind: Literal["former"] = "former"

    yield
    del Former.__annotations__["kind"]  # so that other tests do not find this kind


@contextlib.contextmanager
def earlier_release():
    with without_inheritance(), mock.patch("everypoint.motion.fit.installed_code", return_value={}):
        yield


def test_shards_keep_their_rows_until_they_are_asked_to_recompute(tmp_path, monkeypatch, caplog):
    monkeypatch.chdir(tmp_path)
    (tmp_path / "videos").mkdir()
    write(old="old")
    with earlier_release():
        assert run(**KEYS) == ["old"]
    write(new="new")
    assert run(**KEYS) == ["new"]
    assert "The tracks of 1 clips are kept" in caplog.text
    assert run(**KEYS, recompute_outdated=True) == ["old"]


@pytest.mark.slow
@pytest.mark.parametrize("windows", [{}, {"frames": 8}], ids=["whole", "windows"])
def test_fit_keeps_the_model_of_its_folder_until_that_is_deleted(tmp_path, caplog, windows):
    def fit():
        everypoint.fit(made.images(), PRESET, "cpu", options=OPTIONS | {"windows": windows}, folder=tmp_path)
        return {path: path.stat().st_mtime_ns for path in tmp_path.rglob("model.pt")}

    with earlier_release():
        (path,) = stored = fit()
    assert fit() == stored
    assert f"delete {path.parent}." in caplog.text
    shutil.rmtree(path.parent)
    assert path not in fit()


@pytest.mark.slow
def test_run_stage_keeps_it_too(tmp_path):
    add_mp4(tmp_path, "clip", made.images(frames=4))
    with earlier_release():
        stored = run_stage("optimize", tmp_path / "clip.mp4", tmp_path, **KEYS)
    assert run_stage("optimize", tmp_path / "clip.mp4", tmp_path, **KEYS) == stored
