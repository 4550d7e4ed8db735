"""The record in each trained file of what it was made from: commit, seed, and digests of code, data and inputs."""

import ast
import functools
import hashlib
import importlib.util
import json
import subprocess
from pathlib import Path
from typing import Any

import safetensors
import safetensors.numpy

from benchmarks.common.python_code import statements_of
from benchmarks.common.runs import ROOT
from everypoint.base.artifacts import atomic

KEY = "training"  # in the metadata of a safetensors file, or at the top of a JSON file
SOURCES = ROOT / "training" / "sources.yaml"
PACKAGES = ("training", "benchmarks")  # whose code counts. For everypoint, the version of the tracks does
BOOKKEEPING = ("training.jobs", "training.records")

Record = dict[str, Any]


def read(path: Path) -> Record:
    """The record of a file. It is empty if the file has none."""
    if path.suffix == ".json":
        return dict(atomic.read_json(path).get(KEY, {}))
    with safetensors.safe_open(path, "np") as file:
        return dict(json.loads((file.metadata() or {}).get(KEY, "{}")))


def write(path: Path, record: Record, output: Path) -> None:
    """Write a copy of a file with this record to ``output``."""
    if path.suffix == ".json":
        atomic.write_text(output, json.dumps(atomic.read_json(path) | {KEY: record}, indent=1, allow_nan=False) + "\n")
        return
    with safetensors.safe_open(path, "np") as file:
        metadata = (file.metadata() or {}) | {KEY: json.dumps(record)}
    atomic.write_bytes(output, safetensors.numpy.save(safetensors.numpy.load_file(path), metadata))


def file_digest(path: Path) -> str:
    """The SHA-256 of a file."""
    with path.open("rb") as file:
        return hashlib.file_digest(file, "sha256").hexdigest()


def digest(value: object) -> str:
    """The SHA-256 of anything that JSON can hold."""
    return hashlib.sha256(json.dumps(value, sort_keys=True).encode()).hexdigest()


def data_digest() -> str:
    """The digest of the list of sources, which has the hash of every photograph and video."""
    return file_digest(SOURCES)


def commit() -> str:
    """The commit of the checkout, marked if tracked files differ from it."""
    command = ["git", "-C", str(ROOT), "describe", "--always", "--abbrev=12", "--dirty", "--exclude=*"]
    return subprocess.run(command, capture_output=True, text=True, check=False).stdout.strip() or "unknown"


def code_files(module: str) -> list[Path]:
    """The file of a module, and those of all that it imports from the ``PACKAGES``, directly or not."""
    found, waiting = set(), [module]
    while waiting:
        name = waiting.pop()
        path = ROOT / f"{name.replace('.', '/')}.py"
        if name.startswith(PACKAGES) and name not in BOOKKEEPING and path not in found and path.is_file():
            found.add(path)
            waiting += _imported(path, name.rpartition(".")[0])
    return sorted(found)


def code_digest(module: str) -> str:
    """The digest of the :func:`code_files`, without their comments, docstrings and layout."""
    return digest([statements_of(path) for path in code_files(module)])


@functools.cache
def _imported(path: Path, package: str) -> list[str]:
    """All names that a file imports. Only some of them are modules."""
    names = []
    for node in ast.walk(ast.parse(path.read_bytes())):
        if isinstance(node, ast.Import):
            names += [alias.name for alias in node.names]
        elif isinstance(node, ast.ImportFrom):
            parent = importlib.util.resolve_name("." * node.level + (node.module or ""), package)
            names += [parent, *(f"{parent}.{alias.name}" for alias in node.names)]
    return names
