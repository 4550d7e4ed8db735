"""What the Snakemake of a batch script does when its step has ended."""

import os

import pytest

from everypoint.pipeline.plan.cluster.plugin import _Step
from tests.unit.pipeline.jobs.test_slurm import CANCELLED, PREEMPTED, asked  # noqa: F401


@pytest.mark.slow_repeats
@pytest.mark.parametrize(
    ("code", "job", "requeued"), [(1, PREEMPTED, True), (0, PREEMPTED, False), (1, CANCELLED, False)]
)
def test_only_a_step_that_fails_during_a_preemption_is_requeued(asked, tmp_path, code, job, requeued):  # noqa: F811
    questions = asked(job)
    (tmp_path / "asked").touch()
    assert _Step(f"exit {code}", shell=True, env=dict(os.environ)).wait() == code
    assert ("requeue 7" in questions()) == requeued
