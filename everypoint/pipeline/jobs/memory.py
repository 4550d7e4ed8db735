"""Memory of jobs: what this machine has, whether an error says that it ran out, and which options need less.

A job knows the errors of torch, numpy and OpenCV by their names and words.
"""

from __future__ import annotations

import errno
import re
from collections.abc import Iterator
from pathlib import Path

import psutil

from everypoint.base.artifacts.memory import control_groups
from everypoint.errors import ResourceError

_WORDS = re.compile(  # in errors of torch, CUDA's libraries and OpenCV
    r"out of memory|can't allocate memory|not enough memory|Insufficient memory"
    r"|cudaErrorMemoryAllocation|CU(?:BLAS|SOLVER|SPARSE|DNN|FFT)_\w*?ALLOC(?:ATION)?_FAILED"
    r"|NVML_SUCCESS == .*CUDACachingAllocator",  # a shortage on MIG; see pytorch issue 112377
    re.IGNORECASE,
)
_ON_DEVICE = re.compile(r"\bcuda|\bcu(?:blas|solver|sparse|dnn|fft)_(?!\w*HOST_ALLOC)|\bHIP\b|\bGPU\b", re.IGNORECASE)
GPU_SHORTAGE = "not enough GPU memory"
_PAGING_FILE_FULL = 1455  # ERROR_COMMITMENT_LIMIT of Windows
_SHORTER = "frames.max_side or frames.max_frames"
_TRAINING = "{}.batch and raise {}.accumulate by as much, then lower {}.points, {}.frames or {}.size"

# rule: what to lower, first what changes no result
LOWER = {
    "shots": _SHORTER,
    "frames": _SHORTER,
    "scan": _SHORTER,
    "queries": "queries.grid",
    "flow": f"flow.batch, then flow.volume_gib (finished results stay valid), {_SHORTER}",
    "features": f"features.short_side, {_SHORTER}",
    "depth": _SHORTER,
    "sparse": f"sparse.cotracker.points_at_once, sparse.alltracker.memory_gib, sparse.per_pair, {_SHORTER}",
    "matches": f"matches.budget_mb, matches.per_pair, {_SHORTER}",
    "source_tracks": f"sparse.cotracker.points_at_once, sparse.alltracker.memory_gib, {_SHORTER}",
    "filter": _SHORTER,
    "appearance": _SHORTER,
    "networks": _SHORTER,
    "long_tracks": f"long_tracks.per_frame, {_SHORTER}",
    "window": "windows.frames or frames.max_side",
    "pseudo_depth": _SHORTER,
    "surfaces": _SHORTER,
    "dense": f"{_SHORTER}, or raise dense.cell for a motion model",
    "optimize": "matches.budget_mb, or the draws of a step (model.sampler.batch, or model.sampler.pairs and"
    " model.sampler.points)",
    "tracks": f"memory_gib (alltracker and pips2), points_at_once (cotracker), queries.grid, {_SHORTER}",
    "objects": f"objects.size, {_SHORTER}",
    "geometry": _SHORTER,
    "propagate": _SHORTER,
    "overlay": "overlay.max_side, overlay.max_points",
    "export": "queries.grid",
    "evaluate": "queries.grid",
    "report": "report.max_video_mb",
    "train": _TRAINING.replace("{}", "train"),
    "finetune": _TRAINING.replace("{}", "finetune"),
    "measure": "queries.grid; in tests of PIPs++ test.memory_gib, then test.window",
}


def megabytes_here(root: Path = Path("/")) -> int:
    """Memory that all jobs on this machine may use together: the machine's, or less if a control group limits it."""
    machine = psutil.virtual_memory().total
    return min([machine, *(limit for limit, _ in control_groups(root))]) // 10**6


def shortage(error: BaseException, rule: str) -> ResourceError | None:
    """The error for a user when ``error`` means that memory ran out in a job of ``rule``; None otherwise."""
    found = next((item for item in _chain(error) if _is_shortage(item)), None)
    if found is None:
        return None
    if _ON_DEVICE.search(str(found)):
        what, cure = GPU_SHORTAGE, "lower jobs.per_gpu where jobs share the GPU"
    else:
        what, cure = "not enough memory", "raise jobs.memory on a cluster"
    if rule in LOWER:
        cure = f"lower {LOWER[rule]}; or {cure}"
    return ResourceError(f"{what} for {rule}", _first_sentence(found), cure)


def lacks_host_memory(error: BaseException) -> bool:
    """Whether an error for the user reports too little main memory, of which a cluster job's next try gets more."""
    text = f"{error.what} {error.why}" if isinstance(error, ResourceError) else ""
    return "memory" in text and not _ON_DEVICE.search(text)


def _chain(error: BaseException | None) -> Iterator[BaseException]:
    """An error and what it was raised from."""
    seen: set[int] = set()
    while error is not None and id(error) not in seen:
        seen.add(id(error))
        yield error
        error = error.__cause__


def _is_shortage(error: BaseException) -> bool:
    if isinstance(error, OSError):
        return error.errno == errno.ENOMEM or getattr(error, "winerror", None) == _PAGING_FILE_FULL
    from_library = isinstance(error, RuntimeError) or type(error).__module__ == "cv2"  # torch raises RuntimeErrors
    return isinstance(error, MemoryError) or (from_library and bool(_WORDS.search(str(error))))


def _first_sentence(error: BaseException) -> str:
    """What the library said, without its advice about settings of its own."""
    text = " ".join(str(error).split())
    return re.split(r"(?<=[^.\d])\. (?=[A-Z])|\. (?=GPU )", text)[0][:200]
