"""The host's share of each job of a preset: what no GPU can shorten. It runs on the tests' mock CUDA device.

    python benchmarks/speed/host.py PRESET [--frames 8] [--until RULE] [--overrides YAML] [--mock-raft]

The time is the processor time outside torch's calls on the device, so it lacks the launches and the copies to and from
it, and imports. The CPU computes what the device would, so choose few frames, updates and steps.
For a long clip, --mock-raft lets DIS answer in place of the network in the job flow. The first run also compiles.
With PYTHONPATH set to another checkout, it measures that one.
"""

import argparse
import contextlib
import importlib
import os
import runpy
import shlex
import subprocess
import sys
import tempfile
import time
from collections.abc import Iterator
from pathlib import Path
from typing import Any
from unittest import mock

import numpy as np
import torch
import yaml
from torch.overrides import TorchFunctionMode
from torch.utils._pytree import tree_leaves

from benchmarks.common.davis import CLIPS
from benchmarks.common.runs import ROOT, add_overrides, markdown, provenance, read_overrides
from everypoint.config.flow import Dis
from everypoint.correspondences.flow.raft.backend import RaftSession
from everypoint.interfaces.commands import stage
from everypoint.pipeline.plan.files import workflow_folder

CLIP, CONFIG = "goat", "config.yaml"
LOADED = ("timm", "everypoint.motion.fit", "everypoint.trackers.clip")  # before the clock starts
fake_cuda = runpy.run_path(str(ROOT / "tests/fakes/cuda.py"))["fake_cuda"]


class DeviceClock(TorchFunctionMode):
    """Counts the calls that touch the device, and their processor time."""

    calls, seconds = 0, 0.0

    def __torch_function__(self, func: Any, types: Any, args: Any = (), kwargs: Any = None) -> Any:
        start = time.process_time()
        result = func(*args, **kwargs or {})
        if any(isinstance(value, torch.Tensor) and value.is_cuda for value in tree_leaves((result, args))):
            self.calls += 1
            self.seconds += time.process_time() - start
        return result


def jobs_in_order() -> Iterator[list[str]]:
    """The words of the commands of the clip's jobs, without their logs."""
    dry_run = ["-s", str(workflow_folder() / "Snakefile"), "--configfile", CONFIG, "--cores", "1", "-n", "-p"]
    printed = subprocess.run([sys.executable, "-m", "snakemake", *dry_run], capture_output=True, text=True, check=True)
    for line in printed.stdout.splitlines():
        words = shlex.split(line.partition(" everypoint stage ")[2])
        if words and words[0] not in ("publish", "report"):
            yield words[: words.index("--log")] + words[words.index("--log") + 2 :]


def mock_raft(clock: DeviceClock) -> contextlib.AbstractContextManager[Any]:
    """Replaces the network's calls by DIS, whose time counts as the device's."""

    def flows_of(session: RaftSession, call: list[Any]) -> torch.Tensor:
        start = time.process_time()
        search = Dis(quality="lean").open().open(session._frames)
        flows = np.concatenate([search.flows(pair.source, [pair.target]) for pair in call])
        clock.seconds += time.process_time() - start
        return torch.from_numpy(flows).cuda()

    return mock.patch.object(RaftSession, "_call", flows_of)


def measure(words: list[str], *, with_raft: bool) -> list[float]:
    """Run a job on one thread. Returns the seconds of host and mock device, the calls on that, and the waits."""
    device = DeviceClock()
    with contextlib.ExitStack() as mocks:
        waits = {}
        if not with_raft:
            mocks.enter_context(mock_raft(device))
        if "--gpus=1" in words:
            waits = mocks.enter_context(fake_cuda())
            mocks.enter_context(device)
        start = sum(os.times()[:4])  # with ffmpeg
        stage.main(words)
        seconds = sum(os.times()[:4]) - start
    return [seconds - device.seconds, device.seconds, device.calls, sum(waits.values())]


def main() -> None:
    """Print one row per job."""
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("preset")
    parser.add_argument("--frames", type=int, default=8)
    parser.add_argument("--until", default="overlay")
    add_overrides(parser)
    parser.add_argument("--mock-raft", action="store_true")
    asked = parser.parse_args()
    for name in LOADED:
        importlib.import_module(name)
    overrides = read_overrides(asked.overrides, [asked.preset])
    config = {
        "videos": str(CLIPS.with_name("davis480_full")),
        "methods": [asked.preset],
        "overrides": overrides,
        "device": "cuda",
    }
    os.environ.update(EVERYPOINT_DEVICES="0", SLURM_CONF=os.devnull)
    measured = []
    with tempfile.TemporaryDirectory() as folder, contextlib.chdir(folder):
        Path(CONFIG).write_text(yaml.safe_dump(config | {"frames": {"max_frames": asked.frames}}))
        for words in jobs_in_order():
            measured.append([words[0], *measure(words, with_raft=not asked.mock_raft)])
            if words[0] == asked.until:
                break
    measured.append(["all", *map(sum, list(zip(*measured, strict=True))[1:])])
    rows = [[rule, f"{host:.2f}", f"{mock:.1f}", str(calls), str(waits)] for rule, host, mock, calls, waits in measured]
    print(provenance(), markdown(["job", "host, s", "mock device, s", "calls", "waits"], rows), sep="\n\n")


if __name__ == "__main__":
    main()
