"""OmniMotion and its variants through the real workflow, small enough for seconds."""

import json

import numpy as np
import pytest

from everypoint.base.artifacts.stored_tracks import load_tracks
from tests.workflow.conftest import add_scene

METHODS = ["omnimotion", "omnimotion-lite", "omnimotion-depth"]
STEPS = 10


@pytest.fixture(scope="module")
def workflow(workspace):
    folder = workspace(
        methods=METHODS,
        overrides={
            "all": {
                "flow": {"kind": "dis", "quality": "ultrafast"},
                "features": None,
                "matches": {"per_pair": 64},
                "depth": {"kind": "constant"},
                "model": {
                    "nvp": {"blocks": 3, "hidden": 16, "code_features": 8},
                    "field": {"hidden": 16, "samples": 6},
                    "sampler": {"pairs": 3, "points": 32},
                },
                "optimize": {"steps": STEPS, "log_every": 2, "tensorboard": False},
            }
        },
    )
    add_scene(folder.videos, "scene", frames=5)
    folder.first = folder.finished()
    return folder


def test_what_they_share_is_computed_once(workflow):
    rules = workflow.first.rules
    assert rules.count("flow") == 1
    assert rules.count("depth") == 1  # of omnimotion-depth alone
    assert rules.count("matches") == 2  # which uses no depth mask
    assert rules.count("optimize") == rules.count("tracks") == 3


@pytest.mark.parametrize("method", METHODS)
def test_each_gives_tracks_through_its_queries(workflow, method):
    tracks = load_tracks(workflow.tracks("scene", method))
    rows = tracks.queries[:, 0].astype(int)
    assert np.array_equal(tracks.xy[rows, np.arange(len(rows))], tracks.queries[:, 1:])
    assert tracks.visible[rows, np.arange(len(rows))].all()
    assert np.isfinite(tracks.xy).all()


@pytest.mark.parametrize("method", METHODS)
def test_each_leaves_its_curve(workflow, method):
    lines = (workflow.results / f"scene/optimize/{method}/train.jsonl").read_text().splitlines()
    rows = [json.loads(line) for line in lines]
    assert [row["step"] for row in rows] == [2, 4, 6, 8, 10]
    assert all(np.isfinite(row["error"]) for row in rows)
    assert ("acceleration" in rows[0]) == (method != "omnimotion-lite")
    assert ("colour" in rows[-1]) == (method != "omnimotion-depth")
    assert ("depth_prior" in rows[0]) == (method == "omnimotion-depth")


def test_the_chain_made_distant_pairs_denser(workflow):
    kept = [json.loads(path.read_text()) for path in (workflow.results / "scene/matches").glob("*/filter.json")]
    assert kept
    assert all(any(gap["chained"] > 0 for gap in one["by_gap"].values()) for one in kept)
