"""Which failures of a job are tried again, and what is left of each try."""

import subprocess
from pathlib import Path
from types import SimpleNamespace
from unittest.mock import Mock

import pytest

from everypoint.base.artifacts import atomic
from everypoint.base.artifacts.runs import notes
from everypoint.base.artifacts.runs.result import record_path
from everypoint.errors import InputError, ResourceError, TrainingError
from everypoint.pipeline.jobs.device import UNUSABLE
from everypoint.pipeline.plan.cluster.retries import RetryPolicy
from everypoint.pipeline.plan.rule_names import register_rules
from tests.unit.pipeline.jobs import test_job

fields = test_job.fields
KILLED_CHILD = TrainingError("the training failed")
KILLED_CHILD.__cause__ = subprocess.CalledProcessError(-9, "torchrun")


def fail(fields, error: Exception) -> None:
    with pytest.raises(SystemExit):
        test_job.run(fields, Mock(side_effect=error))


def is_retried(fields, attempt: int = 1, message: str = "", session=None, overrides=None, **details) -> bool:
    """Hand the failed job to a scheduler that allows two retries."""
    register_rules(["frames"], lambda name: name)
    failed = Mock(log=[fields.log], attempt=attempt, restart_times=2, is_group=lambda: False)
    failed.rule.name = "frames"
    failed.resources = {"mem_mb": 3000, "runtime": 60}
    settings = SimpleNamespace(resources={}, overwrite_resources={"frames": overrides or {}})
    RetryPolicy(scheduler := Mock(_executor=Mock(session=session), workflow=Mock(resource_settings=settings)))
    scheduler._executor.report_job_error(SimpleNamespace(job=failed), msg=message, **details)
    scheduler._handle_error(failed)
    return failed.restart_times > failed.attempt - 1  # Snakemake's own condition


@pytest.mark.slow_repeats
@pytest.mark.parametrize(
    ("error", "retried"),
    [
        (InputError("clip.mp4 is damaged"), False),
        (ResourceError("torch cannot use the GPU of this job", "it has too little memory"), False),
        (RuntimeError("CUDA out of memory"), False),  # a retry gets more main memory only
        (MemoryError(), True),
        (ResourceError("a could not be finished", "its process was killed, most often for lack of memory"), True),
        (KILLED_CHILD, True),
        (OSError("stale file handle"), True),
    ],
)
def test_a_job_is_retried_if_that_may_help(fields, error, retried):
    fail(fields, error)
    assert is_retried(fields) == retried


def test_a_final_failure_does_not_outlive_its_run(fields):
    fail(fields, InputError("clip.mp4 is damaged"))
    assert not is_retried(fields)
    assert is_retried(fields, message="SLURM sbatch failed.")


def test_every_try_keeps_its_log(fields):
    folder = Path(fields.log).parent
    for attempt, text in [(1, "old"), (2, "old"), (1, "first")]:
        fail(fields, OSError(text))
        is_retried(fields, attempt)
    assert [path.name for path in folder.glob("*.try*")] == ["frames.try1.log"]
    assert "first" in (folder / "frames.try1.log").read_text()


@pytest.mark.parametrize(
    ("message", "cause"),
    [
        ("SLURM-job '7' failed, SLURM status is: 'TIMEOUT'. Detailed", "job 7 at its time limit"),
        ("SLURM-job '7' failed, SLURM status is: 'OUT_OF_MEMORY'. ", "job 7 because it exceeded its memory"),
        ("SLURM-job '7' failed, SLURM status is: 'FAILED'. ", "its own cause"),
    ],
)
def test_after_the_last_try_the_record_has_the_best_known_cause(fields, message, cause):
    fail(fields, OSError("its own cause"))
    assert not is_retried(fields, 3, message)
    assert cause in atomic.read_json(record_path(fields.log))["sentence"]


@pytest.mark.parametrize(
    ("output", "cause"),
    [
        (
            "Building DAG\nsrun: fatal: no configuration source\nExiting",
            "FAILED: srun: fatal: no configuration source;",
        ),
        ("slurm_script: 4: python: not found", "python: not found"),
        ("Fatal Python error: init_fs_encoding\nModuleNotFoundError: No module named 'encodings'", "unset PYTHONHOME"),
        ("OSError: [Errno 30] Read-only file system: '/u/me/.cache'", "set XDG_CACHE_HOME"),
        ("", "wrote no log; the nodes must be able to write to"),
    ],
)
def test_a_job_that_never_reaches_its_stage_is_explained_by_the_log_of_slurm(fields, tmp_path, output, cause):
    (log := tmp_path / "7.log").write_text(output)
    is_retried(fields, 3, "SLURM-job '7' failed, SLURM status is: 'FAILED'.", aux_logs=[str(log)])
    assert cause in atomic.read_json(record_path(fields.log))["sentence"]


@pytest.mark.parametrize(
    ("error", "is_bad_node"),
    [
        (ResourceError(UNUSABLE, "CUDA error: CUDA-capable device(s) is/are busy or unavailable"), True),
        (RuntimeError("CUDA error: uncorrectable ECC error encountered"), True),
        (ResourceError(UNUSABLE, "torch 2.11 was built without CUDA"), False),
        (InputError("clip.mp4 is damaged"), False),
    ],
)
def test_a_job_with_a_faulty_gpu_is_retried_and_its_node_named(fields, monkeypatch, error, is_bad_node):
    monkeypatch.setenv("SLURM_JOB_ID", "7")
    monkeypatch.setenv("SLURMD_NODENAME", "gpu-17")
    fail(fields, error)
    state = SimpleNamespace(refusals={}, bad_gpu_nodes=set())
    with notes.warnings() as warnings:
        assert is_retried(fields, session=SimpleNamespace(state=state)) == is_bad_node
    assert list(state.bad_gpu_nodes) == ["gpu-17"] * is_bad_node
    assert ["avoid the node gpu-17" in warning for warning in warnings] == [True] * is_bad_node
