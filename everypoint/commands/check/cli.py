"""The command ``everypoint check``."""

from __future__ import annotations

import argparse
import os
import socket
from collections.abc import Iterator, Mapping
from pathlib import Path
from typing import TYPE_CHECKING, Any

if TYPE_CHECKING:
    from everypoint.commands.check.findings import Finding

DEFAULT_CONFIG = Path("workflow_config.yaml")


def register(subparsers: argparse._SubParsersAction) -> None:
    """Add the command ``check``."""
    parser = subparsers.add_parser(
        "check",
        help="test the GPU, the weights and the cluster before a first run",
        description="Runs each GPU stage on a tiny scene, compares it with the CPU, and prints its time and memory. "
        "It downloads about 250 MB of weights. The exit code is 1 if a check fails.",
    )
    parser.add_argument("--stages", nargs="+", metavar="NAME", help="only these, such as raft or omnimotion")
    parser.add_argument("--config", type=Path, metavar="FILE", help="the configuration that names your folders")
    parser.add_argument(
        "--output", type=Path, default=Path("everypoint-check.txt"), metavar="FILE", help="default: %(default)s"
    )
    cluster = parser.add_argument_group("on a cluster")
    cluster.add_argument(
        "--slurm",
        nargs="*",
        metavar="PARTITION",
        help="check in one job per partition (default: those of the profile, or all if it is not edited yet)",
    )
    cluster.add_argument("--profile", type=Path, metavar="FOLDER", help="the workflow's (default: profiles/slurm)")
    cluster.add_argument("--account", metavar="NAME", help="instead of slurm_account in the profile")
    cluster.add_argument(
        "--wait", type=float, default=15, metavar="MINUTES", help="for jobs to start (default: %(default)s)"
    )
    parser.add_argument("--job", type=Path, help=argparse.SUPPRESS)  # the request that a job of --slurm works on
    parser.set_defaults(run=run)


def run(arguments: argparse.Namespace) -> int:
    """Print each finding as it arrives, and then the verdict."""
    from everypoint.commands.check.findings import verdict, write_report

    if arguments.job:
        return _run_job(arguments.job)
    findings: list[Finding] = []
    for finding in _findings(arguments):
        findings.append(finding)
        print(finding.line(), flush=True)
        write_report(arguments.output, findings, "The check ended after these lines.")  # a driver may crash it
    write_report(arguments.output, findings, verdict(findings))
    print(f"\n{verdict(findings)}\nFor a bug report, attach {arguments.output}.")
    return int(any(finding.status == "failed" for finding in findings))


def _findings(arguments: argparse.Namespace) -> Iterator[Finding]:
    from everypoint.assets.cache import cache_folder
    from everypoint.commands.check import cluster, machine
    from everypoint.config.load import load_config

    stages = _stages(arguments.stages)
    profile = None if arguments.slurm is None else cluster.Profile.read(arguments.profile)
    file = arguments.config or (DEFAULT_CONFIG if DEFAULT_CONFIG.exists() else None)
    config = load_config(file) if file else None
    if config and config.assets:
        os.environ["EVERYPOINT_ASSETS"] = str(config.assets)
    yield machine.software()
    stages = yield from machine.check_weights(stages, chosen=bool(arguments.stages))
    if profile is None:
        yield from machine.check_gpu(stages, expected=False)
        return
    named = [cache_folder(), *((config.videos, config.results) if config else ())]
    paths = [Path(name).expanduser().absolute() for name in named if isinstance(name, str | Path)]
    request = {"stages": stages, "paths": [str(path) for path in paths if path.exists()]}
    yield from cluster.check_cluster(request, arguments.slurm, profile, arguments.account, arguments.wait)


def _stages(chosen: list[str] | None) -> list[str]:
    """The chosen stages, or all. Raises :class:`ConfigError` for an unknown one."""
    from everypoint.commands.check.networks import NETWORKS
    from everypoint.commands.check.training import PRESETS
    from everypoint.errors import ConfigError

    known = [*NETWORKS, *PRESETS]
    if unknown := [name for name in chosen or () if name not in known]:
        raise ConfigError(f"there is no stage {unknown[0]!r} to check", cure=f"choose from {', '.join(known)}")
    return chosen or known


def _run_job(request: Path) -> int:
    """Check a compute node, and keep the findings in a file for the login node."""
    from everypoint.artifacts import atomic
    from everypoint.commands.check.cluster import result_path

    os.environ["EVERYPOINT_OFFLINE"] = "1"  # like the workflow's jobs, it must find what the login node has fetched
    findings: list[Finding] = []
    for finding in _findings_on_node(atomic.read_json(request)):
        findings.append(finding)
        atomic.write_json(result_path(request), {"findings": findings, "complete": False})
    atomic.write_json(result_path(request), {"findings": findings, "complete": True})
    return 0


def _findings_on_node(request: Mapping[str, Any]) -> Iterator[Finding]:
    from everypoint.commands.check.findings import Finding

    node = os.environ.get("SLURMD_NODENAME", socket.gethostname())
    if missing := [path for path in request["paths"] if not os.path.exists(path)]:
        cure = "put videos, results and assets on a shared file system, and name them in the configuration"
        yield Finding("failed", "shared folder", f"{node} cannot see {', '.join(missing)}; {cure}")
    else:
        yield Finding("ok", "shared folder", f"{node} reads and writes the working directory")

    from everypoint.commands.check import machine

    yield machine.software()
    stages = yield from machine.check_weights(request["stages"], chosen=True)
    if request["gpu"]:
        yield from machine.check_gpu(stages, expected=True)
