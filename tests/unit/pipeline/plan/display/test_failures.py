"""The cause that the driver gives a failed job, and tells ``everypoint run``."""

import logging
from unittest.mock import Mock

import pytest

from everypoint.base.artifacts.runs import events
from everypoint.pipeline.plan.display.failures import FailureCauses, why_it_ended
from everypoint.pipeline.plan.display.job_logs import record_cause, recorded_cause
from everypoint.pipeline.plan.rule_names import register_rules

SNAKEMAKE = logging.getLogger("snakemake.logging")
EXCEPTION = 'RuleException:\nWorkflowError in file "frames.smk", line 7:\nframes ended with exit code 1.\n  File "a.py"'


@pytest.fixture
def fail(tmp_path, monkeypatch):
    """A function that fails a job, and returns the sentence of its event."""
    register_rules(["frames"], lambda name: name)
    monkeypatch.setattr(SNAKEMAKE, "handlers", [])
    monkeypatch.setenv(events.VARIABLE, str(tmp_path / "events"))
    (log := tmp_path / "frames.log").write_text("10 frames\nBus error\n")
    job = Mock(log=[str(log)], jobid=3, is_group=lambda: False)
    job.rule.name = "frames"

    def failing(refusal=None, *, is_retried=False, stop=None, exception=EXCEPTION):
        scheduler = Mock(failed=set() if is_retried else {job}, _user_kill=stop)
        scheduler._handle_error = lambda *_, **__: record_cause({log: job}, refusal)  # as RetryPolicy does
        FailureCauses(scheduler)
        SNAKEMAKE.error(exception, extra={"event": "error"})
        SNAKEMAKE.error("Error in rule frames", extra={"event": "job_error", "jobid": 3})
        scheduler._handle_error(job)
        reader = events.Reader(tmp_path / "events")
        (event,) = reader.new()
        reader.close()
        assert (event["event"], event["job"], event["sentence"]) == ("failed", str(log), why_it_ended(log))
        return event["sentence"]

    return failing


def test_a_refusal_of_slurm_reaches_the_view(fail):
    assert fail("Invalid account.") == "Invalid account."


def test_without_a_record_the_cause_is_what_snakemake_and_the_job_have_printed(fail, tmp_path):
    assert fail() == recorded_cause(tmp_path / "frames.log") == "frames ended with exit code 1; Bus error."


@pytest.mark.parametrize("case", [{"is_retried": True}, {"stop": "graceful"}])
def test_a_job_that_will_run_again_gets_no_record(fail, case):
    assert not fail(**case)


def test_a_job_that_was_stopped_from_outside_says_so_but_gets_no_record(fail, tmp_path):
    assert "run again to continue" in fail(exception="frames was stopped from outside (exit code 75).")
    assert not recorded_cause(tmp_path / "frames.log")
