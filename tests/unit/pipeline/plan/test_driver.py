"""Before the plan: which configuration is read, how its failures end, and that a run is alone in its folder."""

import os
import subprocess
import sys
from pathlib import Path
from types import SimpleNamespace

import cv2
import numpy as np
import pytest
from snakemake.cli import get_argument_parser
from snakemake.resources import Resources
from snakemake.scheduling import job_scheduler
from snakemake.settings.types import MaxJobsPerTimespan

from everypoint.pipeline.plan import driver, results
from everypoint.pipeline.plan.driver import check_yaml, checked_plan, default_config
from everypoint.pipeline.plan.results import hold_lock, open_results


def test_failures_end_the_process_with_one_sentence(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    with pytest.raises(SystemExit) as end:
        checked_plan({"metods": []}, "c.yaml")
    assert end.value.code == "everypoint: c.yaml: unknown key 'metods', did you mean 'methods'."
    (tmp_path / "workflow_config.yaml").write_text("a: [")
    assert str(default_config("/checkout")) == "workflow_config.yaml"
    with pytest.raises(SystemExit, match=r"everypoint: workflow_config\.yaml line"):
        check_yaml([default_config("/checkout")])
    (tmp_path / "workflow_config.yaml").unlink()
    assert str(default_config("/checkout")) == "/checkout/workflow_config.yaml"


@pytest.mark.parametrize("encoding", ["windows-1252", "utf-16"])
def test_an_encoding_that_snakemake_cannot_read_is_named(tmp_path, encoding):
    file, text = tmp_path / "c.yaml", "methods: [draft]  # one pixel is 0.4 µm\n"
    file.write_text(text, encoding)
    with pytest.raises(SystemExit, match=f"it is saved as {encoding}.*save it as UTF-8"):
        check_yaml([file])
    file.write_text(text, "utf-8-sig")
    assert check_yaml([file]) == [str(file)]


def test_numbers_that_snakemake_reads_otherwise_are_refused(tmp_path):
    """It hands us its own reading of a --configfile, in which 0010 is 8."""
    file = tmp_path / "c.yaml"
    file.write_text("frames: {start: 0010}\n")
    with pytest.raises(
        SystemExit, match="Snakemake reads numbers such as 0010.* in another way; put them in quotation"
    ):
        check_yaml([file])
    file.write_text("frames: {start: '0010', stride: 2}\nper_video: {'12': {}}\n")
    assert check_yaml([file]) == [str(file)]


@pytest.fixture
def videos(tmp_path, monkeypatch):
    """A working directory with a video in it, and a file where folders might be wanted."""
    monkeypatch.chdir(tmp_path)
    (tmp_path / "videos" / "clip").mkdir(parents=True)
    cv2.imwrite("videos/clip/0.png", np.zeros((32, 32, 3), np.uint8))
    (tmp_path / "file").touch()
    (tmp_path / "dangling").symlink_to("nowhere")


BRACES = "{ } < > have another meaning in Snakemake's paths; choose another name"


@pytest.mark.slow_repeats
@pytest.mark.parametrize(
    ("keys", "why"),
    [
        ({"results": "a{b}"}, f"results 'a{{b}}' cannot be used: {BRACES}"),
        ({"results": "a<b"}, f"results 'a<b' cannot be used: {BRACES}"),
        ({"results": "file"}, "results 'file' cannot be used: file is not a folder; name another one"),
        ({"results": "file/deep/er"}, "results 'file/deep/er' cannot be used: file is not a folder"),
        ({"results": "dangling"}, "results 'dangling' cannot be used: dangling is not a folder"),
    ],
)
def test_folders_that_cannot_take_outputs(videos, keys, why):
    with pytest.raises(SystemExit) as end:
        checked_plan(keys, "c.yaml")
    assert end.value.code.startswith(f"everypoint: c.yaml: {why}")


def test_folders_that_can(videos, monkeypatch):
    for keys in ({}, {"results": "deep/new"}, {"results": "videos"}):
        plan = checked_plan(keys, "c.yaml")
        open_results(plan)
        assert Path(plan.results).is_dir()


def test_results_that_cannot_be_made_or_written(videos, monkeypatch):
    plan = checked_plan({"results": "/proc/nowhere/results"}, "c.yaml")  # even root cannot
    with pytest.raises(
        SystemExit, match=r"^everypoint: cannot write to /proc/nowhere/results: .*; check its permissions"
    ):
        open_results(plan)
    monkeypatch.setattr(os, "access", lambda *_: False)
    with pytest.raises(SystemExit, match=r"^everypoint: cannot write to results: results is not writable; "):
        open_results(checked_plan({}, "c.yaml"))


@pytest.mark.slow
def test_a_second_run_is_refused_and_a_dead_one_is_forgotten(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    lock = tmp_path / "deep" / "run.lock"
    hold = f"from everypoint.pipeline.plan.results import hold_lock; hold_lock({str(lock)!r})"
    code = f"import os; {hold}; os.kill(os.getpid(), 9)"
    root = str(Path(driver.__file__).parents[3])
    environment = {**os.environ, "PYTHONPATH": root}
    assert subprocess.run([sys.executable, "-c", code], env=environment, check=False).returncode == -9
    hold_lock(lock)  # kill -9 left the file, not the lock
    with pytest.raises(SystemExit, match="another run is using"):
        hold_lock(lock)
    results.held_locks.close()
    hold_lock(lock)


@pytest.mark.parametrize(
    ("given", "expected"),
    [
        ({}, {"OMP_WAIT_POLICY": "PASSIVE", "GOMP_SPINCOUNT": "0"}),
        ({"OMP_WAIT_POLICY": "ACTIVE"}, {"OMP_WAIT_POLICY": "ACTIVE"}),
        ({"GOMP_SPINCOUNT": "100", "MALLOC_ARENA_MAX": "8"}, {"GOMP_SPINCOUNT": "100", "MALLOC_ARENA_MAX": "8"}),
    ],
)
def test_threads_sleep_unless_the_user_decides(monkeypatch, given, expected):
    monkeypatch.setattr(os, "environ", dict(given))
    driver.set_up_threads()
    assert os.environ.pop("MALLOC_MMAP_THRESHOLD_") == "4194304"
    assert os.environ.pop("MALLOC_TRIM_THRESHOLD_") == "268435456"
    assert os.environ.pop("GLIBC_TUNABLES") == "glibc.malloc.hugetlb=1"
    assert os.environ == {"MALLOC_ARENA_MAX": "1", **expected}


def limited(jobs, seconds):
    """A scheduler with Snakemake's own rate limit."""
    limit = MaxJobsPerTimespan.parse_choice(f"{jobs}/{seconds}s")
    return SimpleNamespace(job_rate_limiter=job_scheduler.JobRateLimiter(limit))


def test_only_the_default_rate_limit_is_dropped():
    default, chosen = limited(*driver.DEFAULT_LIMIT), limited(5, 60)
    driver.drop_rate_limit(default)
    driver.drop_rate_limit(chosen)
    assert default.job_rate_limiter is None
    assert chosen.job_rate_limiter.max_jobs == 5


def test_snakemake_still_has_the_rate_limit_that_we_drop():
    """After an update that renames it, or changes its default, the driver would burn CPU time again."""
    assert "job_rate_limiter" in job_scheduler.JobScheduler.__init__.__code__.co_names
    default = MaxJobsPerTimespan.parse_choice(get_argument_parser().get_default("max_jobs_per_timespan"))
    assert (default.max_jobs, default.timespan) == driver.DEFAULT_LIMIT


@pytest.mark.parametrize(
    ("given", "jobs", "expected"),
    [({}, None, 16000), ({"mem_mb": 99}, None, 99), ({"mem": "1 GB"}, None, 1000), ({}, 5, None)],
)
def test_jobs_on_one_machine_share_its_memory(monkeypatch, given, jobs, expected):
    """Unless the user set a limit, or each job has a machine of its own."""
    monkeypatch.setattr(driver.memory, "megabytes_here", lambda: 16000)
    limits = Resources.from_mapping({**given, "_nodes": jobs})
    workflow = SimpleNamespace(global_resources=limits, register_resource=limits.__setitem__)
    driver.share_memory(workflow)
    assert (limits["mem_mb"].value if "mem_mb" in limits else None) == expected
