"""The share of a flow job in which a mock GPU works: how well the host's search and writing run beside RAFT.

    python benchmarks/speed/gpu_share.py [--clip dog] [--milliseconds 29] [--threads 4]

The mock computes nothing. It takes a fixed time per pair, in the order of the calls, and the host waits for it only
where it reads a result. All else is the flow job of `omnimotion-raft` at 854x480, without its imports.
"""

import argparse
import tempfile
import time
from collections.abc import Callable, Sequence
from pathlib import Path
from unittest import mock

import numpy as np
import torch

import everypoint
from benchmarks.common.data_folder import provide_data
from benchmarks.common.davis import CLIPS
from benchmarks.common.runs import markdown, provenance
from everypoint.config.flow import Raft
from everypoint.config.presets import load_preset
from everypoint.correspondences.flow.raft import backend
from everypoint.correspondences.flow.stored import compute_flows
from everypoint.pipeline.jobs.device import prepare


class MockGpu:
    """A queue of calls, each of which gives encoded flows of zero."""

    def __init__(self, seconds_per_pair: float, size: Sequence[int]) -> None:
        self._seconds_per_pair, self._size, self._busy_until = seconds_per_pair, size, 0.0

    def call(self, pairs: Sequence[object]) -> torch.Tensor:
        """Queue a call without waiting."""
        self._busy_until = max(self._busy_until, time.monotonic()) + self._seconds_per_pair * len(pairs)
        return torch.zeros((), dtype=torch.int16).expand(len(pairs), *self._size, 2)

    def to_host(self, flows: torch.Tensor) -> Callable[[], np.ndarray]:
        """A function that waits until the last call has ended."""
        end, copy = self._busy_until, np.zeros(flows.shape, np.int16)

        def wait() -> np.ndarray:
            time.sleep(max(0, end - time.monotonic()))
            return copy

        return wait


def flow_job(frames: np.ndarray, options: Raft, seconds_per_pair: float) -> tuple[int, float]:
    """The pairs and the seconds of a job."""
    gpu = MockGpu(seconds_per_pair, frames.shape[1:3])
    with (
        tempfile.TemporaryDirectory() as folder,
        mock.patch.object(backend.RaftSession, "_call", gpu.call),
        mock.patch.multiple(backend, encoded=lambda flows: flows, to_host=gpu.to_host),
    ):
        start = time.monotonic()
        pairs = compute_flows(frames, options, (0, 1), Path(folder, "flow"))
        return pairs, time.monotonic() - start


def main() -> None:
    """Print one row."""
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--clip", default="dog")
    parser.add_argument("--milliseconds", type=float, default=29, help="of the mock per pair")
    parser.add_argument("--threads", type=int, default=4)
    asked = parser.parse_args()
    provide_data()
    frames = np.array(everypoint.open_clip(CLIPS.with_name("davis480_full") / asked.clip / "color", "draft").frames)
    options = Raft.model_validate(load_preset("omnimotion-raft").model_dump()["flow"])
    per_pair = asked.milliseconds / 1000
    prepare("cpu", asked.threads)
    flow_job(frames[:2], options, per_pair)  # loads the compiled loops
    pairs, seconds = flow_job(frames, options, per_pair)
    row = [asked.clip, str(pairs), f"{seconds:.1f}", f"{100 * pairs * per_pair / seconds:.0f} %"]
    print(provenance(), markdown(["clip", "pairs", "seconds", "the mock GPU works"], [row]), sep="\n\n")


if __name__ == "__main__":
    main()
