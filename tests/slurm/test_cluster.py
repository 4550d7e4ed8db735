"""The test cluster is as strict as a real one, and cannot be reached from other machines."""

import ipaddress
import os
import signal
import sys
from pathlib import Path

import pytest

from tests.slurm.cluster import MAX_MINUTES, NODES
from tests.slurm.conftest import MOCK_GPUS

pytestmark = pytest.mark.slurm
# After its own SIGTERM, the task sends another signal to its child, which has ended already if it got SIGTERM too.
TASK = """
import signal, subprocess, sys
child = subprocess.Popen([sys.executable, ".snakemake/scripts/child.py"])
signal.signal(signal.SIGTERM, lambda *_: child.send_signal(signal.SIGUSR2))
print("the child ended by signal", -child.wait())
"""
CHILD = """
import pathlib, signal
pathlib.Path("ready").write_text(pathlib.Path("/proc/self/cgroup").read_text())
signal.pause()
"""


def test_jobs_are_killed_if_one_step_or_all_steps_together_exceed_their_memory(cluster):
    """Snakemake's plug-in runs one process in the batch script, and the others in a step."""
    hold = f"{sys.executable} -c 'import signal; held = bytearray(b\"x\") * 70 * 2**20; signal.pause()'"
    sbatch = ("sbatch", "--parsable", "-o", os.devnull)
    jobs = {
        cluster.call(*sbatch, "--mem=50", "--wrap", f"srun {hold}").strip(),
        cluster.call(*sbatch, "--mem=120", "--wrap", f"{hold} & srun {hold}").strip(),
    }
    cluster.known_over_memory |= jobs
    cluster.wait(lambda: not cluster.jobs(), 60, "the jobs to be killed")
    assert jobs <= cluster.over_memory()


def test_a_job_that_requests_more_time_than_its_partition_allows_is_accepted_and_never_starts(cluster):
    too_long = "-p", "gpu", "-t", str(MAX_MINUTES["gpu"] + 1)
    job = cluster.call("sbatch", "--parsable", *too_long, "-o", os.devnull, "--wrap", "true").split()[-1]
    try:
        cluster.wait(lambda: "Reason=PartitionTimeLimit" in cluster.shown(job), 60, "the job to be blocked")
    finally:
        cluster.call("scancel", job)


def test_sigterm_reaches_only_the_task_of_a_step_and_jobs_stay_within_the_limits_of_this_machine(cluster, tmp_path):
    (task := tmp_path / "task.py").write_text(TASK)
    (tmp_path / ".snakemake/scripts").mkdir(parents=True)
    (tmp_path / ".snakemake/scripts/child.py").write_text(CHILD)
    sbatch = "sbatch", "--parsable", "--mem=500", "-D", str(tmp_path), f"--export=ALL,PYTHONPATH={MOCK_GPUS}"
    job = cluster.call(*sbatch, "--wrap", f"srun {sys.executable} {task}").strip()
    cluster.wait((tmp_path / "ready").exists, 60, "the job to start")
    cluster.call("scancel", "--signal=TERM", job)
    cluster.wait(lambda: not cluster.jobs(), 60, "the job to end")
    assert f"the child ended by signal {signal.SIGUSR2:d}\n" in (tmp_path / f"slurm-{job}.out").read_text()
    theirs, ours = (set(file.read_text().split()) for file in (tmp_path / "ready", Path("/proc/self/cgroup")))
    assert all(":freezer:" in line for line in ours - theirs)


def test_the_daemons_listen_on_loopback_only(cluster):
    sockets = {os.path.realpath(file) for pid in cluster.processes() for file in Path(f"/proc/{pid}/fd").iterdir()}
    inodes = {name.rpartition("[")[2].rstrip("]") for name in sockets if "socket:" in name}
    rows = [line.split() for line in Path("/proc/net/tcp").read_text().splitlines()[1:]]
    listening = [row[1].partition(":")[0] for row in rows if row[3] == "0A" and row[9] in inodes]
    assert len(listening) == 1 + len(NODES)
    assert all(ipaddress.ip_address(int(host, 16).to_bytes(4, sys.byteorder)).is_loopback for host in listening)
