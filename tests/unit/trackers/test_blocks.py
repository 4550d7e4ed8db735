"""Many points in blocks: the same tracks as at once, also after a stop."""

import numpy as np
import pytest

from everypoint.base.track_arrays import TracksWithError, empty_tracks
from everypoint.trackers.blocks import in_blocks, in_saved_blocks
from tests.unit.motion.test_across_windows import some_queries, truth

QUERIES = some_queries(np.arange(8))


def test_blocks_of_points_change_nothing():
    sizes = []
    found = in_blocks(lambda some: sizes.append(len(some)) or truth(some), 3)(QUERIES)
    np.testing.assert_equal(found, TracksWithError.of(truth(QUERIES)))
    assert sizes == [3, 3, 2]
    assert in_blocks(lambda some: empty_tracks(5, some))(QUERIES[:0]).visible.shape == (5, 0)


def test_a_stopped_job_continues_after_its_last_block(tmp_path):
    sizes, expected = [], TracksWithError.of(truth(QUERIES))

    def follow(some):
        sizes.append(len(some))
        if len(sizes) == 3:
            raise KeyboardInterrupt
        return truth(some)

    with pytest.raises(KeyboardInterrupt):
        in_saved_blocks(follow, QUERIES, 3, tmp_path)
    np.testing.assert_equal(in_saved_blocks(follow, QUERIES, 3, tmp_path), expected)
    assert sizes == [3, 3, 2, 2]
    for path in tmp_path.iterdir():
        path.write_bytes(b"damaged")
    np.testing.assert_equal(in_saved_blocks(truth, QUERIES, 3, tmp_path), expected)
