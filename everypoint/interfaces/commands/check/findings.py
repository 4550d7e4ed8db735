"""The results of checks, the verdict, and the file for a bug report."""

import datetime
from collections.abc import Sequence
from pathlib import Path
from typing import Literal, NamedTuple

from everypoint.base.artifacts import atomic
from everypoint.errors import shown, some

GPU = "GPU"  # the subject of the finding about the device itself


class Finding(NamedTuple):
    """The result of one check."""

    status: Literal["ok", "skipped", "warning", "failed"]
    subject: str
    text: str
    details: str = ""  # only for the file, such as a traceback
    partition: str = ""  # empty on this machine

    @property
    def name(self) -> str:
        """The subject with its partition."""
        return f"{self.partition}: {self.subject}" if self.partition else self.subject

    def line(self) -> str:
        """The row of the output."""
        return shown(f"{self.status:<8} {self.name:<26} {self.text}")


def verdict(findings: Sequence[Finding]) -> str:
    """One sentence about all findings."""
    failed, warned = ([one.name for one in findings if one.status == status] for status in ("failed", "warning"))
    if failed:
        return f"Not ready: see the lines above for {some(failed, 4)}."
    ready = f"Ready, except for the warnings about {some(warned, 4)}." if warned else "Ready."
    if any((one.status, one.subject) == ("ok", GPU) for one in findings):
        return ready
    return f"{ready} No GPU was checked."


def write_report(path: Path, findings: Sequence[Finding], ending: str) -> None:
    """Write all findings with their details."""
    lines = [
        f"everypoint check, {datetime.datetime.now():%Y-%m-%d %H:%M}",
        "",
        *map(Finding.line, findings),
        "",
        ending,
    ]
    lines += [f"\n--- {one.name}\n{one.details.rstrip()}" for one in findings if one.details]
    atomic.write_text(path, "\n".join(lines) + "\n")
