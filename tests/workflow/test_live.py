"""The preset ``live`` gives the same tracks in the workflow, in shards and in Python."""

import numpy as np
import pytest

import everypoint
from tests.workflow.conftest import add_mp4, frames_of


@pytest.fixture(scope="module")
def work(workspace):
    work = workspace(methods=["live"], queries={"grid": 3}, jobs={"frames_mb": 0.1})
    add_mp4(work.videos, "clip", frames_of("two_planes", 8))
    return work


def test_a_long_video_is_tracked_without_storing_its_frames(work):
    work.finished("--", "results/clip/tracks/live/tracks.npz")
    assert not list(work.results.rglob("frames.npy"))
    expected = everypoint.track(work.videos / "clip.mp4", preset="live", grid=3)
    np.testing.assert_array_equal(everypoint.load_tracks(work.tracks("clip", "live")).xy, expected.xy)


@pytest.mark.slow
def test_shards_with_a_horizon(work):
    queries = {"grid": 3, "every": 2, "horizon": 3}
    work.configure(methods=["live"], queries=queries, shards={"size": 1, "overlays": 0})
    work.finished("--config", "results=sharded")
    found = everypoint.open_dataset(work.folder / "sharded", "live")["clip"]
    np.testing.assert_array_equal(found.xy, everypoint.track(work.videos / "clip.mp4", preset="live", **queries).xy)
