"""What a test job checks on its compute node."""

import faulthandler
import os
import socket
from collections.abc import Iterator

from everypoint.base.artifacts import atomic
from everypoint.data.assets.fetch import locate
from everypoint.errors import EverypointError
from everypoint.interfaces.commands.check.findings import Finding
from everypoint.interfaces.commands.check.order import Order


def check_node(number: int) -> None:
    """Run the checks of one job. The findings are saved one by one, since a faulty GPU may crash the process."""
    faulthandler.enable()
    os.environ["EVERYPOINT_OFFLINE"] = "1"  # like the workflow's jobs, it must find what the login node has fetched
    order = Order.load()
    findings: list[Finding] = []
    for finding in _findings(order, has_gpu=bool(order.requests[number].gpus)):
        findings.append(finding)
        atomic.write_json(order.file(number, "findings"), findings)


def _findings(order: Order, *, has_gpu: bool) -> Iterator[Finding]:
    node = os.environ.get("SLURMD_NODENAME", socket.gethostname())
    if missing := [path for path in order.paths if not os.path.exists(path)]:
        cure = "put videos, results and assets on a shared file system, and name them in the configuration"
        yield Finding("failed", "shared folder", f"{node} cannot see {', '.join(missing)}; {cure}")
    else:
        yield Finding("ok", "shared folder", f"{node} reads and writes the working directory")
    for name in order.weights:
        try:
            locate(name)
        except EverypointError as error:
            yield Finding("failed", "weights of the run", str(error))

    from everypoint.interfaces.commands.check import machine  # imports torch

    yield machine.software()
    yield from machine.check_folders()
    if has_gpu:
        stages = yield from machine.check_weights(order.stages, chosen=True)
        yield from machine.check_gpu(stages, expected=True)
