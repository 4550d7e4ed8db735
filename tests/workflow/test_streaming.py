"""A long video gives the same results without ``frames.npy``, which is made only for presets that need it."""

import re

import numpy as np
import pytest

import everypoint
from everypoint.base.artifacts.stored_tracks import load_tracks
from everypoint.interfaces.viewer.frames import open_frames
from everypoint.interfaces.viewer.videos import find_videos
from tests.workflow.conftest import add_mp4, frames_of, sha256

KEYS = {"methods": ["draft"], "overlay": {"max_side": 128}}
LONG = {"jobs": {"frames_mb": 0.1}}


def products(work):
    images = re.search(r'"images": \[.*?\]', (work.results / "report.html").read_text())[0]
    return sha256(work.tracks("clip", "draft")), sha256(work.results / "clip/overlay/draft/overlay.mp4"), images


def test_the_frames_of_a_long_video_are_stored_on_request(workspace):
    work = workspace(**LONG)
    add_mp4(work.videos, "clip", frames_of("two_planes", 8))
    assert work.finished("--", "results/clip/frames/frames.npy").rules == ["frames"]
    decoded = everypoint.open_clip(work.videos / "clip.mp4", "chain").frames
    np.testing.assert_array_equal(np.load(work.results / "clip/frames/frames.npy"), decoded)


@pytest.mark.slow
def test_a_streamed_video_gives_the_results_of_a_stored_one(workspace):
    stored, streamed = workspace(**KEYS), workspace(**KEYS, **LONG)
    for work in (stored, streamed):
        add_mp4(work.videos, "clip", frames_of("two_planes", 8))
        work.finished()
    assert products(streamed) == products(stored)
    assert not list(streamed.results.rglob("frames.npy"))
    shown = [open_frames(*find_videos(work.results)) for work in (stored, streamed)]
    assert (shown[0][:] == shown[1][:]).all()
    assert shown[0].meta == shown[1].meta
    shown[1].close()

    stored.configure(**KEYS, **LONG)  # as if an earlier release had stored it
    assert stored.finished("--dry-run").jobs == []
    assert (
        stored.finished("--dry-run", "--", "results/clip/frames/frames.npy", "results/clip/frames/video.json").jobs
        == []
    )

    streamed.configure(**LONG, methods=["draft", "chain"])
    assert streamed.finished().jobs == ["frames clip", "report", "tracks clip chain"]
    assert sha256(*streamed.results.glob("clip/frames/.*/frames.npy")) == sha256(
        stored.results / "clip/frames/frames.npy"
    )


@pytest.mark.slow
def test_the_shots_of_a_long_video_are_streamed_too(workspace):
    work = workspace(**LONG, methods=["draft"], frames={"on_cut": "split"})
    add_mp4(work.videos, "clip", frames_of("two_planes", 6), 255 - frames_of("two_planes", 6, seed=3)[:, ::-1])
    assert work.finished().rules.count("scan") == 2
    assert not list(work.results.rglob("frames.npy"))
    assert load_tracks(work.tracks("clip-shot02", "draft")).source_frames.tolist() == list(range(6, 12))
