"""Time and memory of one optimiser step of each preset that fits a motion model.

    python benchmarks/speed/step.py
    python benchmarks/speed/step.py --device cuda --overrides '{all: {optimize: {compile: never, matmul: tf32}}}'

The batch is the preset's own; matches and long tracks are exact ones of a rendered scene. Each phase of the schedule is
timed by itself, as the mean of successive steps with their draws, after those that record a CUDA graph. "all steps" is
the time that the whole schedule takes at this pace, and "compiling" includes the comparison with the plain step.
"""

import argparse
import functools
import gc
import itertools
import resource
import time
from typing import Any, NamedTuple

import torch

from benchmarks.common.problem import long_tracks, problem, with_long_range
from benchmarks.common.runs import add_overrides, markdown, provenance, read_overrides
from everypoint.base.numerics.reproducible import products_in
from everypoint.config.load import deep_merge
from everypoint.config.presets import load_preset
from everypoint.motion.fit import prepare
from everypoint.motion.training.trainer import Trainer

PRESETS = ("omnimotion", "omnimotion-lite", "omnimotion-depth", "cadex", "cadex-nomatch")
PRESETS += ("motion-model", "cadex-fast", "omnimotion-fast")
WARM_UP = 5  # steps that are not timed: three run as they are, then the graph is recorded and replayed

scene = functools.cache(lambda: problem(24, (128, 128)))


class StepTimes(NamedTuple):
    """What the steps of one preset take."""

    by_phase: list[float]  # ms
    all_minutes: float
    peak_gib: float
    compile_seconds: float
    arithmetic: str


def trainer_of(name: str, overrides: dict[str, Any], device: str) -> Trainer:
    """A preset's trainer for the rendered scene."""
    preset, (images, matches) = load_preset(name, overrides), scene()
    if preset.long_tracks:
        return prepare(long_tracks(matches.frames, matches.size), preset, device, 0, images)
    return prepare(with_long_range(matches) if name == "cadex" else matches, preset, device, 0, images)


def phases(trainer: Trainer) -> list[range]:
    """The steps of each phase that is long enough to be timed."""
    steps = trainer.options.steps
    starts = [next(group) for _, group in itertools.groupby(range(steps), lambda step: trainer.plan(step).phase)]
    return [range(first, end) for first, end in itertools.pairwise([*starts, steps]) if end - first > WARM_UP]


def measure(name: str, overrides: dict[str, Any], device: str, repeats: int) -> StepTimes:
    """Time ``repeats`` steps in each phase of a preset."""
    if device == "cuda":
        gc.collect()
        torch.cuda.empty_cache()
        torch.cuda.reset_peak_memory_stats()
    trainer, by_phase, minutes = trainer_of(name, overrides, device), [], 0.0
    with products_in(trainer.options.matmul, device):
        compiling = seconds_of(trainer.accelerate, device)
        for phase in phases(trainer):
            _run_steps(trainer, phase[:WARM_UP])
            timed = phase[WARM_UP : WARM_UP + repeats]
            by_phase.append(1e3 * seconds_of(functools.partial(_run_steps, trainer, timed), device) / len(timed))
            minutes += by_phase[-1] * len(phase) / 60_000
    trainer.release()
    return StepTimes(by_phase, minutes, peak_memory(device), compiling, trainer.backend.arithmetic)


def _run_steps(trainer: Trainer, steps: range) -> None:
    for step in steps:
        trainer.step(step)


def seconds_of(work: Any, device: str) -> float:
    """The time until the device has finished what ``work()`` gives it."""
    wait = torch.cuda.synchronize if device == "cuda" else lambda: None
    wait()
    started = time.perf_counter()
    work()
    wait()
    return time.perf_counter() - started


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
    grid = {"all": {"model": {"nvp": {"hash_grid": arguments.hash_grid}}}}
    overrides, rows = deep_merge(grid, read_overrides(arguments.overrides, arguments.presets)), []
    for name in arguments.presets:
        times = measure(name, overrides, arguments.device, arguments.repeats)
        figures = (f"{figure:.1f}" for figure in (times.all_minutes, times.peak_gib, times.compile_seconds))
        rows.append([name, ", ".join(f"{ms:.1f}" for ms in times.by_phase), *figures])
    table = markdown(["preset", "ms per step, by phase", "all steps, min", "peak GiB", "compiling, s"], rows)
    print(f"{provenance()}, {torch.get_num_threads()} threads\n\n{table}")


if __name__ == "__main__":
    main()
