"""Makes ``--until`` and ``--omit-from`` cover all rules of a stage, and ``--until`` run all jobs that it lists.

Snakemake starts no job after one that ``--until`` names, even if a further named job needs it. So it would skip a fit
that starts from another fit, and the matches of ``--until flow matches``.
"""

import functools
from typing import Any

from everypoint.pipeline.plan.rule_names import our_name, rule_of
from everypoint.pipeline.stages.framework.declaration import all_stages


@functools.cache
def patch_until_and_omit_from() -> None:
    """Patch Snakemake, once per process."""
    from snakemake.dag import DAG  # which cannot be the first import of Snakemake

    dag: Any = DAG
    is_named, is_omitted, cleanup = dag.in_until, dag.in_omitfrom, dag.cleanup

    def drop_needless_jobs(self: Any) -> None:
        cleanup(self)
        self._len = len(self._finished | self._needrun)  # else the progress counts them, as in "4 of 17 steps done"

    dag.cleanup = drop_needless_jobs
    dag.until_jobs = lambda self: (job for job in self.jobs if is_named(self, job) or _does(job, self.untilrules))
    dag.in_omitfrom = lambda self, job: is_omitted(self, job) or _does(job, self.omitrules)
    dag.in_until = lambda self, job: False  # now only asked when a job has finished; needless jobs are gone by then


def _does(job: Any, rules: set[str]) -> bool:
    """Whether a job does the work of one of these stages under another name, as ``join`` does that of ``optimize``."""
    stage = all_stages().get(rule_of(job).removesuffix("_part"))
    return stage is not None and stage.whole in map(our_name, rules)
