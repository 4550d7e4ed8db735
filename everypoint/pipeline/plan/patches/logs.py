"""Names the log and the benchmark of each job after its rule and preset, whatever its key is.

Snakemake demands that they have all wildcards of the outputs, lest two jobs share them. But a run has only one key
for each of these names, and people look for a log under the name that it had before.
"""

from typing import Any

from everypoint.pipeline.plan.rule_names import our_name


def name_logs(workflow: Any, results: str) -> None:
    """Give each of our rules with a key the log ``VIDEO/logs/RULE.NAME.PART.log``, and a benchmark beside it."""
    for rule in workflow.modifier.rules:
        if (name := our_name(rule.name)) and "key" in rule.wildcard_names and not rule.log:
            wildcards = (f"{{{of}}}" for of in ("preset", "method", "part") if of in rule.wildcard_names)
            path = f"{results}/{{video}}/logs/{'.'.join([name, *wildcards])}"
            rule.register_wildcards = lambda _: None
            rule.log_modifier = rule.benchmark_modifier = workflow.modifier.path_modifier
            rule.set_log(f"{path}.log")
            rule.benchmark = f"{path}.jsonl"
