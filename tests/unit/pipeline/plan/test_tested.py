"""The private parts of Snakemake that the workflow relies on are there, and untested releases are refused."""

import inspect
import re
import tomllib

import pytest

from everypoint.pipeline.plan.patches import tested
from tests.shared import ROOT


def test_the_package_requires_the_tested_releases():
    dependencies = tomllib.loads((ROOT / "pyproject.toml").read_text())["project"]["dependencies"]
    assert tested.REQUIREMENT in [line.replace("[reports]", "") for line in dependencies]


@pytest.mark.slow_repeats
@pytest.mark.parametrize("version", ["9.26.1", "9.28.0", "9.28.0.dev3+g1", "10.0"])
def test_another_release_is_one_sentence(monkeypatch, version):
    monkeypatch.setattr(tested, "version", lambda name: version)
    with pytest.raises(SystemExit, match=rf"not been tested with Snakemake {re.escape(version)}: .*pip install"):
        tested.require_tested_snakemake()


def test_the_command_that_we_replace_is_that_of_snakemake():
    from snakemake.script import PythonScript

    assert "{py_exec} {fname:q}" in inspect.getsource(PythonScript.execute_script)
