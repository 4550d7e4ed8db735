"""Submits several fits as one SLURM job, in which they share one GPU (``jobs.per_gpu``).

Snakemake's own groups do not suit: a group waits for the inputs of all its jobs, and one failure deletes all results.
A bundle is formed from jobs that are ready, and only the executor sees it. Each member succeeds or fails alone, and
a retry gets a GPU of its own.
"""

import copy
import functools
import itertools
import logging
import os
from collections import defaultdict
from collections.abc import Collection, Iterable, Mapping, Sequence
from pathlib import Path
from typing import Any

from snakemake.jobs import GroupJob

from everypoint.base.artifacts.runs.result import final_failure_path, record_path
from everypoint.pipeline.jobs.device import BUSY, is_crowded_out
from everypoint.pipeline.jobs.gpu_requests import requested_gpus, with_shares_of
from everypoint.pipeline.plan.cluster.partitions import Partitions, partitions_of_run
from everypoint.pipeline.plan.cluster.plugin import PLUG_IN
from everypoint.pipeline.plan.cluster.requests import within_time_limit
from everypoint.pipeline.plan.display.job_logs import recorded_cause
from everypoint.pipeline.plan.rule_names import rule_of

FITS = ("optimize", "window")
# Processes take turns on a GPU, so at worst their times add up too.
SUMMED = ("_cores", "cpus_per_task", "cpus_per_gpu", "mem_mb", "mem_mib", "runtime")

type Kind = tuple[str, str]  # a rule and a preset

logger = logging.getLogger(__name__)


def bundle_request(members: Sequence[Mapping[str, Any]], partitions: Partitions | None) -> dict[str, Any]:
    """The resources of a bundle: one member's GPU and site settings, and the shares, cores, memory and time of all."""
    request = with_shares_of(len(members), {name: value for name, value in members[0].items() if name != "mem"})
    for name in SUMMED:
        if isinstance(request.get(name), int) and request[name] > 0:
            request[name] = sum(member[name] for member in members)
    return within_time_limit(request, partitions)


class Bundle(GroupJob):
    """Independent jobs of one rule that run side by side on one GPU."""

    def __init__(self, members: Sequence[Any], partitions: Partitions | None) -> None:
        super().__init__("shared-gpu", frozenset(members), members[0].dag.workflow.global_resources)
        self.toposorted = [members]
        self._resources = bundle_request([dict(job.resources.items()) for job in members], partitions)


class Bundler:
    """Wraps the scheduler's selection of jobs, and the executor's submissions and reports.

    The driver has one. So has the Snakemake in the batch script, which starts all members in one job step.

    Args:
        scheduler: Snakemake's.
        size: the most jobs per bundle.
        rules: those whose jobs may share a GPU.
        partitions: they limit the time of a bundle.
    """

    def __init__(self, scheduler: Any, size: int, rules: Collection[str], partitions: Partitions | None) -> None:
        self._scheduler, self._size, self._rules, self._partitions = scheduler, size, rules, partitions
        self._bundles: dict[Any, Sequence[Any]] = {}  # the members of the selected ones, by their first member
        self._saved_resources: dict[Any, Mapping[str, Any]] = {}  # of further members, restored on a retry
        self._downstream_kinds = functools.cache(self._find_downstream_kinds)
        executor = scheduler._executor
        self._select, self._run_jobs = scheduler.job_selector, executor.run_jobs
        self._succeed, self._fail = executor.report_job_success, executor.report_job_error
        scheduler.job_selector, executor.run_jobs = self.select, self.run_jobs
        executor.report_job_success, executor.report_job_error = self.report_success, self.report_error

    def select(self, ready: Collection[Any]) -> list[Any]:
        """The jobs to start. Only a bundle's first member counts against ``--jobs`` and ``--resources gpu=N``.

        An incomplete bundle waits while upstream jobs can still add members.
        """
        alone, by_kind = list[Any](), defaultdict[Kind, list[Any]](list)
        for job in ready:
            if job.attempt > 1 and job in self._saved_resources:
                job._scheduler_resources = self._saved_resources.pop(job)
            (by_kind[kind] if (kind := self._kind(job)) else alone).append(job)
        upstream = [
            job for job in (*self._scheduler.running, *alone) if job.is_group() or rule_of(job) not in self._rules
        ]
        self._bundles = {
            members[0]: members
            for kind, jobs in by_kind.items()
            for members in itertools.batched(sorted(jobs, key=lambda job: job.jobid), self._size, strict=False)
            if len(members) == self._size or not any(kind in self._downstream_kinds(job) for job in upstream)
        }
        candidates = {*alone, *self._bundles}
        selected = list(self._select(candidates)) if candidates else []
        others = [job for first in selected for job in self._bundles.get(first, ())[1:]]
        for job in others:
            self._saved_resources[job], job._scheduler_resources = job.scheduler_resources, {}
        return selected + others

    def _kind(self, job: Any) -> Kind | None:
        """What the members of a job's bundle have in common; None if it runs alone."""
        if job.is_group() or job.is_local or job.attempt > 1 or rule_of(job) not in self._rules:
            return None
        return (job.rule.name, job.wildcards.preset) if requested_gpus(job.resources)[0] == 1 else None

    def _find_downstream_kinds(self, job: Any) -> frozenset[Kind]:
        """The kinds of the fits that wait for a job. A bundle with free places waits for them."""
        dag = self._scheduler.workflow.dag
        later = dag.bfs(dag.depending, *(job if job.is_group() else [job]))
        return frozenset((one.rule.name, one.wildcards.preset) for one in later if self._is_fit_to_run(one))

    def _is_fit_to_run(self, job: Any) -> bool:
        return rule_of(job) in self._rules and bool(job.dag.needrun(job))

    def run_jobs(self, jobs: Iterable[Any]) -> None:
        """Submit the selected jobs, with a bundle in place of its members."""
        jobs = list(jobs)
        shared = [members for job in jobs if len(members := self._bundles.get(job, ())) > 1]
        bundled = {job for members in shared for job in members}
        alone = [job for job in jobs if job not in bundled]
        self._run_jobs([*alone, *(Bundle(members, self._partitions) for members in shared)])

    def report_success(self, job_info: Any) -> None:
        """Report a job, or each member of a bundle, as finished."""
        for info in _of_members(job_info):
            self._succeed(info)

    def report_error(self, job_info: Any, msg: str | None = None, **options: Any) -> None:
        """Report a job as failed. Of a bundle, only the members without a result have failed."""
        if not isinstance(job_info.job, Bundle):
            self._fail(job_info, msg, **options)
            return
        refused = [BUSY in recorded_cause(Path(member.log[0])) for member in job_info.job]
        if any(refused) and not all(refused) and self._size > 1:
            logger.warning("A GPU accepts only one process, so further jobs get one each. Set jobs.per_gpu to 1.")
            self._size = 1
        for info in _of_members(job_info):
            log = Path(info.job.log[0])
            if all(map(os.path.exists, info.job.output)) and not record_path(log).exists():
                self._succeed(info)
                continue
            if is_crowded_out(recorded_cause(log)):  # its retry gets a GPU of its own
                final_failure_path(log).unlink(missing_ok=True)
                info.is_crowded_out = True  # so the node is not to blame
            self._fail(info, msg, **options)


def _of_members(job_info: Any) -> list[Any]:
    """A copy of the executor's record of a bundle for each member; the record itself for any other job."""
    if not isinstance(job_info.job, Bundle):
        return [job_info]
    copies = [copy.copy(job_info) for _ in job_info.job]
    for info, member in zip(copies, job_info.job, strict=True):
        info.job = member
    return copies


def share_gpus(scheduler: Any, size: int, *, sharded: bool) -> None:
    """Let a scheduler bundle up to ``size`` fits, or shards, if its jobs run under SLURM."""
    if size == 1:
        return
    if type(scheduler._executor).__module__.startswith(PLUG_IN):
        Bundler(scheduler, size, ("tracks",) if sharded else FITS, partitions_of_run())
    elif scheduler.workflow.remote_exec:  # it runs the members, and one failure must not stop the others
        scheduler.keepgoing = True
