"""What must hold in the environments of ``python -m tests.versions``."""

import os
import sys
import tomllib
from importlib.metadata import version

import numpy as np
import pytest
from packaging.requirements import Requirement
from packaging.version import Version

from tests.shared import ROOT
from tests.versions.tracks import METHODS, follow

RESOLUTION = os.environ.get("EVERYPOINT_RESOLUTION")
pytestmark = pytest.mark.skipif(RESOLUTION is None, reason="run make test-versions")


@pytest.mark.skipif(RESOLUTION != "lowest", reason="this environment has newer versions")
def test_the_lowest_declared_versions_fit_together():
    project = tomllib.loads((ROOT / "pyproject.toml").read_text())["project"]
    for wanted in map(Requirement, [*project["dependencies"], *project["optional-dependencies"]["all"]]):
        (lowest,) = (Version(bound.version).release for bound in wanted.specifier if bound.operator == ">=")
        assert Version(version(wanted.name)).release[: len(lowest)] == lowest, wanted


@pytest.mark.parametrize("method", METHODS)
def test_tracks_are_as_good_as_with_the_locked_versions(method):
    """Single points may differ by much: where two candidates are equally good, the last bits decide."""
    locked = np.load(os.environ["EVERYPOINT_LOCKED_TRACKS"])
    xy, visible = follow(locked["frames"], method), locked["visible"]
    apart = np.linalg.norm(xy - locked[method], axis=-1)[visible]
    right = [(np.linalg.norm(one - locked["truth"], axis=-1)[visible] < 2).mean() for one in (xy, locked[method])]
    sys.stdout.write(f"{method}: median {np.median(apart):.3f} px, most {apart.max():.1f} px, within 2 px {right}\n")
    assert np.median(apart) < 0.1
    assert right[0] > max(right[1] - 0.02, 0.5)
