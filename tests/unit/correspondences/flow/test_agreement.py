"""The comparison of tracks with a cheap flow, on a texture that pans and zooms."""

import cv2
import numpy as np
import pytest

from everypoint.correspondences.filter.rows import table_of
from everypoint.correspondences.flow.agreement import Agreement, FlowReference
from everypoint.supervision.sources.track_rows import PairReservoir


def moving_texture(count=6, size=(48, 64)):
    """Frames uint8 [T, H, W, 3], and the exact index tracks [T, 200, 2] of random points."""
    random = np.random.default_rng(0)
    texture = cv2.resize(random.integers(0, 256, (12, 16, 3), np.uint8), size[::-1], interpolation=cv2.INTER_CUBIC)
    motions = [np.array([[1 + 0.01 * t, 0, 2.2 * t], [0, 1 + 0.01 * t, -0.7 * t]]) for t in range(count)]
    frames = np.stack([cv2.warpAffine(texture, m, size[::-1], borderMode=cv2.BORDER_REFLECT) for m in motions])
    points = np.column_stack([random.random((200, 2)) * size[::-1], np.ones(200)])
    return frames, np.stack([points @ motion.T for motion in motions])


@pytest.fixture(scope="module")
def clip():
    frames, xy = moving_texture()
    return frames, FlowReference(frames), xy, np.ones(xy.shape[:2], bool)


@pytest.mark.slow
def test_true_tracks_are_confirmed_also_with_the_noise_of_a_tracker(clip):
    _, reference, xy, visible = clip
    exact = reference.compare(xy, visible)
    assert exact.share > 0.9
    assert exact.track_motion == pytest.approx(exact.flow_motion, rel=0.1)
    assert reference.compare(xy + np.random.default_rng(0).normal(0, 0.5, xy.shape), visible).confirmed


@pytest.mark.slow_repeats
@pytest.mark.parametrize(
    "spoil",
    [lambda xy: xy[:1].repeat(len(xy), 0), lambda xy: xy[..., ::-1], lambda xy: xy[::-1], lambda xy: 0.3 * xy],
    ids=["standing still", "y and x", "reversed", "another scale"],
)
def test_wrong_tracks_are_contradicted(clip, spoil):
    _, reference, xy, visible = clip
    assert reference.compare(spoil(xy), visible).contradicted


@pytest.mark.slow
def test_nothing_is_concluded_without_evidence(clip):
    frames, reference, xy, visible = clip
    still = xy[:1].repeat(len(xy), 0)
    assert FlowReference(frames[:1].repeat(len(frames), 0)).compare(still, visible) == Agreement()
    assert FlowReference(np.zeros_like(frames)).compare(xy, visible) == Agreement()  # a flow of 0 refutes nothing here
    assert FlowReference(frames, cuts=range(1, len(frames))).compare(still, visible) == Agreement()
    assert FlowReference(frames[:1]).compare(xy[:1], visible[:1]) == Agreement()
    assert reference.compare(still, np.zeros_like(visible)) == Agreement()
    assert reference.compare(np.full_like(xy, np.nan), visible) == Agreement()
    assert not Agreement().confirmed
    assert not Agreement().contradicted


def test_groups_of_tracks_add_up(clip):
    _, reference, xy, visible = clip
    first, second = (reference.compare(xy[:, part], visible[:, part]) for part in (slice(70), slice(70, None)))
    assert first.plus(second) == pytest.approx(reference.compare(xy, visible))


def test_matches_agree_like_the_tracks_that_they_come_from(clip):
    frames, reference, xy, _ = clip
    visible = ((xy > 2) & (xy < (61, 45))).all(-1)  # a table has no matches at the border
    reservoir = PairReservoir(len(frames), 200, 0)
    reservoir.add(xy.astype(np.float32), visible.astype(np.float32), visible.astype(np.uint8))
    table = table_of(reservoir.rows(0), frames.shape[1:3], len(frames), 200, 0)
    assert reference.compare_matches(table) == pytest.approx(reference.compare(xy, visible), rel=0.02)  # fixed point
