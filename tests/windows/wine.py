"""Windows' Python with a wheel of this checkout and the locked packages, run by Wine on Linux.

    python -m tests.windows.wine install          sets up what is missing, or says why that is not possible
    python -m tests.windows.wine python ARGUMENT  installs the checkout again and runs that Python

Wine comes from apt, Python from conda-forge through micromamba. All else is in ``.venv-windows``, or in the folder that
``EVERYPOINT_WINE`` names. Python lies in a folder with a space and an umlaut, as it does for many users.
"""

import contextlib
import importlib
import os
import platform
import re
import shutil
import subprocess
import sys
import tempfile
from collections.abc import Iterator
from pathlib import Path

from tests.shared import ROOT

FOLDER = Path(os.environ.get("EVERYPOINT_WINE") or ROOT / ".venv-windows").absolute()
HOME = FOLDER / "Jörg Müller"
# Debian's Wine has no preloader. With random addresses, the heap of about one process in 1,500 lies where Windows has
# its shared user data, and that process does not start. Child processes inherit the setting.
WINE = ["setarch", "--addr-no-randomize", "wine"]
PYTHON = [*WINE, str(HOME / "python.exe")]
LINKER = "x86_64-w64-mingw32-ld"
PACKAGES = ("wine", "wine64", "binutils-mingw-w64-x86-64")
EXTRA = ("pytest", "h5py", "openexr", "pandas", "sleap-io", "tables")  # for the tests, and for exports
# Snakemake needs this package, which has no wheel for Python 3.14. Without a compiler, Wine uses its Python code.
UNBUILT = "immutables"
LIMIT = 600  # s for any command
# Wine 8 lacks this library, from which pydantic's core takes random numbers. Ours forwards to the older function.
RANDOM = "LIBRARY bcryptprimitives.dll\nEXPORTS\nProcessPrng = advapi32.SystemFunction036\n"


def environment() -> dict[str, str]:
    """The variables of a Windows process. Nothing of Linux's Python reaches it."""
    kept = {name: value for name, value in os.environ.items() if not name.startswith(("PYTHON", "PYTEST", "TMP"))}
    return kept | {
        "WINEPREFIX": str(FOLDER / "prefix"),
        "WINEDEBUG": "-all",
        "WINEDLLOVERRIDES": "ucrtbase=n,b;mscoree,mshtml=",  # Wine's C runtime lacks functions that numpy calls
        "KMP_AFFINITY": "disabled",  # else torch's OpenMP asks for NUMA nodes, which Wine does not know
        "LC_ALL": "C.UTF-8",  # of Linux's file names; the code page of Windows is 1252
        "DISPLAY": "",
    }


def _run(*command: object, **options) -> None:
    subprocess.run(list(map(str, command)), check=True, timeout=LIMIT, stdin=subprocess.DEVNULL, **options)


def absent() -> str | None:
    """Why the tests cannot run, in one sentence; None when they can."""
    return None if (FOLDER / "ready").exists() and shutil.which("wine") else "Wine is not set up: run make test-windows"


def install() -> str | None:
    """Set up Wine, Python and the packages; returns why that is not possible, or None."""
    if (sys.platform, platform.machine()) != ("linux", "x86_64"):
        return "they need Linux on x86-64"
    if not (HOME / "python.exe").exists() and not shutil.which("micromamba"):
        return "they need micromamba, which fetches Windows' Python"
    missing = not (shutil.which("wine") and shutil.which(LINKER))
    if missing and (os.geteuid() != 0 or not shutil.which("apt-get")):
        return f"they need the packages {', '.join(PACKAGES)}"
    try:
        if missing:
            apt, quiet = ["apt-get", "-qq", "-o", "Acquire::Retries=1"], {"DEBIAN_FRONTEND": "noninteractive"}
            _run(*apt, "update")
            _run(*apt, "install", "-y", "--no-install-recommends", *PACKAGES, env=os.environ | quiet, stdout=sys.stderr)
        _install_python()
        _install_packages()
        with server():
            _run(*PYTHON, "-c", "import cv2, numba, pydantic, torch", env=environment(), capture_output=True)
    except (OSError, subprocess.SubprocessError) as error:
        return f"they could not be set up: {error}"
    (FOLDER / "ready").touch()
    return None


def _install_python() -> None:
    plain = FOLDER / "python"  # micromamba wants no spaces
    if not (HOME / "python.exe").exists():
        FOLDER.mkdir(parents=True, exist_ok=True)
        shutil.rmtree(plain, ignore_errors=True)
        _run("micromamba", "create", "-y", "-q", "-p", plain, "-c", "conda-forge", "--platform=win-64", "python=3.14")
        (plain / "random.def").write_text(RANDOM)
        _run(LINKER, "--shared", "--entry=0", "-o", plain / "bcryptprimitives.dll", plain / "random.def")
        (plain / "DLLs/_wmi.pyd").unlink()  # it crashes Wine 8, and the module platform works without it
        plain.rename(HOME)


def _pip(*arguments: object) -> None:
    target = [
        "--python-platform=x86_64-pc-windows-msvc",
        "--python-version=3.14",
        "--target",
        HOME / "Lib/site-packages",
    ]
    _run(sys.executable, "-m", "uv", "pip", "install", "-q", "--no-config", *target, *arguments, cwd=ROOT)


def _install_packages() -> None:
    pins = re.findall(r"^([a-z0-9].*==.*?)(?: \\)?$", (ROOT / "requirements.lock").read_text(), re.MULTILINE)
    (FOLDER / "pins.txt").write_text("\n".join(pins))
    (FOLDER / "excluded.txt").write_text(UNBUILT)
    _pip("-c", FOLDER / "pins.txt", "--excludes", FOLDER / "excluded.txt", "-r", "pyproject.toml", *EXTRA)
    source = Path(importlib.import_module(UNBUILT).__file__).parent
    shutil.copytree(source, HOME / "Lib/site-packages" / UNBUILT, dirs_exist_ok=True)


def install_checkout() -> None:
    """Build a wheel of the checkout as it is now, and install it."""
    with tempfile.TemporaryDirectory() as folder:
        _run(sys.executable, "-m", "hatchling", "build", "-t", "wheel", "-d", folder, cwd=ROOT, capture_output=True)
        _pip("--no-deps", "--reinstall-package", "everypoint", *Path(folder).glob("*.whl"))


@contextlib.contextmanager
def server() -> Iterator[None]:
    """Wine's server and services for the block; all of its processes end with it.

    Started by the first program instead, they would keep that program's pipes open.
    """
    quiet = {"env": environment(), "stdout": subprocess.DEVNULL, "stderr": subprocess.DEVNULL}
    (FOLDER / "prefix").mkdir(exist_ok=True)
    try:
        with contextlib.suppress(subprocess.CalledProcessError):  # it is running already
            _run("wineserver", f"-p{LIMIT}", **quiet)
        _run(*WINE, "winecfg", "-v", "win10", **quiet)
        yield
    finally:
        with contextlib.suppress(subprocess.CalledProcessError):
            _run("wineserver", "-k", **quiet)  # only that of our prefix
        _run("wineserver", "-w", **quiet)


def start(*arguments: object, cwd: Path, **variables: str) -> subprocess.Popen[str]:
    """Start Windows' Python. Its output is a pipe, because it does not start if that is a file of Linux."""
    pipes = {"stdin": subprocess.DEVNULL, "stdout": subprocess.PIPE, "stderr": subprocess.STDOUT}
    command = [*PYTHON, *map(str, arguments)]
    return subprocess.Popen(
        command, cwd=cwd, env=environment() | variables, encoding="utf-8", errors="replace", **pipes
    )


def main(action: str = "", *arguments: str) -> int | str:
    if action == "install":
        reason = install()
        return f"The tests under Wine are skipped: {reason}." if reason else 0
    if action != "python" or absent():
        return absent() or __doc__
    install_checkout()
    with server(), start(*arguments, cwd=Path.cwd()) as process:
        sys.stdout.writelines(process.stdout)
    return process.returncode


if __name__ == "__main__":
    sys.exit(main(*sys.argv[1:]))
