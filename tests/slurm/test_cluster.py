"""The test cluster is as strict as a real one, and cannot be reached from other machines."""

from __future__ import annotations

import ipaddress
import os
import sys
from pathlib import Path

import pytest

from tests.slurm.cluster import MAX_MINUTES, NODES

pytestmark = pytest.mark.slurm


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


def test_a_job_that_requests_more_time_than_its_partition_allows_is_refused(cluster):
    with pytest.raises(RuntimeError, match="time limit is invalid"):
        cluster.call("sbatch", "-p", "gpu", "-t", str(MAX_MINUTES["gpu"] + 1), "-o", os.devnull, "--wrap", "true")


def test_the_daemons_listen_on_loopback_only(cluster):
    sockets = {os.path.realpath(file) for pid in cluster.processes() for file in Path(f"/proc/{pid}/fd").iterdir()}
    inodes = {name.rpartition("[")[2].rstrip("]") for name in sockets if "socket:" in name}
    rows = [line.split() for line in Path("/proc/net/tcp").read_text().splitlines()[1:]]
    listening = [row[1].partition(":")[0] for row in rows if row[3] == "0A" and row[9] in inodes]
    assert len(listening) == 1 + len(NODES)
    assert all(ipaddress.ip_address(int(host, 16).to_bytes(4, sys.byteorder)).is_loopback for host in listening)
