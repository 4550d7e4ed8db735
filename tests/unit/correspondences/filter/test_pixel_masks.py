"""The masks of all pixels, from the compiled loop and from the mock GPU, against ``classify``."""

import cv2
import numpy as np
import pytest
import torch

from everypoint.base.numerics.reproducible import threads
from everypoint.config.matches import MatchOptions
from everypoint.correspondences.filter.pixel_masks import pixel_masks
from everypoint.correspondences.filter.video import MatchVideo
from tests.fakes.cuda import fake_cuda
from tests.unit.correspondences.filter.worlds import MemoryStore, written

SIZE, OPTIONS = (45, 70), MatchOptions(rescue_gap=0)
PAIRS = [(i, j) for i in range(5) for j in range(5) if i != j]
FEATURES = np.random.default_rng(1).normal(0.8, size=(5, 6, 9, 21)).astype(np.float16)

pytestmark = pytest.mark.slow


@pytest.fixture(scope="module")
def store(tmp_path_factory):
    """Smooth random flows, some of which leave the frame or are unknown."""
    random = np.random.default_rng(0)
    flows = {pair: cv2.resize(random.normal(0, 2.5, (4, 6, 2)), SIZE[::-1]) for pair in PAIRS}
    for flow in flows.values():
        flow[random.random(SIZE) < 0.01] = np.nan
    return written(MemoryStore(flows), tmp_path_factory.mktemp("masks") / "flows")


@pytest.mark.parametrize("features", [FEATURES, None])
def test_the_compiled_loop_follows_the_rules_on_any_threads(store, features):
    video = MatchVideo(store, features, OPTIONS)
    classes = [video.classes(*pair) for pair in PAIRS]
    expected = np.array([torch.stack([of.cycle, of.vetoed]).numpy() for of in classes])
    with threads(1):
        found = np.array(list(pixel_masks(video, PAIRS)))
    assert expected[:, 0].mean() > 0.2
    assert (expected[:, 1].mean() > 0.02) == (features is not None)
    # At a whole pixel, torch's rounding decides which unknown neighbour spoils the flow back.
    assert (found != expected).mean() < 5e-4
    with threads(3):
        np.testing.assert_array_equal(list(pixel_masks(video, PAIRS)), found)


def test_a_gpu_gives_the_same_and_the_host_waits_only_for_the_masks(store):
    classes = [MatchVideo(store, FEATURES, OPTIONS).classes(*pair) for pair in PAIRS]
    with fake_cuda() as waits:
        video = MatchVideo(store, FEATURES, OPTIONS, "cuda")
        waits.clear()
        found = list(pixel_masks(video, PAIRS))
        assert waits == {"synchronize": len(PAIRS)}
    np.testing.assert_array_equal(found, [torch.stack([of.cycle, of.vetoed]).numpy() for of in classes])
