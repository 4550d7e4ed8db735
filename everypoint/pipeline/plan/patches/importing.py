"""Keeps our default target and our limit on memory away from a workflow that imports ours as a module."""

from typing import Any

from everypoint.pipeline.plan.driver import share_memory
from everypoint.pipeline.plan.resources.needs import Needs
from everypoint.pipeline.plan.rule_names import our_name

OWN_MEMORY = "everypoint_memory"  # in MB; a limit on mem_mb would also apply to the rules of the importing workflow


def restore_default_target(workflow: Any, before: str | None) -> None:
    """Restore the default target from before the import.

    Without one, the workflow's next rule becomes the target. If there is none, or it has wildcards, our rule all does.
    """
    ours, check = workflow.modifier.avail_rulename("all"), workflow.check
    workflow.default_target = before

    def check_with_target() -> None:
        if not workflow.default_target or workflow.get_rule(workflow.default_target).has_wildcards():
            workflow.default_target = ours
        check()

    if ours:
        workflow.check = check_with_target  # Snakemake calls it after it has read all rules


def share_memory_among_our_jobs(workflow: Any, needs: Needs) -> None:
    """Apply :func:`share_memory` to the rules of this module only."""
    if workflow.is_main_process and share_memory(workflow, OWN_MEMORY):
        for rule in workflow.modifier.rules:
            if "gpu" in rule.resources and our_name(rule.name):
                rule.resources[OWN_MEMORY] = needs.resources()["mem_mb"]
