"""The ways in which the resources of a job name a GPU, or a part of one, to SLURM.

``gpu`` and ``gpu_model`` become ``--gpus``. ``gres`` names whole GPUs and instances of MIG (``gpu``), or shares of one
(``shard``, ``mps``). ``slurm_extra`` may have ``--gpus-per-node`` and its relatives.
"""

import re
import shlex
from collections.abc import Mapping
from typing import Any

NEEDED_GPUS = "needed_gpus"  # a resource that marks our rules, and keeps their need even if a profile replaces `gpu`
WHOLE_MPS = 100  # shares of MPS are percentages of one GPU, unless a site counts more
GPU_GRES = re.compile(r"(?:gres[:/])?(?P<name>gpu|shard|mps)(?::(?!\d+$)(?P<model>[^:]+))?(?::(?P<count>\d+))?")
GPU_OPTION = re.compile(
    r"(?<!\S)(?P<option>--gpus-per-(?:node|task|socket)[=\s]+|-G\s*|--tres-per-task[=\s]+gres[:/]gpu[:=])"
    r"(?:(?P<model>[^\s:=]+)[:=])?(?P<count>\d+)(?!\S)"
)
# Options that sbatch refuses for a job without a GPU.
DEPENDENT_OPTION = re.compile(r"(?<!\S)--(?:mem-per-gpu|gpu-bind|gpu-freq|gres-flags)[=\s]+\S+")


def requested_gpus(resources: Mapping[str, Any]) -> tuple[int, str | None]:
    """The number and the model of the GPUs that a job requests. A share of a GPU counts as one."""
    if count := resources.get("gpu"):
        model = resources.get("gpu_model")
        return count, str(model) if model else None
    if entry := _gpu_entry(resources):
        count = int(entry["count"] or 1) if entry["name"] == "gpu" else 1
        return count, entry["model"]
    if option := GPU_OPTION.search(str(resources.get("slurm_extra") or "")):
        return int(option["count"]), option["model"]
    return 0, None


def in_site_form(resources: Mapping[str, Any]) -> dict[str, Any]:
    """Rewrite a job's request for GPUs in the form that the profile uses. A job without GPUs loses all about them.

    ``gpu`` is what the rule needs. The profile's ``gpu_model``, ``gres`` and ``slurm_extra`` tell how the site asks for
    it. If they name a larger number, such as of shares of a GPU, that number stays.
    """
    request = dict(resources)
    own_model, _, number = str(request.get("gpu") or 0).rpartition(":")  # as in sbatch, it may be "a100:1"
    if not number.isdigit():
        own_model, number = number, "1"
    count, model = int(number), request.pop("gpu_model", None) or own_model
    entry, extra = _gpu_entry(request), str(request.get("slurm_extra") or "")
    option = GPU_OPTION.search(extra)
    gres = [other for other in _entries(request) if not GPU_GRES.fullmatch(other)]  # such as a local disk
    request["gpu"] = 0
    if not count:
        gres = [other for other in gres if not other.startswith("gpu")]  # such as gpumem
        extra = DEPENDENT_OPTION.sub("", GPU_OPTION.sub("", extra)).strip()
    elif entry:
        gres.append(_joined(entry["name"], entry["model"] or model, max(count, int(entry["count"] or 1))))
    elif option:
        value = _joined(None if option["model"] else model, max(count, int(option["count"])))
        extra = f"{extra[: option.start('count')]}{value}{extra[option.end() :]}"
    elif request.get("nodes", 1) != 1:  # sbatch counts --gpus for the whole job, and --gres per node
        gres.append(_joined("gpu", model, count))
    else:
        request |= {"gpu": count, "gpu_model": model}
    request |= {"gres": ",".join(gres), "slurm_extra": extra}
    return {name: value for name, value in request.items() if value or name not in ("gres", "slurm_extra", "gpu_model")}


def with_shares_of(jobs: int, resources: Mapping[str, Any]) -> dict[str, Any]:
    """The request for so many equal jobs on one GPU. Their shares of it add up; a whole GPU stays one."""
    if not (entry := _gpu_entry(resources)) or entry["name"] == "gpu":
        return dict(resources)
    count = int(entry["count"] or 1)
    most = max(count, WHOLE_MPS) if entry["name"] == "mps" else jobs * count
    total = _joined(entry["name"], entry["model"], min(jobs * count, most))
    return {**resources, "gres": ",".join(total if one == entry[0] else one for one in _entries(resources))}


def gpu_arguments(job: Any) -> str:
    """The arguments of sbatch for the resources ``gres``, ``gpu`` and ``gpu_model``. SLURM itself validates them."""
    gres, model = job.resources.get("gres"), job.resources.get("gpu_model")
    arguments = [f"--gres={gres}"] if gres else []
    if count := job.resources.get("gpu", 1 if model else 0):
        arguments.append(f"--gpus={_joined(model, count)}")
    return "".join(f" {shlex.quote(argument)}" for argument in arguments)


def _entries(resources: Mapping[str, Any]) -> list[str]:
    return str(resources.get("gres") or "").replace(",", " ").split()


def _gpu_entry(resources: Mapping[str, Any]) -> re.Match[str] | None:
    return next(filter(None, map(GPU_GRES.fullmatch, _entries(resources))), None)


def _joined(*parts: object) -> str:
    return ":".join(str(part) for part in parts if part)
