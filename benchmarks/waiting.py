"""Processor time for 32 frames of 480p and a grid, on one core: this checkout beside another one.

    python benchmarks/waiting.py OTHER_CHECKOUT [--methods python quick ...]

"python" is `quick` from Python, with its imports. The others are whole workflows, with overlays and the report. Both
checkouts run at the same time, so that they meet the same load. A small run before compiles their loops.
"""

from __future__ import annotations

import argparse
import json
import os
import subprocess
import sys
import tempfile
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

from peers import CLIP, alone, raft_pair
from runs import ROOT, markdown, provenance

METHODS = ("python", "quick", "motion-model", "cadex-fast", "omnimotion-fast")
TRACK = "import sys, everypoint; everypoint.track(sys.argv[1])"


def seconds(checkout: Path, *methods: str, **config: object) -> float:
    """Of a command and all its children."""
    words = ["-m", "everypoint", "run", str(CLIP), "--cores", "1", "--methods", *methods]
    command = [sys.executable, *(["-c", TRACK, str(CLIP)] if methods == ("python",) else words)]
    names = {
        "PYTHONPATH": str(checkout),
        "PYTHONDONTWRITEBYTECODE": "",
        "OMP_NUM_THREADS": "1",
        "PYTHON_CPU_COUNT": "1",
    }
    with tempfile.TemporaryDirectory() as folder:
        Path(folder, "workflow_config.yaml").write_text(json.dumps({"seed": 0} | config))
        with subprocess.Popen(command, cwd=folder, env=os.environ | names, stdout=subprocess.DEVNULL) as process:
            _, status, usage = os.wait4(process.pid, 0)
    if status:
        sys.exit(f"{methods} has failed in {checkout}")
    return usage.ru_utime + usage.ru_stime


def measured(checkout: Path, methods: list[str]) -> list[float]:
    """The seconds of each method."""
    few = {name: {"optimize": {"steps": 3}} for name in METHODS[2:4] if name in methods}
    seconds(checkout, "quick", *few, frames={"max_frames": 6}, overrides=few)
    return [seconds(checkout, method) for method in methods]


if __name__ == "__main__":
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("other", type=Path)
    parser.add_argument("--methods", nargs="+", default=METHODS, choices=METHODS)
    given, pair = parser.parse_args(), alone(raft_pair)
    with ThreadPoolExecutor(2) as pool:
        both = zip(given.methods, *pool.map(measured, (given.other.resolve(), ROOT), [given.methods] * 2), strict=True)
    rows = [
        [name, f"{other:.0f}", f"{own:.0f}", f"{own / other:.0%}", f"{own / pair:.1f}"] for name, other, own in both
    ]
    print(provenance(), markdown(["", "other, s", "this, s", "share", f"RAFT pairs of {pair:.1f} s"], rows), sep="\n\n")
