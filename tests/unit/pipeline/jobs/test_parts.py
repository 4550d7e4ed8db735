"""Shards: names, and parts that add up to the whole."""

import pytest

from everypoint.pipeline.jobs.parts import part_of, part_range


@pytest.mark.parametrize(("frames", "count"), [(1, 1), (7, 3), (8, 8), (100, 7)])
def test_parts_partition_the_frames(frames, count):
    parts = [list(part_range(frames, k, count)) for k in range(count)]
    assert [frame for part in parts for frame in part] == list(range(frames))
    assert {len(part) for part in parts} <= {frames // count, -(-frames // count)}


def test_clips_of_four_jobs():
    assert [list(part_range(14, n, 4)) for n in range(4)] == [[0, 1, 2], [3, 4, 5, 6], [7, 8, 9], [10, 11, 12, 13]]


def test_names_count_from_one():
    assert [part_of(name) for name in ("1of1", "2of4", "10of12")] == [(0, 1), (1, 4), (9, 12)]
