"""Describes the finished results that the jobs of a run without shards will replace."""

from __future__ import annotations

import collections
import os
from collections.abc import Iterator
from pathlib import Path
from typing import Any

from everypoint.base.artifacts.runs.set_aside import FOLDER, FREEING
from everypoint.errors import some
from everypoint.pipeline.plan import changes
from everypoint.pipeline.plan.display.view import count
from everypoint.pipeline.plan.patches.origins import Job
from everypoint.pipeline.plan.plan import Plan
from everypoint.pipeline.plan.rule_names import rule_of


def replaced_results(workflow: Any, plan: Plan) -> list[str]:
    """Sentences about what a run replaces and restores; none if it only adds results."""
    records, sentences = workflow.persistence, []
    running = [job for job in workflow.dag.needrun_jobs() if rule_of(job) and job.wildcards.get("video")]
    if jobs := [job for job in running if all(map(os.path.exists, job.output)) or records.keeper.sets_aside(job)]:
        causes = {cause for job in jobs for cause in _causes(job, records)} or {"their inputs have changed"}
        options = changes.changed_options(Path(plan.results), plan.config) if changes.OPTIONS in causes else ""
        why = " and ".join(options if cause == changes.OPTIONS else cause for cause in sorted(causes))
        sentences.append(f"This run replaces {_described(jobs)}, because {why}.")
        if saved := list(filter(records.keeper.sets_aside, jobs)):
            stages = " and ".join(sorted(set(map(rule_of, saved))))
            sentences[0] += f" Those of {stages} are set aside in folders named {FOLDER}; {FREEING}."
        if dropped := list(filter(records.keeper.previous.would_drop, saved)):
            sentences.append(changes.dropped_generation(_described(dropped)))
    if restored := list(records.keeper.restored):
        sentences.append(f"This run restores {_described(restored)} that an earlier one has set aside.")
    return sentences


def _described(jobs: list[Job]) -> str:
    """``3 finished results of a and b (optimize: 1, tracks: 2)``."""
    stages = sorted(collections.Counter(map(rule_of, jobs)).items())
    videos = some(sorted({job.wildcards.video for job in jobs}), 2)
    return f"{count(len(jobs), 'finished result')} of {videos} ({', '.join(f'{name}: {n}' for name, n in stages)})"


def _causes(job: Job, records: Any) -> Iterator[str]:
    """Why a job runs, unless it only follows its inputs."""
    if records.keeper.damaged_outputs(job) or not all(map(os.path.exists, job.output)):
        yield changes.DAMAGED
    elif records.keeper.lacked_weights(job):
        yield changes.WEIGHTS
    elif records.keeper.is_requested(job):
        yield changes.FORCED
    elif records.keeper.lacks_record(job):
        yield changes.UNRECORDED
    elif record := records.metadata(job.output[0]):
        new = set(records.parameters(job)) - set(record.params or ())
        by_parameter = {"version": changes.UPDATED, "content": changes.FILES, "source": changes.FILES}
        yield from (by_parameter.get(name, changes.OPTIONS) for name, value in job.params.items() if repr(value) in new)
