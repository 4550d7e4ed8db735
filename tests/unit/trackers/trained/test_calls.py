"""The estimate of a plug-in's time, against the frames that its function really gets."""

from pathlib import Path

import cv2
import numpy as np
import pytest

import everypoint
from everypoint.base.artifacts import atomic
from everypoint.pipeline.plan.make import make_plan
from everypoint.pipeline.plan.resources.needs import Needs
from everypoint.plugins import Tracker
from tests.unit.pipeline.plan.made import written
from tests.unit.trackers.trained import test_plugin

installed = test_plugin.installed
FRAMES = np.random.default_rng(0).integers(0, 256, (1, 32, 32, 3), np.uint8).repeat(40, axis=0)
QUERIES = np.float32([(t, 9, 9) for t in (0, 0, 0, 7, 7, 20, 39, 3)])


@pytest.fixture(params=[{}, {"causal": True}, {"first_frame_only": True}], ids=str)
def lengths(request, installed, tmp_path, monkeypatch):
    """The frames of each call of a plug-in that takes one second per frame."""
    monkeypatch.chdir(tmp_path)
    Path("videos/a").mkdir(parents=True)
    for t, frame in enumerate(FRAMES):
        cv2.imwrite(f"videos/a/{t:02d}.png", frame)
    seen = []

    @Tracker(**request.param, points_at_once=3)
    def still(frames, queries):
        seen.append(len(frames))
        return np.repeat(queries[None, :, 1:], len(frames), 0), np.ones((len(frames), len(queries)))

    installed(still)
    return seen


def planned_seconds(**queries):
    plan = make_plan({"methods": ["mine"], "queries": queries, "shards": {"size": 1}}, "c.yaml")
    return Needs(plan).cost(plan.step("a", "tracks")).seconds


@pytest.mark.parametrize("queries", [{"query_frame": 5}, {"every": 6}, {"every": 3, "horizon": 4}], ids=str)
def test_the_calls_for_grids_are_counted(lengths, queries):
    everypoint.track(FRAMES, grid=2, preset="mine", **queries)
    assert planned_seconds(grid=2, **queries) == sum(lengths)


@pytest.mark.slow_repeats
def test_the_calls_for_labels_are_counted_before_and_after_the_stage_queries(lengths):
    everypoint.track(FRAMES, QUERIES, preset="mine")
    np.savetxt("videos/a.queries.csv", QUERIES, "%d", ",", header="t,x,y", comments="")
    assert planned_seconds(horizon=2) == sum(lengths)  # a horizon does not apply to labels
    Path("videos/a.queries.csv").write_text("of another program\n")
    assert planned_seconds() > sum(lengths)
    plan = make_plan({"methods": ["mine"], "shards": {"size": 1}}, "c.yaml")
    atomic.save_npz(written(plan, "a", "queries", "queries.npz"), queries=QUERIES)
    assert planned_seconds() == sum(lengths)


@pytest.mark.slow
def test_the_calls_for_random_points_are_about_right(lengths):
    everypoint.track(FRAMES, random=12, preset="mine")
    assert 0.6 < planned_seconds(random=12) / sum(lengths) < 1.5  # their frames are not known yet
