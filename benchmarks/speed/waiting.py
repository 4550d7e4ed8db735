"""Time, memory and disk space of a whole run on 32 frames of 480p with a grid, on one core and on two. Needs Linux.

    python benchmarks/speed/waiting.py [--methods quick draft]

Each run includes Snakemake's start, the overlays and the report. A small run before them compiles the loops.
Single times vary by a fifth, so the table has the medians of alternating runs.
"""

import argparse
import json
import os
import statistics
import subprocess
import sys
import tempfile
import time
from pathlib import Path
from typing import NamedTuple

from benchmarks.common.data_folder import provide_data
from benchmarks.common.davis import CLIPS
from benchmarks.common.runs import markdown, provenance
from benchmarks.workflow.tracking import ONE_THREAD

CLIP = CLIPS / "goat" / "color"
MODELS = ("motion-model", "cadex-fast", "omnimotion-fast", "omnimotion-raft")
METHODS = ("draft", "live", "quick", *MODELS)
HEADER = ["preset", "seconds on one core", "on two", "gain", "memory, MB", "disk, MB", "runs of each"]
REPEATS = 3
ENOUGH_SECONDS = 400  # a preset whose runs have taken so long is not repeated


class Cost(NamedTuple):
    """What one run has used."""

    seconds: float  # elapsed
    memory_mb: float  # of its largest process
    disk_mb: float


def cost(methods: list[str], cores: int, **config: object) -> Cost:
    """Run some presets in an empty folder, bound to so many cores."""
    chosen = ",".join(map(str, sorted(os.sched_getaffinity(0))[:cores]))
    command = ["taskset", "-c", chosen, sys.executable, "-m", "everypoint", "run", str(CLIP), "--methods", *methods]
    environment = {name: value for name, value in os.environ.items() if name not in ONE_THREAD}
    environment["PYTHONDONTWRITEBYTECODE"] = ""
    with tempfile.TemporaryDirectory() as folder:
        Path(folder, "workflow_config.yaml").write_text(json.dumps({"seed": 0} | config))
        start = time.monotonic()
        with subprocess.Popen(command, cwd=folder, env=environment, stdout=subprocess.DEVNULL) as process:
            _, status, usage = os.wait4(process.pid, 0)
        seconds = time.monotonic() - start
        disk = sum({of.stat().st_ino: of.stat().st_size for of in Path(folder).rglob("*") if of.is_file()}.values())
    if status:
        sys.exit(f"{methods} has failed")
    return Cost(seconds, usage.ru_maxrss / 1024, disk / 1e6)


def median(runs: list[Cost]) -> Cost:
    """The median of each quantity."""
    return Cost(*(statistics.median(values) for values in zip(*runs, strict=True)))


def row(method: str) -> list[str]:
    """The cells of one preset. Its memory is that on two cores."""
    pairs: list[tuple[Cost, Cost]] = []
    deadline = time.monotonic() + ENOUGH_SECONDS
    while len(pairs) < REPEATS and time.monotonic() < deadline:
        pairs.append((cost([method], 1), cost([method], 2)))
    one, two = median([on_one for on_one, _ in pairs]), median([on_two for _, on_two in pairs])
    times = f"{one.seconds:.0f}", f"{two.seconds:.0f}", f"{one.seconds / two.seconds:.2f}"
    return [f"`{method}`", *times, f"{two.memory_mb:.0f}", f"{two.disk_mb:.0f}", str(len(pairs))]


if __name__ == "__main__":
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--methods", nargs="+", default=list(METHODS), metavar="PRESET")
    given = parser.parse_args()
    if len(os.sched_getaffinity(0)) < 2:
        sys.exit("this needs two cores")
    provide_data()
    few_steps = {name: {"optimize": {"steps": 3}} for name in MODELS if name in given.methods}
    cost(given.methods, 2, frames={"max_frames": 3, "max_side": 128}, overrides=few_steps)
    print(provenance(), markdown(HEADER, [row(method) for method in given.methods]), sep="\n\n")
