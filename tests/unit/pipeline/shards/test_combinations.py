"""Shards take geometry, data sets, seeds, further training and split shots, with the results of the other ways."""

import pickle
from pathlib import Path

import cv2
import numpy as np
import pyarrow.parquet as pq
import pytest

import everypoint
from everypoint.base.artifacts import atomic
from tests.unit.applications.reconstruction.room import path, render
from tests.unit.dataset.made import npz_bytes
from tests.unit.pipeline.clip.made import video
from tests.unit.pipeline.shards.in_process import run_shards
from tests.unit.supervision.long_tracks.made import small
from tests.workflow.conftest import Workflow, add_mp4, add_scene, frames_of, truth_of

pytestmark = pytest.mark.slow
DRAFT = {"methods": ["draft"], "overrides": {}, "queries": {"grid": 4}}
SHARDS = {"results": "set", "shards": {"size": 2}}


@pytest.fixture
def work(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    return Workflow(tmp_path)


def check_equals_a_run_per_video(work, keys, presets, names):
    work.configure(**keys)
    work.finished()
    assert sorted(run_shards(work.config | SHARDS)) == sorted(names * len(presets))
    assert run_shards(work.config | SHARDS) == []
    for preset in presets:
        dataset = everypoint.open_dataset("set", preset)
        assert dataset.names == names
        for name in names:
            assert npz_bytes(dataset[name]) == work.tracks(name, preset).read_bytes(), (preset, name)


def test_geometry_gives_positions_and_cameras_which_are_set_aside_with_the_tracks(work):
    for t, frame in enumerate(render(path(10)).frames):
        atomic.write_bytes(f"videos/room/{t}.png", cv2.imencode(".png", frame[..., ::-1])[1].tobytes())
    keys = DRAFT | SHARDS | {"geometry": {"enabled": True}}
    assert run_shards(keys) == run_shards(DRAFT | SHARDS) == ["room"]
    assert not list(Path("set/geometry").rglob("*.parquet"))
    Path("videos/room.measure.yaml").write_text("window: 7")
    assert run_shards(keys) == []

    geometry, dataset = everypoint.reconstruct("videos/room"), everypoint.open_dataset("set")
    expected = everypoint.track("videos/room", grid=4, preset="draft", geometry=geometry)
    assert expected.at_rest.any()
    np.testing.assert_array_equal(dataset["room"].xyz, expected.xyz)
    np.testing.assert_array_equal(dataset.cameras("room")["intrinsics"], geometry.intrinsics)
    poses = pq.read_table("set/geometry/draft")["camera_to_world"].to_pylist()
    np.testing.assert_array_equal(np.reshape(poses, (10, 4, 4)), geometry.camera_to_world)


def test_a_data_set_and_the_shots_of_a_video(work):
    points, occluded = truth_of("two_planes", 4)
    clip = {"video": frames_of("two_planes", 4), "points": points, "occluded": occluded}
    Path("data.pkl").write_bytes(pickle.dumps({"one": clip, "two": clip | {"video": clip["video"][..., ::-1].copy()}}))
    add_mp4(work.videos, "cut", video()[0])
    keys = DRAFT | {"dataset": "data.pkl", "per_video": {"cut": {"frames": {"on_cut": "split"}}}}
    check_equals_a_run_per_video(work, keys, ["draft"], ["cut-shot01", "cut-shot02", "one", "two"])
    dataset = everypoint.open_dataset("set", frames=True)
    assert dataset.table["average_jaccard"].is_valid().to_pylist() == [False, False, True, True]
    assert np.array_equal(dataset["one"].frames, clip["video"])
    assert run_shards(work.config | SHARDS | {"per_video": {}}) == ["cut"]
    assert run_shards(work.config | SHARDS) == []
    assert everypoint.open_dataset("set").names == dataset.names


def test_seeds_and_further_training(work):
    add_scene(work.videos, "clip", frames=3, truth=False)
    keys = {"methods": ["more"], "variants": {"more": {"start_from": "motion-model"}}, "seeds": [1]}
    keys["overrides"] = {"motion-model": small("motion-model", 2, refine=False)}
    check_equals_a_run_per_video(work, keys, ["motion-model-seed1", "more-seed1"], ["clip"])
