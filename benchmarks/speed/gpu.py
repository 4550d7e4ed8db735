"""Measures an NVIDIA GPU within eight minutes: its tests, optimiser steps, RAFT, and the papers' chain on a real clip.

    make results SUITES=gpu                                  # also fills the table of RESULTS.md
    python benchmarks/speed/gpu.py --parts omnimotion --authors ~/omnimotion
    python benchmarks/speed/gpu.py --device cpu --tiny       # a dry run; its figures mean nothing

Each part (:mod:`gpu_parts`) runs in a process of its own. One that fails or runs out of time gets a row with the
reason, and the next one runs. The table is printed at the end, and written to ``benchmarks/out/gpu/table.md`` after
every part. The file ``PART.log`` beside it has all that a part has printed.
"""

import argparse
import contextlib
import json
import os
import signal
import subprocess
import sys
import time
from collections.abc import Mapping

from benchmarks.common.runs import ROOT, markdown, provenance
from everypoint.base.artifacts import atomic

OUT = ROOT / "benchmarks" / "out" / "gpu"
ROW = "row: "  # begins a line in which a part reports a row
PARTS = ("card", "omnimotion", "raft", "cadex", "chain", "tests", "fast-presets", "variants")
BY_NAME = ("whole-chain", "whole-cadex")


def run_part(name: str, command: list[str], seconds: float) -> list[list[str]]:
    """The rows that a part reports within ``seconds``, and one with the reason if it does not finish."""
    if seconds <= 0:
        return [[name, "not measured: no time was left"]]
    log = OUT / f"{name}.log"
    with log.open("w", encoding="utf-8") as output:
        process = subprocess.Popen(command, cwd=ROOT, stdout=output, stderr=output, start_new_session=True)
    try:
        code = process.wait(seconds)
    except subprocess.TimeoutExpired:
        code = None
    finally:
        with contextlib.suppress(ProcessLookupError):
            os.killpg(process.pid, signal.SIGKILL)  # with the jobs and compilers that it has started
        process.wait()
    lines = log.read_text("utf-8", "replace").strip().splitlines() or ["no output"]
    rows = [json.loads(line.removeprefix(ROW)) for line in lines if line.startswith(ROW)]
    if code is None:
        return [*rows, [name, "not finished: no time was left"]]
    return [*rows, [name, f"failed: {lines[-1]}"]] if code else rows


def measure(commands: Mapping[str, list[str]], seconds: float) -> str:
    """Run the parts one after another, within ``seconds`` in all; returns the page."""
    OUT.mkdir(parents=True, exist_ok=True)
    rows, page, deadline = [], "", time.monotonic() + seconds
    for name, command in commands.items():
        print(f"{name} ...", file=sys.stderr, flush=True)
        rows += run_part(name, command, deadline - time.monotonic())
        page = f"{provenance()}\n\n{markdown(['measurement', 'result'], rows)}\n"
        atomic.write_text(OUT / "table.md", page)
    return page


def main() -> None:
    """The command line."""
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--parts", nargs="+", choices=PARTS + BY_NAME, default=PARTS)
    parser.add_argument("--minutes", type=float, default=8.0, help="the limit for all parts together")
    parser.add_argument(
        "--authors", default="", help="a checkout of OmniMotion's authors, to time its step beside ours"
    )
    parser.add_argument("--steps", type=int, help="of the fits in whole-chain and whole-cadex, if not their presets'")
    parser.add_argument("--depths", default="", help="for whole-cadex: a file in which ZoeDepth NK's maps are ready")
    parser.add_argument("--device", choices=["cuda", "cpu"], default="cuda")
    parser.add_argument("--tiny", action="store_true", help="the least of every part, to try the program itself")
    given = parser.parse_args()
    settings = json.dumps({name: getattr(given, name) for name in ("device", "tiny", "authors", "steps", "depths")})
    commands = {part: [sys.executable, "-m", "benchmarks.speed.gpu_parts", part, settings] for part in given.parts}
    print(measure(commands, 60 * given.minutes))


if __name__ == "__main__":
    main()
