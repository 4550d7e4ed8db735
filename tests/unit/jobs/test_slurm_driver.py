"""What the driver makes of a controller that does not answer; tests/workflow/test_slurm_states.py has whole runs."""

from __future__ import annotations

import asyncio
import importlib
import logging
from types import ModuleType, SimpleNamespace
from unittest.mock import AsyncMock, MagicMock, Mock

import pytest

from everypoint.plan.patches.slurm import PLUG_IN, keeping, patch_slurm_plugin


@pytest.mark.parametrize(
    ("answer", "kept", "warned"),
    [
        (({"7": "RUNNING"}, 0.1), ({"7": "RUNNING"}, 0.1), False),
        (({}, 0.1), ({}, 0.1), False),
        ((None, None), ({}, 0.0), True),
    ],
)
def test_no_answer_says_nothing_of_any_job(answer, kept, warned, caplog):
    async def query(command, logger):
        return answer

    assert asyncio.run(keeping(query)("squeue --me", logging.getLogger("test"))) == kept
    assert ("SLURM does not answer (squeue)" in caplog.text) == warned


def corrected(age):
    """A copy of the real plug-in's parts, corrected twice."""
    real = importlib.import_module(PLUG_IN)
    executor = type("Executor", (real.Executor,), {})
    plug_in = SimpleNamespace(Executor=executor, query_job_status=real.query_job_status, get_min_job_age=lambda: age)
    patch_slurm_plugin(plug_in)
    patch_slurm_plugin(plug_in)
    assert plug_in.query_job_status.__wrapped__ is real.query_job_status
    return plug_in


@pytest.mark.parametrize("age, pause", [(30, 10), (60, 20), (120, 40), (300, 100), (3600, 180), (0, 100), (None, 100)])
def test_the_driver_asks_before_slurm_forgets(age, pause, monkeypatch):
    monkeypatch.setattr(asyncio, "sleep", slept := AsyncMock())
    plug_in = corrected(age)
    asyncio.run(plug_in.Executor.sleep(SimpleNamespace(next_seconds_between_status_checks=180)))
    slept.assert_awaited_once_with(pause)
    assert plug_in.get_min_job_age() > 3 * 20  # so it stays with squeue


def test_a_forgotten_job_has_ended_but_an_outage_ends_none():
    query = keeping(AsyncMock(side_effect=[({"1": "RUNNING", "2": "PENDING"}, 0), (None, None), ({"2": "RUNNING"}, 0)]))
    answers = [asyncio.run(query("squeue", logging.getLogger("test")))[0] for _ in range(3)]
    assert answers[1:] == [{}, {"1": "UNKNOWN", "2": "RUNNING"}]


@pytest.mark.parametrize("command, ended", [("squeue", ["7"]), ("sacct", [])])
def test_a_job_that_is_forgotten_before_its_first_poll_has_ended(command, ended, monkeypatch):
    real = importlib.import_module(PLUG_IN)

    async def answer(command, logger):
        return {"8": "RUNNING"}, 0.1

    executor = type("Executor", (real.Executor,), {})
    for name, value in ("query_job_status", answer), ("Executor", executor), ("get_min_job_age", lambda: 300):
        monkeypatch.setattr(real, name, value)
    monkeypatch.setattr(real, "set_gres_string", real.set_gres_string)
    monkeypatch.setattr(real, "is_query_tool_available", lambda _: True)
    patch_slurm_plugin(real)
    driver = MagicMock(get_status_command=lambda: command, _status_query_min_seconds=0, _status_query_max_seconds=0)
    driver.configure_mock(_status_query_calls=0, next_seconds_between_status_checks=10, run_uuid="run")
    driver.workflow.executor_settings = Mock(init_seconds_before_status_checks=10, status_attempts=1)
    resources = {"7": {}, "8": {}, "9": {"clusters": "other"}}
    jobs = [Mock(external_jobid=number, aux={}, job=Mock(resources=own)) for number, own in resources.items()]

    async def still_active():
        return [job.external_jobid async for job in executor.check_active_jobs(driver, jobs)]

    assert ended + asyncio.run(still_active()) == ["7", "8", "9"]
    assert [call.args[0].external_jobid for call in driver.report_job_success.call_args_list] == ended


def test_a_job_that_somebody_has_cancelled_has_a_state_that_the_plug_in_knows():
    query = keeping(AsyncMock(return_value=({"1": "CANCELLED by 1234"}, 0)))
    assert asyncio.run(query("sacct", logging.getLogger("test")))[0] == {"1": "CANCELLED"}


def test_an_array_has_only_jobs_with_equal_requests():
    jobs = [SimpleNamespace(resources={"mem_mb": memory, "disk_mb": n}) for n, memory in enumerate((500, 9000, 500))]
    corrected(300).Executor._submit_array_jobs(executor := Mock(), jobs)
    executor._job_submission_executor.submit.assert_called_once_with(executor.run_array_jobs, jobs[::2])
    executor._submit_job.assert_called_once_with(jobs[1])


def test_the_plug_in_has_what_is_replaced():
    """Where a new version names it otherwise, look whether it still forgets its jobs."""
    module = importlib.import_module(PLUG_IN)
    assert asyncio.iscoroutinefunction(module.query_job_status)
    assert "query_job_status" in module.Executor.check_active_jobs.__code__.co_names


def test_other_programs_have_no_plug_in():
    patch_slurm_plugin(ModuleType("other"))
