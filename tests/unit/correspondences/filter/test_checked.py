"""The masks of flows and tracks, and the shares that each check rejects, in worlds whose answers are known."""

import numpy as np
import pytest

from everypoint.base.artifacts.flows import FlowPartWriter, FlowStore
from everypoint.config.matches import MatchOptions
from everypoint.correspondences.filter.checked import FlowMasks, Rejections, UncheckedTracks, check_flows, check_tracks
from everypoint.correspondences.filter.video import MatchVideo, feature_maps

SIZE = (7, 20)  # whose pixels fill no whole number of bytes


def features_with_another_thing(frames, t, columns):
    """One cell per pixel, all alike, except in some columns of frame t."""
    features = np.zeros((frames, *SIZE, 2), np.float16)
    features[..., 0] = 1
    features[t, :, columns] = 0, 1
    return features


def test_each_check_rejects_its_own_columns_of_a_flow(tmp_path):
    """Nothing moves. The flow back is wrong in the first 5 columns, and the last 4 show another thing in frame 4."""
    back, writer = np.zeros((2, *SIZE, 2)), FlowPartWriter(tmp_path / "flows", "", SIZE)
    back[:, :, :5, 0] = -4
    writer.write(0, [3, 4], np.zeros((2, *SIZE, 2)))  # a gap of 3 is not chained
    for source in (3, 4):
        writer.write(source, [0], back[:1])
    writer.publish()
    store, rejections = FlowStore([tmp_path / "flows"]), Rejections()
    video = MatchVideo(store, features_with_another_thing(5, 4, slice(16, 20)), MatchOptions())
    masks, (y, x) = FlowMasks(check_flows(video, rejections), store), np.indices(SIZE).reshape(2, -1)
    for pair in ((0, 4), (4, 0)):
        np.testing.assert_array_equal(masks.passed(*pair, np.column_stack([x, y]) + 0.4), (x >= 5) & (x < 16))
    expected = {"cycle_rejected": 0.25, "appearance_vetoed": 0.2, "kept": 0.55}
    assert rejections.statistics() == {"by_gap": {4: expected}, "all": expected}


@pytest.mark.parametrize("least_cosine", [0.5, None])
@pytest.mark.parametrize("most_error", [3, None])
def test_a_track_must_pass_the_checks_that_run_and_only_these_have_a_share(most_error, least_cosine):
    xy = np.broadcast_to(np.float32([[2, 3], [6, 3], [10, 3], [18, 3]]), (3, 4, 2)).copy()
    visible, error = np.ones((3, 4), bool), np.zeros((3, 4), np.float32)
    visible[2, 0], error[2, 1], rejections = False, 3.5, Rejections()
    maps = feature_maps(features_with_another_thing(3, 2, slice(16, 20)), SIZE)
    kept = check_tracks(
        UncheckedTracks(xy, visible, error, np.zeros(4, int)), most_error, maps, least_cosine, rejections
    )
    assert kept[:2].all()
    assert kept[2].tolist() == [False, not most_error, True, not least_cosine]
    by_gap = rejections.statistics()["by_gap"]
    assert by_gap[1]["kept"] == 1
    ran = {key: 1 / 3 for key, limit in (("cycle_rejected", most_error), ("appearance_vetoed", least_cosine)) if limit}
    assert by_gap[2] == pytest.approx(ran | {"kept": 1 - len(ran) / 3})


def test_a_source_without_a_check_does_not_dilute_its_share():
    rejections = Rejections()
    rejections.add(1, 10, inconsistent=5)
    rejections.add(1, 30)
    assert rejections.statistics()["all"] == {"cycle_rejected": 0.5, "kept": 35 / 40}


def test_no_gap_is_longer_than_the_video():
    tracks, rejections = UncheckedTracks.one_way(np.zeros((12, 1, 2)), np.ones((12, 1), bool)), Rejections()
    check_tracks(tracks, None, None, None, rejections)
    assert list(rejections.statistics()["by_gap"]) == [1, 2, 4, 8, 11]
