"""Spares Snakemake work that it repeats for every job to no effect, which counts with thousands of videos.

It derives the signature of a method twice per resource. And a dry run formats each command three times, even if it
prints none. Python's garbage collector meanwhile searches the growing graph of jobs, which has no garbage.
"""

import gc
import inspect
from typing import Any

from snakemake.common import overwrite_function_params
from snakemake.resources import Resource

from everypoint.pipeline.plan.rule_names import our_name

OBJECTS_PER_COLLECTION = 2_000_000

_usual_thresholds = gc.get_threshold()


def before_planning() -> None:
    """Collect garbage seldom, and tell Snakemake once which parameters its evaluation of a resource has."""
    gc.set_threshold(OBJECTS_PER_COLLECTION)
    parameters: Any = inspect.signature(Resource.evaluate).parameters
    overwrite_function_params(Resource.evaluate, parameters)


def before_scheduling(workflow: Any) -> None:
    """Collect garbage as usual in a real run. A dry run that prints no commands gets none to format."""
    if not workflow.dryrun:
        gc.set_threshold(*_usual_thresholds)
    elif not workflow.output_settings.printshellcmds:
        for rule in workflow.rules:
            if our_name(rule.name):
                rule.shellcmd = None
