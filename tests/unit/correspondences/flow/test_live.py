"""Flows computed when they are read: the same values however they are asked for, whatever the memory holds."""

import cv2
import numpy as np
import pytest
from scipy.ndimage import map_coordinates

from everypoint.base.artifacts.flows import FlowStore
from everypoint.base.host.threads import in_threads
from everypoint.config.flow import Dis
from everypoint.config.presets import load_preset
from everypoint.correspondences.flow.coarse import enlarge, pack
from everypoint.correspondences.flow.kept_flows import KeptFlows
from everypoint.correspondences.flow.live import LiveFlows
from everypoint.correspondences.flow.pairs import plan_pairs
from everypoint.correspondences.flow.stored import compute_flows
from everypoint.errors import ArtifactError
from everypoint.trackers.base import TrackInputs, track
from tests.unit.correspondences.flow.scenes import shifted_texture

FRAMES = 7


def live_flows(frames: np.ndarray, options: Dis, **keys) -> LiveFlows:
    return LiveFlows(frames, options, plan_pairs(len(frames), options.gaps), **keys)


def plainly(field: np.ndarray, xy: np.ndarray, size: tuple[int, int]) -> np.ndarray:
    """Bilinear values [N, 2] of a field [h, w, 2] that tiles a frame of ``size`` (H, W), edges extended."""
    x, y = (xy.astype(np.float64).T + 0.5) * [[field.shape[1] / size[1]], [field.shape[0] / size[0]]] - 0.5
    return np.stack([map_coordinates(field[..., axis], [y, x], order=1, mode="nearest") for axis in (0, 1)], -1)


@pytest.mark.slow
@pytest.mark.parametrize(("size", "quality"), [((64, 96), "medium"), ((67, 101), "fast"), ((9, 21), "medium")])
def test_points_read_the_field_around_them(size, quality):
    """Of one pair, and of many at once: flows between neighbours have another grid than the others."""
    live = live_flows(shifted_texture(4, size), Dis(gaps=(1, 2), quality=quality))
    rng = np.random.default_rng(0)
    i = rng.integers(0, 4, 300)
    j = np.where(i < 2, i + rng.integers(1, 3, 300), i - rng.integers(1, 3, 300))
    xy = rng.uniform(-3, 3 + max(size), (300, 2)).astype(np.float32)
    expected = np.concatenate(
        [plainly(live.field(*pair), point[None], size) for *pair, point in zip(i, j, xy, strict=True)]
    )
    assert np.abs(expected).max() > 0.5
    np.testing.assert_allclose(live.sample(i, j, xy), expected, atol=1e-3)
    np.testing.assert_allclose(live.sample(0, 1, xy), plainly(live.field(0, 1), xy, size), atol=1e-3)
    assert live.sample(i[:0], j[:0], xy[:0]).shape == (0, 2)


def random_flow(size: tuple[int, int], longest: float) -> np.ndarray:
    return np.random.default_rng(1).uniform(-longest, longest, (*size, 2)).astype(np.float32)


@pytest.mark.slow_repeats
@pytest.mark.parametrize(("longest", "error"), [(0.5, 2**-15), (31, 2**-11), (1000, 2**-6), (30000, 0.5)])
def test_a_coarse_flow_is_enlarged_like_a_picture(longest, error):
    """OpenCV is the oracle. The error is half a step, and OpenCV's own rounding."""
    flow = random_flow((12, 20), longest)
    expected = cv2.resize(flow, (40, 24), interpolation=cv2.INTER_LINEAR)
    assert np.abs(enlarge(pack(flow), (24, 40)) - expected).max() <= error + 1e-6 * longest


@pytest.mark.slow
@pytest.mark.parametrize("method", ["chain", "quick"])
def test_tracks_are_those_of_stored_flows(tmp_path, method):
    own = {"flow": {"gaps": [1, 2, 4]}} | ({"features": None} if method == "quick" else {})
    preset = load_preset(method, {method: own})
    frames = shifted_texture(FRAMES, (64, 96))
    live = live_flows(frames, preset.flow)
    compute_flows(frames, preset.flow, (0, 1), tmp_path / "flow")
    store = FlowStore([tmp_path / "flow"])
    rng = np.random.default_rng(3)
    queries = np.column_stack([rng.integers(0, FRAMES, 60), rng.uniform(0, 95, 60), rng.uniform(0, 63, 60)])
    one, other = (track(preset, queries.astype(np.float32), TrackInputs(frames, of)) for of in (live, store))
    assert one.visible.mean() > 0.3
    assert (one.visible == other.visible).mean() > 0.98
    both = one.visible & other.visible
    assert np.quantile(np.linalg.norm(one.tracks - other.tracks, axis=-1)[both], 0.95) < 0.1
    for n in (0, 7, 30):  # a click gives the track that the workflow gives among others
        alone = track(preset, queries[n : n + 1].astype(np.float32), TrackInputs(frames, live))
        np.testing.assert_allclose(alone.tracks[:, 0], one.tracks[:, n], atol=1e-3)
        assert np.array_equal(alone.visible[:, 0], one.visible[:, n])


def test_little_memory_computes_again_and_changes_nothing():
    options = Dis(quality="fast", gaps=(1, 2))
    frames = shifted_texture(FRAMES, (64, 96))
    pairs = [(i, j) for i, targets in plan_pairs(FRAMES, options.gaps).items() for j in targets]
    roomy, scarce = (live_flows(frames, options, megabytes=room * 4 * 16 * 24 / 1e6) for room in (100, 8))
    rng = np.random.default_rng(0)
    chosen, xy = np.array(pairs)[rng.integers(0, len(pairs), 200)], rng.uniform(0, 90, (200, 2)).astype(np.float32)
    for _ in range(3):
        for pair in pairs:
            assert np.array_equal(roomy.field(*pair), scarce.field(*pair))
    for _ in range(2):  # more flows at once than there is room for
        assert np.array_equal(roomy.sample(*chosen.T, xy), scarce.sample(*chosen.T, xy))
    assert roomy.computed == len(pairs)
    assert 2 * len(pairs) < scarce.computed < 60 * len(pairs)


@pytest.mark.slow
def test_threads_may_read_flows_that_pass_through_a_small_memory():
    options, frames = Dis(quality="fast", gaps=(1, 2)), shifted_texture(FRAMES, (64, 96))
    pairs = 10 * [(i, j) for i, targets in plan_pairs(FRAMES, options.gaps).items() for j in targets]
    roomy, scarce = (live_flows(frames, options, megabytes=room * 4 * 16 * 24 / 1e6) for room in (100, 8))
    xy = np.random.default_rng(0).uniform(0, 90, (2000, 2)).astype(np.float32)
    found = list(in_threads(lambda pair: scarce.sample(*pair, xy), pairs, threads=8))
    assert np.array_equal(found, [roomy.sample(*pair, xy) for pair in pairs])


def test_the_first_flows_stay_in_a_small_memory():
    frames = shifted_texture(FRAMES, (64, 96))
    flows = live_flows(frames, Dis(quality="fast", gaps=(1, 2)), megabytes=8 * 4 * 16 * 24 / 1e6)
    flows.prepare(2)
    assert flows.computed == 6
    for pair in ((0, 1), (1, 0), (1, 2)):
        flows.field(*pair)
    assert flows.computed == 6


def test_a_pair_that_is_not_planned_is_refused():
    flows = live_flows(shifted_texture(3, (48, 64)), Dis(gaps=(1,)))
    assert not flows.has(0, 2)
    with pytest.raises(ArtifactError, match="there is no flow 0 -> 2"):
        flows.sample(0, 2, np.zeros((1, 2)))


@pytest.mark.slow
def test_a_part_takes_over_the_flows_of_its_neighbour():
    """They are equal to those that it would compute, and nothing is computed twice."""
    frames, options = shifted_texture(2 * FRAMES, (64, 96)), Dis(gaps=(1, 2, 4))
    before, after = live_flows(frames[:FRAMES], options), live_flows(frames[3:], options)
    before.prepare(1)
    after.adopt(before, 3)
    adopted = after.computed
    after.prepare(1)
    alone = live_flows(frames[3:], options)
    alone.prepare(1)
    assert adopted == 0 < after.computed < alone.computed
    for i, j in ((0, 1), (3, 1), (2, 6), (3, 4), (8, 7)):
        np.testing.assert_array_equal(after.field(i, j), alone.field(i, j))


@pytest.mark.slow
def test_kept_flows_are_not_computed_again(tmp_path):
    """Those of other options or a damaged file are."""
    frames, options = shifted_texture(FRAMES, (64, 96)), Dis(gaps=(1, 2, 4))
    kept, made = KeptFlows(tmp_path / "clip", 1e9), live_flows(frames, options)
    made.prepare(1)
    kept.save(made, 0)
    (file,) = (tmp_path / "clip").iterdir()
    again = live_flows(frames, options)
    kept.load(again, 0)
    again.prepare(1)
    assert again.computed == 0
    np.testing.assert_array_equal(again.field(2, 6), made.field(2, 6))
    other = live_flows(frames, Dis(gaps=(1, 2, 4), quality="fast"))
    kept.load(other, 0)
    other.prepare(1)
    assert other.computed > 0
    file.write_bytes(b"damaged")
    whole = live_flows(frames, options)
    kept.load(whole, 0)
    whole.prepare(1)
    assert whole.computed == made.computed


@pytest.mark.slow
def test_no_more_flows_are_kept_than_there_is_room(tmp_path):
    made = live_flows(shifted_texture(FRAMES, (64, 96)), Dis(gaps=(1, 2)))
    made.prepare(1)
    KeptFlows(tmp_path, 1000).save(made, 0)
    assert not list(tmp_path.iterdir())


def test_the_flows_of_key_frames_are_kept_apart_from_those_of_all_frames(tmp_path):
    made = live_flows(shifted_texture(3, (64, 96)), Dis(gaps=(1,)))
    made.prepare(1)
    for times in ([0, 1, 2], [0, 4, 8], [0, 5, 8], [0, 4, 8]):
        KeptFlows(tmp_path, 1e9).of_frames(times).save(made, 0)
    assert len(list(tmp_path.iterdir())) == 3
