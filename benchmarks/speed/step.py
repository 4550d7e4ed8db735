"""Time and memory of one optimiser step of each preset that fits a motion model.

    python benchmarks/speed/step.py
    python benchmarks/speed/step.py --device cuda --overrides '{all: {optimize: {capture: never, matmul: tf32}}}'

The batch is the preset's own; matches and long tracks are exact ones of a rendered scene. Times are medians, taken
after the first steps, which record a CUDA graph. "all steps" is the time that the preset's whole schedule takes at this
pace.
"""

from __future__ import annotations

import argparse
import resource
import statistics
import time
from typing import Any

import torch

from benchmarks.common.problem import long_tracks, problem, with_long_range
from benchmarks.common.runs import add_overrides, markdown, provenance, read_overrides
from everypoint.base.artifacts.matches import Matches
from everypoint.base.numerics.reproducible import products_in
from everypoint.config.load import deep_merge
from everypoint.config.presets import load_preset
from everypoint.motion.fit import prepare

PRESETS = ("omnimotion", "omnimotion-lite", "omnimotion-depth", "cadex", "cadex-nomatch")
PRESETS += ("motion-model", "cadex-fast", "omnimotion-fast")
WARM_UP = 5  # steps that are not timed: three run as they are, then the graph is recorded and replayed


def measure(
    name: str, overrides: dict[str, Any], matches: Matches, images: object, device: str, repeats: int, grid: str
) -> list[str]:
    """One row of the table."""
    preset = load_preset(name, deep_merge({"all": {"model": {"nvp": {"hash_grid": grid}}}}, overrides))
    steps = preset.optimize.steps
    start = round((0.6 if grid == "auto" else 0.3) * steps)  # every loss term counts, or the codes are not yet frozen
    if name == "cadex":
        matches = with_long_range(matches)
    seconds = []
    with products_in(preset.optimize.matmul, device):
        data = long_tracks(matches.frames, matches.size) if preset.long_tracks else matches
        trainer = prepare(data, preset, device, 0, images)
        for step in range(start, start + WARM_UP + repeats):
            started = time.perf_counter()
            trainer.step(step)
            if device == "cuda":
                torch.cuda.synchronize()
            seconds.append(time.perf_counter() - started)
    step = statistics.median(seconds[WARM_UP:])
    return [name, f"{1e3 * step:.1f}", f"{step * steps / 60:.1f}", f"{peak_memory(device):.2f}"]


def peak_memory(device: str) -> float:
    """GiB that this process has used at most: on the GPU, or of main memory."""
    if device == "cuda":
        return torch.cuda.max_memory_reserved() / 2**30
    return resource.getrusage(resource.RUSAGE_SELF).ru_maxrss / 2**20


def main() -> None:
    """Print the table."""
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--presets", nargs="+", choices=PRESETS, default=PRESETS, metavar="PRESET")
    add_overrides(parser)
    parser.add_argument("--device", choices=["cpu", "cuda"], default="cpu")
    parser.add_argument("--repeats", type=int, default=10)
    parser.add_argument("--hash-grid", choices=["auto", "torch", "tinycudann"], default="auto")
    arguments = parser.parse_args()
    overrides = read_overrides(arguments.overrides, arguments.presets)
    images, matches = problem(24, (128, 128))
    rows = []
    for name in arguments.presets:
        if arguments.device == "cuda":
            torch.cuda.reset_peak_memory_stats()
        rows.append(measure(name, overrides, matches, images, arguments.device, arguments.repeats, arguments.hash_grid))
    table = markdown(["preset", "ms per step", "all steps, min", "peak GiB"], rows)
    print(f"{provenance()}, {torch.get_num_threads()} threads\n\n{table}")


if __name__ == "__main__":
    main()
