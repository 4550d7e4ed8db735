"""AJ_RD against its authors' figures and by hand; accuracy by time against TAP-Vid's metrics."""

import numpy as np
import pytest

from everypoint.evaluate.over_time import accuracy_by_time, redetection_metrics
from everypoint.evaluate.tapvid import tapvid_metrics


def random_case(seed, tracks=12, frames=600):
    """True tracks and occlusion, then predicted ones."""
    random = np.random.default_rng(seed)
    xy = random.uniform(0, 256, (tracks, frames, 2))
    occluded = np.cumsum(random.random((tracks, frames)) < np.geomspace(0.002, 0.1, tracks)[:, None], 1) % 2 == 1
    return xy, occluded, xy + random.normal(0, 4, xy.shape), occluded ^ (random.random(occluded.shape) < 0.2)


def test_aj_rd_is_that_of_tapnext():
    """The figures of ``compute_redetection_metrics`` in google-deepmind/tapnet, commit c2cbab8."""
    groups = {1: 0.2893237, 4: 0.2909314, 16: 0.2970811, 64: 0.3180264, 256: 0.39767}
    expected = {"aj_rd": 0.3186065} | {f"aj_rd_{frames}": value for frames, value in groups.items()}
    assert redetection_metrics(np.zeros(12, int), *random_case(1)) == pytest.approx(expected, abs=1e-6)


def of_one_track(labels, query=0):
    """The scores of a tracker that calls every frame visible. Labels are v (visible), o (occluded) or ? (unknown)."""
    letters = np.array([list(labels)])
    xy = np.zeros((*letters.shape, 2))
    truth = np.where((letters == "?")[..., None], np.nan, xy)
    return redetection_metrics(np.array([query]), truth, letters == "o", xy, letters == "")


def test_only_a_longest_absence_after_the_query_counts():
    assert of_one_track("oovvoo", query=2) == {}
    assert of_one_track("voovov") == pytest.approx({"aj_rd": 2 / 3, "aj_rd_1": 2 / 3})


def test_unknown_labels_are_skipped():
    assert of_one_track("v????v") == {}
    assert of_one_track("vo??o?v?ov") == of_one_track("voovov")
    assert "aj_rd_4" in of_one_track("voo?oov")


@pytest.mark.parametrize("mode", ["first", "strided"])
def test_accuracy_by_time_is_tapvids_within_each_range(mode):
    (xy, occluded, *predicted), queries = random_case(0, frames=20), np.arange(12)
    found = accuracy_by_time(queries, xy, occluded, *predicted, mode)
    distance = np.abs(np.arange(20) - queries[:, None])
    for k, (low, high) in enumerate([(1, 1), (2, 2), (3, 4), (5, 8), (9, 16), (17, 32)]):
        inside = (low <= distance) & (distance <= high)
        known = np.where(inside[..., None], xy, np.nan), occluded & inside
        expected = tapvid_metrics(queries[:, None], *known, *predicted, mode)
        assert {name: curve[k] for name, curve in found.items()} == pytest.approx(
            {name: expected[name] for name in found}
        )
