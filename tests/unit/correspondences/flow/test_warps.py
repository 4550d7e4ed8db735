"""The compiled joint bilateral filter against its formula."""

import numpy as np

from everypoint.correspondences.flow.warps import COLOUR, RADIUS, SPACING, along_edges, resized


def test_values_are_averaged_by_the_similarity_of_their_colours():
    random = np.random.default_rng(0)
    values, image = random.random((13, 17, 2), np.float32), random.integers(100, 140, (13, 17, 3), np.uint8)
    padded = np.pad(np.dstack([image, values]), [(RADIUS, RADIUS)] * 2 + [(0, 0)], "edge")
    around = np.lib.stride_tricks.sliding_window_view(padded, (2 * RADIUS + 1,) * 2, (0, 1))[..., ::SPACING, ::SPACING]
    weights = np.exp(-np.square(around[:, :, :3] - image[..., None, None]).sum(2, keepdims=True) / (2 * COLOUR**2))
    true = (weights * around[:, :, 3:]).sum((3, 4)) / weights.sum((3, 4))
    np.testing.assert_allclose(along_edges(values, image), true, atol=1e-5)


def test_every_column_counts_when_only_the_width_shrinks_much():
    image = np.random.default_rng(0).random((1, 40), np.float32).repeat(12, 0)
    for height in (10, 20):
        np.testing.assert_allclose(resized(image, (height, 8))[3], image[0].reshape(8, 5).mean(1), atol=1e-6)
