"""The preset ``live`` with a horizon, in the viewer, as napari calls it, and on a video that is decoded on demand."""

import tracemalloc

import cv2
import numpy as np
import pytest

import everypoint
from everypoint.config.presets import load_preset
from everypoint.config.sections import FramesOptions
from everypoint.data.points.queries_csv import Place
from everypoint.data.video.lazy import LazyFrames, open_video
from everypoint.data.video.sources.discover import only_entry
from everypoint.interfaces.viewer.opened import Marked, Opened
from everypoint.interfaces.viewer.videos import find_videos, with_preset
from everypoint.trackers.clip import ClipTracker
from everypoint.trackers.track_inputs import TrackInputs
from tests.unit.data.video.clips import encode
from tests.unit.interfaces.viewer.made import in_a_thread
from tests.unit.trackers.live.scenes import PAN, panning

pytestmark = pytest.mark.slow


def test_grids_with_a_horizon_follow_a_pan():
    tracks = everypoint.track(panning(37), preset="live", grid=4, every=3, horizon=4)  # more than one block
    steps = np.minimum(np.arange(4)[:, None], 36 - tracks.queries[:, 0])
    error = np.linalg.norm(tracks.xy - tracks.queries[:, 1:] - steps[..., None] * PAN, axis=-1)
    assert error.shape == (4, 13 * 12)
    assert np.mean(error[1:] < 1.5) > 0.9  # a shift by one frame would be 3 px
    assert not tracks.starting_at(36).visible[1:].any()


def test_the_viewer_and_the_call_of_napari_end_with_its_tracks(tmp_path):
    clip = everypoint.open_clip(path := encode(tmp_path / "pan.mkv", panning(6)), "live")
    expected = clip.track([(2, 100, 80)])
    *_, last = clip.follow([(2, 100, 80)])
    np.testing.assert_array_equal(last.xy, expected.xy)
    video = Opened(with_preset(find_videos(path), "live")[0], 0, in_a_thread)
    try:
        found = video.track([Marked("a", [Place(2, 100, 80)]), Marked("b", [Place(0, 60, 60), Place(3, 55, 57)])])
    finally:
        video.close()
    assert found.meta["preset"] == "live"
    np.testing.assert_allclose(found.xy[:, :1], expected.xy, atol=1e-3)
    assert found.xy[3, 1].tolist() == [55, 57]  # the correction


def test_memory_grows_with_the_video_in_neither_direction(tmp_path):
    class Measured(LazyFrames):
        def get(self, t):
            held.append(tracemalloc.get_traced_memory()[0])
            return super().get(t)

    frames, held = panning(36), []
    for t, frame in enumerate(frames):
        cv2.imwrite(str(tmp_path / f"{t}.png"), frame)
    _, meta = open_video(entry := only_entry(tmp_path), FramesOptions())
    tracker = ClipTracker(TrackInputs(Measured(entry, meta, 0)), meta, load_preset("live"), "live")
    everypoint.track(frames[:2], [(0, 99, 99)], preset="live")  # compiling would be slow while memory is traced
    tracemalloc.start()
    try:
        tracker.track(np.float32([(0, 250, 150), (35, 20, 20)]), ["forwards", "backwards"])
    finally:
        tracemalloc.stop()
    full = np.reshape(held, (2, 36))[:, 26:]  # each pass reads each frame once, and its flows need the last 24
    assert np.ptp(full) < 3 * frames[0].nbytes
