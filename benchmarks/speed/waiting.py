"""Processor time, memory and disk space of a whole run on 32 frames of 480p with a grid, on one core.

    python benchmarks/speed/waiting.py [--methods quick draft]

Each run includes the overlays and the report. A small run before them compiles the loops.
"""

from __future__ import annotations

import argparse
import json
import os
import subprocess
import sys
import tempfile
from pathlib import Path

from benchmarks.common.data_folder import provide_data
from benchmarks.common.davis import CLIPS
from benchmarks.common.runs import markdown, provenance

CLIP = CLIPS / "goat" / "color"
MODELS = ("motion-model", "cadex-fast", "omnimotion-fast")
METHODS = ("draft", "live", "quick", *MODELS)


def cost(*methods: str, **config: object) -> tuple[float, float, float]:
    """The seconds of a run and all its children, the MB of the largest of them, and the MB of its files."""
    command = [sys.executable, "-m", "everypoint", "run", str(CLIP), "--methods", *methods, "--cores", "1"]
    names = {"PYTHONDONTWRITEBYTECODE": "", "OMP_NUM_THREADS": "1", "PYTHON_CPU_COUNT": "1"}
    with tempfile.TemporaryDirectory() as folder:
        Path(folder, "workflow_config.yaml").write_text(json.dumps({"seed": 0} | config))
        with subprocess.Popen(command, cwd=folder, env=os.environ | names, stdout=subprocess.DEVNULL) as process:
            _, status, usage = os.wait4(process.pid, 0)
        disk = sum({of.stat().st_ino: of.stat().st_size for of in Path(folder).rglob("*") if of.is_file()}.values())
    if status:
        sys.exit(f"{methods} has failed")
    return usage.ru_utime + usage.ru_stime, usage.ru_maxrss / 1024, disk / 1e6


if __name__ == "__main__":
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--methods", nargs="+", default=METHODS, metavar="PRESET")
    given = parser.parse_args()
    provide_data()
    few_steps = {name: {"optimize": {"steps": 3}} for name in MODELS if name in given.methods}
    cost(*given.methods, frames={"max_frames": 3, "max_side": 128}, overrides=few_steps)
    rows = [[f"`{name}`", *(f"{figure:.0f}" for figure in cost(name))] for name in given.methods]
    print(provenance(), markdown(["preset", "processor seconds", "memory, MB", "disk, MB"], rows), sep="\n\n")
