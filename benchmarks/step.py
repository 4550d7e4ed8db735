"""Time and memory of one optimiser step of each preset that fits a motion model.

    python benchmarks/step.py
    python benchmarks/step.py --device cuda --options "{}" "{capture: never}" "{matmul: tf32}"

Each text of ``--options`` changes the preset's ``optimize`` section. The batch is the preset's own; matches and long
tracks are exact ones of a rendered scene. Times are medians, taken after the first steps, which record a CUDA graph.
"all steps" is the time that the preset's whole schedule takes at this pace.
"""

from __future__ import annotations

import argparse
import resource
import statistics
import time

import torch
import yaml
from problem import long_tracks, problem, with_long_range
from runs import markdown, provenance

from everypoint.artifacts.matches import Matches
from everypoint.config.presets import load_preset
from everypoint.motion.fit import prepare
from everypoint.numerics.reproducible import products_in

PRESETS = ("planes", "omnimotion", "omnimotion-lite", "omnimotion-depth", "cadex", "cadex-nomatch")
PRESETS += ("motion-model", "cadex-fast", "omnimotion-fast")
WARM_UP = 5  # steps that are not timed: three run as they are, then the graph is recorded and replayed


def measure(
    name: str, options: str, matches: Matches, images: object, device: str, repeats: int, grid: str
) -> list[str]:
    """One row of the table."""
    preset = load_preset(
        name, {"all": {"model": {"nvp": {"hash_grid": grid}}}, name: {"optimize": yaml.safe_load(options)}}
    )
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
    return [name, options, f"{1e3 * step:.1f}", f"{step * steps / 60:.1f}", f"{peak_memory(device):.2f}"]


def peak_memory(device: str) -> float:
    """GiB that this process has used at most: on the GPU, or of main memory."""
    if device == "cuda":
        return torch.cuda.max_memory_reserved() / 2**30
    return resource.getrusage(resource.RUSAGE_SELF).ru_maxrss / 2**20


def main() -> None:
    """Print the table."""
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--presets", nargs="+", choices=PRESETS, default=PRESETS, metavar="PRESET")
    parser.add_argument("--options", nargs="+", default=["{}"], metavar="YAML")
    parser.add_argument("--device", choices=["cpu", "cuda"], default="cpu")
    parser.add_argument("--repeats", type=int, default=10)
    parser.add_argument("--hash-grid", choices=["auto", "torch", "tinycudann"], default="auto")
    arguments = parser.parse_args()
    images, matches = problem(24, (128, 128))
    rows = []
    for name in arguments.presets:
        for options in arguments.options:
            if arguments.device == "cuda":
                torch.cuda.reset_peak_memory_stats()
            rows.append(
                measure(name, options, matches, images, arguments.device, arguments.repeats, arguments.hash_grid)
            )
    table = markdown(["preset", "options", "ms per step", "all steps, min", "peak GiB"], rows)
    print(f"{provenance()}, {torch.get_num_threads()} threads\n\n{table}")


if __name__ == "__main__":
    main()
