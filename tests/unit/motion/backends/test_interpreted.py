"""Runs the GPU's tests of the kernels and of the compiled step on a CPU, in Triton's interpreter."""

import os
import shutil
import subprocess
import sys
from importlib.util import find_spec
from pathlib import Path

import pytest

ROOT = Path(__file__).parents[4]


@pytest.mark.slow
@pytest.mark.skipif(not (find_spec("triton") and shutil.which("g++")), reason="needs Triton and a C++ compiler")
@pytest.mark.parametrize(("file", "tests"), [("test_kernels.py", 7), ("test_compiled_step.py", 4)])
def test_in_the_interpreter(file, tests):
    """A process of its own, since Triton chooses its interpreter on import."""
    command = [sys.executable, "-m", "pytest", f"tests/gpu/{file}", "-q", "-p", "no:cacheprovider", "--show-capture=no"]
    environment = os.environ | {"TRITON_INTERPRET": "1", "PYTEST_ADDOPTS": ""}
    done = subprocess.run(command, cwd=ROOT, env=environment, capture_output=True, text=True, check=False)
    assert done.returncode == 0, done.stdout
    assert f"{tests} passed" in done.stdout
