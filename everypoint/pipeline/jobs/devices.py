"""Which GPU a job has to itself, on a machine where no scheduler says so.

``snakemake --resources gpu=N`` runs N GPU jobs at once. Each takes the lock of one device for as long as its process
lives and sees that device alone; where ``jobs.per_gpu`` says so, several have one together. The lock is the operating
system's, so a job that crashes frees its device at once. In an allocation of SLURM with several GPUs each job
takes one of these; of one GPU there is nothing to take.

CUDA reads its list of devices only once, and a plug-in may start it while it is imported. So :func:`.job.run` claims a
job's devices before its stage starts. The job's workers inherit them.
"""

from __future__ import annotations

import contextlib
import functools
import itertools
import logging
import os
import re
import subprocess
import tempfile
import time
from collections.abc import Iterator
from pathlib import Path

from everypoint.base.artifacts.locks import take, wait_for
from everypoint.base.host import system
from everypoint.errors import ResourceError

VISIBLE = "CUDA_VISIBLE_DEVICES"
STAND_INS = "EVERYPOINT_DEVICES"  # devices by name, instead of those that are found; for tests
ALLOCATION = "SLURM_JOB_ID"  # a scheduler has given devices to this process, and perhaps to others beside it
RANK = "LOCAL_RANK"  # of several processes of one job: each knows its device
CLAIMED = "EVERYPOINT_CLAIMED_GPUS"  # tells child processes that their parent holds the locks of these devices
DRIVERS = "/dev/nvidiactl", "/dev/kfd", "/dev/dxg"  # of NVIDIA, AMD, and Windows underneath
COMPILE_WORKERS, MAX_COMPILE_WORKERS = "TORCHINDUCTOR_COMPILE_THREADS", 32  # torch's variable, and its own limit
WAIT = 0.5  # s between looks at devices that are all taken

logger = logging.getLogger(__name__)
_held: list[int] = []  # locks of this process, open files: closed, and free, when it ends
_sharers = 1  # jobs that may have one device at once


def share(jobs: int) -> None:
    """Let this many jobs have one GPU at once, where each alone does not fill it; for jobs of this process's claims."""
    global _sharers  # a fact of the process, as the locks are
    _sharers = max(1, jobs)
    if _sharers > 1:  # they also share the cores, and each would start one compiler on every core
        os.environ.setdefault(COMPILE_WORKERS, str(min(max(1, system.processors() // _sharers), MAX_COMPILE_WORKERS)))


def is_shared() -> bool:
    """Whether other jobs of this run may be using this job's GPU."""
    return _sharers > 1


def claim(count: int = 1) -> list[str]:
    """Take ``count`` devices for this process and make them the only ones that CUDA shows it; waits for free ones.

    One device may be shared (:func:`share`): this process then has one of its places, on the device with the most free
    ones. Several devices are taken whole. Nothing happens, and the answer is empty, where there is no GPU or where a
    scheduler has given no more of them than that. A process that has claimed devices keeps them, as do its children.

    Raises :class:`ResourceError` when the machine has fewer devices than that.
    """
    if not (names := claimable(count)):
        return []
    if count > 1:  # processes cannot train together on instances of MIG
        names = [name for name in names if not name.startswith("MIG-")]
    if count > len(names):
        raise ResourceError(f"{count} GPUs are requested, but this machine has {len(names)}", cure="request fewer")
    taken = _take(names, count, _held)
    os.environ[VISIBLE] = os.environ[CLAIMED] = ",".join(taken)
    logger.info("on GPU %s", ", ".join(taken))
    return taken


def claimable(count: int = 1) -> list[str]:
    """The devices among which this process must lock ``count``; empty if there are none, or it has its own already."""
    inherited = CLAIMED in os.environ and os.environ[CLAIMED] == os.environ.get(VISIBLE)
    if _held or inherited or os.environ.get(RANK):
        return []
    names = present()
    return [] if os.environ.get(ALLOCATION) and len(names) <= count else names


@contextlib.contextmanager
def locked(names: list[str]) -> Iterator[str]:
    """Wait for one of these devices, and hold its lock for a block. The environment stays as it is."""
    locks: list[int] = []
    try:
        yield _take(names, 1, locks)[0]
    finally:
        for lock in locks:
            os.close(lock)


def present() -> list[str]:
    """Names of the devices that this process may use, as CUDA_VISIBLE_DEVICES has them.

    In an allocation that says nothing of devices there are none: those of the machine may have been given to others.
    """
    for variable in (STAND_INS, VISIBLE):
        if variable in os.environ:
            names = os.environ[variable].split(",")  # CUDA ignores all from the first invalid one on
            return list(itertools.takewhile(lambda name: name.strip() not in ("", "-1", "NoDevFiles"), names))
    if os.environ.get(ALLOCATION):
        return []
    # By UUID, because CUDA numbers the fastest first and nvidia-smi by their bus. A GPU in MIG mode computes only
    # through its instances, which are listed below it (NVIDIA's MIG user guide, "CUDA device enumeration").
    gpus = [re.findall(r"\(UUID: (\S+)\)", gpu) for gpu in re.split(r"^GPU ", _nvidia_smi("-L"), flags=re.MULTILINE)]
    return [name for names in gpus for name in names[1:] or names]


def jobs_at_once(per_gpu: int) -> int:
    """How many GPU jobs can run on this machine at once. It is 1 without a GPU, so that these jobs still run."""
    return max(1, len(present()) * per_gpu)


def driver_version() -> str | None:
    """The version of NVIDIA's driver, such as ``580.65.06``; None if there is none."""
    found = re.match(r"\d+(\.\d+)+", _nvidia_smi("--query-gpu=driver_version", "--format=csv,noheader"))
    return found[0] if found else None


def _nvidia_smi(*arguments: str) -> str:
    """What that program prints; empty if it is missing or hangs."""
    try:
        command = [system.program("nvidia-smi"), *arguments]
        return subprocess.run(command, capture_output=True, text=True, timeout=60, check=False).stdout
    except OSError, subprocess.TimeoutExpired:
        return ""


@functools.cache
def likely() -> bool:
    """Whether this machine may have a GPU, of whatever kind: better once too often yes than once too often no."""
    if STAND_INS in os.environ or VISIBLE in os.environ:
        return bool(present())
    return bool(present()) or any(path.exists() for path in map(Path, DRIVERS))


def _take(names: list[str], count: int, held: list[int]) -> list[str]:
    """Add the locks of ``count`` devices to ``held``; waits with none in hand, so two never wait for each other."""
    said = False
    while True:
        looking = wait_for(_locks() / "looking.lock")  # else two that look at once each see the other's places as taken
        places = {name: _places(name) for name in names}  # all that are free are locked for a moment
        wanted = 1 if count == 1 else _sharers
        free = sorted((name for name in names if len(places[name]) >= wanted), key=lambda name: -len(places[name]))
        chosen = free[:count] if len(free) >= count else []
        for name, locks in places.items():
            kept = locks[:wanted] if name in chosen else []
            held.extend(kept)
            for lock in locks[len(kept) :]:
                os.close(lock)
        os.close(looking)
        if chosen:
            return chosen
        if not said:
            logger.info("all GPUs are taken, waiting for one")
            said = True
        time.sleep(WAIT)


def _locks() -> Path:
    """The folder of the lock files of this user and allocation."""
    allocation = os.environ.get(ALLOCATION, "")  # each counts its devices from 0
    folder = Path(tempfile.gettempdir()) / "-".join(["everypoint-gpus", system.user(), *filter(None, [allocation])])
    folder.mkdir(mode=0o700, exist_ok=True)
    return folder


def _places(name: str) -> list[int]:
    """Open, locked files of the free places of a device."""
    stem = re.sub(r"[/:]", "_", name.strip())
    files = [_locks() / (f"{stem}.lock" if place == 0 else f"{stem}.{place}.lock") for place in range(_sharers)]
    return [lock for lock in map(take, files) if lock is not None]
