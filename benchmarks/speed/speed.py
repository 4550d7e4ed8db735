"""Time, memory and disk of one preset on one clip, and the unit of time: one RAFT pair on the same cores.

    python benchmarks/speed/speed.py CLIP --cores 2      # seconds per RAFT pair; CLIP is a folder of images

One RAFT pair is the flow between two frames by our own RAFT (raft-things, 12 updates), without the time to load the
weights. It runs in a process of its own, so that it has the threads and the memory of a job.
"""

from __future__ import annotations

import argparse
import os
import shutil
import subprocess
import sys
import time
from collections.abc import Callable
from dataclasses import dataclass
from pathlib import Path
from typing import Any

from benchmarks.common.runs import run_workflow
from everypoint.pipeline.plan.driver import set_up_threads


@dataclass(frozen=True)
class Cost:
    """What one run of the workflow took."""

    seconds: float  # wall time of the whole command
    frames: int
    memory: float  # MB, the largest resident set of any process
    disk: float  # MB in the results folder

    @property
    def per_frame(self) -> float:
        """Seconds per frame."""
        return self.seconds / self.frames


def cost_of(clip: Path, work: Path, method: str, overrides: dict[str, Any], cores: int, grid: int = 32) -> Cost:
    """Track a grid of points from the clip's first frame, with nothing computed before.

    Args:
        clip: folder of images.
        work: folder for the run; it is deleted first.
        method: the preset.
        overrides: as in the configuration.
        cores: for Snakemake.
        grid: points along the longer side.
    """
    shutil.rmtree(work, ignore_errors=True)
    shutil.copytree(clip, work / "videos" / "clip")
    config = {"videos": str(work / "videos"), "methods": [method], "queries": {"grid": grid}, "overrides": overrides}
    run = run_workflow(work, config, cores)
    disk = sum(path.stat().st_size for path in run.results.rglob("*") if path.is_file())
    return Cost(run.seconds, len(list(clip.iterdir())), run.memory, disk / 1e6)


def raft_pair(clip: Path, cores: int) -> float:
    """Seconds per RAFT pair, measured in a new process."""
    command = [sys.executable, __file__, str(clip), "--cores", str(cores)]
    return float(subprocess.run(command, check=True, capture_output=True, text=True).stdout)


def measure_pair(clip: Path, cores: int, clock: Callable[[], float] = time.perf_counter) -> float:
    """Seconds per RAFT pair, measured in this process: both frames are encoded, the flow starts from zero."""
    import numpy as np
    import torch

    from everypoint.config.flow import Raft
    from everypoint.correspondences.flow.raft.backend import RaftBackend
    from everypoint.data.video.decoding.images import read_image

    torch.set_num_threads(cores)
    frames = np.stack([read_image(path)[..., :3] for path in sorted(clip.iterdir())[:2]])
    session = RaftBackend(Raft(weights="raft-things", iterations=12)).open(frames)
    started = clock()
    session.flows(0, [1])
    return clock() - started


def main() -> None:
    """Print the seconds per RAFT pair."""
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("clip", type=Path)
    parser.add_argument("--cores", type=int, default=2)
    arguments = parser.parse_args()
    before = dict(os.environ)
    set_up_threads()  # as in a job
    if os.environ != before:  # some of its variables are read when a process starts
        os.execv(sys.executable, [sys.executable, *sys.argv])
    print(f"{measure_pair(arguments.clip, arguments.cores):.2f}")


if __name__ == "__main__":
    main()
