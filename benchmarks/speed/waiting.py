"""Processor time for 32 frames of 480p and a grid, on one core, optionally beside another checkout.

    python benchmarks/speed/waiting.py [OTHER_CHECKOUT] [--methods python quick ...]

"python" is `quick` from Python, with its imports. The others are whole workflows, with overlays and the report, and
"demo" has its own videos. Both checkouts start each method at the same time. A small run before compiles their loops.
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

from benchmarks.common.data_folder import provide_data
from benchmarks.common.runs import ROOT, markdown, provenance
from benchmarks.speed.peers import CLIP, alone, raft_pair

MODELS = ("motion-model", "cadex-fast", "omnimotion-fast")
METHODS = ("python", "chain", "draft", "quick", *MODELS, "demo")
ON_REQUEST = ("live", "best", "best-model", "omnimotion-raft")  # the last three take many minutes on a CPU
TRACK = "import sys, everypoint; everypoint.track(sys.argv[1])"


def cost(checkout: Path, *methods: str, **config: object) -> tuple[float, float, float]:
    """The seconds of a command and all its children, the MB of the largest of them, and the MB of its files."""
    words = ["demo"] if methods == ("demo",) else ["run", str(CLIP), "--methods", *methods]
    words = ["-m", "everypoint", *words, "--cores", "1"]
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
        disk = sum(path.stat().st_size for path in Path(folder).rglob("*") if path.is_file())
    if status:
        sys.exit(f"{methods} has failed in {checkout}")
    return usage.ru_utime + usage.ru_stime, usage.ru_maxrss / 1024, disk / 1e6


def warm_up(checkout: Path) -> None:
    """Compile its loops."""
    few = {name: {"optimize": {"steps": 3}} for name in MODELS}
    cost(checkout, "quick", *few, frames={"max_frames": 6}, overrides=few)


if __name__ == "__main__":
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("other", type=Path, nargs="?")
    parser.add_argument("--methods", nargs="+", default=METHODS, choices=METHODS + ON_REQUEST)
    given, pair = parser.parse_args(), alone(raft_pair)
    provide_data()
    checkouts, rows = [ROOT, given.other.resolve()] if given.other else [ROOT], []
    with ThreadPoolExecutor(2) as pool:
        list(pool.map(warm_up, checkouts))
        for name in given.methods:
            (own, memory, disk), *others = pool.map(cost, checkouts, [name] * len(checkouts))
            compared = [f"{seconds:.1f} ({own / seconds:.0%})" for seconds, *_ in others]
            rows.append([name, f"{own:.1f}", f"{own / pair:.1f}", f"{memory:.0f}", f"{disk:.0f}", *compared])
    header = ["", "seconds", f"RAFT pairs of {pair:.1f} s", "memory MB", "disk MB"]
    header += ["other checkout, seconds (this one's share)"] if given.other else []
    print(provenance(), markdown(header, rows), sep="\n\n")
