"""The committed CSV files in ``benchmarks/results/``, and the origin that each of their rows records."""

import csv
import io
import platform
import re
import subprocess
from collections.abc import Iterable
from pathlib import Path

import everypoint
from benchmarks.workflow.suites import BENCHMARKS
from everypoint.base.artifacts import atomic

RESULTS = BENCHMARKS / "results"
ORIGIN = ("version", "commit", "processor", "weights", "digest")  # the last columns of each row

Row = dict[str, str]


def read_rows(path: Path) -> list[Row]:
    """The rows of a file; none if it does not exist."""
    return list(csv.DictReader(io.StringIO(path.read_text("utf-8")))) if path.exists() else []


def write_rows(path: Path, rows: Iterable[Row]) -> None:
    """Write rows, which may lack columns. A file that has them already is not touched."""
    rows, text = list(rows), io.StringIO()
    columns = dict.fromkeys(column for row in rows for column in row if column not in ORIGIN)
    writer = csv.DictWriter(text, [*columns, *ORIGIN], lineterminator="\n")
    writer.writeheader()
    writer.writerows(rows)
    write_if_changed(path, text.getvalue())


def write_if_changed(path: Path, text: str) -> None:
    """Write a file unless it has this text."""
    if not path.exists() or path.read_text("utf-8") != text:
        atomic.write_text(path, text)


def git(*words: str) -> bytes:
    """What git answers in the checkout; nothing if it fails."""
    done = subprocess.run(["git", "-C", str(BENCHMARKS.parent), *words], capture_output=True, check=False)
    return b"" if done.returncode else done.stdout


def processor() -> str:
    """The name of this machine's processor."""
    details = Path("/proc/cpuinfo")
    names = re.findall(r"(?m)^model name\s*: (.*)$", details.read_text("utf-8") if details.exists() else "")
    return names[0] if names else platform.processor() or platform.machine()


def origin() -> Row:
    """The version, the commit and the processor. A plus sign marks uncommitted changes to the package."""
    commit = git("rev-parse", "--short=8", "HEAD").decode().strip()
    mark = "+" if git("status", "--porcelain", "everypoint") else ""
    return {"version": everypoint.__version__, "commit": commit + mark, "processor": processor()}
