"""Runs of the real Snakefile, with the profile that users have, on a real SLURM of this machine alone."""

import contextlib
import copy
import os
import re
import shutil
import signal
import subprocess
import sys
import threading
import time
from collections.abc import Callable
from pathlib import Path

import pytest
import yaml

from tests.slurm import slow_steps
from tests.slurm.cluster import Cluster, absent, commands
from tests.workflow.conftest import ROOT, STARTED, TINY, WILDCARDS, Run, Workflow, add_scene, kill, log_text, sha256
from tests.workflow.zygote import PRELUDE, forking_python

VIDEOS = ("alpha", "beta", "gamma")
STEPS = round(15 / slow_steps.PAUSE_SECONDS)  # of a fit of 15 s: long enough to be caught at work, twice
SILENCE = 240  # s without output after which a driver counts as hanging; a busy machine only makes a run longer
SUBMITTED = re.compile(r"^Job (\d+) has been submitted with SLURM jobid (\d+)", re.MULTILINE)
MOCK_GPUS = Path(__file__).with_name("mock_gpus")
PREEMPTIBLE = ("spare", "sudden")  # each has a file NAME.yaml that sends all jobs there


def pytest_collection_modifyitems(config, items):
    """These run only where they are asked for by name: they take minutes and start daemons."""
    if not any("slurm" in word for word in (*config.args, config.option.markexpr)):
        items[:] = [item for item in items if item.get_closest_marker("slurm") is None]


class SlurmWorkflow(Workflow):
    """A folder whose jobs go through sbatch, as ``snakemake --workflow-profile slurm`` sends them."""

    cluster: Cluster
    driver: subprocess.Popen | None = None
    profile = "--workflow-profile", "slurm"
    names_its_files = True  # False: Snakemake finds the Snakefile and the configuration in the folder

    def submit(self, *extra: str, modules: Path | None = MOCK_GPUS) -> None:
        """Start the driver as a process group of its own. It and its jobs can import from ``modules``.

        Without modules they are forks, which start much sooner, but which SLURM can neither signal nor measure.
        """
        python = sys.executable if modules else forking_python()
        start = [python, "-m", "snakemake"]
        start += ["-s", str(self.snakefile), "--configfile", "my.yaml"] if self.names_its_files else []
        # the profile as it is; only the pauses that spare a large cluster's controller are shorter
        start += [
            *self.profile,
            "--printshellcmds",
            "--slurm-init-seconds-before-status-checks",
            "1",
            "--latency-wait",
            "5",
        ]
        path = os.pathsep.join(str(folder) for folder in (ROOT, modules) if folder)
        environment = {**os.environ, "PYTHONPATH": path, "OMP_NUM_THREADS": "1", PRELUDE: slow_steps.PRELUDE}
        with open(self.folder / "output.txt", "wb") as file:
            self.driver = subprocess.Popen(
                [*start, *extra],
                cwd=self.folder,
                stdout=file,
                stderr=subprocess.STDOUT,
                start_new_session=True,
                env=environment,
                # in the background of a script SIGINT is ignored, and so it would be by the driver
                preexec_fn=lambda: signal.signal(signal.SIGINT, signal.SIG_DFL),
            )

    def check(self, *extra: str, forks: bool = True) -> Run:
        """``everypoint check --slurm``, with single spaces in its output. Forks get no working GPU."""
        self.forks = forks
        environment = {"PYTHONPATH": f"{ROOT}{os.pathsep}{MOCK_GPUS}"}
        done = self.command("check", "--config=my.yaml", "--stages=matches", "--slurm", *extra, environment=environment)
        assert not list(self.folder.glob(".everypoint-check-*"))
        return Run(done.returncode, re.sub(" +", " ", done.stdout + done.stderr))

    def edit_profile(self, partitions: dict[str, int], resources: dict, **keys) -> None:
        """Copy the profile into this folder, with these GPUs per partition, default resources and other keys."""
        folder = shutil.copytree(ROOT / "profiles/slurm", self.folder / "profiles/slurm", dirs_exist_ok=True)
        profile = yaml.safe_load((folder / "profile.v9+.yaml").read_text()) | keys
        profile["default-resources"] |= {name: value for name, value in resources.items() if value is not None}
        (folder / "profile.v9+.yaml").write_text(yaml.safe_dump(profile))
        limits = {name: {"max_gpu": gpus} for name, gpus in partitions.items()}
        (folder / "partitions.yaml").write_text(yaml.safe_dump({"partitions": limits}))

    def wait(self) -> Run:
        """The end of the driver."""
        self.until(lambda: self.driver.poll() is not None, "its end")
        return Run(self.driver.returncode, self.output)

    def on_slurm(self, *extra: str, **options) -> Run:
        """A whole run that has to succeed."""
        self.submit(*extra, **options)
        return self.succeeded()

    def succeeded(self) -> Run:
        run = self.wait()
        assert run.code == 0, self.told()
        return run

    def signal(self, number: int) -> None:
        self.driver.send_signal(number)

    def kill(self) -> None:
        """kill -9 of the driver; its jobs live on."""
        kill(self.driver)

    @property
    def output(self) -> str:
        return (self.folder / "output.txt").read_text()

    def told(self) -> str:
        """All there is to read when something went wrong."""
        logs = sorted((self.folder / ".snakemake" / "slurm_logs").rglob("*.log"))
        return "\n".join([self.output, *map(log_text, logs), self.logs()])

    # ---------------------------------------------------------------------------------------------- one job

    def submissions(self, job: str) -> list[str]:
        """SLURM's numbers of a job, as ``optimize alpha best``, one a try, first to last."""
        names: dict[str, str] = {}
        ids: dict[str, list[str]] = {}
        rule, number = "", ""
        for line in self.output.splitlines():
            if match := STARTED.match(line):
                rule = match[1]
            elif match := re.match(r"^    jobid: (\d+)$", line):
                number = match[1]
            elif match := WILDCARDS.match(line):
                values = (part.split("=")[1] for part in match[1].split(", ") if not part.startswith("key="))
                names[number] = " ".join([rule, *values])
            elif match := SUBMITTED.match(line):
                ids.setdefault(match[1], []).append(match[2])
        return [found for number, tries in ids.items() if names.get(number) == job for found in tries]

    def job(self, name: str, tries: int = 1) -> str:
        """SLURM's number of the ``tries``-th try of a job, as soon as there is one."""
        self.until(lambda: len(self.submissions(name)) >= tries, f"{name} to be submitted")
        return self.submissions(name)[tries - 1]

    def until(self, condition: Callable[[], object], what: str) -> None:
        """Wait, as long as the driver lives and reports progress."""
        while not condition() and self.driver.poll() is None:
            if time.time() - (self.folder / "output.txt").stat().st_mtime > SILENCE:
                self.kill()
                pytest.fail(
                    f"the driver was silent for {SILENCE} s before {what}\n{self.told()}\n{self.cluster.logs()}"
                )
            time.sleep(0.2)
        assert condition(), f"the driver ended before {what}\n{self.told()}"

    def steps_saved(self, video: str) -> list[int]:
        """Steps of the checkpoints that lie there."""
        folder = self.results / video / "optimize" / "motion-model"
        return sorted(int(path.stem.split("-")[1]) for path in folder.glob(".*/checkpoints/checkpoint-*.json"))

    def is_optimising(self, video: str, after: int = 0) -> bool:
        """Whether an optimisation is at work and has saved something past a step."""
        return any(step > after for step in self.steps_saved(video))

    def resumed_after(self, video: str) -> int:
        """The step that the last try of an optimisation began with."""
        log = self.results / video / "logs" / "optimize.motion-model.log"  # Snakemake removes it before each try
        with contextlib.suppress(FileNotFoundError):
            if found := re.search(r"resumed after step (\d+)", log.read_text()):
                return int(found[1])
        return 0

    def place(self, video: str, log: str) -> tuple[str, str, str]:
        """Number, node and GPUs of a job, as its log has them."""
        text = (self.results / video / "logs" / f"{log}.log").read_text()
        return re.search(r"SLURM job (\d+) on (\w+), GPUs ([\w,]+)", text).groups()

    def processes(self) -> list[str]:
        """Command lines of what still runs in or for this folder."""
        return [command for pid, command in commands() if str(self.folder) in command or _works_in(pid, self.folder)]


def _works_in(pid: int, folder: Path) -> bool:
    with contextlib.suppress(OSError):
        return os.readlink(f"/proc/{pid}/cwd").startswith(str(folder))
    return False


@contextlib.contextmanager
def remembered():
    """A function that gives the last line of `scontrol show job` about a job, also after SLURM has forgotten it."""
    lines, over = {}, threading.Event()

    def shown(number: str = "") -> str:
        said = subprocess.run(["scontrol", "--oneliner", "show", "job"], capture_output=True, text=True).stdout
        lines.update({line[1]: line[0] for line in re.finditer(r"^JobId=(\d+) .*", said, re.MULTILINE)})
        return lines.get(number, "")

    def watch() -> None:
        while not over.wait(10):
            shown()

    (watcher := threading.Thread(target=watch)).start()
    try:
        yield shown
    finally:
        over.set()
        watcher.join()


@pytest.fixture(scope="session")
def cluster(tmp_path_factory):
    """The one cluster of all these tests; when it is down, nothing of it is left."""
    reason = absent()
    if reason:
        pytest.skip(reason)
    found = Cluster(tmp_path_factory.mktemp("slurm"))
    found.known_over_memory = set()
    try:
        found.start()
        with pytest.MonkeyPatch.context() as patch:
            patch.setenv("SLURM_CONF", found.configuration)
            with remembered() as found.shown:
                yield found
    finally:
        found.stop()
    assert found.processes() == []


@pytest.fixture(autouse=True)
def within_memory(cluster):
    """Fail if a job has exceeded its memory request, which a retry would otherwise hide."""
    yield
    unexpected = cluster.over_memory() - cluster.known_over_memory
    cluster.known_over_memory |= unexpected
    assert not unexpected, cluster.logs()


@pytest.fixture(scope="session")
def workspace(cluster, tmp_path_factory):
    """A function that makes an empty :class:`SlurmWorkflow`, or one that goes on from a copy of another folder."""
    made: list[SlurmWorkflow] = []

    def make(source: Workflow | None = None, **config) -> SlurmWorkflow:
        folder = tmp_path_factory.mktemp("run")
        if source is not None:
            shutil.copytree(source.folder, folder, dirs_exist_ok=True)
        workflow = SlurmWorkflow(folder, **(source.config if source else config))
        workflow.cluster = cluster
        for name in PREEMPTIBLE:
            (folder / f"{name}.yaml").write_text(yaml.safe_dump({"partitions": {name: {"max_gpu": 8}}}))
        made.append(workflow)
        return workflow

    make.made = made
    yield make
    for workflow in made:
        if workflow.driver is not None and workflow.driver.poll() is None:
            workflow.kill()


def overrides(steps: int) -> dict:
    """Options of an optimisation that saves every second."""
    changed = copy.deepcopy(TINY["overrides"])
    changed["motion-model"]["optimize"] |= {"steps": steps, "checkpoint_seconds": 1.0, "log_every": 50}
    return changed


@pytest.fixture(scope="session")
def prepared(workspace):
    """Three videos whose matches are made, here and without SLURM: what is left is the optimisation and after."""
    folder = workspace(methods=["motion-model"], overrides=overrides(STEPS))
    for name, scene in zip(VIDEOS, ("two_planes", "parallax", "occluder")):
        add_scene(folder.videos, name, scene, frames=4, truth=False)
    folder.finished("--until", "matches", "queries")
    return folder


@pytest.fixture(scope="session")
def expected(workspace, prepared):
    """The hashes of the tracks of a local run that nobody disturbs."""
    folder = workspace(prepared)
    folder.finished()
    return {video: sha256(folder.tracks(video, "motion-model")) for video in VIDEOS}
