"""The fork server, with real processes."""

import contextlib
import json
import os
import signal
import subprocess
import sys
import threading
from concurrent.futures import ThreadPoolExecutor

import psutil
import pytest

from everypoint.base.host import system
from everypoint.base.host.forkserver import ForkServer

pytestmark = pytest.mark.skipif(sys.platform != "linux", reason="jobs are forked on Linux alone")


@pytest.fixture
def run(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)

    def run(code, modules=(), watching=contextlib.nullcontext, **names):
        (script := tmp_path / f"job {threading.get_ident()}.py").write_text(code)
        return server.run([str(script)], modules, os.environ | names, watching)

    with contextlib.closing(ForkServer()) as server:
        yield run


@pytest.mark.parametrize(
    "code",
    [
        "print('done', end='')",
        "raise SystemExit(75)",
        "raise SystemExit('a sentence')",
        "1 / 0",
        "import atexit; atexit.register(print, __name__)",
        "import threading as t; t.Thread(target=lambda: t.main_thread().join() or print('late')).start()",
        *(f"import os; os.kill(os.getpid(), {number})" for number in (2, 9, 10, 15)),
    ],
)
def test_a_script_ends_as_in_a_new_interpreter(run, code, capfd):
    true = subprocess.run([sys.executable, "-c", code], capture_output=True, text=True, check=False)
    assert run(code).code == true.returncode
    out, err = capfd.readouterr()
    assert (out, err.splitlines()[-1:]) == (true.stdout, true.stderr.splitlines()[-1:])


def test_scripts_share_imports_and_nothing_else(run, tmp_path, capfd):
    (tmp_path / "colorsys.py").write_text("raise SystemExit('the working directory was executed')")
    code = "import json, os, sys, tempfile; m = sys.modules['colorsys']; m.n = getattr(m, 'n', 0) + 1;"
    code += "print(json.dumps([m.n, os.environ.get('OWN'), tempfile.gettempdir() == os.getcwd()]))"
    run(code, ["not_installed", "colorsys"], OWN="é\n", TMPDIR=str(tmp_path))
    run(code)
    assert list(map(json.loads, capfd.readouterr().out.splitlines())) == [[1, "é\n", True], [1, None, False]]


def test_scripts_run_at_the_same_time_and_each_has_its_own_peak_of_memory(run):
    os.mkfifo("pipe")
    with ThreadPoolExecutor(2) as pool:
        large, small = pool.map(run, ["open('pipe', 'w').close(); b'x' * 2**27", "open('pipe').read()"])
    assert large.code == small.code == 0
    assert large.megabytes - small.megabytes == pytest.approx(128, abs=10)


@pytest.mark.parametrize(("above", "number", "code"), [(0, 15, 0), (1, 2, 0), (0, 9, -9), (1, 9, 0)])
def test_a_signal_to_the_processes_above_a_script_never_stops_the_next(run, above, number, code):
    def disturbed(pid):
        (process := psutil.Process(pid).parents()[above]).send_signal(number)
        if above and number == signal.SIGKILL:
            process.wait()
        return contextlib.nullcontext()

    assert run("", watching=disturbed).code == code
    assert run("").code == 0


@pytest.mark.slow
def test_the_server_of_the_workflow_has_one_thread_and_a_job_its_own_number(run):
    import snakemake.api  # noqa: F401

    from everypoint.pipeline.plan.patches.commands import OF_ALL
    from everypoint.pipeline.stages.framework.declaration import all_stages

    modules = sorted(set(OF_ALL).union(*(stage.imports for stage in all_stages().values())))
    code = f"import psutil, sys, torch; assert sys.modules.keys() >= set({modules});"
    code += "assert psutil.Process().parents()[1].num_threads() == 1; assert torch.ones(10**6).sum() == 10**6;"
    assert run(code + "sys.exit(torch.get_num_threads())", modules, OMP_NUM_THREADS="2").code == 2


def test_ctrl_c_during_the_imports_ends_the_waiting_script_alone(run, tmp_path, monkeypatch):
    (tmp_path / "interrupted.py").write_text("import signal; signal.raise_signal(signal.SIGINT)")
    monkeypatch.setenv("PYTHONPATH", str(tmp_path), prepend=os.pathsep)
    with system.handling([signal.SIGINT], signal.default_int_handler):  # as in a terminal
        assert run("open('started', 'w')", ["interrupted"]).code == 130
    assert not (tmp_path / "started").exists()
    assert run("").code == 0
