"""The benchmarks are scripts that import each other by their bare names."""

import importlib

import pytest

from tests.shared import ROOT


@pytest.fixture
def script(monkeypatch):
    """Imports a script of benchmarks/ by its name."""
    monkeypatch.syspath_prepend(ROOT / "benchmarks")
    return importlib.import_module
