"""What can be seen on Linux of other systems: no call that they lack, macOS simulated, the files that they leave."""

import ast
import os
import resource
from types import SimpleNamespace

import numpy as np
import pytest

import everypoint
from everypoint.__main__ import main
from everypoint.applications.exports import formats
from everypoint.base.artifacts import atomic
from everypoint.base.host import system
from everypoint.data.video.sources.content import content_of
from everypoint.data.video.sources.discover import discover
from everypoint.data.video.sources.names import Source, names_of
from everypoint.data.video.writing.encode import write_mp4
from tests.unit.applications.report.made import tracks_of
from tests.unit.test_guards import modules, tree_of

LITTER = (".DS_Store", "._track-a.nk", "Thumbs.db", "desktop.ini", "Icon\r")
POSIX = {
    "": {"fcntl", "grp", "pty", "pwd", "resource", "termios"},
    "os": {"fork", "geteuid", "getuid", "killpg", "mkfifo", "pread", "pwrite", "setsid", "statvfs", "sysconf", "uname"},
    "signal": {"SIGALRM", "SIGCONT", "SIGHUP", "SIGKILL", "SIGPIPE", "SIGSTOP", "SIGTSTP", "SIGUSR1", "SIGUSR2"},
}


def posix_only(tree: ast.AST) -> list[str]:
    found = []
    for node in ast.walk(tree):
        if isinstance(node, ast.Import):
            found += [alias.name for alias in node.names if alias.name in POSIX[""]]
        elif isinstance(node, ast.Attribute) and node.attr in POSIX.get(ast.unparse(node.value), ()):
            found.append(ast.unparse(node))
        elif isinstance(node, ast.keyword) and node.arg in ("preexec_fn", "process_group", "start_new_session"):
            found.append(node.arg)
    return found


@pytest.mark.slow
def test_only_one_module_calls_what_windows_lacks():
    found = {name: posix_only(tree_of(name)) for name in modules("everypoint/", "scripts/", "pips_training/")}
    assert {"resource", "os.killpg", "signal.SIGKILL", "process_group"} <= set(
        found.pop("everypoint/base/host/system.py")
    )
    assert {name: calls for name, calls in found.items() if calls} == {}


def test_a_video_is_tracked_without_the_calls_that_macos_lacks(tmp_path, monkeypatch):
    monkeypatch.setattr(system, "sys", SimpleNamespace(platform="darwin"))
    for module, name in ((os, "sched_getaffinity"), (os, "posix_fallocate"), (resource, "prlimit")):
        monkeypatch.delattr(module, name, raising=False)
    picture = np.kron(np.random.default_rng(0).integers(0, 256, (16, 20, 3)), np.ones((4, 4, 1))).astype(np.uint8)
    write_mp4(tmp_path / "a.mp4", (np.roll(picture, t, axis=1) for t in range(4)), 25.0, crf=1)
    tracks = everypoint.track(tmp_path / "a.mp4", [(0, 40, 32)], preset="draft")
    with atomic.mapped_npy(tmp_path / "a.npy") as allocate:
        allocate((2,), np.float32)[:] = tracks.xy[-1, 0]
    assert np.allclose(atomic.load_npy(tmp_path / "a.npy"), (43, 32), atol=0.3)  # 1 px per frame, after compression


def litter(folder):
    for name in LITTER:
        (folder / name).write_text("of a file manager")


def test_invisible_files_do_not_block_an_export(tmp_path):
    tracks = tracks_of(np.ones((3, 1, 2), np.float32), (8, 8))
    for _ in range(2):  # into a folder that looks empty, and over an earlier export
        litter(tmp_path)
        assert formats.write(tracks, tmp_path, "nuke").count == 1


@pytest.mark.slow
def test_invisible_files_neither_block_a_scene_nor_change_a_video_nor_are_reported(tmp_path, caplog):
    scene = ["render-scene", "rotation", str(tmp_path), "--size", "32x32", "--frames", "3"]
    assert main(scene) == 0
    before = content_of([tmp_path / "rotation"])
    litter(tmp_path)
    litter(tmp_path / "rotation")
    assert content_of([tmp_path / "rotation"]) == before
    assert [entry.name for entry in discover(tmp_path)] == ["rotation"]
    assert "skipped" not in caplog.text
    assert main(scene) == 0


@pytest.mark.parametrize("stem", ["aux", "COM1.left", "take."])
def test_a_video_gets_another_name_only_where_its_own_is_reserved(stem, tmp_path, monkeypatch):
    sources = [Source(stem, f"{stem}.mp4", "video", tmp_path)]
    assert names_of(sources) == [stem]
    monkeypatch.setattr(system, "WINDOWS", True)
    assert system.windows_refuses(names_of(sources)[0]) == ""
