"""Time and memory of AllTracker against its published forward pass, both with formula-made weights.

    python benchmarks/speed/alltracker.py  # two query frames of 32 frames at 256x448
    python benchmarks/speed/alltracker.py --frames 3 --size 512 896 --queries 0 --iterations 1  # memory at 480p, 10 GB

Each of them runs in a process of its own. Seconds are those of the processor; memory is the largest resident set above
that of a process that has only loaded the frames and the weights. The last column compares the results.
"""

from __future__ import annotations

import argparse
import multiprocessing
import resource
import tempfile
import time
from pathlib import Path
from typing import NamedTuple

import numpy as np

ROOT = Path(__file__).resolve().parents[2]
NAMES = ("everypoint", "published")


class Run(NamedTuple):
    """What one implementation took, and a sample of its result."""

    seconds: float
    megabytes: float
    motion: np.ndarray  # [queries, T, 4, H / 8, W / 8]


def clip(frames: int, size: tuple[int, int]) -> np.ndarray:
    """Smooth noise that moves by (2, 1) px per frame, uint8 [T, H, W, 3]."""
    import torch
    import torch.nn.functional as F

    height, width = size[0] + frames, size[1] + 2 * frames
    coarse = torch.rand(1, 3, height // 8 + 2, width // 8 + 2, generator=torch.Generator().manual_seed(0))
    large = 255 * F.interpolate(coarse, (height, width), mode="bicubic")[0].clamp(0, 1)
    views = [large[:, frames - t :, 2 * (frames - t) :][:, : size[0], : size[1]] for t in range(frames)]
    return torch.stack(views).permute(0, 2, 3, 1).to(torch.uint8).numpy()


def measure(arguments: argparse.Namespace, published: bool) -> Run:
    """Follow all pixels of the query frames to both ends of the clip."""
    import torch

    from everypoint.config.trained.alltracker import AllTrackerOptions
    from everypoint.trackers.trained.alltracker.video import AllTrackerVideo
    from tests.unit.trackers.trained.alltracker_weights import alltracker_weights, formula_state
    from tests.unit.trackers.trained.published_alltracker import Published

    torch.set_num_threads(arguments.threads)
    video = clip(arguments.frames, tuple(arguments.size))
    found = np.zeros((len(arguments.queries), len(video), 4, *(side // 8 for side in arguments.size)), np.float32)
    with tempfile.TemporaryDirectory() as folder:
        weights = alltracker_weights(Path(folder) / "weights.pth", tiny=False)
        options = AllTrackerOptions(weights=str(weights), iterations=arguments.iterations)
        network, ours = Published(formula_state(tiny=False)), AllTrackerVideo(video, options)
        before, started = resource.getrusage(resource.RUSAGE_SELF).ru_maxrss, time.process_time()
        for row, query in enumerate(arguments.queries):
            if not published:
                for t, motion in ours.motions(query):
                    found[row, t] = motion[:, 4::8, 4::8]
                continue
            images = torch.from_numpy(video).permute(0, 3, 1, 2).float()
            for numbers in (list(range(query, len(video))), list(range(query, -1, -1))):
                if len(numbers) > 2:
                    both = torch.cat(network.forward(images[numbers], arguments.iterations), 1)
                    found[row, numbers[1:]] = both[1:, :, 4::8, 4::8]
        seconds = time.process_time() - started
    return Run(seconds, (resource.getrusage(resource.RUSAGE_SELF).ru_maxrss - before) / 1024, found)


def main() -> None:
    """Print one line for each implementation."""
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--frames", type=int, default=32)
    parser.add_argument("--size", type=int, nargs=2, default=(256, 448), metavar=("H", "W"), help="multiples of 64")
    parser.add_argument("--queries", type=int, nargs="+", default=(0, 16), help="query frames")
    parser.add_argument("--iterations", type=int, default=4)
    parser.add_argument("--threads", type=int, default=1)
    parser.add_argument("--only", nargs="+", choices=NAMES, default=NAMES)
    arguments = parser.parse_args()
    runs = {}
    for name in arguments.only:
        with multiprocessing.get_context("spawn").Pool(1) as pool:
            runs[name] = pool.apply(measure, (arguments, name == "published"))
        print(f"{name:12} {runs[name].seconds:7.1f} s {runs[name].megabytes:7.0f} MB", flush=True)
    if len(runs) == 1:
        return
    one, other = runs.values()
    print(f"ratio        {other.seconds / one.seconds:7.2f}   {other.megabytes / one.megabytes:7.2f}")
    print(f"largest difference: {np.abs(one.motion - other.motion).max():.1e} (pixels, and 0..1)")


if __name__ == "__main__":
    main()
