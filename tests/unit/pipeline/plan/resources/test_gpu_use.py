"""A GPU shortens only the work that runs on it, and a preset that suits a CPU reserves none that would idle."""

from pathlib import Path

import pytest

from everypoint.config.cost import CUDA_CONTEXT_MB, TORCH_MB, Cost, Size
from everypoint.config.presets import load_preset
from everypoint.pipeline.jobs import costs, devices
from everypoint.pipeline.plan.make import make_plan
from everypoint.pipeline.plan.resources.estimate import estimate, jobs_of
from everypoint.pipeline.plan.resources.gpu_use import Timing, gpu_lines, lines_by_method
from everypoint.pipeline.plan.shards import estimate as shard_estimate
from everypoint.pipeline.plan.shards.planner import plan_shards
from everypoint.pipeline.plan.shards.workflow import plan_without_videos
from tests.unit.pipeline.plan import test_models
from tests.unit.pipeline.plan.test_models import needs_of

videos, lengths = test_models.videos, test_models.lengths


def estimator_of(preset, *, here=False, **keys):
    config = plan_without_videos({"methods": [preset], "shards": {"size": 2}} | keys, "c.yaml").config
    return shard_estimate.Estimator(plan_shards(config, "c.yaml"), lambda: here)


@pytest.mark.slow_repeats
@pytest.mark.parametrize("frames", [8, 100, 600, 2000])
@pytest.mark.parametrize("steps", [300, 10**6])
def test_motion_model_reserves_no_gpu_that_it_would_use_for_less_than_a_third(lengths, frames, steps):
    lengths |= {"a": frames, "b": frames}
    overrides, is_long = {"motion-model": {"optimize": {"steps": steps}}}, steps > 300
    jobs = jobs_of(needs_of("motion-model", device="auto", **overrides), "a")
    assert all(job.work.device_seconds >= job.work.gpu_seconds / 3 for job in jobs)
    assert any(job.work.gpu_seconds for job in jobs) == is_long
    assert estimator_of("motion-model", overrides=overrides).demand("motion-model", 0).on_gpu == is_long


def test_a_shard_without_its_gpu_requests_the_time_of_a_cpu(lengths):
    lengths |= {"a": 100, "b": 100}
    auto, cpu, cuda = (estimator_of("cadex-fast", device=of).demand("cadex-fast", 0) for of in ("auto", "cpu", "cuda"))
    assert auto == cpu
    assert cuda.on_gpu
    assert cuda.cost.elapsed(1) < cpu.cost.elapsed(1)


@pytest.mark.slow_repeats
@pytest.mark.parametrize(("preset", "frames"), [("motion-model", 300), ("motion-model", 2000)])
def test_a_gpu_hardly_shortens_the_refinement_of_many_points(lengths, preset, frames):
    lengths["a"] = frames
    Path("videos/a.queries.csv").write_text("t,x,y\n" + 10_000 * "0,1,1\n")
    cpu, cuda = needs_of(preset), needs_of(preset, device="cuda")
    job = cpu.plan.step("a", "tracks")
    assert cpu.minutes(job) / 2 < cuda.minutes(job) < cpu.minutes(job)


def test_the_lines_name_only_idle_time_that_matters():
    hours, _, warning = gpu_lines({"a": Timing(3240, 360), "b": Timing(0, 6840), "c": Timing(360, 0)}, "a note")
    assert hours == "jobs with a GPU work 2 hours on it, and 1 hours on the host"
    assert "idle in a (90% of the time). " in warning


@pytest.mark.parametrize(("preset", "frames", "warns"), [("motion-model", 100, True), ("omnimotion", 34, False)])
def test_a_dry_run_warns_of_an_idle_gpu_with_and_without_shards(lengths, preset, frames, warns):
    """In a longer video, the filter of all pairs would take a notable share of OmniMotion's time too."""
    lengths |= {"a": frames, "b": frames}
    plan = make_plan({"methods": [preset], "device": "cuda"}, "c.yaml")
    for lines in (estimate(plan, cluster=True).lines, estimator_of(preset, device="cuda").lines()):
        assert "hours on the host" in "".join(lines)
        assert lines[next(n for n, line in enumerate(lines) if "GPU memory" in line) + 1].endswith("B")
        assert ("would mostly idle" in "".join(lines)) == warns


@pytest.mark.slow_repeats
@pytest.mark.parametrize(("cores", "threads"), [(2, 1), (8, 2), (64, 4)])
def test_shards_leave_cores_for_the_other_gpus(monkeypatch, cores, threads):
    monkeypatch.setattr(devices, "present", lambda: list("0123"))
    monkeypatch.setattr(devices, "likely", lambda: True)
    monkeypatch.setattr(shard_estimate, "processors", lambda: cores)
    assert estimator_of("omnimotion-raft", here=True).demand("omnimotion-raft", 0).threads == threads


def test_hours_and_memory_are_listed_by_method():
    timings = {"flow raft": Timing(0, 1800), "optimize cadex": Timing(3600, 3600)}
    _, first, second, shared = lines_by_method(timings, {"flow raft": 5000, "optimize cadex": 2000}, per_gpu=3)
    assert first.split() == ["optimize", "cadex", "2", "2", "GB"]
    assert second.split() == ["flow", "raft", "0.5", "5", "GB"]
    assert shared.endswith("optimize cadex then needs up to 6 GB of it")


@pytest.mark.parametrize(("preset", "measured_gib"), [("omnimotion", 15.3), ("cadex", 2.6)])  # see RESULTS.md
def test_the_planned_gpu_memory_covers_the_plain_step_and_the_table(preset, measured_gib):
    size, options = Size(80, 256, 256), load_preset(preset)
    needed = measured_gib * 2**30 + 38 * costs.table_bytes(size, options) / costs.ROW
    assert needed < 1e6 * costs.optimize(size, options).gpu_megabytes < 1.1 * needed


def test_declared_gpu_memory_replaces_the_guess():
    assert Cost(1, TORCH_MB + 900).device_megabytes == CUDA_CONTEXT_MB + 900
    assert Cost(1, TORCH_MB + 900, gpu_megabytes=50).device_megabytes == CUDA_CONTEXT_MB + 50
