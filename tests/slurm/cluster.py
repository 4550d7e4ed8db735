"""A throw-away SLURM on this machine: a controller and two nodes on loopback, each with two mock GPUs.

    python -m tests.slurm.cluster install        installs SLURM with apt if it is missing, or explains why not
    python -m tests.slurm.cluster up FOLDER      starts it; sbatch and others use it by SLURM_CONF
    python -m tests.slurm.cluster down FOLDER    ends what it started

The daemons are the real ones; only the nodes (both are this machine) and the GPUs (copies of /dev/null, which is enough
for SLURM to hand out CUDA_VISIBLE_DEVICES) are not. It is as strict as a real site: it kills a job whose processes
together exceed its memory request, and never starts one that requests more time than its partition allows.
It enforces memory by polling, because a memory cgroup would take its jobs out of a container's limits.

Its settings are SLURM's defaults, unless a comment in ``SLURM_CONF`` gives the reason. So it tracks processes by
cgroup, and signals only the task of a step. For machines that do not allow this, see :func:`process_tracking`.

The partitions ``strict`` and ``slices`` have rules of their own, in ``job_submit.lua``: an account, a QOS, memory per
core, and shares of GPUs.

Each cluster has its own folder and ports, so several can run at once. Its clients find it only by SLURM_CONF, as they
do at sites with ``module load slurm``.
"""

import argparse
import contextlib
import fcntl
import ipaddress
import os
import re
import shutil
import signal
import socket
import subprocess
import sys
import tempfile
import time
from collections.abc import Callable, Iterator
from pathlib import Path

CLIENTS = ("sbatch", "srun", "squeue", "sinfo", "scontrol", "scancel", "sacct", "sacctmgr", "sshare")
PROGRAMS = ("munged", "slurmctld", "slurmd", *CLIENTS)
PACKAGES = ("slurm-wlm", "munge")
NODES = ("east", "west")
GPUS = 2  # a node
SHARDS = 4 * GPUS  # shares of GPUs per node
CPUS = 8  # a node claims, whatever the machine has
KILL_WAIT = 30  # s between SIGTERM and SIGKILL, by default
GRACE = 20  # s that a preempted job has in the partition spare; in sudden it has none, as by default
MAX_MINUTES = {"cpu": 2 * 24 * 60, "gpu": 24 * 60, "spare": 4 * 60, "urgent": 60}  # by partition
FREEZER = Path("/sys/fs/cgroup/freezer")
FIRST_PORT, PORTS = 16800, 10  # of the first cluster, and per cluster
JOBS = 10_000  # numbers of jobs per cluster

SLURM_CONF = r"""# A throw-away cluster of everypoint's tests
ClusterName=everypoint
SlurmctldHost={host}({address})
# the daemons listen on the address of the host's name, which `absent` has checked
CommunicationParameters=NoInAddrAny,NoCtldInAddrAny
SlurmctldPort={ports[0]}
SlurmUser=root
SlurmdUser=root
AuthType=auth/munge
# a requeued job waits for the credential of its former life to expire, 120 s by default
AuthInfo=socket={folder}/munge.socket,cred_expire=5
CredType=cred/munge
StateSaveLocation={folder}/state
SlurmdSpoolDir={folder}/spool.%n
SlurmctldPidFile={folder}/slurmctld.pid
SlurmdPidFile={folder}/slurmd.%n.pid
SlurmctldLogFile={folder}/slurmctld.log
SlurmdLogFile={folder}/slurmd.%n.log
ProctrackType=proctrack/{tracking}
# cgroups are named by node and job, so clusters that run at once must differ in their jobs' numbers
FirstJobId={first_job}
# Memory is enforced by polling, because cgroups would take the jobs out of the limits of a container. The resident
# sizes of a job's processes are added up, with shared libraries and mapped files, which is stricter than a cgroup.
JobAcctGatherType=jobacct_gather/linux
JobAcctGatherParams=OverMemoryKill
JobAcctGatherFrequency=task=1
# this machine has no mail, and fewer cores than its nodes claim
MailProg=/bin/true
SlurmdParameters=config_overrides
# jobs share nodes, GPUs have names, and partitions have rules and preempt each other
SelectType=select/cons_tres
SelectTypeParameters=CR_Core_Memory
GresTypes=gpu,shard
JobSubmitPlugins=lua
PreemptType=preempt/partition_prio
PreemptMode=REQUEUE
# These only shorten waits: for a job to start, for a dead node to be noticed, and for an administrator to resume it.
SchedulerParameters=batch_sched_delay=0,sched_interval=2,sched_min_interval=0,bf_interval=2
SlurmdTimeout=15
ReturnToService=2
# stricter than the default of 300 s
MinJobAge={age}
NodeName={nodes} NodeHostname={host} NodeAddr={address} Port=[{ports[1]}-{ports[2]}] \
    CPUs={cpus} RealMemory={memory} Gres=gpu:h200:{gpus},shard:{shards}
PartitionName=cpu Nodes=ALL Default=YES MaxTime={minutes[cpu]} PriorityTier=5 PreemptMode=OFF
PartitionName=gpu Nodes=ALL MaxTime={minutes[gpu]} PriorityTier=5 PreemptMode=OFF
PartitionName=strict Nodes=ALL MaxTime={minutes[cpu]} PriorityTier=5 PreemptMode=OFF
PartitionName=slices Nodes=ALL MaxTime={minutes[gpu]} PriorityTier=5 PreemptMode=OFF
PartitionName=spare Nodes=ALL MaxTime={minutes[spare]} PriorityTier=1 PreemptMode=REQUEUE GraceTime={grace}
PartitionName=sudden Nodes=ALL MaxTime={minutes[spare]} PriorityTier=1 PreemptMode=REQUEUE
PartitionName=urgent Nodes=ALL MaxTime={minutes[urgent]} PriorityTier=9 PreemptMode=OFF
"""
CGROUP_CONF = "CgroupPlugin=cgroup/v1\n"  # with v2, SLURM would move its jobs out of the limits of a container


def process_tracking() -> str:
    """``cgroup``, SLURM's default, if jobs can get a freezer cgroup without leaving ours. Otherwise ``pgid``.

    With ``pgid``, mock_gpus/sitecustomize.py imitates the default. The variable PROCTRACK overrides the choice.
    """
    is_in_root = ":freezer:/\n" in Path("/proc/self/cgroup").read_text()
    return os.environ.get("PROCTRACK") or ("cgroup" if is_in_root and os.access(FREEZER, os.W_OK) else "pgid")


def absent() -> str | None:
    """Why there can be no cluster here, in one sentence; None when there can."""
    if os.geteuid() != 0:
        return "the tests on a real SLURM need root, because its daemons do"
    missing = [name for name in PROGRAMS if shutil.which(name) is None]
    if missing:
        return f"the tests on a real SLURM need {', '.join(missing)}: install the packages {' and '.join(PACKAGES)}"
    if not ipaddress.ip_address(_address()).is_loopback:
        return f"the tests on a real SLURM listen on loopback only: give {socket.gethostname()} 127.0.0.1 in /etc/hosts"
    return None


def _address() -> str:
    """The address of this machine's name, on which SLURM listens; 0.0.0.0 if it has none."""
    try:
        return socket.gethostbyname(socket.gethostname())
    except OSError:
        return "0.0.0.0"


def install() -> str | None:
    """Fetch what is missing with apt, if that may be; as :func:`absent`."""
    reason = absent()
    if reason is None or os.geteuid() != 0 or all(map(shutil.which, PROGRAMS)) or shutil.which("apt-get") is None:
        return reason
    # at this run level packages start no services; a machine that cannot reach its mirror says so soon
    environment = {**os.environ, "DEBIAN_FRONTEND": "noninteractive", "RUNLEVEL": "1"}
    apt = ["apt-get", "-qq", "-o", "Acquire::Retries=1", "-o", "Acquire::http::Timeout=20"]
    with contextlib.suppress(subprocess.SubprocessError):
        for arguments in (["update"], ["install", "-y", "--no-install-recommends", *PACKAGES]):
            subprocess.run([*apt, *arguments], env=environment, stdout=subprocess.DEVNULL, timeout=240, check=False)
    return absent()


class Cluster:
    """The daemons of one folder."""

    def __init__(self, folder: Path) -> None:
        self.folder = folder.resolve()

    @property
    def configuration(self) -> str:
        """The value of SLURM_CONF with which SLURM's clients use this cluster."""
        return str(self.folder / "slurm.conf")

    # ------------------------------------------------------------------------------------------ up, down

    def start(self) -> None:
        """Start all of it; raises RuntimeError with the logs when the nodes do not come up."""
        reason = absent()
        if reason:
            raise RuntimeError(reason)
        if _lives(_pid(self.folder / "slurmctld.pid")):
            raise RuntimeError(f"this cluster is up already: python -m tests.slurm.cluster down {self.folder}")
        (self.folder / "state").mkdir(parents=True, exist_ok=True)
        with open(Path(tempfile.gettempdir(), "everypoint-slurm.lock"), "w") as lock:
            fcntl.flock(lock, fcntl.LOCK_EX)  # until the daemons listen, another cluster could choose the same ports
            self._configure()
            self._start_munge()
            self._call("slurmctld", "-c")
            for node in NODES:
                self.start_node(node)
            self.wait(lambda: self.idle() == set(NODES), 60, "the nodes to come up")
        self._start_watchdog()

    def start_node(self, name: str) -> None:
        """Start the daemon of a node."""
        (self.folder / f"spool.{name}").mkdir(exist_ok=True)
        self._call("slurmd", "-N", name)

    def _start_munge(self) -> None:
        key = self.folder / "munge.key"
        key.write_bytes(os.urandom(1024))
        key.chmod(0o600)
        files = {"key-file": "key", "socket": "socket", "pid-file": "pid", "log-file": "log", "seed-file": "seed"}
        self._call("munged", "--force", *(f"--{option}={self.folder}/munge.{end}" for option, end in files.items()))

    def _start_watchdog(self) -> None:
        with open(self.folder / "watchdog.log", "w") as log:
            command = [sys.executable, __file__, "watchdog", str(self.folder)]
            process = subprocess.Popen(command, stdout=log, stderr=log, cwd=self.folder, start_new_session=True)
        (self.folder / "watchdog.pid").write_text(str(process.pid))

    def cancel_jobs_over_memory(self) -> None:
        """Cancel the jobs that a node reports as over their memory, for as long as the cluster is up.

        SLURM 22.05 kills a single step that is too large. If only the sum of a job's steps is, it logs that it cancels
        the job, but the controller rejects the request with "invalid JobId".
        """
        cancelled: set[str] = set()
        while _lives(_pid(self.folder / "munge.pid")):
            for job in self.over_memory() - cancelled:
                with contextlib.suppress(RuntimeError):  # the controller is down
                    self._call("scancel", "--signal=KILL", job)
                    cancelled.add(job)
            time.sleep(1)

    def _configure(self) -> None:
        memory = max(2048, os.sysconf("SC_PAGE_SIZE") * os.sysconf("SC_PHYS_PAGES") // 2**20 - 512)
        ports = _free_ports(1 + len(NODES))
        text = SLURM_CONF.format(
            host=socket.gethostname().split(".")[0],
            address=_address(),
            minutes=MAX_MINUTES,
            folder=self.folder,
            ports=ports,
            tracking=process_tracking(),
            first_job=(ports[0] - FIRST_PORT) // PORTS * JOBS + 1,
            nodes=",".join(NODES),
            cpus=CPUS,
            gpus=GPUS,
            shards=SHARDS,
            memory=memory,
            grace=GRACE,
            age=int(os.environ.get("MIN_JOB_AGE", "60")),
        )
        (self.folder / "slurm.conf").write_text(text)
        devices = [self._device(number) for number in range(GPUS)]
        lines = (f"NodeName={','.join(NODES)} Name=gpu Type=h200 File={device}\n" for device in devices)
        (self.folder / "gres.conf").write_text("".join(lines) + f"Name=shard Count={SHARDS}\n")
        (self.folder / "cgroup.conf").write_text(CGROUP_CONF)
        shutil.copy(Path(__file__).with_name("job_submit.lua"), self.folder)

    def _device(self, number: int) -> Path:
        """A stand-in for /dev/nvidiaN; where no device may be made a file, which is counted but not shown to jobs."""
        path = self.folder / f"nvidia{number}"
        with contextlib.suppress(FileExistsError):
            try:
                os.mknod(path, 0o666 | 0o020000, os.stat("/dev/null").st_rdev)
            except PermissionError:
                path.touch()
        return path

    def stop(self) -> None:
        """Cancel what still runs, and end the daemons."""
        with contextlib.suppress(subprocess.SubprocessError, RuntimeError, TimeoutError):
            self._call("scancel", "--user=root", timeout=20)
            self.wait(lambda: not self.jobs(), KILL_WAIT + 10, "jobs to end")
        for name in ("watchdog", *(f"slurmd.{node}" for node in NODES), "slurmctld", "munge"):
            self._end(self.folder / f"{name}.pid")
        for process in self.processes():
            with contextlib.suppress(ProcessLookupError):
                os.kill(process, signal.SIGKILL)

    def _end(self, file: Path) -> None:
        pid = _pid(file)
        if pid is None:
            return
        for number in (signal.SIGTERM, signal.SIGKILL):
            with contextlib.suppress(ProcessLookupError):
                os.kill(pid, number)
            with contextlib.suppress(TimeoutError):
                self.wait(lambda: not _lives(pid), 10, "a daemon to end")
                return

    # ---------------------------------------------------------------------------------------- what it is at

    def idle(self) -> set[str]:
        """Names of the nodes that wait for work."""
        return set(self._call("sinfo", "-h", "-N", "-p", "cpu", "-t", "idle", "-o", "%N").split())

    def jobs(self, *states: str) -> list[list[str]]:
        """Id, state, node, comment of jobs that are not over (or in one of ``states``)."""
        chosen = ["-t", ",".join(states)] if states else []
        lines = self._call("squeue", "-h", "-o", "%i|%T|%N|%k", *chosen).splitlines()
        return [line.split("|") for line in lines]

    def over_memory(self) -> set[str]:
        """The jobs that have exceeded their memory request so far."""
        logs = "".join(path.read_text(errors="replace") for path in self.folder.glob("slurmd.*.log"))
        return set(re.findall(r"(?:Job |StepId=)(\d+)\S* exceeded memory limit", logs))

    def processes(self) -> list[int]:
        """Daemons and job steps that belong to this cluster."""
        found = []
        for process in Path("/proc").glob("[0-9]*"):
            with contextlib.suppress(OSError):
                command = (process / "cmdline").read_bytes()
                if command.startswith((b"slurmd", b"slurmctld", b"slurmstepd", b"munged")) and self._maps(process):
                    found.append(int(process.name))
        return found

    def _maps(self, process: Path) -> bool:
        """Whether a process has a file of this folder open."""
        for file in (process / "fd").iterdir():
            with contextlib.suppress(OSError):
                if os.readlink(file).startswith(f"{self.folder}/"):
                    return True
        return False

    def steps(self, job: str) -> dict[str, int]:
        """The processes that supervise the steps of a job, by the step's name: ``batch``, ``0``."""
        prefix, ours = f"slurmstepd: [{job}.", self.processes()
        titles = ((pid, command) for pid, command in commands() if pid in ours and command.startswith(prefix))
        return {command.removeprefix(prefix).partition("]")[0]: pid for pid, command in titles}

    def kill_node(self, name: str) -> None:
        """A node dies: kill -9 of its daemon, its job steps and all that these started."""
        top = _pid(self.folder / f"slurmd.{name}.pid")
        jobs = {job for job, _, node, _ in self.jobs("running") if node == name}
        steps = [pid for job in jobs for pid in self.steps(job).values()]
        for pid in [top, *(child for step in steps for child in (step, *descendants(step)))]:
            with contextlib.suppress(ProcessLookupError):
                os.kill(pid, signal.SIGKILL)

    def kill_controller(self) -> None:
        """Nobody answers any more; jobs run on."""
        self._end(self.folder / "slurmctld.pid")

    def start_controller(self) -> None:
        """Start it again, with what it knew."""
        self._call("slurmctld")
        self.wait(self._answers, 60, "the controller to come back")

    def _answers(self) -> bool:
        with contextlib.suppress(RuntimeError):
            self.idle()
            return True
        return False

    def wait(self, condition: Callable[[], bool], seconds: float, what: str) -> None:
        """Until ``condition``; raises TimeoutError after ``seconds``."""
        end = time.monotonic() + seconds
        while not condition():
            if time.monotonic() > end:
                raise TimeoutError(f"{seconds} s were not enough for {what}\n{self.logs()}")
            time.sleep(0.2)

    def logs(self) -> str:
        """The last lines of each daemon."""
        tails = ((path.name, path.read_text(errors="replace").splitlines()[-12:]) for path in self.folder.glob("*.log"))
        return "\n".join(f"== {name}\n" + "\n".join(lines) for name, lines in tails)

    def call(self, *command: str) -> str:
        """Output of a client of SLURM."""
        return self._call(*command)

    def _call(self, *command: str, timeout: float = 60) -> str:
        defaults = ("SLURM_", "SQUEUE_", "SCANCEL_", "SINFO_")
        environment = {key: value for key, value in os.environ.items() if not key.startswith(defaults)}
        environment["SLURM_CONF"] = self.configuration
        # the daemons go into the background and must not hold our pipes: their output goes to a file
        with tempfile.TemporaryFile("w+") as out:
            try:
                subprocess.run(
                    command, stdout=out, stderr=subprocess.STDOUT, check=True, timeout=timeout, env=environment
                )
            except subprocess.CalledProcessError as error:
                raise RuntimeError(f"{' '.join(command)} ended with {error.returncode}:\n{_read(out)}") from None
            return _read(out)


def _read(file) -> str:
    file.seek(0)
    return file.read()


def commands() -> Iterator[tuple[int, str]]:
    """Process id and command line of everything that runs."""
    for process in Path("/proc").glob("[0-9]*"):
        with contextlib.suppress(OSError):
            yield int(process.name), (process / "cmdline").read_bytes().replace(b"\0", b" ").decode(errors="replace")


def descendants(pid: int) -> list[int]:
    """Children of a process, whichever of its threads started them, and theirs."""
    found = []
    for thread in Path(f"/proc/{pid}/task").glob("*"):
        with contextlib.suppress(OSError):
            for child in map(int, (thread / "children").read_text().split()):
                found += [child, *descendants(child)]
    return found


def _lives(pid: int | None) -> bool:
    try:
        state = Path(f"/proc/{pid}/stat").read_text().rsplit(")", 1)[1].split()[0]
    except OSError:
        return False
    return state != "Z"


def _pid(file: Path) -> int | None:
    try:
        return int(file.read_text())
    except OSError, ValueError:
        return None


def _free_ports(count: int) -> list[int]:
    """Consecutive ports that nobody listens on.

    The ports of a cluster whose controller or node is down for a test are not chosen, because its others are in use.
    """
    for first in range(FIRST_PORT, 32000, PORTS):
        with contextlib.ExitStack() as stack:
            try:
                for port in range(first, first + count):
                    stack.enter_context(socket.socket()).bind((_address(), port))
            except OSError:
                continue
            return list(range(first, first + count))
    raise RuntimeError("no free ports")


def main() -> None:
    """See the module."""
    parser = argparse.ArgumentParser(description="A throw-away SLURM on this machine.")
    parser.add_argument("what", choices=("install", "up", "down", "watchdog"))
    parser.add_argument("folder", type=Path, nargs="?", default=Path(tempfile.gettempdir(), "everypoint-slurm"))
    asked = parser.parse_args()
    if asked.what == "install":
        sys.exit(install())
    cluster = Cluster(asked.folder)
    if asked.what == "down":
        cluster.stop()
        return
    if asked.what == "watchdog":  # started by `up`
        cluster.cancel_jobs_over_memory()
        return
    try:
        cluster.start()
    except RuntimeError as error:
        sys.exit(str(error))
    sys.stdout.write(cluster.call("sinfo", "-N", "-o", "%N %P %t %l %c %m %G"))
    sys.stdout.write(f"export SLURM_CONF={cluster.configuration}\n")


if __name__ == "__main__":
    main()
