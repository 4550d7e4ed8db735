"""A video held open for the page, with the real tracker."""

import cv2
import numpy as np
import pytest

import everypoint
from everypoint.base.artifacts.points import Corrections
from everypoint.data.points.queries_csv import Place
from everypoint.data.scenes.presets import preset
from everypoint.data.scenes.render import render
from everypoint.interfaces.viewer.opened import Marked, Opened
from everypoint.interfaces.viewer.videos import find_videos
from tests.unit.interfaces.viewer import made


@pytest.mark.slow
@pytest.mark.usefixtures("barely_enlarged")
def test_clicks_get_the_tracks_of_the_python_interface(tmp_path):
    for t, image in enumerate(render(preset("two_planes", (48, 64), 6), samples=1)):
        cv2.imwrite(str(tmp_path / f"{t}.png"), image[..., ::-1])
    video = Opened(find_videos(tmp_path)[0], 0, made.in_a_thread)
    found = video.track([Marked("a", [Place(0, 20, 30)]), Marked("b", [Place(3, 40, 12.5), Place(5, 41, 13)])])
    corrections = Corrections(np.array([1]), np.array([[5, 41, 13]], np.float32), np.array([True]))
    clip = everypoint.open_clip(tmp_path)
    expected = clip.track([(0, 20, 30), (3, 40, 12.5)], ["a", "b"], corrections)
    np.testing.assert_array_equal(found.xy, expected.xy)
    np.testing.assert_array_equal(found.visible, expected.visible)
    assert video.state()["stage"] == "ready"
    own = cv2.imdecode(np.frombuffer(video.tracks.colours(2).png(2), np.uint8), cv2.IMREAD_UNCHANGED)
    assert (own[..., 3] == 255).all()  # every pixel is where it is
