"""The warm start: camera motion out of matches with outliers, depth out of motion."""

import numpy as np
import pytest

from everypoint.base.artifacts.matches import Matches
from everypoint.motion.training.camera import camera_affines, distances_from_camera, robust_affine
from everypoint.motion.training.warm_start import depth_from_motion, nearer_by_motion
from tests.unit.motion.training.made import (
    apply,
    camera_matches,
    camera_path,
    square_matches,
    table,
)

KNOWN = np.array([[1.05, -0.08, 4.0], [0.06, 0.97, -2.5], [0, 0, 1]])
CORNERS = np.array([[0, 0], [47, 0], [0, 31], [47, 31]], float)


def known_matches(count: int, share: float, kind: str, seed: int = 0) -> tuple[np.ndarray, np.ndarray]:
    random = np.random.default_rng(seed)
    a = random.uniform([0, 0], [47, 31], (count, 2))
    b = apply(KNOWN, a) + random.normal(0, 0.05, (count, 2))
    if kind == "scattered":
        wrong = random.random(count) < share
        b[wrong] = random.uniform([-10, -10], [60, 40], (int(wrong.sum()), 2))
    else:  # one object, on one side of the picture, that moves by itself
        wrong = a[:, 0] < np.quantile(a[:, 0], share)
        b[wrong] += [9.0, -6.0]
    return a, b


@pytest.mark.slow_repeats
@pytest.mark.parametrize("kind, share", [("scattered", 0.0), ("scattered", 0.4), ("object", 0.4)])
@pytest.mark.parametrize("count", [40, 500, 20000])
def test_robust_affine_recovers_the_map_among_outliers(kind, share, count):
    fit = robust_affine(*known_matches(count, share, kind))
    error = np.linalg.norm(apply(fit, CORNERS) - apply(KNOWN, CORNERS), axis=1)
    assert error.max() < 0.25  # px, at the corners of the picture
    np.testing.assert_array_equal(fit[2], [0, 0, 1])


def test_robust_affine_without_noise_is_exact():
    a = np.random.default_rng(0).uniform([0, 0], [47, 31], (50, 2))
    np.testing.assert_allclose(robust_affine(a, apply(KNOWN, a)), KNOWN, atol=1e-6)  # OpenCV takes float32 points


@pytest.mark.parametrize(
    "a",
    [
        np.column_stack([np.linspace(0, 47, 60), np.full(60, 7.0)]),  # a row of pixels
        np.column_stack([np.linspace(0, 40, 60), np.linspace(0, 30, 60)]),  # a diagonal
        np.full((60, 2), 5.0),  # one pixel
    ],
    ids=["row", "diagonal", "point"],
)
def test_matches_that_fix_no_affine_map_give_their_translation(a):
    np.testing.assert_allclose(
        robust_affine(a, a + np.array([3.0, -1.0])), [[1, 0, 3], [0, 1, -1], [0, 0, 1]], atol=1e-9
    )


def test_nonsense_gives_a_map_that_can_be_inverted():
    for seed in range(20):
        random = np.random.default_rng(seed)
        fit = robust_affine(random.uniform(0, 48, (30, 2)), random.uniform(0, 48, (30, 2)))
        stretch = np.linalg.svd(fit[:2, :2], compute_uv=False)
        assert stretch.min() > 0.4
        assert stretch.max() < 2.1


# ------------------------------------------------------------------------------------------------ chained


def corner_error(affine: np.ndarray, path: np.ndarray) -> float:
    return max(np.abs(apply(a, CORNERS) - apply(b, CORNERS)).max() for a, b in zip(affine, path))


@pytest.mark.slow
def test_camera_path_is_recovered_with_an_object_and_outliers():
    matches = camera_matches(frames=10, square=(2.0, 1.0), outliers=0.1, per_pair=600)
    assert corner_error(camera_affines(matches), camera_path(10)) < 0.5


def without(matches: Matches, dropped: set[tuple[int, int]], keep: int = 0) -> Matches:
    """The table with only ``keep`` rows of the dropped pairs; with 0 the pairs themselves are gone."""
    ends = {}
    for p, (i, j) in enumerate(matches.pairs.tolist()):
        rows = slice(matches.offsets[p], matches.offsets[p + 1])
        a, b = matches.xy_i[rows], matches.xy_j[rows]
        if (i, j) in dropped and not keep:
            continue
        ends[i, j] = (a[:keep], b[:keep]) if (i, j) in dropped else (a, b)
    return table(ends, matches.frames)


@pytest.mark.slow_repeats
@pytest.mark.parametrize("keep", [0, 5])
def test_the_other_direction_serves_where_one_lacks_matches(keep):
    matches = without(camera_matches(frames=6), {(3, 2), (4, 3)}, keep)
    assert corner_error(camera_affines(matches), camera_path(6)) < 0.3


@pytest.mark.slow_repeats
@pytest.mark.parametrize("keep", [0, 5])
def test_a_missing_step_counts_as_a_still_camera_and_the_rest_goes_on(keep):
    matches = without(camera_matches(frames=6), {(3, 2), (2, 3)}, keep)
    affine, path = camera_affines(matches), camera_path(6)
    assert corner_error(affine[:3], path[:3]) < 0.3
    np.testing.assert_allclose(affine[3], affine[2])
    relative = np.linalg.inv(affine[3]) @ affine[5]
    assert corner_error(relative[None], (np.linalg.inv(path[3]) @ path[5])[None]) < 0.3


@pytest.mark.slow
def test_no_adjacent_pairs_at_all():
    matches = camera_matches(frames=6, gaps=(3,), square=(2.0, 0.0))
    depth = depth_from_motion(matches, (4, 6), 0.5)
    np.testing.assert_array_equal(depth, np.zeros((6, 4, 6)))  # no evidence within the largest gap: flat


# ------------------------------------------------------------------------------------------------ residual, depth


@pytest.mark.slow
def test_what_moves_by_itself_starts_in_front():
    matches = square_matches()
    depth = depth_from_motion(matches, (8, 12), 0.5)  # cells of 4 px
    assert depth.shape == (6, 8, 12)
    assert depth.dtype == np.float32
    inside, outside = depth[:, 3:5, 4:6], np.concatenate([depth[:, :, :1], depth[:, :, -2:]], axis=2)
    assert inside.max() < -0.35
    assert outside.min() > -0.05
    assert depth.min() >= -0.5


@pytest.mark.slow
def test_a_still_picture_starts_flat():
    matches = camera_matches(frames=4, per_pair=800)
    depth = depth_from_motion(matches, (8, 12), 0.5)
    assert np.abs(depth).max() < 0.05


@pytest.mark.slow
def test_cells_without_matches_have_a_depth():
    a = np.random.default_rng(0).uniform([0, 0], [10, 10], (100, 2))
    matches = table({(0, 1): (a, a + 1), (1, 0): (a + 1, a)}, 3)
    depth = depth_from_motion(matches, (8, 12), 0.5)
    assert np.isfinite(depth).all()


MOVING = np.s_[:, 1, 2]  # a cell of 8 px that the square covers in all frames
STILL = np.s_[:, :, 5]


@pytest.mark.slow
@pytest.mark.parametrize("prior", [None, np.full((6, 1, 1), 5.0, np.float16)], ids=["none", "constant"])
def test_a_prior_that_knows_nothing_gets_what_moves_in_front(prior):
    depth, mask = nearer_by_motion(prior, None, square_matches(), 0.2)
    unit = 1 if prior is None else 5
    assert depth.shape == (6, 4, 6)
    assert depth.dtype == np.float32
    assert mask is None
    assert depth[MOVING].max() < 0.88 * unit
    assert depth[STILL].min() > 0.95 * unit
    assert 0.8 * unit <= depth.min()
    assert depth.max() <= unit


@pytest.mark.slow
def test_a_prior_that_knows_more_keeps_its_cells_and_its_mask():
    random = np.random.default_rng(0)
    prior, mask = random.uniform(1, 9, (6, 16, 24)).astype(np.float16), random.random((6, 16, 24)) < 0.5
    depth, known = nearer_by_motion(prior, mask, square_matches(), 0.2)
    flat, _ = nearer_by_motion(None, None, square_matches(), 0.2)
    ratio = depth / prior
    np.testing.assert_array_equal(known, mask)
    np.testing.assert_allclose(ratio[:, :, -1], np.repeat(flat[:, :, -1], 4, 1), atol=0.01)  # still: the prior's own
    assert ratio[:, 5:7, 9:11].max() < 0.88
    assert (depth > 0).all()


@pytest.mark.slow
def test_a_coarser_prior_is_cut_into_the_cells_of_the_motion():
    prior = np.stack([[[1.0, 2.0, 4.0]]] * 4)  # [4, 1, 3]
    mask = np.stack([[[True, False, True]]] * 4)
    depth, known = nearer_by_motion(prior, mask, camera_matches(frames=4, per_pair=800), 0.2)
    columns = np.repeat([1.0, 2.0, 4.0], 2)
    np.testing.assert_allclose(depth, np.broadcast_to(columns, (4, 4, 6)), rtol=0.03)  # nothing moves by itself
    np.testing.assert_array_equal(known, np.broadcast_to(np.repeat([True, False, True], 2), (4, 4, 6)))


def test_distances_are_those_from_a_camera_that_pans_with_perspective():
    homography = np.array([[1.02, -0.03, 6.0], [0.02, 1.01, -2.0], [1e-3, -5e-4, 1.0]])
    a = np.random.default_rng(3).uniform([0, 0], [47, 31], (400, 2))
    lifted = a @ homography[:, :2].T + homography[:, 2]
    own = np.where(a[:, :1] < 15, [3.0, 4.0], 0)  # a third moves by itself
    distances = distances_from_camera(a, lifted[:, :2] / lifted[:, 2:] + own)
    np.testing.assert_allclose(distances, np.linalg.norm(own, axis=1), atol=1e-3)  # OpenCV fits in single precision


@pytest.mark.parametrize("count", [0, 3, 60])
def test_matches_that_fix_no_homography_have_finite_distances(count):
    a = np.full((count, 2), 5.0)
    np.testing.assert_array_equal(distances_from_camera(a, a + 1), np.zeros(count))
