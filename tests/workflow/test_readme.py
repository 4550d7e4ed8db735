"""The README's commands and its Python, as a visitor runs them from a fresh clone, but with a shorter demo."""

import os
import re
import subprocess
import sys
from pathlib import Path

import pytest
import yaml

from benchmarks.workflow.tracking import copy_compiled_loops
from everypoint.__main__ import main
from everypoint.base.artifacts.stored_tracks import load_tracks
from everypoint.config.load import deep_merge, parse_config, read_yaml
from everypoint.config.variants import preset_of
from everypoint.data.assets.fetch import fetch
from everypoint.errors import AssetError
from tests.plugins import page_blocks
from tests.workflow.conftest import ROOT, add_mp4, frames_of

pytestmark = pytest.mark.slow
DEMO, RUN, CLUSTER = page_blocks("sh", "../README.md")  # tests/slurm runs the commands of a cluster
FEW_STEPS = {"optimize": {"steps": 5}}
BRIEF = {  # the demo's own presets and videos, at a fraction of their cost
    "frames": {"max_side": 160},
    "per_video": {"bikes": {"frames": {"max_frames": 4}, "queries": {"grid": 12}}},
    "overrides": {"omnimotion-fast": FEW_STEPS, "cadex-fast": FEW_STEPS},
}


@pytest.fixture(scope="module")
def clone(tmp_path_factory):
    """Where the first commands put the clone."""
    if not (ROOT / ".git").exists():
        pytest.skip("not a git checkout")
    try:
        for name in ("bikes", "resnet18", "dinov2-vits14"):
            fetch(name)
    except AssetError as error:
        pytest.skip(f"the demo's files are not available here: {error}")
    return tmp_path_factory.mktemp("visitor") / "everypoint"


def run(command, folder, clone):
    """Run a command with the clone's code and this environment's packages, which `make venv` has installed."""
    programs = Path(sys.executable).parent
    environment = {name: value for name, value in os.environ.items() if not name.startswith(("MAKE", "MFLAGS"))}
    environment |= {"PATH": f"{programs}{os.pathsep}{os.environ['PATH']}", "PYTHONPATH": str(clone)}
    environment |= {"URL": str(ROOT), "PROGRAMS": str(programs)}
    done = subprocess.run(command, cwd=folder, env=environment, capture_output=True, text=True, check=False)
    assert done.returncode == 0, done.stdout + done.stderr
    return done.stderr + done.stdout


def test_two_commands_lead_to_the_demos_report(clone):
    prepared = clone.with_name("prepared")
    copy_compiled_loops(prepared)
    (prepared / "demo").mkdir(parents=True)
    (prepared / "demo/config.yaml").write_text(yaml.safe_dump(deep_merge(read_yaml(ROOT / "demo/config.yaml"), BRIEF)))
    installed = 'make() { cp -R ../prepared/. .; command make "$@" BIN="$PROGRAMS" --assume-old=.venv/stamp; }\n'
    printed = run(["bash", "-ec", installed + DEMO.replace("URL", '"$URL"')], clone.parent, clone)
    assert re.search(r"^ +report +\S*demo.results.report.html$", printed, re.MULTILINE), printed
    page = (clone / "demo/results/report.html").read_text("utf-8")
    assert all(name in page for name in ("bikes", "quick", "omnimotion-fast", "cadex-fast"))
    assert run(["git", "status", "--porcelain"], clone, clone) == " M demo/config.yaml\n"


def test_the_workflow_tracks_the_videos_of_a_folder(clone, tmp_path):
    add_mp4(tmp_path, "clip", frames_of("occluder", 5))
    run(["bash", "-ec", RUN], tmp_path, clone)
    assert load_tracks(tmp_path / "results/clip/tracks/quick/tracks.npz").xy.shape[0] == 5
    for name in ("results/report.html", "results/clip/tracks/quick/tracks.csv", "profiles/slurm/partitions.yaml"):
        assert (tmp_path / name).is_file()


def test_each_form_of_init_sets_up_the_presets_that_the_readme_names(tmp_path, monkeypatch):
    found, page = [], (ROOT / "README.md").read_text("utf-8")
    for number, flags in enumerate(re.findall(r"(?m)^\| `everypoint init (.+?)` ", page)):
        (folder := tmp_path / str(number)).mkdir()
        monkeypatch.chdir(folder)
        assert main(["init", *flags.split()]) == 0
        config = parse_config(read_yaml(folder / "workflow_config.yaml"), "the test")
        found.append([preset_of(config, name).model.kind for name in config.methods if name != "raft-chained"])
    assert found == [["field", "cadex"], ["field"], ["field"]]


def test_the_python_prints_the_rows_that_the_readme_shows(clone, tmp_path):
    (code,), (shown,) = page_blocks("python", "../README.md"), page_blocks("text", "../README.md")
    row = re.compile(r"^(\d+) \[ *([\d.]+) +([\d.]+)\] (True|False) ([\d.]+)$", re.MULTILINE)
    (tmp_path / "example.py").write_text(code)
    found = row.findall(run([sys.executable, "example.py"], tmp_path, clone))
    assert len(found) == 3
    for (t, x, y, visible, confidence), wanted in zip(found, row.findall(shown), strict=True):
        assert (t, visible) == (wanted[0], wanted[3])
        assert float(confidence) == pytest.approx(float(wanted[4]), abs=0.25)  # processors differ in their last bits
        if visible == "True":  # an occluded position is only a guess
            assert (float(x), float(y)) == pytest.approx((float(wanted[1]), float(wanted[2])), abs=2)
