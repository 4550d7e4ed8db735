"""Jobs on unfriendly nodes, with another Python than the driver's, and with the signals of a default SLURM."""

import os
import signal
import subprocess
import sys
from pathlib import Path

import psutil
import pytest

from everypoint.pipeline.plan.cluster.signals import terminate_command
from tests.fakes.slurm import install
from tests.workflow.conftest import ROOT, add_scene, kill

pytestmark = pytest.mark.slow
NO_HOME = {"HOME": os.devnull, "XDG_CACHE_HOME": ""}  # not even root can write below a file
ON_SLURM = "--workflow-profile", "slurm", "--slurm-init-seconds-before-status-checks", "1", "--retries", "0"
WAITING_PLUGIN = """
import sys, time
def wait(frames, queries):
    print("at work", file=sys.stderr)
    try:
        time.sleep(300)
    except SystemExit as end:
        sys.stderr.write(f"stopped with {end.code}\\n")  # at once, since the driver writes there too
        raise
"""
FORKING_SCRIPT = """
import os, signal
if os.fork():
    print("forked", flush=True)
signal.pause()
"""


@pytest.fixture
def work(workspace):
    found = workspace(methods=["draft"], overrides={})
    add_scene(found.videos, "clip", frames=3, truth=False)
    return found


def test_a_run_needs_no_home(work):
    work.finished(environment=NO_HOME)


def test_a_job_whose_python_cannot_start_is_explained_by_its_output(work, tmp_path):
    """As a module does that the job's shell loads after the driver has removed the variable."""
    (shell := tmp_path / "bash").write_text(
        '#!/bin/sh\nPYTHONHOME=/nowhere exec /bin/bash -c "${2#*unset PYTHONHOME;}"\n'
    )
    shell.chmod(0o755)
    work.forks = False
    run = work.run("--set-resources", f"frames:shell_exec={shell}", environment={"EVERYPOINT_NO_FORKS": "1"})
    summary = run.output.splitlines()[-1]
    assert summary.startswith("clip: frames failed: it could not start: "), run.output
    assert "No module named 'encodings'; unset PYTHONHOME" in summary
    assert "Fatal Python error" in (work.results / "clip/logs/frames.log").read_text()


def test_a_node_with_a_foreign_python_home_and_without_a_home_folder(work, tmp_path):
    """Only the node has these, and the path of Python has a space and Cyrillic letters."""
    environment = install(tmp_path / "slurm", {"jobs": {}})
    node = f"PYTHONHOME=/nowhere HOME={os.devnull} XDG_CACHE_HOME="
    (python := tmp_path / "моя среда").symlink_to(sys.prefix)
    command = [python / "bin/python", "-m", "snakemake", *work.arguments(*ON_SLURM, "--until", "frames")]
    command += ["--precommand", f"export {node}"]
    done = subprocess.run(command, cwd=work.folder, env=os.environ | environment, capture_output=True, text=True)
    assert done.returncode == 0, done.stderr
    assert "SLURM job 1 " in (work.results / "clip/logs/frames.log").read_text()


@pytest.mark.parametrize(("number", "no_forks"), [(signal.SIGTERM, "1"), (signal.SIGUSR1, "")])
def test_a_signal_to_snakemake_alone_stops_its_job(work, tmp_path, number, no_forks):
    (tmp_path / "waiting.py").write_text(WAITING_PLUGIN)
    (metadata := tmp_path / "waiting-1.dist-info").mkdir()
    (metadata / "METADATA").write_text("Metadata-Version: 2.1\nName: waiting\nVersion: 1\n")
    (metadata / "entry_points.txt").write_text("[everypoint]\nwait = waiting:wait\n")
    work.finished("--until", "queries")
    work.configure(methods=["wait"], overrides={}, device="cpu")
    environment = install(tmp_path / "slurm", {"jobs": {}}) | {"SLURM_JOB_ID": "7", "EVERYPOINT_NO_FORKS": no_forks}
    environment["PYTHONPATH"] = os.pathsep.join([str(ROOT), str(tmp_path)])
    command = [sys.executable, "-m", "snakemake", *work.arguments()]
    options = {"stdout": subprocess.PIPE, "stderr": subprocess.STDOUT, "text": True, "process_group": 0}
    with subprocess.Popen(command, cwd=work.folder, env=os.environ | environment, **options) as snakemake:
        try:
            assert "at work\n" in snakemake.stdout
            snakemake.send_signal(number)
            assert "stopped with 75" in snakemake.communicate(timeout=120)[0]
        finally:
            kill(snakemake)


def test_only_the_python_of_a_script_is_signalled_and_not_its_shell_its_helpers_or_its_forks(tmp_path):
    (script := tmp_path / "job.py").write_text(FORKING_SCRIPT)
    assert not terminate_command([str(script)])
    command = f'sleep 300 & {sys.executable} {script}; echo "ended with $?"; wait'
    with subprocess.Popen(command, shell=True, stdout=subprocess.PIPE, text=True, process_group=0) as shell:
        try:
            assert shell.stdout.readline() == "forked\n"
            before = psutil.Process(shell.pid).children(recursive=True)
            assert terminate_command([str(script)])
            assert shell.stdout.readline() == f"ended with {128 + signal.SIGTERM}\n"
            alive = [one for one in before if one.is_running() and one.status() != psutil.STATUS_ZOMBIE]
            assert sorted(Path(one.cmdline()[-1]).name for one in alive) == ["300", "job.py"]
        finally:
            kill(shell)
