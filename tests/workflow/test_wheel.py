"""A wheel that is built from the source distribution, and installed away from the checkout."""

import os
import shlex
import subprocess
import sys
import sysconfig
import tarfile
import zipfile
from pathlib import Path

import pytest

from benchmarks.workflow.tracking import copy_compiled_loops
from everypoint.base.artifacts import atomic
from everypoint.base.artifacts.stored_tracks import load_tracks
from tests.plugins import page_blocks
from tests.workflow.conftest import ROOT, add_mp4, frames_of, truth_of
from tests.workflow.test_chain_page import WITHOUT_NETWORKS, configure, rows_of

pytestmark = pytest.mark.slow
WORKFLOW = (
    "Snakefile",
    "demo",
    "envs",
    "pips_training",
    "profiles",
    "report",
    "rules",
    "scripts",
    "workflow_config.yaml",
)


@pytest.fixture(scope="module")
def wheel(tmp_path_factory) -> Path:
    """Built as ``python -m build`` and ``uv build`` do it."""
    folder = tmp_path_factory.mktemp("wheel")
    build = [sys.executable, "-m", "hatchling", "build", "-d", folder, "-t"]
    subprocess.run([*build, "sdist"], cwd=ROOT, check=True)
    with tarfile.open(next(folder.glob("*.tar.gz"))) as archive:
        archive.extractall(folder / "source", filter="data")
    subprocess.run([*build, "wheel"], cwd=next((folder / "source").iterdir()), check=True)
    return next(folder.glob("*.whl"))


@pytest.fixture(scope="module")
def everypoint(wheel, tmp_path_factory):
    """The command of a new environment that has the wheel, sees the packages installed here, and not the checkout."""
    folder = tmp_path_factory.mktemp("environment") / "Jörg Müller"  # which Snakemake would split at the space
    uv = [sys.executable, "-m", "uv", "-q"]
    subprocess.run([*uv, "venv", folder, "--clear", "--python", sys.executable], check=True)
    python = folder / "bin" / "python"
    subprocess.run([*uv, "pip", "install", "--offline", "--no-deps", "--python", python, wheel], check=True)
    site = next(folder.glob("lib/python*/site-packages"))
    copy_compiled_loops(site)
    (site / "others.pth").write_text(
        sysconfig.get_path("purelib")
    )  # a path file there is not read: no editable install
    clean = {name: value for name, value in os.environ.items() if not name.startswith("PYTHON")}

    programs = {"everypoint": [folder / "bin" / "everypoint"], "snakemake": [python, "-m", "snakemake"]}

    def run(*arguments: str, cwd: Path, program="everypoint", **environment: str) -> subprocess.CompletedProcess[str]:
        command = [*programs[program], *arguments]
        return subprocess.run(command, cwd=cwd, env=clean | environment, capture_output=True, text=True, check=False)

    return run


def test_the_wheel_contains_the_package_and_the_workflow(wheel):
    tracked = subprocess.run(["git", "ls-files", "everypoint", *WORKFLOW], cwd=ROOT, capture_output=True, text=True)
    files = [name for name in tracked.stdout.split() if (ROOT / name).is_file()]  # pips_training/profiles is a link
    with zipfile.ZipFile(wheel) as archive:
        for name in files or pytest.skip("not a git checkout"):
            inside = name if name.startswith("everypoint/") else f"everypoint/workflow/{name}"
            assert archive.read(inside) == (ROOT / name).read_bytes()


def test_one_command_tracks_a_video(everypoint, tmp_path):
    add_mp4(tmp_path, "clip", frames_of("occluder", 5))
    snakefile = Path(everypoint("workflow", cwd=tmp_path).stdout.strip())
    assert snakefile.is_file()
    assert ROOT not in snakefile.parents
    run = everypoint("run", "clip.mp4", "--methods", "chain", "--cores", "2", cwd=tmp_path)
    assert run.returncode == 0, run.stdout + run.stderr
    assert (tmp_path / "results" / "report.html").is_file()
    assert load_tracks(tmp_path / "results/clip/tracks/chain/tracks.npz").xy.shape[0] == 5


def test_the_chains_commands_lead_from_a_video_to_a_scored_report(everypoint, tmp_path):
    """test_chain_page.py runs them with the networks, and tests/slurm/test_project.py pastes their jobs."""
    add_mp4(tmp_path, "parallax", frames_of("parallax", 3))
    points, occluded = truth_of("parallax", 3)
    atomic.save_npz(tmp_path / "parallax.annotations.npz", points=points, occluded=occluded)
    block = next(text for text in page_blocks("sh", "chain.md") if "everypoint init" in text)
    for program, *arguments in (shlex.split(line, comments=True) for line in block.splitlines()):
        run = everypoint(*arguments, cwd=tmp_path, program=program)
        assert run.returncode == 0, run.stdout + run.stderr
        assert "WARNING" not in run.stdout + run.stderr
        configure(tmp_path, {"overrides": {"all": WITHOUT_NETWORKS}, "overlay": {"enabled": False}})
    rows = rows_of(tmp_path / "results/metrics.csv")
    assert {row["video"] for row in rows if float(row["average_jaccard"]) > 0.2} == {"parallax", ""}  # the mean
    assert (tmp_path / "results/report.html").is_file()
