"""The calls of the Snakefile."""

from __future__ import annotations

from typing import Any

from everypoint.config.shards import has_shards
from everypoint.data.assets.datasets import downloads_allowed
from everypoint.pipeline.plan import changes, driver, flags, frozen, settings
from everypoint.pipeline.plan.advice import advise, recommend_shards
from everypoint.pipeline.plan.cluster.requests import fit_requests
from everypoint.pipeline.plan.cluster.retries import RetryPolicy
from everypoint.pipeline.plan.display import announce
from everypoint.pipeline.plan.display.closing import closing_summary
from everypoint.pipeline.plan.make import CACHE
from everypoint.pipeline.plan.patches.apptainer import use_image
from everypoint.pipeline.plan.patches.forks import fork_jobs
from everypoint.pipeline.plan.patches.handlers import before_the_first_job
from everypoint.pipeline.plan.patches.importing import restore_default_target, share_memory_among_our_jobs
from everypoint.pipeline.plan.patches.invocation import command_line, find_files_of_profiles, runs_jobs
from everypoint.pipeline.plan.patches.provenance import leave_reruns_to_keys
from everypoint.pipeline.plan.patches.scripts import start_from_any_folder
from everypoint.pipeline.plan.plan import RULES, Plan
from everypoint.pipeline.plan.resources.estimate import warn_of_disk
from everypoint.pipeline.plan.resources.needs import Needs
from everypoint.pipeline.plan.resources.placement import is_for_a_cluster
from everypoint.pipeline.plan.results import hold_lock, open_results
from everypoint.pipeline.plan.rule_names import register_rules
from everypoint.pipeline.plan.shards.workflow import ShardRun, checked_plan_of_shards, needs_of
from everypoint.pipeline.plan.state import State
from everypoint.pipeline.plan.weights import fetch_weights, finding_optional_weights

_states: dict[int, State] = {}  # by the id of a workflow, which reads a module once for each `use rule`
_started: list[Any] = []  # the workflows of this process that have been prepared


def load_plan(workflow: Any) -> tuple[Plan, Needs, State]:
    """Read the configuration; returns the plan, its resources and its state. Jobs on a cluster call this too."""
    is_module = not workflow.modifier.is_main_snakefile()
    find_files_of_profiles()
    start_from_any_folder()
    leave_reruns_to_keys()
    fit_requests()
    closing_summary.listen()
    if not is_module:
        driver.set_up_threads()
        driver.use_this_machine(workflow)
        driver.share_memory(workflow)
    run = frozen.frozen_run(workflow)
    keys, source = (run.keys, run.source) if run else settings.read_keys(workflow)
    rules = register_rules(RULES, workflow.modifier.avail_rulename)
    announce.announce_warnings()
    sharded = has_shards(keys)
    if workflow.is_main_process and (arguments := command_line()):
        flags.check_command_line(arguments, sharded=sharded, is_module=is_module)
    with downloads_allowed(runs_jobs()):
        entries = run.entries if run else None
        plan = checked_plan_of_shards(keys, source) if sharded else driver.checked_plan(keys, source, CACHE, entries)
    plan.videos.digests.update(run.digests if run else {})
    if workflow.is_main_process:
        plan.finds_weights = finding_optional_weights(plan.config.assets, download=runs_jobs())
    deletes = bool(getattr(command_line(), "delete_all_output", False)) and not getattr(command_line(), "dryrun", False)
    state = _states.setdefault(id(workflow), State(plan, workflow, run.forced if run else (), deletes=deletes))
    workflow.register_pathvars(results=plan.results)
    settings.check_paths(workflow, plan.results)
    is_first = settings.is_first_import(workflow, keys)
    with downloads_allowed(runs_jobs()):
        needs = needs_of(workflow, plan, source) if sharded else Needs(plan, lambda: not is_for_a_cluster(workflow))
    needs.is_local = driver.is_local(workflow)
    if is_first and not sharded:
        if workflow.is_main_process:
            recommend_shards(plan)  # now, because Snakemake will take minutes to plan so many
        announce.announce_jobs(workflow, needs, state)
    if workflow.is_main_process:
        frozen.pass_on_to_jobs(workflow)
        before_the_first_job(workflow, lambda: _start_and_freeze(workflow, needs, keys, source, is_module=is_module))
    runtime = plan.runtime() | {"rules": rules, "submitted": workflow.remote_exec}
    workflow.globals["config"] = keys | {"runtime": runtime}  # a module's may be shared
    return plan, needs, state


def finish_rules(workflow: Any, needs: Needs, former_target: str | None) -> None:
    """Call this after the last rule. ``former_target`` is the workflow's default target before the first one."""
    use_image(workflow, needs.plan.config.apptainer_image)
    if not workflow.modifier.is_main_snakefile():
        restore_default_target(workflow, former_target)
        share_memory_among_our_jobs(workflow, needs)


def _start_and_freeze(workflow: Any, needs: Needs, keys: dict[str, Any], source: str, *, is_module: bool) -> None:
    if not is_module:
        driver.drop_rate_limit(workflow.scheduler)
    start_run(workflow, needs)
    frozen.freeze(_states[id(workflow)].plan, keys, source, _states[id(workflow)].request.forced)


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
    if isinstance(needs, ShardRun):
        needs.start()
        closing_summary.follow(workflow)
        return
    state = _states[id(workflow)]
    plan, coming = state.plan, announce.Coming(workflow)
    open_results(plan)
    changes.tell(announce.changes_of(workflow, state))
    state.prepare(output for _, output in announce.outputs_of(workflow, plan))
    fetch_weights(plan, announce.stages_to_run(workflow))
    warn_of_disk(plan, coming)
    advise(needs, coming)
    fork_jobs()
    closing_summary.follow(workflow, state)
