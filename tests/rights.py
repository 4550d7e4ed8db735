"""Tests of permissions mean nothing to root, who may read and write every file."""

import os
import tempfile
from pathlib import Path

import pytest


def ignores_permissions():
    """Whether this process can open a file that nobody may read."""
    with tempfile.TemporaryDirectory() as folder:
        path = Path(folder, "closed")
        path.touch(mode=0)
        return os.access(path, os.R_OK)


needs_plain_rights = pytest.mark.skipif(
    ignores_permissions(), reason="root may use every file; .ci/run shows how it gives up that right"
)
