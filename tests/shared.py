"""Optional data: shared files (real videos, reference vectors) and cached assets. Tests skip without them."""

from __future__ import annotations

import os
from collections.abc import Iterator
from contextlib import contextmanager
from pathlib import Path

import pytest

from everypoint.data.assets.fetch import fetch
from everypoint.errors import EverypointError

ROOT = Path(__file__).resolve().parents[1]
VECTORS = ROOT / "tests" / "vectors"  # random tracks, and the reference scores of TAP-Vid's and PIPs++'s metrics


def shared(name: str) -> Path:
    """The path of a shared file, or a skip that says what is missing."""
    folder = Path(os.environ.get("EVERYPOINT_SHARED", ROOT.parent / "shared"))
    path = folder / name
    if not path.exists():
        pytest.skip(f"shared data {name} is not here (set EVERYPOINT_SHARED)")
    return path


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
