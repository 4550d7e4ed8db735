"""The calls of the Snakefile."""

import contextlib
from pathlib import Path
from typing import Any

from everypoint.base.artifacts.runs.fit_link import remove_stale_links
from everypoint.config.shards import has_shards
from everypoint.data.assets.datasets import downloads_allowed
from everypoint.errors import ResourceError
from everypoint.pipeline.plan import changes, driver, finishing, flags, frozen, recording, settings, withdrawal
from everypoint.pipeline.plan.advice import advise, recommend_shards
from everypoint.pipeline.plan.cluster.bundles import share_gpus
from everypoint.pipeline.plan.cluster.requests import fit_requests
from everypoint.pipeline.plan.cluster.retries import RetryPolicy
from everypoint.pipeline.plan.display import announce
from everypoint.pipeline.plan.display.closing import closing_summary
from everypoint.pipeline.plan.display.failures import FailureCauses
from everypoint.pipeline.plan.display.job_record import JobRecord
from everypoint.pipeline.plan.make import CACHE
from everypoint.pipeline.plan.patches.apptainer import use_image
from everypoint.pipeline.plan.patches.clock_skew import allow_inputs_from_the_future
from everypoint.pipeline.plan.patches.commands import start_commands
from everypoint.pipeline.plan.patches.files import keep_documented_files, protect_outputs, tolerate_missing_inputs
from everypoint.pipeline.plan.patches.handlers import around_the_jobs, before_the_jobs_of_a_node
from everypoint.pipeline.plan.patches.importing import restore_default_target, share_memory_among_our_jobs
from everypoint.pipeline.plan.patches.invocation import command_line, find_files_of_profiles, runs_jobs
from everypoint.pipeline.plan.patches.logs import name_logs
from everypoint.pipeline.plan.patches.planning import before_planning
from everypoint.pipeline.plan.patches.provenance import leave_reruns_to_keys
from everypoint.pipeline.plan.patches.until import patch_until_and_omit_from
from everypoint.pipeline.plan.patches.wildcards import release_wildcards
from everypoint.pipeline.plan.plan import Plan
from everypoint.pipeline.plan.report_files import save_report_edits
from everypoint.pipeline.plan.resources.estimate import warn_of_disk
from everypoint.pipeline.plan.resources.needs import Needs
from everypoint.pipeline.plan.resources.placement import is_for_a_cluster
from everypoint.pipeline.plan.results import hold_lock, open_results
from everypoint.pipeline.plan.rule_names import register_rules, rule_of
from everypoint.pipeline.plan.rules import Rules
from everypoint.pipeline.plan.shards.workflow import ShardRun, checked_plan_of_shards, needs_of
from everypoint.pipeline.plan.weights import fetch_weights, finding_optional_weights
from everypoint.pipeline.stages.framework.declaration import stage_modules
from everypoint.pipeline.stages.framework.keyed import is_stored

RULES = (*stage_modules(), "features_part", "publish", "publish_file", "publish_folder", "report")

_loaded: dict[int, tuple[Plan, Needs, Rules]] = {}  # by the id of a workflow, which reads a module for each `use rule`
_started: list[Any] = []  # the workflows of this process that have been prepared


def load_plan(workflow: Any) -> tuple[Plan, Needs, Rules]:
    """Read the configuration; returns the plan, its resources, and the functions for its rules.

    Jobs on a cluster call this too.
    """
    is_module = not workflow.modifier.is_main_snakefile()
    find_files_of_profiles()
    leave_reruns_to_keys()
    patch_until_and_omit_from()
    tolerate_missing_inputs()
    allow_inputs_from_the_future()
    fit_requests()
    closing_summary.listen()
    if not is_module:
        driver.set_up_threads()
        driver.use_this_machine(workflow)
        driver.share_memory(workflow)
    run = frozen.frozen_run(workflow)
    keys, source = (run.keys, run.source) if run else settings.read_keys(workflow)
    register_rules(RULES, workflow.modifier.avail_rulename)
    if is_first := settings.is_first_import(workflow, keys):
        announce.announce_warnings()
        if workflow.is_main_process and (arguments := command_line()):
            flags.check_command_line(arguments, sharded=has_shards(keys), is_module=is_module)
        with downloads_allowed(runs_jobs()):
            _loaded[id(workflow)] = _planned(workflow, keys, source, run)
    plan, needs, rules = _loaded[id(workflow)]
    workflow.register_pathvars(results=plan.results)
    settings.check_paths(workflow, plan.results)
    if is_first and not has_shards(keys):  # on a cluster, the node deletes the outputs of its job
        protect_outputs(lambda job: _save_edits(rules, job))
    if is_first and workflow.is_main_process:
        _prepare_driver(workflow, rules, keys, source, is_module=is_module)
    elif is_first:
        before_the_jobs_of_a_node(lambda scheduler: _share_gpus(scheduler, plan))
    workflow.globals["config"] = keys  # a module's may be shared
    return plan, needs, rules


def _planned(
    workflow: Any, keys: dict[str, Any], source: str, run: frozen.FrozenRun | None
) -> tuple[Plan, Needs, Rules]:
    sharded, entries = has_shards(keys), run.entries if run else None
    plan = checked_plan_of_shards(keys, source) if sharded else driver.checked_plan(keys, source, CACHE, entries)
    plan.videos.digests.update(run.digests if run else {})
    if workflow.is_main_process:
        plan.finds_weights = finding_optional_weights(plan.config.assets, download=runs_jobs())
    needs = needs_of(workflow, plan, source) if sharded else Needs(plan, lambda: not is_for_a_cluster(workflow))
    needs.is_local = driver.is_local(workflow)
    return plan, needs, Rules(needs, workflow, keys, run.forced if run else ())


def _prepare_driver(workflow: Any, rules: Rules, keys: dict[str, Any], source: str, *, is_module: bool) -> None:
    plan, arguments = rules.plan, command_line()

    def start() -> None:
        if not is_module:
            driver.drop_rate_limit(workflow.scheduler)
        start_run(workflow, rules.needs)
        frozen.freeze(plan, keys, source, rules.selection.forced)

    def end() -> None:
        remove_stale_links(Path(plan.results))
        finishing.publish_finished(plan, announce.steps_of(workflow, rules, with_finished=True))
        withdrawal.withdraw_at_the_end(plan, announce.steps_of(workflow, rules))

    frozen.pass_on_to_jobs(workflow)
    around_the_jobs(workflow, start, end)
    if not has_shards(keys):
        before_planning()
        flags.check_until(arguments, plan)
        recommend_shards(plan)  # now, because Snakemake will take minutes to plan so many
        deletes = bool(arguments and arguments.delete_all_output and not arguments.dryrun)
        if deletes or runs_jobs():
            finishing.fill_store(plan, before_deleting=deletes)
        if deletes:
            finishing.save_all_edits(plan)
        announce.announce_jobs(workflow, rules)


def _save_edits(rules: Rules, job: Any) -> None:
    if rule_of(job) == "report":
        save_report_edits(rules.plan)
    elif rule_of(job) and job.wildcards.get("key"):
        finishing.save_edits_of(rules.plan, rules.step(job.wildcards))


def _share_gpus(scheduler: Any, plan: Plan) -> None:
    share_gpus(scheduler, plan.config.jobs.per_gpu, sharded=bool(plan.config.shards.size))


def finish_rules(workflow: Any, needs: Needs, former_target: str | None) -> None:
    """Call this after the last rule. ``former_target`` is the workflow's default target before the first one."""
    name_logs(workflow, needs.plan.results)
    release_wildcards(workflow)
    keep_documented_files(workflow)
    start_commands(workflow)
    use_image(workflow, needs.plan.config.apptainer_image)
    if not workflow.modifier.is_main_snakefile():
        restore_default_target(workflow, former_target)
        share_memory_among_our_jobs(workflow, needs)


def start_run(workflow: Any, needs: Needs) -> None:
    """Before the first job: lock the results, fetch weights, and warn of what will be slow or large.

    A second call does nothing.
    """
    if any(workflow is other for other in _started):
        return
    _started.append(workflow)
    flags.check_execution(workflow)
    hold_lock(f"{CACHE}/run.lock")
    RetryPolicy(workflow.scheduler, only_ours=True)
    FailureCauses(workflow.scheduler)
    _share_gpus(workflow.scheduler, needs.plan)
    if isinstance(needs, ShardRun):
        needs.start(workflow.dag)
        closing_summary.follow(workflow)
        return
    plan, _, rules = _loaded[id(workflow)]
    steps, coming = list(announce.steps_of(workflow, rules)), announce.coming(workflow, rules)
    open_results(plan)
    record = recording.record_plan(plan)
    JobRecord(workflow.dag, Path(plan.results), after_checkpoint=lambda: recording.record_new_shots(plan, record))
    remove_stale_links(Path(plan.results))
    finishing.forget_failures(plan)
    changes.tell(announce.changes_of(workflow, rules))
    for step in steps:
        rules.source_state(step)  # cluster jobs take it from their driver
    with contextlib.suppress(ResourceError):  # a store that may only be read
        plan.store.register(Path(plan.results), [plan.places.key(step).digest for step in steps if is_stored(step)])
    fetch_weights(plan, {(step.stage.name, step.name) for step in steps if not rules.restores(step)})
    warn_of_disk(plan, coming)
    advise(needs, coming)
    withdrawal.withdraw_outdated(plan, record)
    closing_summary.follow(workflow, rules)
