"""Digests that name stored clips and tracks."""

import hashlib
import json
from pathlib import Path
from typing import Any

from benchmarks.common.runs import ROOT
from benchmarks.workflow.suites import Suite
from everypoint.trackers import bundled

CODE_SUFFIXES, WEIGHTS_SUFFIXES = (".py", ".yaml"), (".safetensors", ".json")


def digest(value: Any) -> str:
    """Eight hexadecimal digits for anything that JSON can hold."""
    return hashlib.sha256(json.dumps(value, sort_keys=True).encode()).hexdigest()[:8]


def weights_digest(checkout: Path = ROOT) -> str:
    """The digest of the bundled weights, or of the files in ``EVERYPOINT_TRAINED`` that replace them."""
    files = [file for file in (checkout / "everypoint" / "trackers").rglob("*") if file.suffix in WEIGHTS_SUFFIXES]
    return _of_files([bundled.in_use(file) for file in files])


def package_digest(checkout: Path = ROOT) -> str:
    """The digest of the package's code, presets and weights."""
    files = [file for file in (checkout / "everypoint").rglob("*") if file.suffix in CODE_SUFFIXES]
    return digest([_of_files(files), weights_digest(checkout)])


def clips_digest(suite: Suite) -> str:
    """The digest of a suite's list of clips."""
    return digest([suite.revision, [clips.model_dump(exclude_defaults=True) for clips in suite.clips]])


def _of_files(files: list[Path]) -> str:
    return digest(sorted(hashlib.sha256(file.read_bytes()).hexdigest() for file in files))
