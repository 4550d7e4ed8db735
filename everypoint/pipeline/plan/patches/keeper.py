"""Keeps the jobs whose results are valid out of a run, whatever Snakemake thinks of them. See :mod:`origins`."""

from __future__ import annotations

import contextlib
import functools
import logging
import os
from collections.abc import Awaitable, Callable, Iterable, Iterator
from pathlib import Path
from typing import Any

from everypoint.base.artifacts import atomic
from everypoint.base.artifacts.read_errors import unless_damaged
from everypoint.base.artifacts.runs.result import record_path
from everypoint.base.artifacts.runs.set_aside import set_aside_damaged
from everypoint.data.assets.hub import link_or_copy
from everypoint.errors import ResourceError, ends_with_a_sentence, some
from everypoint.pipeline.plan.patches.kept_tracks import STAGES as RESULTS
from everypoint.pipeline.plan.patches.kept_tracks import KeptTracks
from everypoint.pipeline.plan.patches.origins import DECODING, EXPENSIVE, PARTS, Job, Origins, has_origin, stage_of
from everypoint.pipeline.plan.patches.previous import PreviousResults
from everypoint.pipeline.plan.plan import Plan
from everypoint.pipeline.plan.results import check_free
from everypoint.pipeline.plan.rule_names import rule_of
from everypoint.pipeline.plan.weights import (
    WITHOUT_WEIGHTS,
    fitted_without_weights,
    gains_from_weights,
    made_without_weights,
)

PREVIOUS = "model.previous.pt"  # a model that is being replaced, until its successor is complete
logger = logging.getLogger(__name__)


class Keeper:
    """Decides for Snakemake's graph which of the jobs up to the models run.

    Args:
        dag: Snakemake's graph of jobs.
        origins: of the folder of results.
        plan: of the run.

    Attributes:
        restored: the jobs whose outputs are not computed, but taken from the previous generation.
    """

    def __init__(self, dag: Any, origins: Origins, plan: Plan) -> None:
        self._dag, self._origins, self._plan = dag, origins, plan
        self._recompute, self.previous = plan.config.recompute_outdated, PreviousResults(origins)
        self.restored: set[Job] = set()
        self._unrestored: set[Job] = set()  # those of them whose files are not yet in place
        self.damaged_outputs = functools.cache(ends_with_a_sentence()(self._find_damage))
        self._weights_arrived = functools.cache(self._read_weights_arrived)
        self._warn_once = functools.cache(functools.partial(logger.warning, "%s"))
        self._incomplete = origins.incomplete
        self._requested: dict[Job, bool] = {}  # to be made again on the user's wish
        self._kept: set[Job] = set()
        self._running: set[Job] = set()  # once a job is part of the run, it stays so
        self._begun = False

    async def choose(self, update_needrun: Callable[..., Awaitable[None]], **options: Any) -> None:
        """Let Snakemake choose the jobs of the run from those that are not kept.

        It ignores jobs that it takes for finished. A kept job whose output is missing joins the run if another job
        needs that output. It then only restores the file, and the kept jobs after it stay kept.
        """
        dag, self._kept = self._dag, set()
        jobs = [job for job in dag.jobs if has_origin(job) and not dag.finished(job) and job not in self._running]
        for job in jobs:
            if job not in self._requested and await dag.workflow.persistence.incomplete(job):
                self._incomplete.add(job)
        self._unrestored = set(filter(self._can_be_restored, jobs))
        self.restored |= self._unrestored
        kept = {job for job in jobs if self._can_be_kept(job)} | self._unrestored
        kept |= {maker for job in kept for maker in dag.dependencies[job] if self._is_another_shard(maker)}
        later = KeptTracks(
            dag, self._origins, self._can_be_kept, lambda job: self.is_requested(job) or self.must_run(job)
        )
        kept |= later.among(job for job in dag.jobs if not dag.finished(job))
        while True:
            dag._finished |= kept
            # Snakemake would not examine the readers of a restored result if a job before that one runs.
            readers = {job: dag.depending.pop(job, {}) for job in self.restored}
            try:
                await update_needrun(**options)
            finally:
                dag.depending.update(readers)
                dag._finished -= kept
                dag._len = len(dag._finished | set(dag.needrun_jobs()))
            needed = set(self._needed(dag.needrun_jobs(), kept))
            if not needed:
                break
            kept -= needed
        self._kept = kept
        if self._begun:  # after a checkpoint
            self.begin()

    async def postprocess(self, postprocess: Callable[..., Awaitable[None]], **options: Any) -> None:
        """Wrap Snakemake's last step of planning, in which it drops the jobs that --until leaves out."""
        await postprocess(**options)
        if not options.get("check_initial"):  # which only a run and a dry run set, and no flag such as --summary
            return
        dag = self._dag
        self.restored &= dag.jobs
        self._unrestored &= dag.jobs
        if dag.workflow.dryrun or not any(map(rule_of, dag.jobs)):
            return
        if dag.workflow.touch or not any(map(rule_of, dag.needrun_jobs())):
            self._begin_without_jobs()

    @ends_with_a_sentence()
    def _begin_without_jobs(self) -> None:
        """Do the part of :meth:`begin` that is also due if none of our jobs runs."""
        if self._unrestored:
            check_free(Path(self._plan.results))
            self._restore()
        if not self._origins.is_saved():
            with contextlib.suppress(ResourceError, OSError):  # results may be read-only, or in use
                check_free(Path(self._plan.results))
                self._origins.save()
        for sentence in self._notice_of_models():
            self._warn_once(sentence)  # Snakemake chooses its jobs several times

    def must_run(self, job: Job) -> bool:
        """Whether a job's outputs are to be replaced, although Snakemake's record of it may fit."""
        if not has_origin(job):
            reads_restored = not self.restored.isdisjoint(self._dag.dependencies[job])
            return reads_restored or bool(self.damaged_outputs(job)) or self.lacked_weights(job)
        if not self._origins.is_known(job):
            return False
        return self.is_requested(job) or not self._origins.is_valid(job)

    def is_current(self, job: Job) -> bool:
        """Whether the outputs of a job with an origin were completely made from what it would use now."""
        return job not in self._incomplete and self._origins.is_valid(job)

    def keeps(self, job: Job) -> bool:
        """Whether the outputs of a job with an origin stay as they are."""
        return has_origin(job) and job in self._kept and job not in self.restored

    def lacks_record(self, job: Job) -> bool:
        """Whether nothing tells how the outputs of a job were made."""
        is_known = has_origin(job) and self._origins.is_known(job)
        return not is_known and self._dag.workflow.persistence.metadata(job.output[0]) is None

    def _find_damage(self, job: Job) -> list[Path]:
        """The damaged archives among a job's outputs. No later job may read them, so modified ones are checked here."""
        damaged = []
        for file in job.output if rule_of(job) in RESULTS else ():
            record = file.endswith(".npz") and os.path.exists(file) and self._dag.workflow.persistence.metadata(file)
            if record and os.path.getmtime(file) != record.endtime and unless_damaged(atomic.load_npz, file) is None:
                damaged.append(Path(file))
        return damaged

    def lacked_weights(self, job: Job) -> bool:
        """Whether tracks are made again because optional weights have arrived.

        A model is fitted again only on request.
        """
        return not self._fits_model(job) and self._weights_arrived(job, WITHOUT_WEIGHTS)

    def _fits_model(self, job: Job) -> bool:
        return job.wildcards.get("preset") in self._plan.jobs["optimize"]

    def _read_weights_arrived(self, job: Job, mark: str) -> bool:
        """Whether a job's stored tracks have this mark of missing weights, and the weights are there now."""
        if rule_of(job) != "tracks" or not os.path.exists(job.output[0]):
            return False
        preset = self._plan.presets[job.wildcards.preset]
        return gains_from_weights(self._plan.config, preset) and made_without_weights(job.output[0], mark)

    def _can_be_restored(self, job: Job) -> bool:
        if rule_of(job) not in EXPENSIVE or not self.previous.has(job) or self._is_renewed(job):
            return False
        workflow, allowed = self._dag.workflow, self._dag.rules_allowed_for_needrun
        if workflow.touch or (allowed and job.rule.name not in allowed):
            return False
        if not all(map(os.path.exists, job.output)):
            return True
        return "params" in map(str, workflow.rerun_triggers) and not self._can_be_kept(job)

    def _can_be_kept(self, job: Job) -> bool:
        if self._is_renewed(job) or not self.is_current(job):
            return False
        if job in self._dag.targetjobs and not all(map(os.path.exists, job.output)):
            return False
        corrected = rule_of(job) in DECODING and self._origins.is_outdated(job)
        return not corrected or self._origins.has_expensive_results(job)  # else new frames cost nothing

    def _is_another_shard(self, job: Job) -> bool:
        """Whether a job only makes a temporary part, or is new because the work is now split in another way."""
        if _is_temporary(job):  # which may last have run with other options
            return not self._is_renewed(job)
        return bool(job.wildcards.get("shard")) and not (self._origins.is_known(job) or self._is_renewed(job))

    def _is_renewed(self, job: Job) -> bool:
        """Whether the user has requested this job, or one before it."""
        return any([self.is_requested(job), *map(self._is_renewed, filter(has_origin, self._dag.dependencies[job]))])

    def is_requested(self, job: Job) -> bool:
        """Whether the user wants a job to run again."""
        if job not in self._requested:
            dag = self._dag
            forced = job.rule in dag.forcerules and job not in dag.omitforce
            forced |= job not in self._incomplete and not dag.forcefiles.isdisjoint(job.output)
            self._requested[job] = forced or (self._recompute and self._origins.is_outdated(job))
        return self._requested[job]

    def _needed(self, jobs: Iterable[Job], kept: set[Job]) -> Iterator[Job]:
        """The kept jobs that must restore a missing input of these jobs, or of each other."""
        for job in jobs:
            for maker, files in self._dag.dependencies[job].items():
                if maker in kept and maker not in self._unrestored and not self._is_usable(maker, files):
                    yield maker
                    yield from self._needed([maker], kept)

    def _is_usable(self, maker: Job, files: Iterable[str]) -> bool:
        """Whether a job that reads these outputs of a kept job gets a valid origin from them."""
        if not all(map(os.path.exists, files)) or maker in self._incomplete or self.lacks_record(maker):
            return False
        return not (_is_temporary(maker) and self.must_run(maker))

    # ------------------------------------------------------------------------------------------------ the run

    def notice(self, *, again: bool = True) -> list[str]:
        """Sentences about results that are kept although they could be better; ``again`` also for known ones."""
        weights = self._notice_of_models()
        jobs = [job for job in self._outdated() if again or not self._origins.was_told(job)]
        if not jobs:
            return weights
        stages = " and ".join(sorted({stage_of(job) for job in jobs}))
        videos = some(sorted({job.wildcards.video for job in jobs}), 2)
        return [
            f"An update has corrected the stage {stages}. The earlier results of {videos} are kept, with the flows and "
            "models that were made from them. `everypoint run --recompute-outdated` applies the correction; after new "
            "frames it computes flows and models again only where the pixels differ.",
            *weights,
        ]

    def _notice_of_models(self) -> list[str]:
        """The sentence about models that lacked weights which are there now, if there are such models."""
        of_models = filter(self._fits_model, self._dag.jobs)
        tracks = [job for job in of_models if self._weights_arrived(job, WITHOUT_WEIGHTS)]
        unmended = {job.wildcards.video for job in tracks if not self._is_renewed(job)}
        return [fitted_without_weights(sorted(unmended))] if unmended else []

    def _outdated(self) -> list[Job]:
        return [
            job
            for job in self._kept
            if job in self._dag.jobs and rule_of(job) != "networks" and self._origins.is_outdated(job)
        ]

    @ends_with_a_sentence()
    def begin(self) -> None:
        """Prepare the folder of results for the jobs that will run. It is called again after each checkpoint."""
        if not self._begun:  # after a checkpoint, these files may be new already
            for job in self._dag.needrun_jobs():
                for path in self.damaged_outputs(job):
                    set_aside_damaged(path)
        self._begun = True
        self._restore()
        self._warn_of_outdated_results()
        for job in set(filter(has_origin, self._dag.needrun_jobs())) - self._running:
            self._running.add(job)
            self._prepare_replacement(job)
        self._origins.save()

    def _warn_of_outdated_results(self) -> None:
        for sentence in self.notice(again=False):
            logger.warning("%s", sentence)
        for job in self._outdated():
            self._origins.note_told(job)

    def _prepare_replacement(self, job: Job) -> None:
        """Save the outputs of a job, which Snakemake deletes when it starts."""
        self.set_aside(job)
        if rule_of(job) in EXPENSIVE and self._is_forced(job):
            self._origins.discard(job)  # so that the next run finishes what was requested
        if _has_model(job):
            model = Path(job.output.model)
            with atomic.atomic_path(model.with_name(PREVIOUS)) as temporary:
                link_or_copy(model, temporary)

    def _is_forced(self, job: Job) -> bool:
        """Whether the user has requested a job, or one that computes a part of its result."""
        parts = [maker for maker in self._dag.dependencies[job] if rule_of(maker) in PARTS]
        return any(map(self.is_requested, [job, *parts]))

    def sets_aside(self, job: Job) -> bool:
        """Whether a job's outputs outlast their replacement.

        A model always does. Its inputs do unless they are temporary or unfinished, or the user has forced their job.
        """
        if rule_of(job) not in EXPENSIVE or not os.path.exists(job.output[0]):
            return False
        return _has_model(job) or not (_is_temporary(job) or job in self._incomplete or self._is_forced(job))

    def set_aside(self, job: Job) -> None:
        """Save the outputs of a job before they are deleted, if :meth:`sets_aside` holds."""
        if self.sets_aside(job):
            self.previous.keep(job, is_recorded=job not in self._incomplete)

    def _restore(self) -> None:
        while self._unrestored:
            self.set_aside(job := self._unrestored.pop())
            self.previous.restore(job)
            self._incomplete.discard(job)
            Path(job.output[0]).with_name(PREVIOUS).unlink(missing_ok=True)
            record_path(job.log[0]).unlink(missing_ok=True)  # of a failure with the other options
            for file in job.output:
                self._dag.workflow.persistence.cleanup_metadata(file)

    def finished(self, job: Job) -> None:
        """Note the origin of what a job has made. Snakemake also calls this for jobs that have failed."""
        if has_origin(job):
            self._origins.note_finished(job, requested=self.is_requested(job))
        if rule_of(job) in EXPENSIVE and all(map(os.path.exists, job.output)):
            Path(job.output[0]).with_name(PREVIOUS).unlink(missing_ok=True)
            self.previous.prune(job)


def _has_model(job: Job) -> bool:
    """Whether a job's output is a model that exists. Models are written atomically, so it is a finished one."""
    return rule_of(job) == "optimize" and os.path.exists(job.output.model)


def _is_temporary(job: Job) -> bool:
    """Whether Snakemake deletes the outputs of a job once they have been read."""
    return has_origin(job) and all(file.flags.get("temp") for file in job.output)
