"""The stages before a fit, run on a small video: what their seed changes, and what the filter checks and records."""

import cv2
import numpy as np
import pytest

from everypoint.base.artifacts import atomic
from everypoint.pipeline.plan.in_process import run_stage
from tests.unit.correspondences.features.test_resnet import random_resnet
from tests.unit.supervision.long_tracks import made

pytestmark = pytest.mark.slow
FRAMES = 5


@pytest.fixture
def run(tmp_path, monkeypatch):
    """Runs a stage of a preset with changes, and returns the path of its result."""
    monkeypatch.setattr("everypoint.config.trackers.PIXELS", 1)
    (video := tmp_path / "clip").mkdir()
    for t, image in enumerate(made.images(frames=FRAMES)):
        cv2.imwrite(str(video / f"{t}.png"), image)

    def stage_of(stage, preset, changes, seed=0):
        return run_stage(stage, video, tmp_path / "work", methods=[preset], overrides={preset: changes}, seed=seed)

    return stage_of


def test_long_tracks_follow_the_seed_unless_theirs_is_fixed(run):
    def tracks(seed, own=None):
        changes = made.small("cadex-fast", long_tracks={"seed": own})
        return atomic.load_npz(run("long_tracks", "cadex-fast", changes, seed))["xy"]

    assert not np.array_equal(tracks(0), tracks(1))
    np.testing.assert_array_equal(tracks(0, own=1), tracks(1))


@pytest.mark.parametrize("flow", [{}, None])
def test_the_tracks_of_quick_are_made_once_and_join_both_kinds_of_supervision(run, flow):
    taught = {"source": "quick", "flow": flow, "sparse": {"quick": {"points": 40, "features": None}}}
    fast, published = made.small("cadex-fast", **taught), made.small("cadex-fast", **taught) | {"long_tracks": None}
    source = run("source_tracks", "cadex-fast", fast)
    written = source.stat().st_mtime_ns
    given, tracks = atomic.load_npz(source), atomic.load_npz(run("long_tracks", "cadex-fast", fast))
    xy = given["xy"][:, given["visible"].sum(0) > 1].swapaxes(0, 1)
    assert len(xy) > 30
    np.testing.assert_allclose(tracks["xy"][-len(xy) :], xy, atol=1e-4)
    assert (len(tracks["xy"]) > len(xy)) == (flow is not None)
    assert run("source_tracks", "motion-model", made.small("motion-model", **taught)).stat().st_mtime_ns == written
    rows = atomic.read_json(run("matches", "cadex-fast", published).with_name("filter.json"))["sources"]
    assert len(rows) == (1 if flow is None else 2)
    assert min(rows.values()) > 200


@pytest.mark.parametrize(("preset", "stage"), [("omnimotion-raft", "filter"), ("omnimotion", "matches")])
def test_tracks_of_a_file_get_the_appearance_check_and_no_share_of_a_cycle_check(run, tmp_path, preset, stage):
    def shares(**sparse):
        changes = {"flow": None, "features": features, "sparse": {"tracks": {}} | sparse}
        path = run(stage, preset, changes | {"matches": {"appearance_threshold": 1.1}})  # which no cosine reaches
        return atomic.read_json(path.with_name("filter.json"))["all"]

    xy, visible, _ = made.truth(made.random_queries(200, FRAMES), frames=FRAMES)
    np.savez(tmp_path / "clip.tracks.npz", tracks=xy.swapaxes(0, 1), visibility=visible.T)
    features = {"kind": "resnet", "weights": random_resnet(tmp_path)[1]}
    assert shares() == {"appearance_vetoed": 1, "kept": 0}
    assert shares(appearance_threshold=-1) == {"appearance_vetoed": 0, "kept": 1}
    assert "appearance_vetoed" not in shares(appearance_threshold=None)
