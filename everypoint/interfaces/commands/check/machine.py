"""Check the software, the folders, the GPU's driver and the weights of this machine, and then its GPU stages."""

import os
import platform
import tempfile
import warnings
from collections.abc import Collection, Generator, Iterator, Sequence

import platformdirs
import torch

from everypoint import __version__
from everypoint.applications.report.software import versions
from everypoint.data.assets.fetch import is_at_hand, locate
from everypoint.data.assets.registry import asset
from everypoint.errors import EverypointError
from everypoint.interfaces.commands.check.findings import GPU, Finding
from everypoint.interfaces.commands.check.gpu import check_stages, memory_text
from everypoint.interfaces.commands.check.networks import NETWORKS
from everypoint.pipeline.jobs import devices
from everypoint.pipeline.jobs.device import gpu_fault, torch_device

VARIABLES = (
    *("CUDA_VISIBLE_DEVICES", "LD_LIBRARY_PATH", "PYTORCH_CUDA_ALLOC_CONF", "SLURM_JOB_ID", "SLURMD_NODENAME"),
    *("PYTHONHOME", "PYTHONPATH", "TMPDIR", "XDG_CACHE_HOME"),
)
PROBE_BYTES = 2**20  # more than a full disk still accepts


def software() -> Finding:
    """The versions that matter most; the details have the others."""
    build = f"for CUDA {torch.version.cuda}" if torch.version.cuda else "without CUDA"
    text = f"everypoint {__version__}, Python {platform.python_version()}, torch {torch.__version__} {build}"
    details = [platform.platform(), *(f"{row['name']} {row['version']}" for row in versions())]
    details += [f"{name}={os.environ[name]}" for name in VARIABLES if name in os.environ]
    return Finding("ok", "software", text, "\n".join(details))


def check_folders() -> Iterator[Finding]:
    """A warning for the user's cache, and a failure for the temporary folder, if it is read-only or full."""
    cache = str(platformdirs.user_cache_path())
    if why := _write_error(cache):
        effect = "runs work, but nothing can be downloaded or cached there"
        cure = "set XDG_CACHE_HOME, or EVERYPOINT_ASSETS for the weights alone, to a folder that you can write to"
        yield Finding("warning", "home folder", f"{cache} cannot be written ({why}); {effect}; {cure}")
    if why := _write_error(temporary := tempfile.gettempdir()):
        yield Finding("failed", "temporary folder", f"{temporary} cannot be written ({why}); set TMPDIR to another one")


def _write_error(folder: str) -> str:
    """Why no file can be written in this folder; empty if one can."""
    try:
        os.makedirs(folder, exist_ok=True)
        with tempfile.TemporaryFile(dir=folder) as file:
            file.write(bytes(PROBE_BYTES))
            file.flush()
            os.fsync(file.fileno())  # a network file system reports an exceeded quota only now
    except OSError as error:
        return error.strerror or str(error)
    return ""


def check_weights(stages: Sequence[str], *, chosen: bool, common: bool = False) -> Generator[Finding, None, list[str]]:
    """Fetch and verify the weights of these stages; returns the stages that have all they need.

    Weights are downloaded if the user has ``chosen`` their stages. With ``common``, the small and usual ones are too.
    """
    ready, verified, absent = [], [], []
    for stage in stages:
        name = NETWORKS[stage].weights if stage in NETWORKS else None
        if name and not (chosen or (common and NETWORKS[stage].common) or is_at_hand(asset(name))):
            absent.append(stage)
            continue
        try:
            if name:
                locate(name)
                verified.append(name)
            ready.append(stage)
        except EverypointError as error:
            yield Finding(
                "failed" if chosen or is_at_hand(asset(str(name))) else "warning", f"weights of {stage}", str(error)
            )
    if verified:
        yield Finding("ok", "weights", ", ".join(verified))
    if absent:
        yield Finding("skipped", "other weights", f"not in the cache; to check them, add --stages {' '.join(absent)}")
    return ready


def check_gpu(stages: Collection[str], *, expected: bool) -> Iterator[Finding]:
    """Check the GPU, and these stages on it if it works. Its absence is a failure only if it is ``expected``."""
    driver = devices.driver_version()
    if driver:
        yield Finding("ok", "driver", f"NVIDIA {driver}")
    fault = gpu_fault()
    if not (fault or torch.cuda.is_available()):
        if expected:
            yield Finding("failed", GPU, "the job has requested a GPU but sees none; check gres in the profile")
        else:
            yield Finding("skipped", GPU, "this machine has none; on a cluster's login node, add --slurm")
    elif fault:
        model = f"{_model()}: " if torch.cuda.is_available() else ""
        yield Finding("failed", GPU, f"{model}{fault.cause}; {fault.cure}")
    else:
        count = torch.cuda.device_count()
        yield Finding("ok", GPU, f"{_model()}, {memory_text()}" + (f"; the first of {count}" if count > 1 else ""))
        yield from check_stages(stages, torch_device("cuda"))


def _model() -> str:
    """The GPU's name and architecture."""
    try:
        with warnings.catch_warnings():
            warnings.simplefilter("ignore")  # a page about compute capabilities
            return "{} (sm_{}{})".format(torch.cuda.get_device_name(), *torch.cuda.get_device_capability())
    except RuntimeError, torch.cuda.DeferredCudaCallError:
        return "an unknown GPU"
