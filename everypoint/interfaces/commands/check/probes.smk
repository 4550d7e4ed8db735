# The test jobs of `everypoint check --slurm`. Each rule has the name of one of the user's run, so that the profile's
# settings for that rule apply. See submission.py.

from everypoint.interfaces.commands.check.order import Order
from everypoint.pipeline.plan.cluster.requests import fit_requests
from everypoint.pipeline.plan.cluster.retries import RetryPolicy
from everypoint.pipeline.plan.patches.commands import EVERYPOINT, start_commands
from everypoint.pipeline.plan.rule_names import register_rules

fit_requests()
order = Order.load()
RULES = register_rules((request.rule for request in order.requests), str)


rule all:
    input:
        [order.file(number, "done") for number in range(len(order.requests))],
    localrule: True


for name in RULES:

    rule:
        name:
            name
        output:
            touch(order.file("{video}", "done")),
        log:
            order.file("{video}", "log"),
        wildcard_constraints:
            video=order.numbers_of(name),
        threads: lambda wildcards: order.request(wildcards).threads
        resources:
            **order.resources(),
        params:
            everypoint=EVERYPOINT,
        shell:
            "{params.everypoint:q} stage check --video {wildcards.video}"


start_commands(workflow)


onstart:
    RetryPolicy(workflow.scheduler)
