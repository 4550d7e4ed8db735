"""Small frames are enlarged before points are followed through them."""

import numpy as np
import pytest

from everypoint.config.sections import FramesOptions
from everypoint.config.trackers import WalkPreset
from everypoint.data.scenes.presets import preset
from everypoint.data.scenes.render import render
from everypoint.data.scenes.truth import ground_truth, sample_points
from everypoint.data.video.decoding.decode import read_array
from everypoint.data.video.views import enlarged
from everypoint.trackers.base import TrackInputs
from everypoint.trackers.clip import ClipTracker


def test_frames_are_enlarged_as_they_are_read():
    frames = np.empty((3, 4, 6, 3), np.uint8)
    frames[:] = np.array([0, 50, 100])[:, None, None, None]
    large = enlarged(frames, (8, 12))
    assert large.shape == (3, 8, 12, 3) == large[:].shape
    assert len(large) == 3
    assert np.array_equal(large[1], large[:][1])
    assert np.array_equal(large[[2, 0]], large[:][[2, 0]])
    assert (large[2] == 100).all()


@pytest.mark.slow
def test_points_of_a_small_video_are_followed_in_enlarged_frames_and_returned_in_its_own_pixels():
    made = preset("rotation", size=(96, 128), frames=8)
    queries = sample_points(made, 100, seed=0, margin=3.0).astype(np.float32)
    truth, visible = ground_truth(made, queries)
    images, meta = read_array(render(made), FramesOptions(), 25.0)
    clip = ClipTracker(TrackInputs(images), meta, WalkPreset(), "walk")
    away = np.linalg.norm(clip.track(queries, [str(n) for n in range(100)]).xy - truth, axis=-1)
    assert clip.preparation.images.shape[1:3] == (288, 384)
    assert np.median(away[visible]) < 0.05  # half a pixel of the enlarged frames would be 0.17 px
