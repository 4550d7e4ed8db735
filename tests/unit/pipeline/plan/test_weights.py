"""Which weights the jobs of a plan load."""

import io
import sys

import pytest
import yaml
from rich.console import Console

from everypoint.config.presets import load_preset
from everypoint.data.assets.registry import BUILT_IN, load_registry
from everypoint.errors import AssetError
from everypoint.pipeline.plan.display import announce
from everypoint.pipeline.plan.display.view import View
from everypoint.pipeline.plan.make import make_plan
from everypoint.pipeline.plan.weights import downloads, every_stage, fetch_weights, weights_of
from tests.shared import ROOT
from tests.workflow.conftest import add_scene


@pytest.fixture
def plan_of(tmp_path):
    add_scene(tmp_path / "videos", "clip", frames=3, truth=False)
    places = {key: str(tmp_path / key) for key in ("videos", "results", "assets")}
    return lambda *methods, **keys: make_plan(places | {"methods": methods} | keys, "test")


@pytest.mark.parametrize("name", ["draft", "chain", "quick", "omnimotion", "cadex", "alltracker", "pips2"])
def test_the_jobs_load_what_the_report_lists(plan_of, name):
    plan = plan_of(name)
    assert set(weights_of(plan, every_stage(plan))) == {weights for _, weights in load_preset(name).weights_used()}


def test_a_missing_cotracker_is_announced(plan_of, monkeypatch):
    monkeypatch.setitem(sys.modules, "cotracker", None)
    as_source = plan_of("cadex-fast", overrides={"cadex-fast": {"sparse": {"cotracker": {}}}})
    plans = plan_of("cotracker"), as_source, plan_of("cadex-fast")
    assert ["is not installed" in str(list(downloads(plan, every_stage(plan)))) for plan in plans] == [
        True,
        True,
        False,
    ]


def test_a_finished_model_needs_no_weights(plan_of):
    assert weights_of(plan_of("omnimotion"), [("tracks", "omnimotion"), ("overlay", "omnimotion")]) == []


@pytest.mark.slow
def test_the_demo_gets_no_model_from_a_wheel(plan_of):
    plan, known = (
        plan_of(*yaml.safe_load((ROOT / "demo" / "config.yaml").read_text())["methods"]),
        load_registry(BUILT_IN),
    )
    names = weights_of(plan, every_stage(plan))
    assert names
    assert not [source for name in names for source in known[name].sources if hasattr(source, "package")]


def test_a_dry_run_warns_of_what_a_run_could_not_get(plan_of):
    plan = plan_of("pips2", "cotracker", "alltracker", overrides={"alltracker": {"weights": "my/file.pth"}})
    *_, licence, file, by_hand = downloads(plan, every_stage(plan))
    assert licence.startswith("WARNING: ")
    assert "--accept-licence" in licence
    assert file == "WARNING: the file my/file.pth does not exist."
    assert "get_reference_model.sh" in by_hand


def test_shots_need_the_weights_of_whole_videos(plan_of):
    assert weights_of(plan_of("motion-model", frames={"on_cut": "split"}), [("shots", "")]) == [
        "dinov2-vits14",
        "resnet18",
    ]


def test_only_the_search_for_lost_points_does_without_dinov2(plan_of, monkeypatch):
    def locate(name, _):
        if name == "dinov2-vits14":
            raise AssetError("it is missing")

    warned = []
    monkeypatch.setenv("EVERYPOINT_OFFLINE", "1")
    monkeypatch.setattr("everypoint.pipeline.plan.weights.locate", locate)
    monkeypatch.setattr("everypoint.pipeline.plan.weights.logger.warning", lambda _, text: warned.append(text))
    plan = plan_of("quick", "cadex-fast")
    fetch_weights(plan, every_stage(plan))
    assert ["not searched with DINOv2" in text for text in warned] == [True]
    plan = plan_of(
        "quick", "cadex-fast", overrides={"cadex-fast": {"features": {"kind": "vit", "model": "dinov2-vits14"}}}
    )
    with pytest.raises(AssetError):
        fetch_weights.__wrapped__(plan, every_stage(plan))


def test_timms_weights_are_listed_and_fetched_before_the_jobs(plan_of, monkeypatch):
    fetched = []
    monkeypatch.setattr(
        "everypoint.correspondences.features.vit_weights.weight_file", lambda *given: fetched.append(given)
    )
    monkeypatch.setattr("everypoint.pipeline.plan.weights.locate", lambda *_: None)
    plan = plan_of(
        "quick", overrides={"quick": {"features": {"kind": "vit", "model": "dinov2-vits14", "weights": "timm@0a1b2c"}}}
    )
    assert "to download unless the Hub's cache has it: timm@0a1b2c for dinov2-vits14" in downloads(
        plan, every_stage(plan)
    )
    assert not fetched
    fetch_weights(plan, every_stage(plan))
    assert fetched == [("timm@0a1b2c", "dinov2-vits14")]


def test_a_first_download_is_announced_once_and_not_after_the_summary(plan_of, monkeypatch):
    screen = Console(file=io.StringIO())
    monkeypatch.setattr("everypoint.pipeline.plan.weights.locate", lambda *_: None)
    monkeypatch.setattr("everypoint.pipeline.plan.weights.is_at_hand", lambda *_: False)
    monkeypatch.setattr("everypoint.pipeline.plan.weights.is_offline", lambda: False)
    monkeypatch.setattr("everypoint.pipeline.plan.weights.logger.handlers", [announce.Warnings()])
    monkeypatch.setattr("everypoint.pipeline.plan.weights.logger.propagate", False)
    plan = plan_of("quick", overrides={"quick": {"semantic": None}})
    with View(screen, 0.0) as view:
        monkeypatch.setattr(announce.events, "tell", lambda name, **more: view.take({"event": name, "time": 0} | more))
        fetch_weights(plan, every_stage(plan))
        view.take(
            {"event": "jobs", "time": 0, "jobs": [{"log": "a", "video": "clip", "stage": "frames", "seconds": 1}]}
        )
        view.summarise(1.0)
    assert screen.file.getvalue().count("First use") == 1
