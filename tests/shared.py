"""Optional data: shared files (real videos, reference vectors) and cached assets. Tests skip without them."""

import atexit
import functools
import shutil
import tarfile
import tempfile
from collections.abc import Iterator
from contextlib import contextmanager
from pathlib import Path

import pytest

from benchmarks.common.data_folder import shared_folder
from everypoint.data.assets.fetch import fetch
from everypoint.errors import EverypointError

ROOT = Path(__file__).resolve().parents[1]
VECTORS = ROOT / "tests" / "vectors"  # what the authors' networks and metrics give for synthetic inputs and weights


def shared(name: str) -> Path:
    """The path of a shared file, or a skip that says what is missing."""
    path = shared_folder() / name
    if not path.exists():
        pytest.skip(f"shared data {name} is not here (set EVERYPOINT_SHARED)")
    return path


@functools.cache
def results_of(release: str) -> Path:
    """What a release has written for a rendered clip. The repository has some releases, and the shared data all."""
    name = f"promises/results-{release}"
    archives = (folder / f"{name}.tar.xz" for folder in (ROOT / "tests", shared_folder()))
    if (archive := next(filter(Path.exists, archives), None)) is None:
        return shared(name)
    folder = Path(tempfile.mkdtemp(prefix="everypoint-release-"))
    atexit.register(shutil.rmtree, folder, ignore_errors=True)
    with tarfile.open(archive) as opened:
        opened.extractall(folder)
    return folder / f"results-{release}"


@contextmanager
def offline() -> Iterator[None]:
    """In this context no asset is downloaded."""
    with pytest.MonkeyPatch.context() as patch:
        patch.setenv("EVERYPOINT_OFFLINE", "1")
        yield


def cached(name: str) -> Path:
    """The file of an asset that is in the cache, or a skip that says that it is not."""
    try:
        with offline():
            return fetch(name)
    except EverypointError as error:
        pytest.skip(f"{name} is not cached: {error}")
