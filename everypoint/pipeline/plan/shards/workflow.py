"""What the rules of a run with shards call, in the driver and in the Snakemake of each cluster job.

A job reads only its own order, so its start does not depend on the number of clips. Only the driver loads pyarrow.
"""

import atexit
import contextlib
import functools
import logging
import os
import secrets
import sys
from collections.abc import Callable, Mapping
from pathlib import Path
from typing import TYPE_CHECKING, Any

from everypoint.base.artifacts import atomic
from everypoint.base.artifacts.runs import events
from everypoint.base.artifacts.runs.removal import remove
from everypoint.base.artifacts.runs.result import record_path
from everypoint.config.cost import PLAIN_MB, Cost
from everypoint.config.load import parse_config
from everypoint.config.variants import versioned_runs
from everypoint.data.video.cache import recall
from everypoint.dataset.layout import Layout, report_state, work_folder
from everypoint.errors import ArtifactError, ResourceError, ends_with_a_sentence
from everypoint.pipeline.plan import changes
from everypoint.pipeline.plan.display.job_record import JobRecord, add_to_record
from everypoint.pipeline.plan.display.view import count
from everypoint.pipeline.plan.driver import check_folder
from everypoint.pipeline.plan.patches.invocation import command_line, runs_jobs
from everypoint.pipeline.plan.plan import Plan
from everypoint.pipeline.plan.resources.needs import Needs
from everypoint.pipeline.plan.resources.placement import is_for_a_cluster
from everypoint.pipeline.plan.results import check_results, lock_results
from everypoint.pipeline.plan.rule_names import our_name
from everypoint.pipeline.plan.shards.orders import Demand, Order
from everypoint.pipeline.plan.shards.progress import ClipCounter, WatchedJob
from everypoint.pipeline.plan.videos import Videos
from everypoint.pipeline.plan.weights import downloads, fetch_weights
from everypoint.pipeline.stages.framework.declaration import all_stages

if TYPE_CHECKING:
    from everypoint.pipeline.plan.shards.estimate import Estimator

RUN = "EVERYPOINT_RUN"  # variable with the name of this run's folder of orders and markers
NO_DEMAND = Demand(Cost(0.0, PLAIN_MB), on_gpu=False, threads=1)
FAILURES_SHOWN = 5

logger = logging.getLogger(__name__)
driver_log = logging.getLogger("snakemake.logging")


def plan_without_videos(keys: Mapping[str, Any], source: str) -> Plan:
    """The plan that knows the presets, weights and environments of a configuration, but none of its clips."""
    config = parse_config(keys, source)
    check_folder("results", config.results, source)
    config, runs = versioned_runs(config, source)
    return Plan(config, Videos(config, {}), runs)


checked_plan_of_shards = ends_with_a_sentence()(plan_without_videos)


def forecast(plan: Plan, estimator: Estimator) -> list[str]:
    """What a run will take and download."""
    return [*estimator.plan.notices, *estimator.lines(), *downloads(plan, estimator.plan.stages)]


class ShardNeeds(Needs):
    """The resources of the jobs of shards, as a cluster job knows them: from its order."""

    def __init__(self, plan: Plan, run: str, here: Callable[[], bool] = lambda: False) -> None:
        super().__init__(plan, here)
        self.results = Path(plan.results)
        self.folder = work_folder(self.results) / run

    def order_path(self, preset: str, shard: int) -> Path:
        """The file with the order of a job."""
        return self.folder / f"{preset}.{shard:05d}.json"

    def demand(self, wildcards: Any) -> Demand:
        """What a job needs."""
        order = Order.load(self.order_path(wildcards.preset, int(wildcards.number)))
        return order.demand if order else NO_DEMAND

    def _of_job(self, wildcards: Any) -> Any:
        return self.demand(wildcards)

    def cost(self, step: Any) -> Cost:
        return step.cost

    def on_gpu(self, step: Any) -> bool:
        return step.on_gpu

    def _gpu_speed(self, step: Any) -> float:
        return 1.0  # its seconds are elapsed ones

    def _published_speed(self, step: Any) -> None:
        return None

    def markers(self) -> list[str]:
        """The outputs of the jobs of this run."""
        return []

    def targets(self) -> list[str]:
        """The inputs of the rule all."""
        return []

    def report_options(self) -> dict[str, Any]:
        """A parameter of the rule report."""
        return {}


class ShardRun(ShardNeeds):
    """The same in the driver, which plans the run, writes the orders and tells how the run goes."""

    def __init__(self, plan: Plan, workflow: Any, source: str) -> None:
        from everypoint.pipeline.plan.shards.estimate import Estimator
        from everypoint.pipeline.plan.shards.planner import plan_shards

        super().__init__(plan, secrets.token_hex(4), here=lambda: not is_for_a_cluster(workflow))
        os.environ[RUN] = self.folder.name
        check_results(self.results, sharded=True)
        self.shards = plan_shards(plan.config, source, _forced_stages(), download=runs_jobs())
        self._estimator = Estimator(self.shards, self._here)
        self._demand = functools.cache(self._estimator.demand)
        self._counter: ClipCounter | None = None
        self._has_forecast = False
        driver_log.addFilter(functools.partial(self._shorten_dry_run, workflow))
        clips, jobs = count(len(self.shards.assignment.clips), "clip"), count(len(self.shards.pending), "shard")
        text = f"{clips}, preset {', '.join(plan.presets)}: {jobs} to do"
        events.tell("shards", results=plan.results, totals=self.shards.totals, text=text)

    def _shorten_dry_run(self, workflow: Any, record: logging.LogRecord) -> bool:
        """A filter of Snakemake's log that replaces the jobs of a dry run by an estimate."""
        if not workflow.dryrun:
            return True
        if not self._has_forecast:
            self._has_forecast = True
            atexit.register(sys.stdout.write, "\n".join(["", *forecast(self.plan, self._estimator), ""]))
        return getattr(record, "event", None) != "job_info"

    def demand(self, wildcards: Any) -> Demand:
        job = wildcards.preset, int(wildcards.number)
        return self._demand(*job) if job in self.shards.pending else NO_DEMAND

    def markers(self) -> list[str]:
        return [self.order_path(*job).with_suffix(".done").as_posix() for job in self.shards.pending]

    def targets(self) -> list[str]:
        summary = recall(self.results / "summary.json", dict[str, Any]) or {}
        is_current = summary.get("state") == report_state(self.results, self.report_options())
        if is_current and not self.shards.pending and (self.results / "report.html").exists():
            return [f"{self.plan.results}/report.html"]
        return [(self.folder / "report.done").as_posix()]

    def report_options(self) -> dict[str, Any]:
        config = self.plan.config
        return {
            "title": config.report.title,
            "totals": self.shards.totals,
            "overlays": config.shards.overlays if config.overlay.enabled else 0,
            "overlay": config.overlay.model_dump(mode="json"),
        }

    @ends_with_a_sentence()
    def start(self, dag: Any) -> None:
        """Before the first job: lock the results, fetch weights, and replace the orders of earlier runs."""
        config, shards = self.plan.config, self.shards
        lock_results(self.results)
        JobRecord(dag, self.results)
        add_to_record(self.results, {"totals": shards.totals})
        changes.tell(shards.notices)
        fetch_weights(self.plan, shards.stages)
        for sentence in self._estimator.disk_warnings():
            logger.warning("%s", sentence)
        shards.save()
        self._remove_orders()
        keys = config.model_dump(mode="json", exclude={"videos", "per_video"}, exclude_defaults=True)
        keys["methods"] = list(config.methods)  # whose default depends on variants
        watched = []
        for (preset, number), shard in shards.pending.items():
            path, demand = self.order_path(preset, number), self._demand(preset, number)
            own = keys | ({"store": None} if shards.policies[preset].forced_at else {})  # which would restore them
            Order(preset, number, own, shards.policies[preset], demand, shard.tasks).save(path)
            names = {task.name for task in shard.outdated}
            watched.append(WatchedJob(Layout(self.results, preset).journal(number), path.with_suffix(".done"), names))
        self._counter = ClipCounter(watched, sum(shards.totals.values()))
        self._counter.start(self.results)

    def _remove_orders(self) -> None:
        """Remove the orders and markers of all runs. Journals stay."""
        with contextlib.suppress(ResourceError):  # a job of an earlier run may have one open
            remove(work_folder(self.results).glob("*/"), root=self.results)

    def end(self, *, failed: bool) -> None:
        """After the last job: tell what was made, and why jobs have failed."""
        from everypoint.dataset.summary import summary_lines

        if self._counter is None:
            return
        self._counter.stop()
        if failed:
            lines = [*self._failures(), *summary_lines(self.results, self.shards.totals)]
            sys.stderr.write("".join(f"everypoint: {line}\n" for line in lines))
            return
        self._remove_orders()
        if not any(work_folder(self.results).glob("*.journal")):
            with contextlib.suppress(ResourceError):
                remove([work_folder(self.results)], root=self.results)
        driver_log.info("\n".join(summary_lines(self.results, self.shards.totals)))

    def _failures(self) -> list[str]:
        """The sentences that failed jobs have left, each once."""
        logs = [self.results / "logs" / f"{preset}.{number:05d}.log" for preset, number in self.shards.pending]
        sentences: dict[str, Path] = {}
        for log in (*logs, self.results / "logs" / "report.log"):
            try:
                sentences.setdefault(atomic.read_json(record_path(log))["sentence"], log)
            except ArtifactError, KeyError:
                continue
        lines = [f"a job failed: {sentence} (log: {log})" for sentence, log in sentences.items()]
        return [
            *lines[:FAILURES_SHOWN],
            "The run is incomplete. Finished clips are kept; repeat the command to resume.",
        ]


def _forced_stages() -> set[str]:
    """The stages that Snakemake's ``--forcerun`` or ``--forceall`` names. A part stands for its whole stage."""
    stages, arguments = all_stages(), command_line()
    names = stages if getattr(arguments, "forceall", False) else map(our_name, getattr(arguments, "forcerun", ()) or ())
    return {stages[name].whole for name in names if name in stages}


@ends_with_a_sentence()
def needs_of(workflow: Any, plan: Plan, source: str) -> ShardNeeds:
    """The planned run in the driver, and the reader of orders in a job."""
    if not workflow.is_main_process:
        return ShardNeeds(plan, os.environ.get(RUN, "none"))
    needs = ShardRun(plan, workflow, source)
    workflow.register_envvars(RUN)
    return needs
