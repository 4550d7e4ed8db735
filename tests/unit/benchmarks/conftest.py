"""The benchmarks load much, so only the tests that need one import it."""

import importlib

import pytest


@pytest.fixture
def script():
    """Imports a script of benchmarks/ by its dotted name."""
    return lambda name: importlib.import_module(f"benchmarks.{name}")
