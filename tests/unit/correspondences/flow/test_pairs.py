"""Pair plans by enumeration, parts by their properties."""

import pytest

from everypoint.config.flow import count_pairs
from everypoint.correspondences.flow.pairs import part_sources, plan_pairs


def pairs_of(plan: dict[int, list[int]]) -> set[tuple[int, int]]:
    return {(i, j) for i, targets in plan.items() for j in targets}


def brute(frames: int, wanted) -> set[tuple[int, int]]:
    return {(i, j) for i in range(frames) for j in range(frames) if i != j and wanted(i, j)}


PLANS = [
    ("all", lambda i, j: True),
    (3, lambda i, j: abs(i - j) <= 3),
    (50, lambda i, j: True),
    ((1, 2, 4), lambda i, j: abs(i - j) in (1, 2, 4)),
    ((3,), lambda i, j: abs(i - j) == 3),
    ((1, 99), lambda i, j: abs(i - j) == 1),
]


@pytest.mark.slow_repeats
@pytest.mark.parametrize("frames", [0, 1, 2, 5, 9])
@pytest.mark.parametrize(("gaps", "wanted"), PLANS)
def test_plans_by_enumeration(frames, gaps, wanted):
    plan = plan_pairs(frames, gaps)
    assert pairs_of(plan) == brute(frames, wanted)
    assert all(targets == sorted(set(targets)) and targets for targets in plan.values())
    assert list(plan) == sorted(plan)
    assert count_pairs(frames, gaps) == sum(map(len, plan.values())) <= count_pairs(frames)


def test_the_default_plan_in_numbers():
    plan = plan_pairs(32, (1, 2, 4, 8, 16))
    assert sum(map(len, plan.values())) == 258  # 2 (31 + 30 + 28 + 24 + 16)
    assert plan[0] == [1, 2, 4, 8, 16]
    assert plan[16] == [0, 8, 12, 14, 15, 17, 18, 20, 24]


def test_cost_is_linear_in_frames_at_a_fixed_window():
    assert [count_pairs(n, 4) for n in (100, 200)] == [2 * (4 * n - 10) for n in (100, 200)]


@pytest.mark.slow_repeats
@pytest.mark.parametrize("count", [1, 2, 3, 7, 40])
@pytest.mark.parametrize("gaps", [gaps for gaps, _ in PLANS])
def test_parts_are_contiguous_balanced_and_a_partition(gaps, count):
    plan = plan_pairs(20, gaps)
    parts = [part_sources(plan, (k, count)) for k in range(count)]
    assert [source for part in parts for source in part] == sorted(plan)
    total, largest = sum(map(len, plan.values())), max(map(len, plan.values()))
    for part in parts:
        assert sum(len(plan[source]) for source in part) <= total / count + largest


def test_empty_plan_has_empty_parts():
    assert part_sources({}, (0, 2)) == []
