"""Run a short suite on the lowest and on the newest versions that pyproject.toml allows.

    python -m tests.versions [lowest] [newest] [latest-python]

Each gets an environment of about 8 GB in ``.venv-versions``, or in the folder that ``EVERYPOINT_VERSIONS`` names. Its
tracks are compared with those of the Python that runs this command, which has the locked versions.
"""

import os
import subprocess
import sys
from pathlib import Path
from typing import NamedTuple

from uv import find_uv_bin

from tests.shared import ROOT

FOLDER = Path(os.environ.get("EVERYPOINT_VERSIONS") or ROOT / ".venv-versions").absolute()
FOR_TESTS = ("pytest", "playwright")
SUITE = (  # every declared package is used by one of them
    "tests/versions",
    "tests/unit/data/assets/test_places.py",
    "tests/unit/supervision/depth/test_networks.py",
    "tests/unit/motion/training/test_pictures.py",
    "tests/unit/pipeline/plan/display/test_view.py",
    "tests/unit/data/points/test_formats.py",
    "tests/unit/applications/report/test_html.py",
    "tests/unit/applications/exports/test_labelled_images.py",
    "tests/unit/applications/exports/test_poses.py",
    "tests/unit/applications/exports/test_stmap.py",
    "tests/unit/base/host/test_system.py",
    "tests/unit/pips_training/data/test_augment.py",
    "tests/unit/data/video/decoding/test_decode.py",
    "tests/unit/interfaces/viewer/test_server.py",
    "tests/workflow/test_folder.py",
)
WITHOUT_EXTRAS = ("tests/versions", "tests/unit/base/host", "tests/workflow/test_folder.py")


class Environment(NamedTuple):
    """What is installed, and which tests run on it."""

    resolution: str  # of uv
    python: str = sys.executable
    extras: str = "[all]"
    suite: tuple[str, ...] = SUITE
    pins: tuple[str, ...] = ()


ENVIRONMENTS = {
    "lowest": Environment("lowest-direct", pins=("torchvision==0.25.0",)),  # the newest would raise torch
    "newest": Environment("highest"),
    "latest-python": Environment("highest", python="3.15", extras="", suite=WITHOUT_EXTRAS),
}


def install(name: str) -> Path:
    """The Python of an environment with this checkout."""
    wanted = ENVIRONMENTS[name]
    place, uv = FOLDER / name, [find_uv_bin(), "--quiet", "--no-config"]
    python = place / ("Scripts/python.exe" if os.name == "nt" else "bin/python")
    subprocess.run([*uv, "venv", "--clear", "--python", wanted.python, place], check=True)
    add = [*uv, "pip", "install", "--python", python]
    subprocess.run(
        [*add, "--resolution", wanted.resolution, *wanted.pins, "--editable", f"{ROOT}{wanted.extras}"], check=True
    )
    subprocess.run([*add, *FOR_TESTS], check=True)
    return python


def main(names: list[str]) -> int:
    reference = FOLDER / "locked.npz"
    subprocess.run([sys.executable, "-m", "tests.versions.tracks", reference], cwd=ROOT, check=True)
    failed = []
    for name in names:
        sys.stderr.write(f"The environment {name}:\n")
        environment = os.environ | {"EVERYPOINT_RESOLUTION": name, "EVERYPOINT_LOCKED_TRACKS": str(reference)}
        command = [install(name), "-m", "pytest", "-q", "-m", "not slow", *ENVIRONMENTS[name].suite]
        if subprocess.run(command, cwd=ROOT, env=environment, check=False).returncode:
            failed.append(name)
    sys.stderr.write(f"Failed: {', '.join(failed)}.\n" if failed else "All passed.\n")
    return 1 if failed else 0


if __name__ == "__main__":
    if not set(sys.argv[1:]) <= set(ENVIRONMENTS):
        sys.exit(__doc__)
    sys.exit(main(sys.argv[1:] or list(ENVIRONMENTS)))
