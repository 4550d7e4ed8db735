"""The manual's scripts that no test of their own page runs."""

import pytest

from tests.plugins import page_blocks, run_script
from tests.unit.supervision.long_tracks.made import images, small
from tests.workflow.conftest import add_mp4

pytestmark = pytest.mark.slow
FRAMES = 6


def test_a_model_is_fitted_queried_and_loaded(tmp_path):
    frames = images(frames=FRAMES)
    add_mp4(tmp_path, "clip", frames)
    script = page_blocks("python", "methods.md")[0].replace("320, 240", "40, 30")
    script = script.replace('preset="cadex-fast"', f'preset="cadex-fast", options={small("cadex-fast", 6)}')
    _, xy, pixels = run_script(script, tmp_path, "tracks.xy", "dense.at(5)[0]")
    assert xy.shape == (FRAMES, 1, 2)
    assert xy[0, 0].tolist() == [40, 30]
    assert pixels.shape == (*frames.shape[1:3], 2)


def test_a_stream_follows_a_capture(tmp_path):
    add_mp4(tmp_path, "clip", images(frames=FRAMES))
    script = page_blocks("python", "live.md")[1]
    assert "VideoCapture(0)" in script
    _, visible = run_script(script.replace("VideoCapture(0)", "VideoCapture('clip.mp4')"), tmp_path, "found.visible")
    assert visible.mean() > 0.5
