"""The parts of :mod:`gpu`. Each yields rows of the table, and runs as ``python -m ... PART SETTINGS``."""

import json
import subprocess
import sys
from collections.abc import Iterator
from typing import Any, NamedTuple

import torch

from benchmarks.speed import gpu_chain, step
from benchmarks.speed.gpu import ROW

type Rows = Iterator[tuple[str, str]]

TESTS = (
    "tests/gpu",
    "tests/unit/motion/backends",
    "tests/unit/base/numerics/test_numerics.py",
    "tests/unit/motion/omnimotion/test_nvp.py",
)
PLAIN_REPEATS, FAST_REPEATS = 20, 200  # timed steps per phase
ZOEDEPTH_SCALE = 1 / 8  # by which `cadex` multiplies the depths of ZoeDepth NK


class Settings(NamedTuple):
    """The options of :mod:`gpu` that concern the parts."""

    device: str
    tiny: bool
    authors: str
    steps: int | None
    depths: str


def card(settings: Settings) -> Rows:
    """What is measured."""
    name = torch.cuda.get_device_name() if settings.device == "cuda" else "none"
    yield "GPU", f"{name}, torch {torch.__version__}, Python {sys.version_info.major}.{sys.version_info.minor}"


def tests(_: Settings) -> Rows:
    """The tests that need CUDA."""
    command = [sys.executable, "-m", "pytest", *TESTS, "-m", "gpu", "-q", "-p", "no:cacheprovider"]
    printed = subprocess.run(command, stdout=subprocess.PIPE, text=True, check=False).stdout
    print(printed)
    yield "tests marked `gpu`", printed.strip().splitlines()[-1].strip("= ")


def _step_times(name: str, settings: Settings, repeats: int, **optimize: Any) -> step.StepTimes:
    small = gpu_chain.TINY_BATCH if settings.tiny else {}
    return step.measure(name, {name: small | {"optimize": optimize}}, settings.device, 1 if settings.tiny else repeats)


def _in_words(times: step.StepTimes) -> str:
    """The time of the slowest phase, with the memory, and the time for compiling if there is any."""
    compiling = f", after {times.compile_seconds:.0f} s of compiling" if times.compile_seconds > 0.5 else ""
    return f"{max(times.by_phase):.1f} ms in {times.arithmetic}, {times.peak_gib:.1f} GiB{compiling}"


def omnimotion(settings: Settings) -> Rows:
    """Its compiled step, its plain ones, and that of its authors."""
    fast = _step_times("omnimotion", settings, FAST_REPEATS)
    yield "step of `omnimotion`", _in_words(fast)
    for matmul in ("float32", "tf32"):
        plain = _step_times("omnimotion", settings, PLAIN_REPEATS, compile="never", matmul=matmul)
        yield f"the same with `compile: never` and `matmul: {matmul}`", _in_words(plain)
    if settings.authors:
        from benchmarks.speed.authors_step import milliseconds

        theirs = milliseconds(settings.authors, settings.device, tiny=settings.tiny)
        yield (
            "the authors' step in TF32, without their loader",
            f"{theirs:.1f} ms, {theirs / max(fast.by_phase):.1f} times ours",
        )


def cadex(settings: Settings) -> Rows:
    """Its compiled step and its plain one."""
    yield "step of `cadex`", _in_words(_step_times("cadex", settings, FAST_REPEATS))
    yield "the same with `compile: never`", _in_words(_step_times("cadex", settings, PLAIN_REPEATS, compile="never"))


def variants(settings: Settings) -> Rows:
    """The steps of the two thesis variants."""
    for name in ("omnimotion-lite", "omnimotion-depth"):
        yield f"step of `{name}`", _in_words(_step_times(name, settings, FAST_REPEATS))


def raft(settings: Settings) -> Rows:
    """RAFT at 480p beside torchvision's."""
    from benchmarks.speed.raft_speed import compare

    found = compare(settings.device, tiny=settings.tiny)
    yield "RAFT per pair at 480p, 20 updates", f"{found.ours:.1f} ms"
    yield (
        "torchvision's in float32, one pair per call",
        f"{found.theirs:.1f} ms, {found.theirs / found.ours:.1f} times ours",
    )
    yield "distance between their flows", f"{found.median_px:.4f} px in the median, {found.rare_px:.2f} px at 99 %"


def chain(settings: Settings) -> Rows:
    """The jobs of `omnimotion` before its fit."""
    yield from gpu_chain.before_the_fit(settings.device, tiny=settings.tiny)


def whole_chain(settings: Settings) -> Rows:
    """`omnimotion` with all its steps."""
    yield from _whole("omnimotion", gpu_chain.DINO, settings)


def whole_cadex(settings: Settings) -> Rows:
    """`cadex` with all its steps."""
    computed = {"depth": {"weights": "zoedepth-nyu-kitti"}}
    given = {"depth": {"kind": "file", "folder": settings.depths}, "model": {"prior_scale": ZOEDEPTH_SCALE}}
    yield from _whole("cadex", given if settings.depths else computed, settings)


def _whole(method: str, changes: dict[str, Any], settings: Settings) -> Rows:
    yield from card(settings)
    length = {"optimize": {"steps": settings.steps}} if settings.steps else {}
    yield from gpu_chain.full_run(method, changes | length, settings.device, tiny=settings.tiny)


def fast_presets(settings: Settings) -> Rows:
    """The scores of two presets that also suit a CPU."""
    yield from gpu_chain.fast_presets(settings.device, tiny=settings.tiny)


if __name__ == "__main__":
    for row in globals()[sys.argv[1].replace("-", "_")](Settings(**json.loads(sys.argv[2]))):
        print(f"\n{ROW}{json.dumps(row)}", flush=True)
