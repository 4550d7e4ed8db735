"""What an NVIDIA GPU gains: its tests, optimiser steps against the CPU's, and time and accuracy of the presets.

    python benchmarks/speed/gpu.py                                            # needs a checkout, `make venv` and a GPU
    python benchmarks/speed/gpu.py --parts presets --methods quick cadex-nomatch
    python benchmarks/speed/gpu.py --device cpu --tiny                        # a dry run in a minute or two; no figures

The result is one Markdown table, printed at the end and written to ``benchmarks/out/gpu/table.md`` after every
measurement. A measurement that fails gets a row with the reason, and the next one runs. ``log.txt`` beside the table
holds everything that the programs printed.

The parts are ``tests`` (everything marked ``gpu``), ``steps`` (:mod:`step`) and ``presets``, which are whole runs on a
rendered scene.
"""

from __future__ import annotations

import argparse
import os
import shutil
import subprocess
import sys
from collections.abc import Callable, Iterator
from functools import partial
from pathlib import Path

import torch

from benchmarks.accuracy.configured import scores_table
from benchmarks.common.runs import ROOT, first_table, markdown, provenance, run_workflow
from benchmarks.speed.step import PRESETS
from everypoint.base.artifacts import atomic
from everypoint.base.host.system import processors

HERE = Path(__file__).parents[1]
OUT = HERE / "out" / "gpu"
PARTS = ("tests", "steps", "presets")
TESTS = ("tests/gpu", "tests/unit/base/numerics/test_numerics.py", "tests/unit/motion/omnimotion/test_nvp.py")
Measurement = tuple[str, Callable[[], str]]  # its name, and the work that returns its result in words


def run(command: list[str], device: str) -> str:
    """Run a Python program with or without the GPU; returns what it printed, which also goes into the log.

    Raises RuntimeError with the last line of the output if the program fails.
    """
    hidden = {"CUDA_VISIBLE_DEVICES": ""} if device == "cpu" else {}
    done = subprocess.run(
        [sys.executable, *command], cwd=ROOT, env=os.environ | hidden, text=True,
        stdout=subprocess.PIPE, stderr=subprocess.STDOUT,
    )  # fmt: skip
    with (OUT / "log.txt").open("a", encoding="utf-8") as log:
        log.write(f"== {' '.join(command)}\n{done.stdout}\n")
    if done.returncode:
        raise RuntimeError((done.stdout.strip().splitlines() or ["no output"])[-1])
    return done.stdout


def tests(arguments: argparse.Namespace) -> Iterator[Measurement]:
    """The tests that need CUDA; without it they are skipped."""
    command = ["-m", "pytest", *TESTS, "-m", "gpu", "-q", "-p", "no:cacheprovider"]
    yield "tests marked gpu", lambda: run(command, arguments.device).strip().splitlines()[-1].strip("= ")


def steps(arguments: argparse.Namespace) -> Iterator[Measurement]:
    """One optimiser step of each preset with a motion model."""
    for name in PRESETS[:1] if arguments.tiny else PRESETS:
        yield f"step of {name}", partial(_step, name, arguments)
    for grid in ("torch", "tinycudann") if arguments.device == "cuda" else ():
        yield f"step of omnimotion-lite, hash grid by {grid}", partial(_hash_grid, grid)


def _hash_grid(grid: str) -> str:
    command = [str(HERE / "speed/step.py"), "--presets", "omnimotion-lite", "--device", "cuda", "--hash-grid", grid]
    return f"{first_table(run(command, 'cuda'))[0]['ms per step']} ms"


def _step(name: str, arguments: argparse.Namespace) -> str:
    command = [str(HERE / "speed/step.py"), "--presets", name, "--repeats", "1" if arguments.tiny else "10", "--device"]
    (cpu,) = first_table(run([*command, "cpu"], "cpu"))
    if arguments.device == "cpu":
        return f"{cpu['ms per step']} ms"
    (gpu,) = first_table(run([*command, "cuda"], "cuda"))
    faster = float(cpu["ms per step"]) / float(gpu["ms per step"])
    schedule = f"all steps {gpu['all steps, min']} min, {gpu['peak GiB']} GiB"
    return f"{gpu['ms per step']} ms, CPU {cpu['ms per step']} ms: {faster:.0f} times as fast; {schedule}"


def presets(arguments: argparse.Namespace) -> Iterator[Measurement]:
    """Time and accuracy of whole runs."""
    for name in arguments.methods or (["chain"] if arguments.tiny else ["quick", "motion-model"]):
        yield f"preset {name}", partial(_preset, name, arguments)


def _preset(name: str, arguments: argparse.Namespace) -> str:
    shutil.rmtree(work := OUT / "presets", ignore_errors=True)
    scene = ["render-scene", "occluder", str(work / "videos"), "--size", "64x64" if arguments.tiny else "480x854"]
    run(["-m", "everypoint", *scene], arguments.device)
    done = run_workflow(
        work, {"videos": str(work / "videos"), "methods": [name], "device": arguments.device}, processors()
    )
    (scores,) = first_table(scores_table(done.results, [name], ["occluder"]))
    return f"{done.seconds:.0f} s, AJ {scores['occluder']}"


def machine(device: str) -> str:
    """Command, date, processor, commit and GPU."""
    return provenance() + (f", {torch.cuda.get_device_name()}, torch {torch.__version__}" if device == "cuda" else "")


def measure(measurements: list[Measurement], line: str) -> str:
    """Do one after the other; returns the page, which is written after each."""
    results, page = [], ""
    for name, work in measurements:
        print(f"{name} ...", file=sys.stderr, flush=True)
        try:
            results.append([name, work()])
        except Exception as error:  # noqa: BLE001 - whatever fails on this machine, the rest is still measured
            results.append([name, f"failed: {error}"])
        page = f"{line}\n\n{markdown(['measurement', 'result'], results)}\n"
        atomic.write_text(OUT / "table.md", page)
    return page


def main() -> None:
    """The command line."""
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--parts", nargs="+", choices=PARTS, default=PARTS)
    parser.add_argument("--methods", nargs="+", metavar="PRESET", help="default: quick and motion-model")
    parser.add_argument("--device", choices=["cuda", "cpu"], default="cuda")
    parser.add_argument("--tiny", action="store_true", help="the least of every part, to try the program itself")
    arguments = parser.parse_args()
    if arguments.device == "cuda" and not torch.cuda.is_available():
        parser.error("torch finds no NVIDIA GPU here; `--device cpu --tiny` is a dry run")
    OUT.mkdir(parents=True, exist_ok=True)
    work = {"tests": tests, "steps": steps, "presets": presets}
    print(measure([one for part in arguments.parts for one in work[part](arguments)], machine(arguments.device)))


if __name__ == "__main__":
    main()
