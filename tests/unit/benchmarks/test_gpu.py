"""benchmarks/speed/gpu.py: a measurement that fails is reported, and the next one runs."""

import importlib
import sys
from types import ModuleType

import pytest

from benchmarks.common.runs import first_table
from tests.unit.motion.training.test_no_sync import trainer_of


@pytest.fixture
def gpu(monkeypatch, tmp_path) -> ModuleType:
    module = importlib.import_module("benchmarks.speed.gpu")
    monkeypatch.setattr(module, "OUT", tmp_path)
    return module


def part(code: str) -> list[str]:
    return [sys.executable, "-u", "-c", code]


def test_the_rest_is_measured_after_a_failure(gpu, tmp_path):
    reports = """print('row: ["a1", "2 ms"]'); exit('no memory')"""
    count = f"""open({str(tmp_path / "table.md")!r}).read().count("a1")"""
    reads = f"""print('row: ["b", "%d"]' % {count})"""
    assert first_table(gpu.measure({"a": part(reports), "b": part(reads)}, 600)) == [
        {"measurement": "a1", "result": "2 ms"},
        {"measurement": "a", "result": "failed: no memory"},
        {"measurement": "b", "result": "1"},  # results are on disk before the next part begins
    ]
    assert "no memory" in (tmp_path / "a.log").read_text()


def test_the_limit_ends_a_part_that_hangs_and_names_those_after_it(gpu):
    page = gpu.measure({"a": part("import threading; threading.Event().wait()"), "b": part("")}, 0.05)
    assert [(row["measurement"], "no time was left" in row["result"]) for row in first_table(page)] == [
        ("a", True),
        ("b", True),
    ]


@pytest.mark.slow
def test_every_part_exists(gpu):
    parts = importlib.import_module("benchmarks.speed.gpu_parts")
    assert all(callable(getattr(parts, name.replace("-", "_"))) for name in gpu.PARTS + gpu.BY_NAME)


@pytest.mark.slow
def test_each_phase_of_a_schedule_is_timed():
    step = importlib.import_module("benchmarks.speed.step")
    assert step.phases(trainer_of("omnimotion", steps=100)) == [range(1, 41), range(41, 100)]  # distortion sets in
