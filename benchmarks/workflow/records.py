"""The committed CSV files in ``benchmarks/results/``, and the origin that each of their rows records."""

import csv
import io
import platform
import re
import subprocess
import sys
from collections.abc import Iterable
from importlib.metadata import version
from pathlib import Path

import everypoint
from benchmarks.workflow.suites import BENCHMARKS
from everypoint.base.artifacts import atomic

RESULTS = BENCHMARKS / "results"
ORIGIN = ("version", "commit", "processor", "libraries", "weights", "digest")  # the last columns of each row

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


def libraries() -> str:
    """The releases of Python, torch and OpenCV, which change the last bits of tracks."""
    torch, opencv = (".".join(version(name).split(".")[:2]) for name in ("torch", "opencv-python-headless"))
    return f"Python {sys.version_info.major}.{sys.version_info.minor} with torch {torch} and OpenCV {opencv}"


def origin() -> Row:
    """The version, the commit, the processor and the libraries. A plus sign marks uncommitted changes."""
    commit = git("rev-parse", "--short=8", "HEAD").decode().strip()
    mark = "+" if git("status", "--porcelain", "everypoint") else ""
    code = {"version": everypoint.__version__, "commit": commit + mark}
    return code | {"processor": processor(), "libraries": libraries()}
