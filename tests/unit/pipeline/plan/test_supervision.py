"""What a fit learns from: which of it follows the seed, and which sources get the appearance check."""

from collections import Counter

import numpy as np
import pytest

from everypoint.pipeline.plan.make import make_plan
from tests.plugins import install
from tests.unit.pipeline.plan.test_reruns import keys_of, reruns

FIT = {"optimize", "pseudo_depth", "tracks", "overlay"}
FILE = {"flow": None, "sparse": {"tracks": {}}}


@pytest.fixture(autouse=True)
def _project(tmp_path, monkeypatch):
    (tmp_path / "videos").mkdir()
    (tmp_path / "videos" / "a.mp4").touch()
    np.savez(tmp_path / "videos" / "a.tracks.npz", tracks=np.zeros((2, 1, 2)))
    install(tmp_path, "mine", {"mine": "tests.unit.trackers.trained.test_plugin:with_blob"})
    monkeypatch.syspath_prepend(tmp_path)
    monkeypatch.chdir(tmp_path)


def plan_of(preset, changes, **keys):
    return make_plan({"methods": [preset], "overrides": {preset: changes}} | keys, "c")


def filter_of(preset, changes):
    (step,) = (of for of in plan_of(preset, changes).video("a").steps.values() if "filter.json" in of.stage.outputs)
    return step


@pytest.mark.parametrize(
    ("preset", "changes", "varied"),
    [
        ("cadex-fast", {}, {"long_tracks"}),
        ("cadex-fast", {"long_tracks": {"seed": 0}}, set()),
        ("omnimotion-raft", {}, {"long_tracks"}),
        ("omnimotion-raft", FILE, {"long_tracks"}),
        ("omnimotion-raft", {"source": "mine"}, {"source_tracks", "filter", "long_tracks"}),
        ("omnimotion-raft", {"source": "mine", "long_tracks": {"seed": 1}}, set()),
        ("omnimotion", {}, {"matches"}),
        ("cadex", {}, {"sparse", "matches"}),
    ],
)
def test_seeds_share_only_what_is_not_random_or_is_fixed(preset, changes, varied):
    together = keys_of(plan_of(preset, changes, seeds=[0, 1]))
    twice = {stage for stage, count in Counter(stage for stage, _ in together).items() if count == 2}
    assert twice == varied | FIT
    assert keys_of(plan_of(preset, changes, seed=1)) <= together  # so a list of seeds reuses finished models


def test_a_fixed_seed_of_long_tracks_reaches_the_queries_of_their_source():
    stages = reruns("omnimotion-raft", {"long_tracks": {"seed": 1}}, {"source": "mine"})
    assert stages == {"source_tracks", "filter", "long_tracks"} | FIT


@pytest.mark.parametrize("preset", ["omnimotion-raft", "omnimotion", "cadex", "cadex-fast"])
@pytest.mark.parametrize("source", [{"tracks": {}}, {"plugin": {"name": "mine"}}, {"alltracker": {}}], ids=min)
def test_a_source_in_place_of_the_flow_keeps_the_presets_appearance_check(preset, source):
    changes = {"flow": None, "sparse": source}
    step = filter_of(preset, changes)
    assert step.arguments["features"].step.options == step.options.features
    assert step.options.sources_threshold == step.options.matches.appearance_threshold
    assert step.stage.name in reruns(preset, {"matches": {"appearance_threshold": 0.6}}, changes)
    unchecked = changes | {"sparse": source | {"appearance_threshold": None}}
    assert "features" not in filter_of(preset, unchecked).arguments


def test_converted_matches_are_filtered_again_only_on_request():
    np.savez("videos/a.tracks.npz", fixed_i=np.zeros((1, 2)))
    assert "features" not in filter_of("omnimotion", FILE).arguments
    assert "features" in filter_of("omnimotion", FILE | {"sparse": {"tracks": {}, "appearance_threshold": 0}}).arguments
