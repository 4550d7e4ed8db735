"""The compiled alignment against its plain form, and the search against a loop over all places."""

import cv2
import numpy as np
import pytest

from everypoint.trackers.alignment import patch_loops, patches
from tests.unit.trackers.draft.test_patches import IMAGE, POINTS

TURN = cv2.getRotationMatrix2D((80, 60), 8, 1.05)
THERE = cv2.convertScaleAbs(cv2.warpAffine(IMAGE, TURN, (160, 120), flags=cv2.INTER_CUBIC), alpha=0.9, beta=8)


@pytest.mark.parametrize(("radius", "stiffness"), [(10, 0.3), (14, 20.0)])
def test_both_forms_align_alike(radius, stiffness):
    xy = np.vstack([POINTS, np.random.default_rng(0).uniform(0, (159, 119), (60, 2))]).astype(np.float32)
    own, truth = patches.cut(IMAGE, patches.warps(xy), radius), xy @ TURN[:, :2].T + TURN[:, 2]
    plain, found = (of.align(own, THERE, patches.warps(truth + 1), stiffness) for of in (patches, patch_loops))
    for name, ours, theirs in zip(found._fields, found, plain, strict=True):
        assert np.quantile(np.abs(ours - theirs), 0.95) < 0.01, name  # pixels that round the other way move a few
    np.testing.assert_allclose(found.xy[:3], truth[:3], atol=0.2 if stiffness < 1 else 0.6)  # a stiff one turns less


@pytest.mark.slow
def test_the_search_finds_the_least_weighted_difference():
    own, start = patches.cut(IMAGE, patches.warps(POINTS), 10), patches.warps(POINTS + np.float32([[6, -9]]))
    offsets = patches.grid(12)[:2].T
    misfits = [own.misfit(patches.sample(IMAGE, patches.warps(start[..., 2] + offset), 10)) for offset in offsets]
    found = patch_loops.search(own, IMAGE, start, 12)[..., 2]
    np.testing.assert_array_equal(found, start[..., 2] + offsets[np.argmin(misfits, axis=0)])
    np.testing.assert_array_equal(found, POINTS)
