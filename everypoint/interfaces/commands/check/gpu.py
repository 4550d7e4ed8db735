"""Run stages on the GPU, compare their results, and turn each outcome into a finding."""

import functools
import gc
import time
import traceback
from collections.abc import Callable, Collection, Iterator, Mapping

import numpy as np
import torch

from everypoint.base.artifacts.weights import first_sentence
from everypoint.errors import EverypointError, MissingPackageError, ResourceError
from everypoint.interfaces.commands.check.findings import Finding
from everypoint.interfaces.commands.check.networks import NETWORKS
from everypoint.interfaces.commands.check.scene import TinyScene
from everypoint.interfaces.commands.check.training import PRESETS, step_on_both, train
from everypoint.pipeline.jobs import memory

# Relative errors in the Euclidean norm. Half precision and TF32 round to 0.1 %, and a fault gives far more.
TOLERANCE = 0.02
UPDATE_TOLERANCE = 0.25  # Adam amplifies the rounding of gradients near 0
CPU = torch.device("cpu")
GIB = 2**30


def check_stages(stages: Collection[str], device: torch.device) -> Iterator[Finding]:
    """One finding per network, and two per preset with a motion model."""
    scene = TinyScene()
    for name in (name for name in NETWORKS if name in stages):
        yield _guarded(name, NETWORKS[name].rule, functools.partial(_network, name, scene, device))
    presets = [name for name in PRESETS if name in stages]
    for name in presets:
        yield _guarded(name, "optimize", functools.partial(_step, name, scene, device))
    # After a failed capture of a CUDA graph, torch frees no GPU memory any more. So graphs are tested last, and only
    # until the first capture fails.
    try_graph = True
    for name in presets:
        finding = _guarded(f"{name} training", "optimize", functools.partial(_training, name, scene, device, try_graph))
        yield finding
        try_graph = try_graph and finding.status != "warning"  # a warning means that the capture has failed


def relative_error(found: np.ndarray, expected: np.ndarray) -> float:
    """The norm of the difference over that of ``expected``; infinite for another shape, NaN or infinity."""
    if found.shape != expected.shape or not (np.isfinite(found).all() and np.isfinite(expected).all()):
        return float("inf")
    difference = np.linalg.norm(found.astype(np.float64) - expected)
    return float(difference / max(float(np.linalg.norm(expected.astype(np.float64))), 1e-30))


def memory_text() -> str:
    """How much memory the GPU has, and how much of it is free."""
    try:
        free, total = torch.cuda.mem_get_info()
    except RuntimeError:  # a full GPU cannot even create the context
        return "no free memory"
    return f"{free / GIB:.1f} of {total / GIB:.1f} GiB free"


def _guarded(subject: str, rule: str, check: Callable[[], Finding]) -> Finding:
    """Run a check from empty GPU memory. Whatever it raises becomes its finding, so that the others still run."""
    before = "no free memory"
    try:
        gc.collect()
        torch.cuda.empty_cache()
        torch.cuda.reset_peak_memory_stats()
        before = memory_text()
        return check()._replace(subject=subject)
    except MissingPackageError as error:
        return Finding("skipped", subject, str(error))
    except Exception as error:  # noqa: BLE001 - the file for the bug report gets the traceback
        if shortage := memory.shortage(error, rule):
            text = f"{shortage.what} (the GPU had {before}); use a larger or idle GPU, or {shortage.cure}"
        elif isinstance(error, EverypointError):
            text = str(error)
        else:
            text = f"{type(error).__name__}: {first_sentence(error)}; please report this"
        return Finding("failed", subject, text, traceback.format_exc())


def _compared(found: Mapping[str, np.ndarray], expected: Mapping[str, np.ndarray], more: str = "") -> Finding:
    """The finding about results of the GPU and of the CPU, by the names of the quantities."""
    errors = {name: relative_error(found[name], values) for name, values in expected.items()}
    worst = max(errors, key=errors.__getitem__)
    if errors[worst] <= TOLERANCE:
        return Finding("ok", "", f"within {errors[worst]:.0e} of the CPU{more}")
    how = f"differ from the CPU's by {100 * errors[worst]:.0f} %"
    if not np.isfinite(errors[worst]):
        how = "are not finite" if found[worst].shape == expected[worst].shape else "have another shape than the CPU's"
    cure = "try another GPU; if that fails too, set device to cpu and report this"
    return Finding("failed", "", f"wrong numbers: the GPU's {worst} {how}; {cure}", str(errors))


def _peak() -> str:
    return f"{torch.cuda.max_memory_reserved() / GIB:.1f} GiB"


def _network(name: str, scene: TinyScene, device: torch.device) -> Finding:
    compute = NETWORKS[name].open(scene, device)
    compute()  # loads the weights and warms up
    started = time.perf_counter()
    found = compute()
    cost = f"; {1e3 * (time.perf_counter() - started):.0f} ms, {_peak()}"
    return _compared({"results": found}, {"results": NETWORKS[name].open(scene, CPU)()}, cost)


def _step(name: str, scene: TinyScene, device: torch.device) -> Finding:
    return _compared(*step_on_both(name, scene, device))


def _training(name: str, scene: TinyScene, device: torch.device, graphs: bool) -> Finding:
    """Train with the preset's own batch, first in plain steps and then as a CUDA graph."""
    plain = train(name, scene, device, "never")
    slow = f"{1e3 * plain.step_seconds:.0f} ms per step without a graph, {_peak()}"
    if not graphs:
        return Finding("ok", "", slow)
    try:
        replayed = train(name, scene, device, "always")
    except ResourceError as error:
        text = f"a step cannot be captured in a CUDA graph ({error.why}), so fits will be slower: {slow}"
        return Finding("warning", "", text, traceback.format_exc())
    losses, update = relative_error(replayed.losses, plain.losses), relative_error(replayed.update, plain.update)
    if losses > TOLERANCE or update > UPDATE_TOLERANCE:
        differences = f"losses differ by {100 * losses:.0f} % and updates by {100 * update:.0f} %"
        text = f"a CUDA graph does not repeat the plain steps: {differences}; set optimize.capture to never"
        return Finding("failed", "", text)
    times = f"{1e3 * replayed.step_seconds:.0f} ms per step ({1e3 * plain.step_seconds:.0f} without)"
    steps = replayed.options.steps
    whole = f"{steps:,} steps take {steps * replayed.step_seconds / 60:.1f} min"
    if replayed.options.compiles_on_cuda:
        whole += ", and less once they are compiled"
    return Finding("ok", "", f"graph within {losses:.0e} of plain steps; {times}, {_peak()}; {whole}")
