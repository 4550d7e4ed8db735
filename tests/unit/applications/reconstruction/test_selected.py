"""The selection between a tracker and the cameras."""

import numpy as np
import pytest

from everypoint.applications.reconstruction import selected
from everypoint.trackers.selection.candidates import Candidate, tracked
from tests.unit.correspondences.flow.scenes import shifted_texture


@pytest.mark.slow_repeats
@pytest.mark.parametrize("frames_at_once", [5, 128])
@pytest.mark.parametrize("drifts", ["track", "camera"])
def test_the_source_that_does_not_drift_wins_in_every_block(monkeypatch, frames_at_once, drifts):
    monkeypatch.setattr(selected, "FRAMES_AT_ONCE", frames_at_once)
    starts = np.array([0, 7, 10])
    gaps = (np.arange(11)[:, None] - starts)[..., None]
    truth = np.float32([(60, 80), (120, 150), (180, 100)] + gaps * (3, 1))
    xy = {"track": truth, "camera": truth} | {drifts: np.float32(truth + gaps * (0, 2))}
    rivals = [tracked("track", xy["track"], np.ones((11, 3), bool)), Candidate("camera", xy["camera"])]
    contested = np.abs(gaps[..., 0]) > 2
    found = selected.selected_positions(shifted_texture(11, (256, 256), (3, 1)), rivals, starts, contested)
    np.testing.assert_allclose(found[contested], truth[contested], atol=1)  # the other source is 6 to 20 px off
    np.testing.assert_array_equal(found[~contested], xy["track"][~contested])
