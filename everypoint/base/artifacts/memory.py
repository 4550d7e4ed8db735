"""How much memory the machine, its control groups and the limits of this process leave."""

import contextlib
import re
from collections.abc import Iterator
from pathlib import Path

import psutil


def free_memory(root: Path = Path("/")) -> int:
    """Bytes that this process may still use: the machine's free memory, or what its limits leave."""
    free = psutil.virtual_memory().available
    return max(0, min([free, *(limit - used for limit, used in (*control_groups(root), *process_limits(root)))]))


def process_limits(root: Path) -> Iterator[tuple[int, int]]:
    """The limits of ``ulimit -d`` and ``ulimit -v`` where they are set, each with the bytes in use; see proc(5)."""
    for limit, used in ("data size", "VmData"), ("address space", "VmSize"):
        if most := _sum(root / "proc/self/limits", f"Max {limit} +"):
            yield most, 1024 * _sum(root / "proc/self/status", rf"{used}:\s+")


def control_groups(root: Path) -> Iterator[tuple[int, int]]:
    """The limit and the bytes in use of this process's control group and of all above it, where they have a limit.

    Cached files count as free, because the kernel drops them before it reaches a limit. Sources: cgroup-v2.rst and
    cgroup-v1/memory.rst in Linux's admin guide.
    """
    for kind, name in re.findall(r"^\d+:(memory|):/(.*)", _text(root / "proc/self/cgroup"), re.MULTILINE):
        limit, used, total = ("limit_in_bytes", "usage_in_bytes", "total_") if kind else ("max", "current", "")
        for folder in (root / "sys/fs/cgroup" / kind / part for part in (Path(name), *Path(name).parents)):
            if most := _sum(folder / f"memory.{limit}"):
                yield (
                    most,
                    _sum(folder / f"memory.{used}") - _sum(folder / "memory.stat", f"{total}(?:in)?active_file "),
                )


def _sum(file: Path, label: str = "") -> int:
    """The sum of the numbers after a label at the start of a line."""
    return sum(map(int, re.findall(rf"^{label}(\d+)", _text(file), re.MULTILINE)))


def _text(file: Path) -> str:
    with contextlib.suppress(OSError):  # not on Linux, or no such group
        return file.read_text()
    return ""
