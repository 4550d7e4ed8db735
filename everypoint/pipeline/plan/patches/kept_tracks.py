"""Keeps finished tracks valid when the frames and queries that they were made from have been deleted.

Snakemake would restore these for the report, and then track again because an input is new. Here the records decide: a
result is valid if its parameters and inputs are unchanged, and no input has got another content since it was made.
"""

from __future__ import annotations

import functools
import os
from collections.abc import Callable, Iterable
from typing import Any

from everypoint.base.artifacts.folder import sha256_of
from everypoint.pipeline.plan.patches.origins import Job, Origins, has_origin
from everypoint.pipeline.plan.rule_names import rule_of
from everypoint.pipeline.stages.framework.declaration import Role
from everypoint.pipeline.stages.framework.registry import stages_with

STAGES = stages_with(Role.RESULT)
SAME_SECONDS = 1.0  # archives round the times of files


class KeptTracks:
    """Judges the jobs of :data:`STAGES` in one state of Snakemake's graph.

    Args:
        dag: the graph.
        origins: of the folder of results.
        can_be_kept: tells that of a job with an origin.
        is_requested: whether the user wants a job to run again.
    """

    def __init__(
        self, dag: Any, origins: Origins, can_be_kept: Callable[[Job], bool], is_requested: Callable[[Job], bool]
    ) -> None:
        self._dag, self._records, self._origins = dag, dag.workflow.persistence, origins
        self._can_be_kept, self._is_requested = can_be_kept, is_requested
        self._is_valid = functools.cache(self._valid)

    def among(self, jobs: Iterable[Job]) -> set[Job]:
        """The valid jobs that Snakemake might run, because something before them was deleted or restored."""
        return {job for job in jobs if rule_of(job) in STAGES and self._follows_a_gap(job) and self._is_valid(job)}

    def _follows_a_gap(self, job: Job) -> bool:
        for maker, files in self._dag.dependencies[job].items():
            if not all(map(os.path.exists, files)) or (rule_of(maker) in STAGES and self._follows_a_gap(maker)):
                return True
            if has_origin(maker) and max(map(os.path.getmtime, files)) > self._origins.since(maker) + SAME_SECONDS:
                return True
        return False

    def _valid(self, job: Job) -> bool:
        records = [self._records.metadata(file) for file in job.output]
        if not all(record and record.endtime for record in records) or self._is_requested(job):
            return False
        may_be_missing = rule_of(job) == "queries" and job not in self._dag.targetjobs
        for file, record in zip(job.output, records, strict=True):
            if not os.path.exists(file):
                if not may_be_missing:
                    return False
            elif abs(os.path.getmtime(file) - record.endtime) > SAME_SECONDS:  # the record is of another file
                return False
        if self._records.params_changed(job) or any(self._records.input_changed(job)):
            return False
        made = min(record.endtime for record in records)
        return all(self._is_unchanged(job, made, *given) for given in self._dag.dependencies[job].items())

    def _is_unchanged(self, job: Job, made: float, maker: Job, files: Iterable[str]) -> bool:
        """Whether some inputs of a job are valid, and are what they were at the time ``made``."""
        if has_origin(maker):
            return self._can_be_kept(maker) and self._origins.since(maker) <= made
        if rule_of(maker) not in STAGES or not self._is_valid(maker):
            return False
        return all(
            self._records.metadata(file).endtime <= made
            or (os.path.exists(file) and self._records.input_checksums(job, file) == {f"sha256:{sha256_of(file)}"})
            for file in files
        )
