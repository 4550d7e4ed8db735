"""Tracks a folder of clips with the package of this checkout, or with that of an earlier commit."""

import contextlib
import io
import json
import os
import shutil
import subprocess
import sys
import zipfile
from pathlib import Path

from benchmarks.common.runs import ROOT
from benchmarks.workflow import digests
from benchmarks.workflow.records import git, origin
from benchmarks.workflow.suites import Tracker
from everypoint.config.presets import load_preset
from everypoint.errors import InputError

ONE_THREAD = dict.fromkeys(("OMP_NUM_THREADS", "OPENBLAS_NUM_THREADS", "PYTHON_CPU_COUNT"), "1")
LUCAS_KANADE = "lucas-kanade"


def fits_model(tracker: Tracker) -> bool:
    """Whether a tracker fits a motion model to each clip."""
    return tracker.preset != LUCAS_KANADE and load_preset(tracker.preset).fits_model


def track(clips: Path, tracks: Path, tracker: Tracker, checkout: Path = ROOT) -> None:
    """Track the unfinished clips of a folder on one thread, in a new process with the package of a checkout."""
    before = digests.package_digest(checkout)
    settings = json.dumps(tracker.model_dump() | {"fits_model": fits_model(tracker)})
    recorded = json.dumps(origin() | {"weights": digests.weights_digest(checkout)})
    command = [sys.executable, "-P", "-m", "benchmarks.accuracy.worker", str(clips), str(tracks), settings, recorded]
    paths = os.pathsep.join([str(checkout), str(ROOT)])
    subprocess.run(command, env=os.environ | ONE_THREAD | {"PYTHONPATH": paths}, check=True)
    if digests.package_digest(checkout) != before:
        shutil.rmtree(tracks)  # whose name stands for the earlier code
        raise InputError("the package was edited during the measurement", cure="measure again")


def unpack_package(commit: str, folder: Path) -> bool:
    """Write the package of a commit into a folder. Returns False if git has no such commit."""
    if archive := git("archive", "--format=zip", commit, "everypoint"):
        zipfile.ZipFile(io.BytesIO(archive)).extractall(folder)
        copy_compiled_loops(folder)
    return bool(archive)


def copy_compiled_loops(folder: Path) -> None:
    """Give a copy of the package in this folder numba's cache, whose entries are named by their code."""
    for file in ROOT.glob("everypoint/**/__pycache__/*.nb[ic]"):
        (copy := folder / file.relative_to(ROOT)).parent.mkdir(parents=True, exist_ok=True)
        with contextlib.suppress(FileNotFoundError):  # another process has just replaced it
            shutil.copy(file, copy)
