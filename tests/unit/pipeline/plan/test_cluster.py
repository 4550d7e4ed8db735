"""The real plug-in's executor with our corrections, against scripted commands of SLURM and a simulated clock."""

import asyncio
import contextlib
import os
from pathlib import Path
from types import SimpleNamespace
from unittest.mock import Mock

import pytest
import snakemake_executor_plugin_slurm as plug_in
from snakemake.iocontainers import ResourceList

from everypoint.pipeline.plan.cluster import clients, monitor, session, state, submitter
from everypoint.pipeline.plan.cluster.messages import POLICY, cure_for
from everypoint.pipeline.plan.cluster.plugin import patch_slurm_plugin

AWAY = "Unable to contact slurm controller (connect failure)"
POLL_SECONDS = 20


def failing(message: str) -> str:
    return f'echo "{message}" >&2; exit 1'


class Site:
    """A folder of SLURM's commands, and a driver that a test advances step by step."""

    def __init__(self, folder: Path) -> None:
        self.folder, self.now = folder, 0.0
        self.script(sbatch="wc -l < sbatch.calls", sinfo="echo 'cpu*'", sacctmgr="echo vision")
        self.script(**dict.fromkeys(("squeue", "sacct", "scontrol", "scancel", "sshare"), ""))

    def script(self, **bodies: str) -> None:
        for name, body in bodies.items():
            (self.folder / name).write_text(f'#!/bin/sh\necho "$*" >> {name}.calls\n{body}\n')
            (self.folder / name).chmod(0o755)
            (self.folder / f"{name}.calls").touch()

    def calls(self, name: str) -> list[str]:
        return (self.folder / f"{name}.calls").read_text().splitlines()

    def start(self, status_command: str = "squeue") -> None:
        settings = plug_in.ExecutorSettings(
            status_command=status_command, init_seconds_before_status_checks=POLL_SECONDS, keep_successful_logs=True
        )
        remote = Mock(jobscript=None, jobname="{jobid}", max_status_checks_per_second=1, immediate_submit=False)
        workflow = Mock(executor_settings=settings, remote_execution_settings=remote, main_snakefile="Snakefile")
        workflow.storage_settings.shared_fs_usage = []
        self.executor, self.scheduler = plug_in.Executor(workflow, Mock()), workflow.scheduler
        self.executor.next_seconds_between_status_checks = POLL_SECONDS
        self.executor.format_job_exec = lambda _: "true"
        self.executor.status_rate_limiter = contextlib.nullcontext()
        self.state = self.executor.session.state
        self.state.ended.wait = self.wait

    def wait(self, seconds: float) -> None:
        self.now += seconds

    def submit(self, **resources) -> Mock:
        """Submit a group, which has no attribute ``rule``."""
        job = Mock(["is_group", "register", "log_error"], jobid=1, threads=1, log=[], wildcards=[])
        job.name, job.resources = "group", ResourceList(fromdict={"runtime": 5, "mem_mb": 100} | resources)
        self.executor.run_job(job)
        return job

    def poll(self, after: float = POLL_SECONDS) -> list[str]:
        """The numbers of the jobs that stay active."""

        async def active():
            return [job async for job in self.executor.check_active_jobs(self.executor.active_jobs)]

        self.wait(after)
        self.executor.active_jobs = asyncio.run(active())
        return [job.external_jobid for job in self.executor.active_jobs]

    @property
    def notices(self) -> str:
        return "\n".join(call.args[0] for call in self.executor.logger.warning.call_args_list)

    @property
    def abort(self) -> str:
        return "".join(str(call.args[0]) for call in self.scheduler.executor_error_callback.call_args_list)


@pytest.fixture
def site(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    (tmp_path / ".snakemake").mkdir()
    monkeypatch.setenv("PATH", str(tmp_path), prepend=os.pathsep)
    monkeypatch.setattr(plug_in.Executor, "_wait_thread", lambda _: None)
    found = Site(tmp_path)
    for module in (clients, monitor, session, state):
        monkeypatch.setattr(module, "time", SimpleNamespace(monotonic=lambda: found.now))
    patch_slurm_plugin()
    found.start()
    return found


# ------------------------------------------------------------------------------------------------- submissions


@pytest.mark.parametrize(
    ("resources", "cause", "setting"),
    [
        ({"slurm_account": "visoin"}, "visoin appears to be invalid", "set slurm_account"),
        ({"slurm_extra": "--qos=long"}, "slurm_extra must not set the quality of service", "set qos"),
        ({"slurm_extra": "--gres=gpu:1"}, "slurm_extra must not set the generic resources", "set gres"),
        ({"slurm_extra": "--clusters=other"}, "slurm_extra must not set the cluster", "set clusters"),
        ({}, "refused: Invalid feature specification;", "set constraint"),
    ],
)
def test_a_refused_group_fails_with_the_cause_and_the_setting(site, resources, cause, setting):
    site.script(sbatch=failing("sbatch: error: Invalid feature specification"))
    job = site.submit(**resources)
    site.scheduler.error_callback.assert_called_once_with(job)
    assert cause in site.state.refusals[job]
    assert setting in site.state.refusals[job]


@pytest.mark.slow_repeats
@pytest.mark.parametrize(
    ("message", "setting"),
    [
        ("Invalid account or account/partition combination specified", "slurm_account"),
        ("Invalid partition name specified", "partitions.yaml"),
        ("Requested time limit is invalid (missing or exceeds some limit)", "max_runtime"),
        ("Access denied to requested reservation", "slurm-reservation"),
        (f"QOSMaxWallDurationPerJobLimit; {POLICY}", "max_runtime"),
        (f"QOSMinGRES; {POLICY}", "set gres"),
        (f"AssocMaxMemPerJob; {POLICY}", "jobs.memory"),
        ("fatal: Could not establish a configuration source", "module load"),
    ],
)
def test_each_message_of_slurm_leads_to_its_setting(message, setting):
    assert setting in cure_for(message)


def test_sbatch_judges_an_account_that_cannot_be_looked_up_and_none_is_guessed(site):
    site.script(sacctmgr=failing("no database"), sshare=failing("no database"), sacct="echo former")
    site.submit(slurm_account="lab")
    site.submit()
    assert [" -A " in call for call in site.calls("sbatch")] == [True, False]


@pytest.mark.slow_repeats
@pytest.mark.parametrize("accepted", [False, True])
def test_many_refusals_end_the_run_only_if_no_job_was_accepted(site, monkeypatch, accepted):
    monkeypatch.setattr(submitter, "MAX_FIRST_REFUSALS", 2)
    if accepted:
        site.submit()
    site.script(sbatch=failing("Invalid qos specification"))
    for _ in range(3):
        site.submit()
    assert ("refused every job: Invalid qos" in site.abort, len(site.state.refusals)) == (not accepted, 2 + accepted)


@pytest.mark.slow
@pytest.mark.parametrize("message", [AWAY, "QOSMaxSubmitJobPerUserLimit"])
def test_a_busy_controller_and_a_full_queue_cost_no_retry(site, message):
    site.submit()
    site.script(sbatch=f"[ $(wc -l < sbatch.calls) = 7 ] || {{ {failing(message)}; }}; echo 7")
    site.submit()
    assert list(site.state.queued) == ["1", "7"]
    assert site.notices.count(message) == 1
    site.scheduler.error_callback.assert_not_called()


def test_a_queue_that_is_full_of_other_jobs_is_a_refusal(site):
    site.script(sbatch=failing("AssocMaxSubmitJobLimit"))
    assert "your other jobs" in site.state.refusals[site.submit()]


def test_an_sbatch_that_never_answers_ends_the_run_and_what_it_may_have_submitted(site):
    site.script(sbatch=failing("Socket timed out on send/recv operation"))
    site.submit()
    assert "sbatch keeps failing: Socket timed out" in site.abort
    assert site.now < 60
    site.executor.shutdown()
    assert site.calls("scancel") == [f"--name={site.executor.run_uuid}"]


def test_a_job_that_was_accepted_despite_a_time_out_is_cancelled_before_the_next_try(site):
    site.submit()
    site.script(sbatch=f"[ -s scancel.calls ] || {{ {failing('Socket timed out')}; }}; echo 3", squeue="echo 1; echo 2")
    site.submit()
    assert (site.calls("scancel"), list(site.state.queued)) == (["2"], ["1", "3"])


def test_only_gpu_jobs_avoid_a_bad_node_and_only_if_there_is_another(site):
    site.state.bad_gpu_nodes.add("east")
    site.submit(gpu=1, slurm_extra="--exclude=old[1-2]")
    site.submit()
    site.script(sbatch=f"case $* in *east*) {failing('Requested node configuration is not available')};; esac; echo 4")
    site.submit(gres="shard:1")
    assert ["east" in call for call in site.calls("sbatch")] == [True, False, True, False]
    assert "--exclude=old[1-2],east" in site.calls("sbatch")[0]
    assert not site.state.refusals


def test_a_driver_that_is_a_job_keeps_its_way_to_the_controller(site, monkeypatch):
    for name in ("SLURM_JOB_ID", "SLURM_MEM_PER_NODE", "SLURM_CONF"):
        monkeypatch.setenv(name, "1")
    site.start()
    assert [name for name in os.environ if name.startswith("SLURM_")] == ["SLURM_CONF"]


# --------------------------------------------------------------------------------------------------- the queue


@pytest.mark.slow_repeats
@pytest.mark.parametrize(("age", "pause"), [(30, 10), (300, 100), (3600, 180), (0, 100)])
def test_the_driver_asks_less_often_in_time_but_before_slurm_forgets(site, age, pause):
    site.script(scontrol=f"echo MinJobAge = {age} sec")
    site.start()
    assert site.executor.session.pause_seconds() == min(pause, POLL_SECONDS)
    site.wait(10**5)
    assert site.executor.session.pause_seconds() == pause
    site.submit()
    site.poll()
    assert not site.calls("sacct")


@pytest.mark.slow_repeats
@pytest.mark.parametrize(
    ("program", "message", "setting"),
    [
        ("squeue", "Invalid user: former", "slurm-status-command"),
        ("sacct", "accounting storage is disabled", "to squeue"),
    ],
)
def test_a_query_that_never_works_ends_the_run_and_its_jobs(site, program, message, setting):
    site.script(**{program: failing(message)})
    site.start(program)
    site.submit()
    assert site.poll() == site.poll() == ["1"]
    assert message in site.abort
    assert setting in site.abort
    site.executor.shutdown()
    assert site.calls("scancel") == ["1"]


def test_a_run_survives_a_long_outage_but_not_an_endless_one(site, caplog):
    site.script(squeue="echo '1|RUNNING|None|cpu'")
    site.submit()
    site.poll()
    site.script(squeue=failing(AWAY), scancel=failing(AWAY))
    assert site.poll() == site.poll(after=clients.PATIENCE_SECONDS - 1) == ["1"]
    assert (site.notices.count(AWAY), site.abort) == (2, "")
    site.poll()
    assert AWAY in site.abort
    site.executor.shutdown()
    assert f"run `scancel --name={site.executor.run_uuid}`" in caplog.text


def test_default_filters_hide_no_job(site, monkeypatch):
    monkeypatch.setenv("SQUEUE_ACCOUNT", "other")
    site.script(squeue="[ $SQUEUE_ACCOUNT ] || echo '1|PENDING|Priority|cpu'")
    site.submit()
    assert site.poll() == ["1"]


@pytest.mark.slow_repeats
@pytest.mark.parametrize(
    ("scontrol", "active"),
    [("echo JobState=PENDING", ["1"]), (failing(AWAY), ["1"]), (failing("Invalid job id specified"), [])],
)
def test_an_unlisted_job_has_ended_only_if_the_controller_has_forgotten_it(site, scontrol, active):
    site.script(scontrol=scontrol)
    site.submit()
    assert site.poll() == list(site.state.queued) == active
    assert site.scheduler.finish_callback.called == (not active)


def on_other_cluster(command: str) -> str:
    """A command's answer, which the default cluster does not give."""
    return f'case "$*" in *--clusters=other*) echo "CLUSTER: other"; {command};; esac'


@pytest.mark.slow_repeats
@pytest.mark.parametrize(
    ("resources", "reply"),
    [
        ({"slurm_extra": "-M other"}, "2;other"),
        ({"slurm_extra": "--cluster=third,other"}, "2;other"),
        ({}, "2;other"),  # a site's wrapper has chosen it
        ({"clusters": "other"}, "2"),  # a site's wrapper prints only the number
        ({"slurm_extra": "-Mother"}, "2"),
    ],
)
def test_each_job_is_followed_and_cancelled_on_its_own_cluster(site, resources, reply):
    site.submit()
    site.script(
        sbatch=f"echo '{reply}'", squeue=on_other_cluster("echo '2|RUNNING|None|cpu'; exit") + "; echo '1|RUNNING'"
    )
    site.submit(**resources)
    assert site.poll() == ["1", "2"]
    site.script(squeue="echo '1|RUNNING'", scontrol=on_other_cluster("echo JobState=RUNNING"))
    assert site.poll() == ["1", "2"]
    site.executor.shutdown()
    assert site.calls("scancel") == ["1", "--clusters=other 2"]


def test_blocked_and_stray_jobs_are_cancelled_on_their_own_cluster(site):
    sbatch = f"[ -s scancel.calls ] || {{ {failing('Socket timed out')}; }}; echo '2;other'"
    site.script(sbatch=sbatch, squeue=on_other_cluster("echo 1"))
    job = site.submit(slurm_extra="-M other")
    site.script(squeue=on_other_cluster("echo '2|PENDING|PartitionTimeLimit|cpu'"))
    assert [site.poll(), site.poll()] == [["2"], []]
    assert "PartitionTimeLimit" in site.state.refusals[job]
    assert site.calls("scancel") == ["--clusters=other 1", "--clusters=other 2"]


def test_sacct_may_learn_of_a_job_late(site):
    site.start("sacct")
    job = site.submit()
    site.submit()
    assert site.poll() == ["1", "2"]
    site.script(sacct="echo '1|CANCELLED by 1234'")
    assert site.poll() == ["2"]
    site.scheduler.error_callback.assert_called_once_with(job)


@pytest.mark.parametrize(
    ("reason", "partitions", "outcome"),
    [
        ("Priority", "gpu", "waits"),
        ("QOSMaxGRESPerUser", "gpu", "waits"),
        ("PartitionTimeLimit", "short,long", "waits"),
        ("PartitionTimeLimit", "short", "refused"),
        ("QOSMaxWallDurationPerJobLimit", "gpu", "refused"),
        ("launch failed requeued held", "gpu", "retried"),
    ],
)
def test_a_pending_job_is_explained_and_cancelled_if_it_cannot_start(site, reason, partitions, outcome):
    site.script(squeue=f"echo '1|PENDING|{reason}|{partitions}'")
    job = site.submit()
    site.poll()
    assert (site.poll(), site.calls("scancel")) == ((["1"], []) if outcome == "waits" else ([], ["1"]))
    assert site.notices.count(reason) == 1
    assert site.scheduler.error_callback.call_count == (outcome != "waits")
    assert ("max_runtime" in site.state.refusals.get(job, "")) == (outcome == "refused")


def test_with_sacct_too_a_job_that_cannot_start_is_refused(site):
    site.script(sacct="echo '1|PENDING'", squeue="echo '1|PENDING|PartitionTimeLimit|cpu'")
    site.start("sacct")
    job = site.submit()
    assert [site.poll(), site.poll()] == [["1"], []]
    assert "PartitionTimeLimit" in site.state.refusals[job]


def test_an_interrupt_cancels_jobs_that_are_being_polled_and_submits_no_more(site):
    site.submit()
    site.executor.active_jobs.clear()  # as Snakemake does for the time of a poll
    site.executor.cancel()
    site.submit()
    assert (site.calls("scancel"), len(site.calls("sbatch"))) == (["1"], 1)
