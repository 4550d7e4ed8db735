"""Which figures an experiment declares, and which jobs they add."""

import pytest

from everypoint.errors import ConfigError
from everypoint.pipeline.plan.make import make_plan

FOLDER = "report/experiments/main/"


@pytest.fixture
def plan_of(tmp_path, monkeypatch):
    """The plan of some keys for the videos a to d, of which only the last has ground truth."""
    monkeypatch.chdir(tmp_path)
    (tmp_path / "videos").mkdir()
    for name in ("a.mp4", "b.mp4", "c.mp4", "d.mp4", "d.annotations.npz"):
        (tmp_path / "videos" / name).touch()
    return lambda **keys: make_plan(keys, "my.yaml")


def figures_of(plan):
    return {name.removeprefix(FOLDER).removesuffix(".pdf") for name in plan.report_files if name.endswith(".pdf")}


def steps_of(plan, stage):
    return {(video, name) for video in plan.videos.entries for of, name in plan.video(video).steps if of == stage}


def test_a_tracker_has_scores_and_the_trails_of_three_videos_with_the_annotated_one(plan_of):
    plan = plan_of(methods=["draft"], table={"name": "main"}, evaluate={"query_modes": ["first"]})
    charts = {f"{kind}-first" for kind in ("scores", "runtime", "videos", "thresholds", "time")}
    assert figures_of(plan) == charts | {f"videos/{video}/trails" for video in "abd"}


def test_a_scored_fit_adds_its_curves_and_only_its_first_seed_is_pictured(plan_of):
    keys = {"methods": ["omnimotion-raft"], "seeds": [1, 0], "table": {"name": "main"}, "queries": {"grid": 32}}
    plan = plan_of(**keys, figures={"videos": ["d"]}, overrides={"all": {"optimize": {"score_every": 10}}})
    assert {name for name in figures_of(plan) if "strided" not in name} == {
        *("convergence-steps", "convergence-seconds", "training", "filter"),
        *(f"videos/d/{kind}" for kind in ("trails", "grid", "depth", "canonical")),
    }
    assert steps_of(plan, "surfaces") == {("d", "omnimotion-raft-seed1")}


@pytest.mark.parametrize(("method", "has_figure"), [("motion-model", False), ("omnimotion-raft", True)])
def test_a_taught_model_has_a_figure_of_its_filter_only_if_that_checks_something(plan_of, method, has_figure):
    plan = plan_of(methods=[method], table={"name": "main"}, overrides={method: {"source": "quick"}})
    assert ("filter" in figures_of(plan)) == has_figure


def test_an_ordinary_run_has_no_figures_and_dense_tracks_only_of_presets_that_can(plan_of):
    plan = plan_of(methods=["cadex-fast", "quick", "draft"], dense={"frames": [0]})
    assert not figures_of(plan) | steps_of(plan, "surfaces")
    assert {name for _, name in steps_of(plan, "dense")} == {"cadex-fast", "quick"}


def test_an_unknown_video_is_refused(plan_of):
    with pytest.raises(ConfigError, match=r"figures\.videos has the unknown video 'e'"):
        plan_of(figures={"videos": ["e"]})
