"""Into how many jobs the work on a video is split, and what they request."""

from dataclasses import replace

import cv2
import numpy as np
import pytest

from everypoint.base.artifacts import atomic
from everypoint.config.cost import Size
from everypoint.pipeline.jobs import costs
from everypoint.pipeline.plan.make import make_plan
from everypoint.pipeline.plan.resources.needs import Needs
from tests.unit.pipeline.plan.made import written


@pytest.fixture
def videos(tmp_path, monkeypatch):
    """Two sequences of 3 and 600 pictures, of which only the first is one, and a file that is no video."""
    folder = tmp_path / "videos"
    for name, count in (("short", 3), ("long", 600)):
        (folder / name).mkdir(parents=True)
        cv2.imwrite(str(folder / name / "0000.png"), np.zeros((480, 640, 3), np.uint8))
        for number in range(1, count):
            (folder / name / f"{number:04d}.png").touch()
    (folder / "broken.mp4").write_bytes(b"broken")
    monkeypatch.chdir(tmp_path)
    return folder


def plan_of(**keys):
    return make_plan(
        {"methods": ["omnimotion"], "overrides": {"omnimotion": {"windows": {"above": 1000}}}, **keys}, "c.yaml"
    )


def job_of(needs, video, stage):
    return needs.plan.step(video, stage).jobs()[0]


@pytest.mark.slow
def test_sizes_are_those_of_the_used_frames(videos):
    plan = plan_of(frames={"max_frames": 100, "stride": 2, "max_side": 32}).videos
    assert plan.size("long") == Size(100, 24, 32)
    assert plan.size("short") == Size(2, 24, 32)
    assert plan.source_size("long") == Size(600, 480, 640)
    assert plan.size("broken").frames == 50  # a guess for a video that nobody can read


def test_a_shot_has_its_own_size(videos):
    plan = (whole := plan_of(frames={"on_cut": "split"})).videos
    assert plan.size("long-shot02") == Size(600, 480, 640)  # before the shots are known
    atomic.write_json(written(whole, "long", "shots", "shots.json"), {"shots": [[0, 500], [500, 600]]})
    assert plan.size("long-shot02") == Size(100, 480, 640)


def test_a_long_video_is_split_into_jobs_and_a_short_one_is_not(videos):
    plan = plan_of(jobs={"minutes": 0.02})
    assert len(plan.step("long", "flow").parts) > 5
    assert len(plan.step("short", "flow").parts) == 1
    long, short = plan.step("long", "features"), plan.step("short", "features")
    assert len(Needs(plan).inputs(long)["parts"]) == len(long.parts) > 1
    assert "parts" not in Needs(plan).inputs(short)
    gpus = Needs(plan_of(jobs={"minutes": 0.02}, device="cuda")).resources()["gpu"]
    assert gpus(long) == 0  # joining them needs none
    assert gpus(long.jobs()[0]) == gpus(short) == 1


@pytest.mark.slow
@pytest.mark.parametrize("keys", [{"device": "cpu"}, {"device": "cuda"}, {"jobs": {"speed": 3.0, "memory": 2.0}}])
def test_the_machine_does_not_change_the_number_of_jobs(videos, keys):
    one, other = plan_of(jobs={"minutes": 0.5}), plan_of(**{**keys, "jobs": {"minutes": 0.5, **keys.get("jobs", {})}})
    assert one.step("long", "flow").parts == other.step("long", "flow").parts


@pytest.mark.slow
def test_every_try_requests_more_and_a_gpu_less_time_than_cores(videos):
    gpu, cpu = Needs(plan_of()), Needs(plan_of(device="cpu"))
    for stage in ("frames", "flow", "features", "optimize", "tracks", "overlay"):
        step = job_of(gpu, "long", stage)
        minutes = [gpu.resources()["runtime"](step, attempt) for attempt in (1, 2)]
        memory = [gpu.resources()["mem_mb"](step, attempt) for attempt in (1, 2)]
        assert costs.LEAST_MINUTES <= minutes[0] < minutes[1], stage
        assert costs.LEAST_MB <= memory[0] < memory[1], stage
        assert cpu.resources()["runtime"](step) >= gpu.resources()["runtime"](step)
        assert cpu.resources()["mem_mb"](step) <= gpu.resources()["mem_mb"](step)


@pytest.mark.slow
def test_only_methods_with_a_network_request_a_gpu(videos):
    overrides = {"cadex": {"flow": {"kind": "dis"}}}
    plan = plan_of(methods=["quick", "cadex", "omnimotion"], device="cuda", overrides=overrides)
    needs = Needs(plan)
    assert [needs.on_gpu(plan.step("short", "tracks", name)) for name in plan.presets] == [False, True, True]
    flows = [step for step in plan.video("short").steps.values() if step.stage.name == "flow"]
    assert {step.options.kind: needs.on_gpu(step) for step in flows} == {"dis": False, "raft": True}


@pytest.mark.slow
def test_a_part_requests_its_share(videos):
    needs = Needs(plan_of(device="cpu"))
    whole, part = (needs.cost(replace(job_of(needs, "long", "flow"), part=part)) for part in ("1of1", "2of4"))
    assert part.seconds == pytest.approx(whole.seconds / 4)
    assert part.megabytes == whole.megabytes


def test_threads_speed_and_memory_are_factors(videos):
    needs, fast = Needs(plan_of(device="cpu")), Needs(plan_of(device="cpu", jobs={"speed": 2.0, "memory": 3.0}))
    step = job_of(needs, "long", "flow")
    assert needs.resources()["runtime"](step) > needs.resources()["runtime"](step, threads=4)
    assert needs.resources()["runtime"](step) == pytest.approx(2 * fast.resources()["runtime"](step), abs=1)
    assert 3 * needs.resources()["mem_mb"](step) == pytest.approx(fast.resources()["mem_mb"](step), abs=3)
