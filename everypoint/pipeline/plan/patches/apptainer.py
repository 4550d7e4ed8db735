"""Runs our jobs in an Apptainer image, each with its GPU and with the folders that it uses.

Snakemake has one set of arguments for all jobs. It binds only the working directory, and makes that the home folder.
"""

import contextlib
import dataclasses
import json
import logging
import os
import shlex
from collections.abc import Iterable, Iterator, Mapping
from pathlib import Path
from typing import Any

from everypoint.data.assets.cache import cache_folder
from everypoint.errors import ConfigError, ends_with_a_sentence
from everypoint.pipeline.jobs.gpu_requests import NEEDED_GPUS, requested_gpus
from everypoint.pipeline.plan.rule_names import our_name
from everypoint.pipeline.plan.shards.orders import Order

VARIABLE_PREFIXES = ("EVERYPOINT_", "HF_", "XDG_CACHE_HOME", "NUMBA_CACHE_DIR", "TORCH_HOME", "TMPDIR")
# Top-level folders that the image needs for itself.
NEVER_BOUND = {"bin", "dev", "etc", "lib", "lib64", "proc", "sbin", "sys"}
BOUND_IN_PART = {"mnt", "run", "var"}

logger = logging.getLogger(__name__)


@ends_with_a_sentence()
def use_image(workflow: Any, image: str | None) -> None:
    """With ``--sdm apptainer``, let the image replace the conda environments of our rules."""
    if "apptainer" not in map(str, workflow.deployment_settings.deployment_method):
        if image and workflow.is_main_process:
            logger.warning("apptainer_image has no effect without `snakemake --sdm apptainer`.")
        return
    rules = [
        rule for rule in workflow.modifier.rules if our_name(rule.name) and rule.shellcmd and not rule.container_img
    ]
    if not image:
        if rules and workflow.is_main_process:
            logger.warning("everypoint's jobs run outside a container, because apptainer_image is not set.")
        return
    image = os.path.expanduser(image)
    if shlex.quote(image) != image:
        why = "Snakemake passes it to a shell without quotes"
        raise ConfigError(f"apptainer_image {image!r} cannot be used", why, "avoid spaces and special characters")
    if "://" not in image and not os.path.exists(image):
        raise ConfigError(f"apptainer_image {image} does not exist", cure="build it with `make image`")
    for rule in rules:
        rule.container_img, rule.conda_env = image, None


def apptainer_arguments(job: Any, command: list[str]) -> str:
    """The arguments of ``apptainer exec`` for one of our jobs. Those of the user come last, and so take precedence."""
    words = ["--no-privs", "--pwd", os.getcwd()]  # root would request all capabilities, which it may lack
    if Path.home().is_dir():  # for the caches, and for paths with ~
        words += ["--home", str(Path.home())]
    if job.resources.get(NEEDED_GPUS) or requested_gpus(job.resources)[0]:
        words.append("--nv")
    for folder in mount_points(_paths_of(job, command)):
        words += ["--bind", str(folder)]
    return f"{shlex.join(words)} {job.singularity_args or ''}"


def mount_points(paths: Iterable[Path]) -> list[Path]:
    """The folders to bind so that these paths work, also through symbolic links.

    They are top-level folders where possible, so that they are few and include the files beside a video.
    """
    pending, seen, folders = list(paths), set[Path](), set[Path]()
    while pending:
        path = Path(os.path.abspath(pending.pop()))
        for part in {path, *path.parents} - seen:
            seen.add(part)
            if os.path.islink(part):
                pending.append(part.parent.resolve() / part.readlink() / path.relative_to(part))
        if len(path.parts) > 1 and path.parts[1] not in NEVER_BOUND:
            folders.add(_mount_point(path))
    folders = set(filter(os.path.exists, folders))
    return sorted(folder for folder in folders if folders.isdisjoint(folder.parents))


def _mount_point(path: Path) -> Path:
    if path.parts[1] == "usr":  # a parent could hide the image's own Python
        return path
    return Path(*path.parts[: 3 if path.parts[1] in BOUND_IN_PART else 2])


def _paths_of(job: Any, command: list[str]) -> Iterator[Path]:
    """The paths that a job may use. Any text in its flags may be one, such as the name of a weight file."""
    is_shard = job.wildcards.get("number") is not None
    order = Order.load(Path(job.output[0]).with_suffix(".json")) if is_shard else None
    variables = [value for name, value in os.environ.items() if name.startswith(VARIABLE_PREFIXES)]
    files = [os.getcwd(), *map(Path, job.input), *job.output, job.resources.get("tmpdir")]
    yield from _paths_in([files, variables, cache_folder(), list(map(_value_of, command)), order])


def _value_of(word: str) -> Any:
    text = word.partition("=")[2] if word.startswith("--") else word
    with contextlib.suppress(ValueError):
        return json.loads(text)
    return text


def _paths_in(value: Any) -> Iterator[Path]:
    """The texts and paths in nested values. A folder brings the links in it, as in a folder of linked images."""
    if isinstance(value, str):
        yield from _paths_in(json.loads(value)) if value.startswith('["') else [Path(os.path.expanduser(value))]
    elif isinstance(value, Path):
        yield value
        if os.path.isdir(value) and os.access(value, os.R_OK):
            yield from (Path(item) for item in os.scandir(value) if item.is_symlink())
    elif isinstance(value, Mapping):
        yield from _paths_in(list(value.values()))
    elif dataclasses.is_dataclass(value):
        yield from _paths_in(vars(value))
    elif isinstance(value, list | tuple):
        for item in value:
            yield from _paths_in(item)
