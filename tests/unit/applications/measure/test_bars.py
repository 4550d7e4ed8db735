"""Black bars are no part of a surface."""

import cv2
import numpy as np
import pytest

import everypoint
from everypoint.config.sections import FramesOptions
from everypoint.data.video.decoding.bars import picture_of
from everypoint.data.video.decoding.decode import read_frames
from everypoint.data.video.sources.discover import only_entry
from tests.unit.applications.measure.made import GRID, moved, tracks_of
from tests.unit.data.video.clips import encode

SHAKE = np.array([(0, 0), (0, -2), (-2, -4), (-4, -4), (-3, 3), (1, 4)])
TEXTURE = cv2.resize(np.random.default_rng(0).integers(40, 256, (40, 50, 3), np.uint8), (200, 160))


def shaking(left, top):
    """Frames of 160 x 120 with bars of these widths, and a clock in a corner."""
    frames = np.zeros((len(SHAKE), 120, 160, 3), np.uint8)
    for t, (frame, (x, y)) in enumerate(zip(frames, SHAKE, strict=True)):
        inside = np.s_[top : 120 - top, left : 160 - left]
        frame[inside] = TEXTURE[20 - y : 140 - y, 20 - x : 180 - x][inside]
        cv2.putText(frame, f"12:0{t}", (2, 10), cv2.FONT_HERSHEY_SIMPLEX, 0.3, (255, 255, 255))
    return frames


@pytest.mark.parametrize(("left", "top"), [(54, 0), (0, 16), (40, 20)])
def test_bars_are_found_despite_their_text(left, top):
    for frames in (shaking(left, top), 255 - shaking(left, top)):
        assert picture_of(frames, (240, 320)) == [2 * left, 2 * top, 320 - 2 * left, 240 - 2 * top]


def test_dark_scenes_have_no_bars():
    night, spots = shaking(0, 0), np.zeros_like(shaking(0, 0))
    night[:, :50] = 0
    spots[:, 55:65, 40:50] = spots[:, 55:65, 110:120] = 255
    arena = np.stack([np.roll(shaking(40, 20)[0], x, axis=(0, 1)) for x in range(-4, 4)])  # its edges shake with it
    for frames in (shaking(0, 0), night, spots, 0 * night, arena):
        assert picture_of(frames, (120, 160)) is None


@pytest.mark.slow
def test_the_picture_between_bars_is_stabilised_and_the_bars_stay(tmp_path, caplog):
    frames = shaking(46, 0)
    path = encode(tmp_path / "a.mkv", frames)
    tracks = everypoint.track(path, grid=20, preset="draft", on_cut="ignore")
    plane = tracks.plane()
    assert np.abs(plane.position - plane.position[0] - SHAKE).max() < 0.2
    tracks.export("stabilised-video", tmp_path / "still.mp4", video=path)
    still = read_frames(only_entry(tmp_path / "still.mp4"), FramesOptions(on_cut="ignore"))[0] @ (0.3, 0.6, 0.1)
    grey = frames @ (0.3, 0.6, 0.1)
    assert np.abs(still - grey[0])[:, 8:-8, 54:-54].mean() < 4  # grey levels; a shift by one pixel makes it 7
    assert np.abs(still - grey)[:, :, :44].mean() < 1
    assert not caplog.text


@pytest.mark.slow
def test_points_that_do_not_move_together_cause_a_warning(caplog):
    xy = moved(GRID)
    xy[:, :4] = xy[0, :4]  # burnt-in text
    np.testing.assert_allclose(tracks_of(xy).plane().corners, tracks_of(moved(GRID)).plane().corners, atol=0.1)
    assert not caplog.text
    xy[:, ::2] = xy[0, ::2]
    tracks_of(xy).plane()
    assert "do not move together" in caplog.text
    assert "mask" in caplog.text
