"""What users do, with Windows' Python under Wine, from a wheel, in a folder with a space, an umlaut and an &."""

import contextlib
import re
import shutil
import signal
import subprocess
import sys
import threading
import time
from collections.abc import Iterator
from pathlib import Path

import numpy as np
import psutil
import pytest
import yaml

from everypoint import load_tracks, track
from everypoint.base.artifacts import atomic
from everypoint.data.assets.cache import cache_folder, cached_file
from everypoint.data.assets.registry import asset
from everypoint.evaluate.sampling import sample_queries
from everypoint.pipeline.plan.driver import DEEPEST
from tests.browser import browser
from tests.shared import ROOT
from tests.windows import programs, wine
from tests.workflow.conftest import SIZE, add_mp4, frames_of, truth_of

pytestmark = pytest.mark.skipif(wine.absent() is not None, reason=wine.absent() or "")
VIDEO, FRAMES = "Maus ä", 8
RUN = "-m", "everypoint", "run", f"{VIDEO}.mp4", "--config", "my.yaml", "--results", r"Ergebnisse ü\a", "--cores", "2"
RESULTS = "Ergebnisse ü/a"


@pytest.fixture(scope="module")
def folder(tmp_path_factory) -> Iterator[Path]:
    """The user's folder, with a video and its annotations."""
    folder = tmp_path_factory.mktemp("windows") / "Größe & Form"
    folder.mkdir()
    add_mp4(folder, VIDEO, frames_of("two_planes", FRAMES))
    points, occluded = truth_of("two_planes", FRAMES)
    atomic.save_npz(folder / f"{VIDEO}.annotations.npz", points=points, occluded=occluded)
    wine.install_checkout()
    with wine.server():
        yield folder


@contextlib.contextmanager
def started(folder: Path, *arguments: object) -> Iterator[subprocess.Popen[str]]:
    """Windows' Python at work. It is killed at the end of the block, or if it hangs."""
    with wine.start(*arguments, cwd=folder, EVERYPOINT_ASSETS=f"Z:{cache_folder()}") as process:
        timer = threading.Timer(wine.LIMIT, process.kill)
        timer.start()
        try:
            yield process
        finally:
            timer.cancel()
            process.kill()


def python(folder: Path, *arguments: object, code: int = 0) -> str:
    with started(folder, *arguments) as process:
        output = process.communicate(timeout=wine.LIMIT + 10)[0]
    assert process.returncode == code, output
    return output


@pytest.fixture
def weights() -> None:
    if cached_file(asset("resnet18")) is None:
        pytest.skip("the weights of ResNet-18 could not be fetched")


def configure(folder: Path, checkpoint_seconds: float) -> None:
    """Cheap tracks, and a training that lasts long enough to be stopped twice. Another test has the defaults."""
    optimize = {"steps": 800, "per_frames": None, "checkpoint_seconds": checkpoint_seconds}
    cheap = {"flow": {"quality": "ultrafast"}, "long_tracks": {"per_frame": 100}, "features": None}
    config = {"methods": ["motion-model"], "overrides": {"motion-model": cheap | {"optimize": optimize}}}
    (folder / "my.yaml").write_text(yaml.safe_dump(config))


def pythons_in(folder: Path) -> list[psutil.Process]:
    """The processes of our Python that work in a folder."""
    found = psutil.process_iter(["cwd", "name"])
    return [process for process in found if process.info == {"cwd": str(folder), "name": "python.exe"}]


def until(holds, process: subprocess.Popen[str] | None = None) -> None:
    deadline = time.monotonic() + wine.LIMIT
    while not holds():
        assert process is None or process.poll() is None, process.stdout.read()
        assert time.monotonic() < deadline
        time.sleep(0.05)


def median_distance(one: Path, other: Path) -> float:
    return float(np.median(np.linalg.norm(load_tracks(one).xy - load_tracks(other).xy, axis=-1)))


def agree_with_linux(folder: Path, linux: Path, *presets: str) -> None:
    python(folder, shutil.copy(programs.__file__, folder), f"{VIDEO}.mp4", "Spuren ö", *presets)
    programs.main(str(folder / f"{VIDEO}.mp4"), linux, *presets)
    distances = {name: median_distance(folder / "Spuren ö" / f"{name}.npz", linux / f"{name}.npz") for name in presets}
    sys.stdout.write(f"median px between Windows and Linux: {distances}\n")
    assert max(distances.values()) < 0.1


def test_files_locks_and_processes(folder):
    shutil.copy(ROOT / "tests/unit/base/host/test_system.py", folder)
    assert " skipped" not in python(folder, "-m", "pytest", "-q", "test_system.py")


def test_a_run_is_interrupted_and_killed_goes_on_and_then_has_nothing_to_do(folder):
    def log() -> str:
        return "".join(path.read_text() for path in folder.glob(f"{RESULTS}/*/logs/optimize.*.log"))

    def saved() -> int:
        return max(
            (int(path.stem[-8:]) for path in folder.glob(f"{RESULTS}/*/optimize/*/.*/*/checkpoint-*.json")), default=0
        )

    configure(folder, checkpoint_seconds=1e9)
    with started(folder, *RUN) as run:
        until(lambda: "median error" in log(), run)
        for process in pythons_in(folder):  # Wine makes this Ctrl-C, which a console gives to all
            process.send_signal(signal.SIGINT)
        output = run.communicate(timeout=wine.LIMIT)[0]
    assert (run.returncode, "Traceback" in output) == (130, False), output
    assert "repeat the command to resume" in output

    first = saved()
    assert first > 0  # only Ctrl-C can have saved it

    configure(folder, checkpoint_seconds=0.2)
    with started(folder, *RUN) as run:
        until(lambda: saved() > first, run)
    until(lambda: not pythons_in(folder))  # the jobs end with the command
    assert not list(folder.glob(f"{RESULTS}/*/optimize/*/model.pt"))

    configure(folder, checkpoint_seconds=1e9)
    assert "frames" not in python(folder, *RUN)
    assert int(re.search(r"resumed after step (\d+)", log())[1]) > first
    (video,) = (path.parent for path in folder.glob(f"{RESULTS}/*/frames"))
    assert load_tracks(video / "tracks/motion-model/tracks.npz").xy.shape[0] == FRAMES
    assert (folder / RESULTS / "report.html").is_file()
    assert max(len(str(path.relative_to(video))) for path in video.rglob("*")) < DEEPEST

    before = {path: path.stat().st_mtime_ns for path in video.rglob("*")}
    python(folder, *RUN)
    assert {path: path.stat().st_mtime_ns for path in video.rglob("*")} == before


def test_pythons_tracks_are_those_of_linux(folder, weights, tmp_path):
    agree_with_linux(folder, tmp_path, "draft", "quick", "fit")


def test_export_and_evaluate(folder):
    t_y_x = sample_queries(*truth_of("two_planes", FRAMES), "strided").query_points * [1, *SIZE]
    track(folder / f"{VIDEO}.mp4", t_y_x[:, [0, 2, 1]], preset="draft").save(folder / "draft.npz")
    for _ in range(2):
        assert "tracks" in python(folder, "-m", "everypoint", "export", "draft.npz", "für Nuke", "--format", "nuke")
        (folder / "für Nuke" / "Thumbs.db").touch()
    scores = python(folder, "-m", "everypoint", "evaluate", "draft.npz", f"{VIDEO}.annotations.npz")
    assert float(re.search(r"delta_avg +([\d.]+)", scores)[1]) > 50
    for kind in ("sleap", "deeplabcut"):
        python(folder, "-m", "everypoint", "export", "draft.npz", f"für 猫/{kind}.h5", "--format", kind)
        assert (folder / f"für 猫/{kind}.h5").read_bytes().startswith(b"\x89HDF")
    write = "import numpy; from everypoint.applications.exports.stmap import save_exr; "
    write += "save_exr('für 猫/a.exr', numpy.ones((2, 2, 3)))"
    python(folder, "-c", write)


def test_the_viewer_answers_a_click_and_ends_with_ctrl_c(folder, weights):
    from playwright.sync_api import expect

    arguments = "-m", "everypoint", "view", f"{VIDEO}.mp4", "--no-browser"
    with browser() as chromium, started(folder, *arguments) as viewer:
        page = chromium.new_page()
        page.goto(re.search(r"http\S+", viewer.stdout.readline())[0])
        expect(page.locator("#number")).to_have_text(f"0 / {FRAMES - 1}")
        expect(page.locator("#busy")).to_be_hidden()
        page.locator("#panels canvas").first.click()
        expect(page.locator("#left")).to_contain_text("Draft")  # while the exact tracker's process starts
        page.keyboard.press("ArrowRight")
        expect(page.locator("#number")).to_have_text(f"1 / {FRAMES - 1}")
        expect(page.locator("#chosen p")).to_contain_text(re.compile(r"\d+\.\d, \d+\.\d +visible"))
        expect(page.locator("#left")).to_have_text("", timeout=1000 * wine.LIMIT)  # the exact track has come
        viewer.send_signal(signal.SIGINT)
        # A crash of the program would be a code of Windows. This signal is from Wine, which sometimes crashes here.
        assert viewer.wait(wine.LIMIT) in (0, -signal.SIGSEGV)
    until(lambda: not pythons_in(folder))
