"""Into how many jobs the work on a video is split, and what they request."""

from __future__ import annotations

from types import SimpleNamespace

import cv2
import numpy as np
import pytest

from everypoint.base.artifacts import atomic
from everypoint.config.cost import Size
from everypoint.pipeline.jobs import costs
from everypoint.pipeline.plan.make import make_plan
from everypoint.pipeline.plan.resources.needs import Needs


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
    return make_plan({"methods": ["omnimotion"], **keys}, "c.yaml")


def of(plan, video, stage="", **others):
    key = next(iter(plan.methods[stage])) if stage in plan.methods else ""
    return SimpleNamespace(video=video, preset="omnimotion", key=key, **others)


@pytest.mark.slow
def test_sizes_are_those_of_the_used_frames(videos):
    plan = plan_of(frames={"max_frames": 100, "stride": 2, "max_side": 32}).videos
    assert plan.size("long") == Size(100, 24, 32)
    assert plan.size("short") == Size(2, 24, 32)
    assert plan.source_size("long") == Size(600, 480, 640)
    assert plan.size("broken").frames == 50  # a guess for a video that nobody can read


def test_a_shot_has_its_own_size(videos):
    plan = plan_of(frames={"on_cut": "split"}).videos
    assert plan.size("long-shot02") == Size(600, 480, 640)  # before the shots are known
    atomic.write_json(videos.parent / "results" / "long" / "shots" / "shots.json", {"shots": [[0, 500], [500, 600]]})
    assert plan.size("long-shot02") == Size(100, 480, 640)


def test_a_long_video_is_split_into_jobs_and_a_short_one_is_not(videos):
    plan = plan_of(jobs={"minutes": 0.02})
    (features,), (matches,) = plan.methods["features"], plan.jobs["matches"]
    assert len(plan.inputs_of("matches", SimpleNamespace(video="long", key=matches))["flow"]) > 5
    assert len(plan.inputs_of("matches", SimpleNamespace(video="short", key=matches))["flow"]) == 1
    parts = plan.inputs_of("features", of(plan, "long", "features"))["parts"]
    assert len(parts) > 1
    assert parts[0] == f"results/long/features/{features}/1of{len(parts)}/features.npy"
    assert "parts" not in plan.inputs_of("features", of(plan, "short", "features"))
    gpus = Needs(plan_of(jobs={"minutes": 0.02}, device="cuda")).of("features")["gpu"]
    assert gpus(of(plan, "long", "features")) == 0  # joining them needs none
    assert gpus(of(plan, "long", "features", shard="1of2")) == gpus(of(plan, "short", "features")) == 1


@pytest.mark.slow
@pytest.mark.parametrize("keys", [{"device": "cpu"}, {"device": "cuda"}, {"jobs": {"speed": 3.0, "memory": 2.0}}])
def test_the_machine_does_not_change_the_number_of_jobs(videos, keys):
    one, other = plan_of(jobs={"minutes": 0.5}), plan_of(**{**keys, "jobs": {"minutes": 0.5, **keys.get("jobs", {})}})
    assert one.inputs_of("tracks", of(one, "long")) == other.inputs_of("tracks", of(other, "long"))


@pytest.mark.slow
def test_every_try_requests_more_and_a_gpu_less_time_than_cores(videos):
    gpu, cpu = Needs(plan_of()), Needs(plan_of(device="cpu"))
    for stage in ("frames", "shots", "flow", "features", "optimize", "tracks", "overlay"):
        wildcards = of(gpu.plan, "long", stage, **({"shard": "1of1"} if stage == "flow" else {}))
        minutes = [gpu.of(stage)["runtime"](wildcards, attempt) for attempt in (1, 2)]
        memory = [gpu.of(stage)["mem_mb"](wildcards, attempt) for attempt in (1, 2)]
        assert costs.LEAST_MINUTES <= minutes[0] < minutes[1], stage
        assert costs.LEAST_MB <= memory[0] < memory[1], stage
        assert cpu.of(stage)["runtime"](wildcards) >= gpu.of(stage)["runtime"](wildcards)
        assert cpu.of(stage)["mem_mb"](wildcards) <= gpu.of(stage)["mem_mb"](wildcards)


@pytest.mark.slow
def test_only_methods_with_a_network_request_a_gpu(videos):
    overrides = {"cadex": {"flow": {"kind": "dis"}}}
    plan = plan_of(methods=["quick", "cadex", "omnimotion"], device="cuda", overrides=overrides)
    needs = Needs(plan)
    assert [needs.of("tracks")["gpu"](SimpleNamespace(video="short", preset=name)) for name in plan.presets] == [
        0,
        1,
        1,
    ]
    keys = {method.kind: key for key, method in plan.methods["flow"].items()}
    assert [needs.of("flow")["gpu"](SimpleNamespace(video="short", key=keys[kind])) for kind in ("dis", "raft")] == [
        0,
        1,
    ]


@pytest.mark.slow
def test_a_shard_requests_its_part(videos):
    needs = Needs(plan_of(device="cpu"))
    whole, part = (needs.cost("flow", of(needs.plan, "long", "flow", shard=shard)) for shard in ("1of1", "2of4"))
    assert part.seconds == pytest.approx(whole.seconds / 4)
    assert part.megabytes == whole.megabytes


def test_threads_speed_and_memory_are_factors(videos):
    needs, fast = Needs(plan_of(device="cpu")), Needs(plan_of(device="cpu", jobs={"speed": 2.0, "memory": 3.0}))
    wildcards = of(needs.plan, "long", "flow", shard="1of1")
    assert needs.of("flow")["runtime"](wildcards) > needs.of("flow")["runtime"](wildcards, threads=4)
    assert needs.of("flow")["runtime"](wildcards) == pytest.approx(2 * fast.of("flow")["runtime"](wildcards), abs=1)
    assert 3 * needs.of("flow")["mem_mb"](wildcards) == pytest.approx(fast.of("flow")["mem_mb"](wildcards), abs=3)
