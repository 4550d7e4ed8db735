"""Files, locks and processes behave alike on every system. `make test-windows` also runs this file under Wine."""

import os
import shutil
import subprocess
import sys
from concurrent.futures import ThreadPoolExecutor

import numpy as np
import pytest

from everypoint.base.artifacts import atomic, locks
from everypoint.base.artifacts.folder import FolderWriter, check_folder
from everypoint.base.artifacts.runs import events
from everypoint.base.host import system
from everypoint.data.video.decoding.process import Input, WorkerCalls
from everypoint.errors import ConfigError, ResourceError
from everypoint.interfaces.commands.run import watch
from everypoint.pipeline.plan import driver

only_windows = pytest.mark.skipif(not system.WINDOWS, reason="only Windows does this; `make test-windows` runs it")
HOLD = """
import sys, time
from everypoint.base.artifacts import locks
locks.take(sys.argv[1])
print(flush=True)
time.sleep(99)
"""


@pytest.mark.slow
def test_a_lock_is_held_once_and_ends_with_its_process(tmp_path):
    path = tmp_path / "ä.lock"
    with subprocess.Popen([sys.executable, "-c", HOLD, path], stdout=subprocess.PIPE) as holder:
        holder.stdout.readline()
        assert locks.take(path) is None
        holder.kill()
    file = locks.wait_for(path)
    assert locks.take(path) is None
    locks.remove(path, file)
    assert not path.exists()


def test_a_mapped_array_gets_its_final_name_and_stays_readable(tmp_path):
    with atomic.mapped_npy(tmp_path / "ä.npy") as allocate:
        array = allocate((3, 4), np.int16)
        array[:] = 7
    assert array.sum() == atomic.load_npy(tmp_path / "ä.npy").sum() == 84


def test_a_file_is_replaced_while_it_is_mapped(tmp_path):
    first = np.asfortranarray(np.arange(6).reshape(2, 3))
    atomic.save_npy(path := tmp_path / "ä.npy", first)
    mapped = atomic.load_npy(path, mmap=True)
    atomic.save_npy(path, np.zeros(5))
    assert np.array_equal(mapped, first)
    assert atomic.load_npy(path).shape == (5,)


def test_a_folder_is_replaced(tmp_path):
    for name in ("old", "new"):
        writer = FolderWriter(tmp_path / "out", name)
        writer.add(name, lambda path: atomic.write_text(path, "ä"))
        writer.publish()
    assert list(check_folder(tmp_path / "out", deep=True)["items"]) == ["new"]
    assert os.listdir(tmp_path) == ["out"]


@only_windows
def test_a_file_that_another_program_has_open_is_one_sentence_and_stays_whole(tmp_path, monkeypatch):
    monkeypatch.setattr(system, "PATIENCE", 0.1)
    atomic.write_text(path := tmp_path / "tracks.csv", "old")
    with open(path), pytest.raises(ResourceError, match="close the program that has it open"):
        atomic.write_text(path, "new")
    assert (os.listdir(tmp_path), path.read_text()) == (["tracks.csv"], "old")


def test_a_file_that_is_held_for_a_moment_is_waited_for(tmp_path, monkeypatch):
    """As by a virus scanner on Windows."""
    monkeypatch.setattr(system, "WINDOWS", True)
    refusals, replace = [PermissionError(13, "in use")] * 2, os.replace

    def held(*paths):
        if refusals:
            raise refusals.pop()
        replace(*paths)

    monkeypatch.setattr(os, "replace", held)
    atomic.write_text(tmp_path / "a", "new")
    assert (tmp_path / "a").read_text() == "new"


def test_events_of_writers_at_the_same_time_are_all_read(tmp_path, monkeypatch):
    monkeypatch.setenv(events.VARIABLE, str(tmp_path / "ä"))
    reader = events.Reader(tmp_path / "ä")
    with ThreadPoolExecutor(8) as pool:
        list(pool.map(lambda n: events.tell("progress", n=n), range(400)))
    assert sorted(event["n"] for event in reader.new()) == list(range(400))
    reader.close()


@pytest.mark.parametrize("name", ["nul", "AUX.csv", "com1.tar.gz", "con .txt", "10:30.csv", "why?", "a|b", "a.", "a "])
def test_names_that_windows_refuses_are_one_sentence_there(name, tmp_path, monkeypatch):
    monkeypatch.setattr(system, "WINDOWS", True)
    with pytest.raises(ResourceError, match=r"Windows .*; choose another name"):
        atomic.write_text(tmp_path / name / "a", "")
    with pytest.raises(ConfigError, match="Windows"):
        driver.check_folder("results", f"./results/{name}", "my.yaml")
    assert os.listdir(tmp_path) == []


@pytest.mark.slow_repeats
@pytest.mark.parametrize("name", ["auxiliary", "com10", "a.nul", "..", ".hidden", "Jörg & Söhne (1)"])
def test_other_names_pass(name):
    assert system.windows_refuses(name) == ""


def test_paths_that_get_too_long_are_refused_before_the_run(monkeypatch):
    monkeypatch.setattr(system, "longest_path", lambda: 259)
    driver.check_length("/" + "r" * 80, ["a", "mouse-12-camera-3"])
    with pytest.raises(ConfigError, match=r"results of v{64}: their paths may exceed 259 characters; choose a shorter"):
        driver.check_length("/" + "r" * 80, ["a", "v" * 64])


def test_a_result_that_snakemake_cannot_remove_is_one_sentence(tmp_path, monkeypatch, capfd):
    """The line is Snakemake's under Wine, while another process has the file open."""
    monkeypatch.chdir(tmp_path)
    printed = "Traceback ...\nPermissionError: [WinError 32] Sharing violation: 'results/metrics.csv'\n"
    assert watch.watch([sys.executable, "-c", f"print({printed!r}); raise SystemExit(1)"], os.environ) == 1
    assert capfd.readouterr().err.startswith("everypoint: cannot replace results/metrics.csv; close the program")


def test_a_worker_of_a_command_imports_nothing_from_the_working_directory(tmp_path):
    (tmp_path / "struct.py").write_text("raise SystemExit(7)")
    command = "from everypoint.__main__ import main; main(); import multiprocessing as m"
    worker = "p = m.get_context('spawn').Process(); p.start(); p.join(); sys.exit(p.exitcode)"
    code = f"import sys; del sys.path[0]; {command}; {worker}"
    assert subprocess.run([sys.executable, "-c", code, "workflow"], cwd=tmp_path, check=False).returncode == 0


def test_a_program_in_the_working_directory_is_not_found(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    file = shutil.copy(sys.executable, tmp_path / ("tool.exe" if system.WINDOWS else "tool"))
    monkeypatch.setenv("PATH", os.pathsep.join([".", ""]))
    with pytest.raises(FileNotFoundError):
        system.program("tool")
    monkeypatch.setenv("PATH", str(tmp_path))
    assert system.program("tool") == str(file)


def test_a_child_that_takes_too_much_memory_is_ended_without_limits_of_the_system(monkeypatch):
    monkeypatch.setattr(system, "confine", lambda *_: False)  # as on macOS and Windows
    request = WorkerCalls(Input("pipe:0", "mpegts", {}), {"header": {}}, 60, memory=10**6)
    assert list(request) == []
    assert request.log.reason() == "it needs too much memory"


def test_what_a_command_leaves_behind_ends_with_it(tmp_path, monkeypatch):
    monkeypatch.setattr(watch, "GRACE", 0.1)
    deaf = f"import signal; signal.signal(signal.SIGINT, signal.SIG_IGN){HOLD}"
    parent = "import subprocess as s, sys; s.Popen(sys.argv[1:], stdout=s.PIPE).stdout.readline(); sys.exit(3)"
    killed = []
    monkeypatch.setattr(
        system.Group, "kill", lambda group, kill=system.Group.kill: killed.append(group.lives()) or kill(group)
    )
    assert watch.run([sys.executable, "-c", parent, sys.executable, "-c", deaf, str(tmp_path / "lock")]) == 3
    assert killed == [True]
    os.close(locks.wait_for(tmp_path / "lock"))


@pytest.mark.slow
def test_output_to_a_pipe_is_utf8_whatever_the_locale(tmp_path):
    plain = {"LC_ALL": "C", "PYTHONCOERCECLOCALE": "0", "PYTHONUTF8": "0"}
    command = [sys.executable, "-m", "everypoint", "config", "check", "Größe 猫.yaml"]
    done = subprocess.run(command, env=os.environ | plain, cwd=tmp_path, capture_output=True, check=False)
    assert "Größe 猫.yaml" in done.stderr.decode()
