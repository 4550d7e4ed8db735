"""A point whose appearance changes slowly stays visible, and one that changes at once does not."""

import numpy as np
import pytest

from everypoint.base.track_arrays import TracksWithError
from everypoint.trackers.alignment.appearance import FeatureVolume
from everypoint.trackers.confidence.history import predictors_of, with_history
from everypoint.trackers.confidence.regression import weights_of


def turning(way):
    """The feature turns by a degree per frame. Frames 30 to 39 show another, and the last is beyond a cut."""
    angles = np.radians(np.arange(50))
    maps, confidence = np.column_stack([np.cos(angles), np.sin(angles), 0 * angles]), np.full((50, 1), 0.19)
    maps[30:40], confidence[-1] = (0, 0, 1), 0
    found = TracksWithError(np.zeros((50, 1, 2)), confidence > 1, confidence[::way], confidence)
    return found, np.float32([[0 if way > 0 else 49, 0, 0]]), FeatureVolume(maps[::way, None, None], (8, 8))


@pytest.mark.parametrize("way", [1, -1])
def test_the_recent_appearance_follows_the_point_and_never_its_occluder(way):
    found = {name: of[::way, 0] for name, of in predictors_of(*turning(way)).items()}
    assert found["like the query"][45] == pytest.approx(0.5**0.5, abs=1e-3)
    assert found["like lately"][[29, 39, 40]] == pytest.approx([1, 0, np.cos(np.radians(11 + 7 / 3))], abs=3e-3)


def test_a_low_confidence_alone_hides_no_point():
    visible = with_history(*turning(1), weights_of("model")).visible[:, 0]
    assert np.flatnonzero(~visible).tolist() == [*range(30, 40), 49]
