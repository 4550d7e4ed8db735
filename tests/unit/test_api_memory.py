"""What ``track`` leaves in memory."""

import functools
import gc
import weakref

import numpy as np
import pytest

import everypoint
from everypoint import api
from everypoint.data.video import lazy
from everypoint.data.video.lazy import LazyFrames
from tests.unit.data.video.clips import encode, pattern

POINTS = [(0, 16, 18), (5, 10, 10)]


@pytest.mark.slow
def test_a_loop_over_videos_frees_the_frames_of_each_at_once(tmp_path, monkeypatch):
    path, read, open_video = encode(tmp_path / "a.mkv", pattern(8)), [], lazy.open_video

    def noted(*arguments):
        frames, meta = open_video(*arguments)
        read.append(weakref.ref(frames))
        return frames, meta

    monkeypatch.setattr(lazy, "open_video", noted)
    monkeypatch.setattr(api, "HELD_BY_TRACKS", 0)
    gc.disable()
    try:
        tracks = everypoint.track(path, POINTS, preset="draft")
        assert read[0]() is None
    finally:
        gc.enable()
    np.testing.assert_array_equal(tracks.frames, pattern(8))
    tracks.draw(tmp_path / "overlay.mp4")


@pytest.mark.slow
def test_a_video_that_is_read_in_windows_gives_the_same_tracks(tmp_path, monkeypatch):
    path = encode(tmp_path / "a.mkv", pattern(8))
    whole = everypoint.track(path, POINTS, preset="draft")
    monkeypatch.setattr(lazy, "open_video", functools.partial(lazy.open_video, megabytes=0))
    streamed = everypoint.track(path, POINTS, preset="draft")
    assert (type(whole.frames), type(streamed.frames)) == (np.ndarray, LazyFrames)
    np.testing.assert_array_equal(streamed.xy, whole.xy)
