"""What the login node asks of the test jobs. They talk through files in the shared working directory."""

import dataclasses
import os
from pathlib import Path
from typing import Any

from everypoint.base.artifacts import atomic
from everypoint.interfaces.commands.check.survey import Request
from everypoint.pipeline.jobs.gpu_requests import NEEDED_GPUS

VARIABLE = "EVERYPOINT_CHECK"  # names the file of the order


@dataclasses.dataclass(frozen=True)
class Order:
    """The test jobs, which are numbered from 0, and what each checks."""

    folder: str
    requests: list[Request]
    account: str | None
    stages: list[str]  # to check on a GPU
    weights: list[str]  # that the nodes must find without a network
    paths: list[str]  # that they must see

    def save(self) -> Path:
        """Write the order into its folder; returns the value for ``VARIABLE``."""
        atomic.write_json(path := Path(self.folder, "order.json"), dataclasses.asdict(self))
        return path

    @classmethod
    def load(cls) -> Order:
        """The order that the environment names."""
        values = atomic.read_json(os.environ[VARIABLE])
        return cls(**values | {"requests": [Request(*row) for row in values["requests"]]})

    def file(self, number: int | str, suffix: str) -> str:
        """The path of a job's ``log``, its ``findings``, or its marker ``done``."""
        return f"{self.folder}/{number}.{suffix}"

    def numbers_of(self, rule: str) -> str:
        """A pattern for the numbers of a rule's jobs."""
        return "|".join(str(number) for number, request in enumerate(self.requests) if request.rule == rule)

    def request(self, wildcards: Any) -> Request:
        """That of a job. Its number is the wildcard ``video``, since expressions in a profile may use that name."""
        return self.requests[int(wildcards.video)]

    def resources(self) -> dict[str, Any]:
        """The resources of a rule."""
        return {
            "gpu": lambda wildcards: self.request(wildcards).gpus,
            NEEDED_GPUS: lambda wildcards: self.request(wildcards).gpus,
            "mem_mb": lambda wildcards: self.request(wildcards).megabytes,
            "runtime": lambda wildcards: self.request(wildcards).minutes,
            "slurm_partition": lambda wildcards: self.request(wildcards).partition,
        } | ({"slurm_account": self.account} if self.account else {})
