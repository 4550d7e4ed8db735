"""The command ``everypoint check``."""

import argparse
from collections.abc import Iterator
from pathlib import Path
from typing import TYPE_CHECKING

if TYPE_CHECKING:
    from everypoint.interfaces.commands.check.findings import Finding


def register(subparsers: argparse._SubParsersAction) -> None:
    """Add the command ``check``."""
    parser = subparsers.add_parser(
        "check",
        help="test the GPU, the weights and the cluster before a first run",
        description="Runs each GPU stage on a tiny scene, compares it with the CPU, and prints its time and memory. "
        "It downloads the weights of your configuration. The exit code is 1 if a check fails.",
    )
    parser.add_argument("--stages", nargs="+", metavar="NAME", help="only these, such as raft or omnimotion")
    parser.add_argument("--config", type=Path, metavar="FILE", help="of the run (default: workflow_config.yaml)")
    parser.add_argument(
        "--output", type=Path, default=Path("everypoint-check.txt"), metavar="FILE", help="default: %(default)s"
    )
    cluster = parser.add_argument_group("on a cluster")
    cluster.add_argument(
        "--slurm",
        nargs="*",
        metavar="PARTITION",
        help="submit test jobs as the run would (default: to the run's partitions and the profile's)",
    )
    cluster.add_argument("--profile", type=Path, metavar="FOLDER", help="the workflow's (default: profiles/slurm)")
    cluster.add_argument("--account", metavar="NAME", help="instead of slurm_account in the profile")
    cluster.add_argument(
        "--wait", type=float, default=15, metavar="MINUTES", help="for jobs to start (default: %(default)s)"
    )
    parser.set_defaults(run=run)


def run(arguments: argparse.Namespace) -> int:
    """Print each finding as it arrives, and then the verdict."""
    from everypoint.interfaces.commands.check.findings import verdict, write_report

    findings: list[Finding] = []
    for finding in _findings(arguments):
        findings.append(finding)
        print(finding.line(), flush=True)
        write_report(arguments.output, findings, "The check ended after these lines.")  # a driver may crash it
    write_report(arguments.output, findings, verdict(findings))
    print(f"\n{verdict(findings)}\nFor a bug report, attach {arguments.output}.")
    return int(any(finding.status == "failed" for finding in findings))


def _findings(arguments: argparse.Namespace) -> Iterator[Finding]:
    from everypoint.interfaces.commands.check import cluster, machine
    from everypoint.interfaces.commands.check.requirements import check_requirements, configured_plan

    stages = _stages(arguments.stages)
    yield machine.software()
    yield from machine.check_folders()
    if arguments.slurm is not None:
        yield from cluster.check_cluster(arguments, stages)
        return
    if plan := configured_plan(arguments.config):
        yield from check_requirements(plan)
    stages = yield from machine.check_weights(stages, chosen=bool(arguments.stages), common=plan is None)
    yield from machine.check_gpu(stages, expected=False)


def _stages(chosen: list[str] | None) -> list[str]:
    """The chosen stages, or all. Raises :class:`ConfigError` for an unknown one."""
    from everypoint.errors import ConfigError
    from everypoint.interfaces.commands.check.networks import NETWORKS
    from everypoint.interfaces.commands.check.training import PRESETS

    known = [*NETWORKS, *PRESETS]
    if unknown := [name for name in chosen or () if name not in known]:
        raise ConfigError(f"there is no stage {unknown[0]!r} to check", cure=f"choose from {', '.join(known)}")
    return chosen or known
