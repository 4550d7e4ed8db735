"""Whole small runs of the real Snakefile, in folders of their own."""

import contextlib
import functools
import hashlib
import os
import re
import shlex
import signal
import subprocess
import sys
from dataclasses import dataclass
from pathlib import Path
from typing import Any

import cv2
import numpy as np
import pytest
import yaml

from everypoint.base.artifacts import atomic
from everypoint.data.scenes.presets import preset
from everypoint.data.scenes.render import render
from everypoint.data.scenes.truth import annotations
from everypoint.pipeline.stages.framework.command import RESTORING
from tests.workflow.zygote import PRELUDE, REAL_JOBS, forking_python

ROOT = Path(__file__).resolve().parents[2]
SIZE = (64, 96)
THREADED = ("flow", "features", "matches", "optimize", "tracks")
LENGTH = 40  # frames of a whole scene; the first few of them move gently
STARTED = re.compile(r"^(?:local)?(?:rule|checkpoint) (\w+):$")
WILDCARDS = re.compile(r"^    wildcards: (.*)$")

# Small enough for seconds: no weights, few steps, no drawing unless a test asks for it.
TINY: dict[str, Any] = {
    "methods": ["chain"],
    "overlay": {"enabled": False, "max_side": 128},
    "queries": {"grid": 6, "beside_truth": False},
    "overrides": {
        "all": {
            "flow": {"kind": "dis", "quality": "ultrafast", "gaps": [1, 2, 4]},
            "features": None,
            "matches": {"per_pair": 32},  # fitting the camera takes time in proportion
        },
        "motion-model": {  # from pairwise matches, so that the stages flow and matches run too
            "long_tracks": None,
            "refine": False,
            "model": {
                "kind": "cadex",
                "blocks": 2,
                "plane_resolutions": [4, 12],
                "plane_channels": 8,
                "sampler": {"pairs": 4, "points": 64},
            },
            "optimize": {
                "steps": 10,
                "log_every": 5,
                "tensorboard": False,
            },
        },
    },
}
# For an experiment whose test looks at no picture of a video. They take most of its time.
NO_PICTURES: dict[str, Any] = {"figures": {"videos": []}}


@dataclass(frozen=True)
class Run:
    """One call of Snakemake: its exit code, what it printed, and the jobs it started."""

    code: int
    output: str

    @property
    def jobs(self) -> list[str]:
        """``rule``, or ``rule video ...`` with its other wildcards but the key, sorted.

        A job that only copies from the store is called ``restore_rule``. Those that publish and the target are omitted.
        """
        found, copied = (
            [],
            {words[words.index("--log") + 1] for words in self.commands if f"--why={RESTORING}" in words},
        )
        for line in self.output.splitlines():
            if match := STARTED.match(line):
                found.append(match[1])
            elif line.removeprefix("    log: ") in copied:
                found[-1] = f"restore_{found[-1]}"
            elif (match := WILDCARDS.match(line)) and found:
                found[-1] += "".join(f" {of.split('=')[1]}" for of in match[1].split(", ") if not of.startswith("key="))
        return sorted(job for job in found if job != "all" and "publish" not in job.split()[0])

    @property
    def commands(self) -> list[list[str]]:
        """The words of the commands that it has printed."""
        return [shlex.split(found) for found in re.findall(r"^Shell command: (.* -m everypoint .*)", self.output, re.M)]

    @property
    def rules(self) -> list[str]:
        return [job.split()[0] for job in self.jobs]


class Workflow:
    """A folder with videos, a configuration and results."""

    snakefile, defaults, forks, prelude = ROOT / "Snakefile", TINY, True, ""  # see zygote.py for the last two

    def __init__(self, folder: Path, **config: Any) -> None:
        self.folder, self.videos, self.results = folder, folder / "videos", folder / "results"
        self.videos.mkdir(parents=True, exist_ok=True)
        self.configure(**config)

    def configure(self, **keys: Any) -> None:
        self.config = {**self.defaults, **keys}
        (self.folder / "my.yaml").write_text(yaml.safe_dump(self.config))

    def arguments(self, *extra: str) -> list[str]:
        """The working directory is the folder of this run; Snakefile, scripts and profile are the checkout's."""
        start = ["-s", str(self.snakefile), "--configfile", "my.yaml", "--cores", "2", "-p"]
        # arrays are tiny here: two threads would wait for each other, two jobs do not
        return [*start, "--set-threads", *(f"{rule}=1" for rule in THREADED), *extra]

    def run(self, *extra: str, environment: dict[str, str] | None = None) -> Run:
        output = self.folder / "output.txt"
        return Run(self.start(output, *extra, environment=environment).wait(), output.read_text())

    def start(self, output: Path | None, *extra: str, environment: dict[str, str] | None = None) -> subprocess.Popen:
        """The same as a process group of its own, which can be killed. It prints into a file, or else into a pipe."""
        with open(output, "wb") if output else contextlib.nullcontext(subprocess.PIPE) as file:
            return subprocess.Popen(
                [forking_python(), "-m", "snakemake", *self.arguments(*extra)],
                cwd=self.folder,
                env={**os.environ, **(environment or {}), REAL_JOBS: "" if self.forks else "1", PRELUDE: self.prelude},
                stdin=subprocess.DEVNULL,
                stdout=file,
                stderr=subprocess.STDOUT,
                process_group=0,
            )

    def command(self, *arguments: str, environment: dict[str, str] | None = None) -> subprocess.CompletedProcess[str]:
        """``everypoint`` with these arguments, in this folder."""
        return subprocess.run(
            [forking_python() if self.forks else sys.executable, "-m", "everypoint", *arguments],
            cwd=self.folder,
            env={**os.environ, "PYTHONPATH": str(ROOT), **(environment or {})},
            capture_output=True,
            text=True,
            check=False,
        )

    def finished(self, *extra: str, **options: Any) -> Run:
        """A run that has to succeed."""
        run = self.run(*extra, **options)
        assert run.code == 0, f"{run.output}\n{self.logs()}"
        return run

    def update(self, *stages: str) -> None:
        """From here on, these stages have a new version."""
        module = "__import__('sys').modules['everypoint.pipeline.stages.{}']"
        self.prelude += "".join(f"{module.format(stage)}.VERSION += 1\n" for stage in stages)

    def logs(self) -> str:
        return "\n".join(map(log_text, sorted(self.results.rglob("*.log"))))

    def tracks(self, video: str, method: str = "chain") -> Path:
        return self.results / video / "tracks" / method / "tracks.npz"


class Training(Workflow):
    """A folder of the training of PIPs++."""

    snakefile, defaults = ROOT / "pips_training" / "Snakefile", {}


def kill(process: subprocess.Popen) -> None:
    """kill -9 of a process group, and the end of its leader."""
    with contextlib.suppress(ProcessLookupError):
        os.killpg(process.pid, signal.SIGKILL)
    process.wait()


@functools.cache
def frames_of(name: str, frames: int, seed: int = 0) -> np.ndarray:
    """The first frames of a scene of gentle motion, uint8 [T, H, W, 3]."""
    return render(preset(name, SIZE, LENGTH, seed), frames=range(frames), samples=2)


@functools.cache
def truth_of(name: str, frames: int, points: int = 12) -> tuple[np.ndarray, np.ndarray]:
    """Annotations of the same frames: points [N, T, 2] and occluded [N, T]."""
    positions, occluded = annotations(preset(name, SIZE, LENGTH), points)
    return positions[:, :frames], occluded[:, :frames]


def add_scene(folder: Path, name: str, scene: str = "two_planes", frames: int = 6, *, truth: bool = True) -> None:
    """A rendered scene as a folder of images, with its annotations beside it."""
    (folder / name).mkdir(parents=True)
    for number, picture in enumerate(frames_of(scene, frames)):
        cv2.imwrite(str(folder / name / f"{number:05d}.png"), picture[..., ::-1])
    if truth:
        points, occluded = truth_of(scene, frames)
        atomic.save_npz(folder / f"{name}.annotations.npz", points=points, occluded=occluded)


def add_mp4(folder: Path, name: str, *parts: np.ndarray) -> None:
    from everypoint.data.video.writing.encode import write_mp4

    write_mp4(folder / f"{name}.mp4", iter(np.concatenate(parts)), 25.0)


def add_gif(folder: Path, name: str, frames: np.ndarray) -> None:
    from PIL import Image

    first, *rest = [Image.fromarray(picture) for picture in frames]
    first.save(folder / f"{name}.gif", save_all=True, append_images=rest, duration=40)


def log_text(path: Path) -> str:
    """A log under its name. Snakemake removes the log of a job that it starts again, so it may be gone."""
    try:
        return f"== {path}\n{path.read_text()}"
    except FileNotFoundError:
        return ""


def sha256(path: Path) -> str:
    return hashlib.sha256(path.read_bytes()).hexdigest()


def snapshot(folder: Path) -> dict[Path, tuple[int, str]]:
    """The time and hash of every file."""
    return {path: (path.stat().st_mtime_ns, sha256(path)) for path in folder.rglob("*") if path.is_file()}


@pytest.fixture(scope="module")
def workspace(tmp_path_factory):
    """A function that makes an empty :class:`Workflow`."""
    return lambda **config: Workflow(tmp_path_factory.mktemp("run"), **config)


@pytest.fixture(scope="module")
def training(tmp_path_factory):
    """A function that makes an empty :class:`Training`."""
    return lambda **config: Training(tmp_path_factory.mktemp("run"), **config)
