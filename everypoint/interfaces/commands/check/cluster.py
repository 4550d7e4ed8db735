"""Check a cluster on the path that the run will take: through Snakemake, its plug-in and the user's profile."""

import argparse
import tempfile
from collections.abc import Generator, Iterator
from pathlib import Path

from everypoint.data.assets.cache import cache_folder
from everypoint.data.assets.datasets import dataset_path
from everypoint.errors import EverypointError
from everypoint.interfaces.commands.check import machine
from everypoint.interfaces.commands.check.findings import Finding
from everypoint.interfaces.commands.check.order import Order
from everypoint.interfaces.commands.check.probes import choose_probes, offered_partitions
from everypoint.interfaces.commands.check.profile import Profile
from everypoint.interfaces.commands.check.requirements import check_requirements, configured_plan, plan_of
from everypoint.interfaces.commands.check.submission import Submission
from everypoint.interfaces.commands.check.survey import Survey, survey
from everypoint.pipeline.plan.plan import Plan


def check_cluster(arguments: argparse.Namespace, stages: list[str]) -> Iterator[Finding]:
    """Plan the user's run, fetch what it needs, and submit jobs like its own that check these GPU stages."""
    try:
        profile, offered = Profile.read(arguments.profile), offered_partitions()
    except EverypointError as error:
        yield Finding("failed", "SLURM", str(error))
        return
    with tempfile.TemporaryDirectory(prefix=".everypoint-check-", dir=Path.cwd(), ignore_cleanup_errors=True) as folder:
        run, weights = None, []
        if plan := configured_plan(arguments.config or profile.config_file):
            run = yield from _dry_run(plan, profile, arguments.config, Path(folder))
            plan = plan_of(run.keys, "the configuration") if run else plan
            weights = yield from check_requirements(plan, run.stages if run else (), uses_conda=profile.uses_conda)
        else:
            yield Finding("skipped", "dry run", "there is no workflow_config.yaml here; name yours with --config")
        stages = yield from machine.check_weights(stages, chosen=bool(arguments.stages), common=plan is None)
        if arguments.account:
            yield Finding("warning", "account", "the run does not get --account; set slurm_account in the profile")
        if probes := (yield from choose_probes(arguments.slurm, offered, profile, run)):
            requests = [probe.request for probe in probes]
            order = Order(folder, requests, arguments.account, stages, weights, _shared_paths(plan))
            yield from Submission(order, probes).run(profile, 60 * arguments.wait)


def _dry_run(plan: Plan, profile: Profile, file: Path | None, folder: Path) -> Generator[Finding, None, Survey | None]:
    try:
        if plan.config.dataset:  # a dry run downloads nothing, and the driver's node may have no network
            dataset_path(plan.config.dataset, None)
        run = survey(profile, file, folder)
    except EverypointError as error:
        yield Finding("failed", "dry run", str(error))
        return None
    partitions = ", ".join(sorted({request.partition or "the default partition" for request in run.requests}))
    yield Finding("ok", "dry run", f"its jobs go to {partitions}" if partitions else "nothing is left to submit")
    return run


def _shared_paths(plan: Plan | None) -> list[str]:
    """The existing files and folders that the jobs read or write."""
    named = [cache_folder(), *((plan.config.videos, plan.config.dataset, plan.config.results) if plan else ())]
    paths = [Path(name).expanduser().absolute() for name in named if isinstance(name, str | Path)]
    return [str(path) for path in paths if path.exists()]
