"""Shared by the benchmarks of whole runs: data, the call of the workflow, overrides, and printed tables."""

import argparse
import itertools
import os
import subprocess
import sys
import time
from collections.abc import Sequence
from datetime import date
from pathlib import Path
from typing import Any, NamedTuple

import yaml

from benchmarks.common.data_folder import shared_folder
from benchmarks.workflow.records import origin
from everypoint.base.artifacts import atomic
from everypoint.config.load import deep_merge
from everypoint.config.presets import check_overrides_for_all, load_preset, preset_names
from everypoint.errors import ConfigError

ROOT = Path(__file__).resolve().parents[2]
SHARED = shared_folder()
os.environ.setdefault("EVERYPOINT_REGISTRY", str(ROOT / "tests" / "registry.yaml"))  # RAFT without its publishers


class Run(NamedTuple):
    """A finished run of the workflow."""

    results: Path
    seconds: float  # wall time of the whole command
    memory: float  # MB, the largest resident set of any of its processes


def run_workflow(work: Path, config: dict[str, Any], cores: int, further: str = "") -> Run:
    """Run the workflow in the folder ``work``, without overlays.

    ``config`` holds keys of the configuration, ``further`` more arguments for Snakemake.
    """
    results = work / "results"
    config = {"results": str(results), "overlay": {"enabled": False}, **config}
    atomic.write_text(work / "config.yaml", yaml.safe_dump(config))
    command = [sys.executable, "-m", "snakemake", "--snakefile", str(ROOT / "Snakefile"), "--directory", str(work)]
    command += ["--configfile", str(work / "config.yaml"), "--cores", str(cores), *further.split()]
    # Snakemake's plugin for SLURM asks for its controller, and waits ten seconds where there is none.
    environment = {"SLURM_CONF": os.devnull, **os.environ}
    started = time.perf_counter()
    with subprocess.Popen(command, env=environment) as process:
        # The kernel's own figure: Snakemake's benchmark records sample memory only every 30 s.
        _, status, usage = os.wait4(process.pid, 0)
        process.returncode = os.waitstatus_to_exitcode(status)
    if process.returncode:
        raise subprocess.CalledProcessError(process.returncode, command)
    return Run(results, time.perf_counter() - started, usage.ru_maxrss * 1024 / 1e6)


def there_and_back(count: int) -> list[Path]:
    """The images of a real clip, 854x480, that runs forwards and backwards for ``count`` frames."""
    files = sorted((SHARED / "data" / "davis480_full" / "goat" / "color").glob("*.jpg"))
    return list(itertools.islice(itertools.cycle([*files, *files[-2:0:-1]]), count))


def markdown(header: list[str], rows: list[list[str]]) -> str:
    """A table."""
    return "\n".join("| " + " | ".join(line) + " |" for line in [header, ["---"] * len(header), *rows])


def first_table(text: str) -> list[dict[str, str]]:
    """The first Markdown table of a text, as one dictionary per row."""
    lines = itertools.dropwhile(lambda line: not line.startswith("|"), text.splitlines())
    table = itertools.takewhile(lambda line: line.startswith("|"), lines)
    header, _, *body = ([cell.strip() for cell in line.strip()[1:-1].split("|")] for line in table)
    return [dict(zip(header, cells, strict=True)) for cells in body]


def provenance() -> str:
    """Command, date, processor and commit, as one line above a table."""
    command = " ".join(["python", os.path.relpath(sys.argv[0], ROOT), *sys.argv[1:]])
    now = origin()
    load = f"load {os.getloadavg()[0]:.1f}"
    return f"`{command}`, {date.today()}, {now['processor']}, {os.cpu_count()} cores, {load}, commit {now['commit']}"


def add_overrides(parser: argparse.ArgumentParser) -> None:
    """Add ``--overrides``, the one way in which benchmarks change presets."""
    parser.add_argument(
        "--overrides",
        nargs="*",
        default=[],
        metavar="YAML",
        help="as overrides: in the configuration, such as '{all: {semantic: null}, quick: {focus: false}}'; "
        "files or text, later ones on top of earlier ones",
    )


def read_overrides(given: list[str], methods: Sequence[str]) -> dict[str, Any]:
    """Merge the values of ``--overrides``, and leave out the presets that do not run.

    Exits with a message if they are invalid, since a figure must never come from silently ignored options.
    """
    merged: dict[str, Any] = {}
    try:
        for one in given:
            text = Path(one).read_text(encoding="utf-8") if one.endswith((".yaml", ".yml")) else one
            overrides = yaml.safe_load(text) or {}
            if not _has_options_by_preset(overrides):
                raise ConfigError(f"{one} must have the form {{PRESET: {{OPTION: VALUE}}}}, with a preset or all")
            merged = deep_merge(merged, overrides)
        check_overrides_for_all(merged.get("all", {}), "the command line")
        for method in methods:
            load_preset(method, merged, "the command line")
    except (OSError, yaml.YAMLError, ConfigError) as error:
        sys.exit(f"cannot use the presets with these --overrides: {error}")
    return {name: options for name, options in merged.items() if name in ("all", *methods)}


def _has_options_by_preset(overrides: Any) -> bool:
    names = ("all", *preset_names())
    return isinstance(overrides, dict) and all(key in names and isinstance(of, dict) for key, of in overrides.items())


def options_of(preset: str, overrides: dict[str, Any]) -> dict[str, Any]:
    """Convert overrides to the argument ``options`` of the Python interface, for one preset."""
    for_all = load_preset(preset, {"all": overrides.get("all", {})})  # skips the options that this preset lacks
    return deep_merge(_changes(load_preset(preset).model_dump(), for_all.model_dump()), overrides.get(preset, {}))


def _changes(old: Any, new: Any) -> Any:
    """The values of ``new`` that differ from ``old``, section by section. A method of another kind is kept whole."""
    if not (isinstance(old, dict) and isinstance(new, dict)) or old.get("kind") != new.get("kind"):
        return new
    return {key: _changes(old.get(key), value) for key, value in new.items() if value != old.get(key)}
