"""Our DIS against exact motions, against OpenCV's, and its vector loops against numpy and scipy."""

import cv2
import numpy as np
import pytest
from scipy import sparse
from scipy.ndimage import map_coordinates

from everypoint.correspondences.flow import variational
from everypoint.correspondences.flow.compiled_dis import CompiledDis
from everypoint.correspondences.flow.inverse_search import BORDER, densify


def pair(height, width, degrees=4):
    noise = np.random.default_rng(0).normal(size=(height, width))
    second = np.uint8(np.clip(128 + sum(80 * s * cv2.GaussianBlur(noise, (0, 0), s) for s in (1, 4)), 0, 255))
    xy = np.float32(np.indices(second.shape)[::-1].transpose(1, 2, 0))
    there = cv2.transform(xy, cv2.getRotationMatrix2D((10, 10), degrees, 1))
    return cv2.remap(second, there, None, cv2.INTER_CUBIC, borderMode=cv2.BORDER_REFLECT), second, there - xy


def extended(image):
    return np.pad(np.float32(image), BORDER, "edge")


@pytest.mark.parametrize("size", [(96, 128), (67, 93), (33, 41)])
def test_a_rotation_is_found_as_exactly_as_by_opencv(size):
    *images, true = pair(*size)
    searches = CompiledDis(4, 2, 20.0), cv2.DISOpticalFlow_create(cv2.DISOPTICAL_FLOW_PRESET_MEDIUM)
    ours, theirs = (np.median(np.linalg.norm(of.calc(*images, None) - true, axis=-1)) for of in searches)
    assert ours < min(0.15, 1.2 * theirs)


@pytest.mark.parametrize("wild", [-1e4, 1e4])
def test_a_wild_start_leaves_nothing_behind_in_the_workspace(wild):
    (*images, true), search = pair(35, 43), CompiledDis(4, 2, 20.0)
    first = search.calc(*images, None)
    assert np.isfinite(search.calc(*images, np.full_like(true, wild))).all()
    assert np.array_equal(search.calc(*images, None), first)


def test_patches_are_averaged_by_how_they_match_each_pixel():
    first, second, _ = pair(12, 19)
    xs, ys, motion = (
        np.array([0, 5, 11]),
        np.array([0, 4]),
        np.float32(np.random.default_rng(0).normal(0, 3, (2, 3, 2))),
    )
    found, true = np.zeros((2, 3, 12, 19), np.float32)
    densify(extended(first), extended(second), xs, ys, motion, found)
    for i, j in np.ndindex(2, 3):
        (y, x), (u, v) = np.mgrid[ys[i] : ys[i] + 8, xs[j] : xs[j] + 8], motion[i, j]
        residual = map_coordinates(second, [y + v, x + u], float, order=1, mode="nearest") - first[y, x]
        true[:, y, x] += np.multiply.outer([u, v, 1], 1 / np.maximum(abs(residual), 1))
    np.testing.assert_allclose(found, true, atol=1e-3)


@pytest.mark.parametrize("width", [20, 21])
def test_without_texture_a_round_is_the_red_black_relaxation_of_total_variation(width):
    start = np.float32(np.random.default_rng(0).normal(size=(2, 9, width)))
    plain, sums = extended(np.zeros((9, width))), np.concatenate([2 * start, np.full_like(start[:1], 2)])
    found = variational.refine(plain, plain, sums, variational.workspace(9, width), 3.0, 1)
    along = [sparse.diags([[-1.0] * (n - 1) + [0], [1.0] * (n - 1)], [0, 1]) for n in (9, width)]
    differences = sparse.kron(along[0], sparse.eye(width)), sparse.kron(sparse.eye(9), along[1])
    first = start.reshape(2, -1).T
    weights = sparse.diags(3 / np.sqrt(sum(((of @ first) ** 2).sum(1) for of in differences) + variational.EPSILON))
    matrix, flow = (
        sum(of.T @ weights @ of for of in differences) + variational.FLAT * sparse.eye(len(first)),
        first.copy(),
    )
    for colour in [0, 1] * variational.SWEEPS:
        own = np.indices((9, width)).sum(0).ravel() % 2 == colour
        flow[own] += (
            variational.RELAXATION * ((variational.FLAT * first - matrix @ flow) / matrix.diagonal()[:, None])[own]
        )
    np.testing.assert_allclose(found.reshape(-1, 2), flow, atol=1e-4)
