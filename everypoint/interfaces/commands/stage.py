"""``everypoint stage``: the command of every rule. ``snakemake -n -p`` prints these commands."""

import argparse
import importlib
import json
from collections.abc import Callable, Sequence
from pathlib import Path
from typing import Any

from everypoint.base.artifacts import atomic
from everypoint.base.artifacts.read_errors import retried
from everypoint.base.artifacts.runs.store import Store
from everypoint.errors import ConfigError, nearest
from everypoint.pipeline.jobs import job
from everypoint.pipeline.stages.framework.command import Command
from everypoint.pipeline.stages.framework.declaration import stage_modules, stage_named
from everypoint.pipeline.stages.framework.publishing import publish


def main(words: Sequence[str]) -> None:
    """Run one job. Without ``--log`` it logs to the terminal, and an error keeps its traceback.

    ``@FILE`` in place of the flags names a JSON file that lists them.
    """
    name, *flags = words or ["--help"]
    if len(flags) == 1 and flags[0].startswith("@"):
        flags = atomic.read_json(flags[0].removeprefix("@"))
    if name in stage_modules():
        command = Command(stage_named(name), flags)
        job.run(command.job, command.run)
    elif name in OTHERS:
        parser = argparse.ArgumentParser(f"everypoint stage {name}", description=OTHERS[name].__doc__)
        job.add_job_flags(parser)
        OTHERS[name](parser, flags)
    elif name in ("-h", "--help"):
        print(f"usage: everypoint stage NAME ...\n\n{main.__doc__}\n\nNAME: {', '.join([*stage_modules(), *OTHERS])}")
    else:
        raise ConfigError(f"there is no stage {name!r}", cure=nearest(name, [*stage_modules(), *OTHERS]))


def _publish(parser: argparse.ArgumentParser, words: Sequence[str]) -> None:
    """Link finished results to their documented paths."""
    parser.add_argument("--results", nargs="*", type=Path, default=[], help="the first output of each")
    parser.add_argument("--store", type=Path, required=True, help="which keeps the expensive results that they replace")
    parser.add_argument("--output", type=Path, required=True, help="one of these paths, or a file that marks the end")
    flags = parser.parse_args(words)

    def work() -> None:
        for path in flags.results:
            publish(path if path.is_dir() else path.parent, Store(flags.store))
        if flags.output.suffix == ".done":
            atomic.write_text(flags.output, "")

    job.run(job.job_of(flags, "publish", outputs=[flags.output]), work)


def _report(parser: argparse.ArgumentParser, words: Sequence[str]) -> None:
    """Write the page, the tables and the figures of all videos."""
    from everypoint.pipeline.plan.finishing import write_report
    from everypoint.pipeline.plan.frozen import frozen_plan

    parser.add_argument("--config", type=json.loads, help="the configuration, unless a running workflow has frozen it")
    parser.add_argument("--output", type=Path, required=True, help="the page, in the folder of results")
    flags = parser.parse_args(words)
    job.run(job.job_of(flags, "report", outputs=[flags.output]), lambda: write_report(frozen_plan(flags.config)))


def _shard(parser: argparse.ArgumentParser, words: Sequence[str]) -> None:
    """Track the clips of one shard, by the order that lies beside the output; or write the report of all shards."""
    parser.add_argument("--results", required=True, help="the folder of the data set")
    parser.add_argument("--output", required=True, help="a file that marks the end")
    parser.add_argument("--report", type=json.loads, help="the options of the report, to write that instead")
    flags = parser.parse_args(words)
    own = job.job_of(flags, "report" if flags.report else "tracks", outputs=[Path(flags.output)])
    module = importlib.import_module("everypoint.dataset.report" if flags.report else "everypoint.pipeline.shards.job")
    more: dict[str, Any] = (
        {"report": flags.report} if flags.report else {"device": own.device, "threads": flags.threads}
    )
    job.run(own, retried(lambda: module.run(results=flags.results, output=flags.output, **more)))


def _check(parser: argparse.ArgumentParser, words: Sequence[str]) -> None:
    """A test job of `everypoint check --slurm`."""
    from everypoint.interfaces.commands.check.node import check_node

    check_node(int(parser.parse_args(words).video))


OTHERS: dict[str, Callable[[argparse.ArgumentParser, Sequence[str]], None]] = {
    "publish": _publish,
    "report": _report,
    "shard": _shard,
    "check": _check,
}
