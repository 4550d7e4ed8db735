"""The default job of ``quick`` on 1, 2, 4, ... cores of this machine, with CoTracker3 beside it.

    python benchmarks/speed/cores.py [--repeats 3]

It needs Linux, an idle machine and the authors' package ``cotracker``. CoTracker3 gets synthetic weights, since its
time does not depend on them. Each timing has a process of its own, and the table has the medians of alternating runs.
"""

import argparse
import importlib.util
import json
import os
import statistics
import subprocess
import sys
import tempfile
import time
from collections import defaultdict
from collections.abc import Mapping, Sequence
from pathlib import Path
from typing import Any, NamedTuple

from benchmarks.common.data_folder import provide_data
from benchmarks.common.runs import SHARED, markdown, provenance
from benchmarks.workflow.tracking import ONE_THREAD
from everypoint.trackers.trained.cotracker.install import CURE

CLIP = SHARED / "data" / "davis480_full" / "dog" / "color"
GRID = 32  # the default, which has 576 points here
FRAMES = {"quick": 60, "cotracker": 12}  # CoTracker3's time per frame does not fall in a longer clip
TITLES = {"quick": "`quick`", "cotracker": "CoTracker3"}
HEADER = ["tracker", "cores", "ms per frame", "times as fast as CoTracker3", "busy cores", "gain", "serial share"]


class Timing(NamedTuple):
    """Seconds per frame."""

    elapsed: float
    processor: float


def time_here(preset: str) -> Timing:
    """Track the clip in this process, after a small job that loads the weights and the compiled loops."""
    import torch

    import everypoint

    with tempfile.TemporaryDirectory() as folder:
        settings: dict[str, Any] = {"preset": preset, "device": "cpu"}
        if preset == "cotracker":
            network = importlib.import_module("cotracker.models.build_cotracker").build_cotracker(window_len=60)
            torch.save(network.state_dict(), weights := Path(folder, "synthetic.pth"))
            settings["options"] = {"weights": str(weights)}
        everypoint.track(CLIP, grid=8, max_frames=6 if preset == "quick" else 2, **settings)
        start, busy = time.perf_counter(), time.process_time()
        everypoint.track(CLIP, grid=GRID, max_frames=FRAMES[preset], **settings)
        return Timing((time.perf_counter() - start) / FRAMES[preset], (time.process_time() - busy) / FRAMES[preset])


def time_on(preset: str, cores: int) -> Timing:
    """The same in a process that is bound to so many cores, and has no other limit."""
    chosen = ",".join(map(str, sorted(os.sched_getaffinity(0))[:cores]))
    command = ["taskset", "-c", chosen, sys.executable, __file__, "--here", preset]
    environment = {name: value for name, value in os.environ.items() if name not in ONE_THREAD}
    return Timing(*json.loads(subprocess.run(command, env=environment, stdout=subprocess.PIPE, check=True).stdout))


def table(timings: Mapping[tuple[str, int], Sequence[Timing]]) -> str:
    """One row per preset and number of cores. The serial share is Amdahl's law, solved for the measured gain."""
    elapsed = {case: statistics.median(run.elapsed for run in runs) for case, runs in timings.items()}
    rows = []
    for (preset, cores), runs in timings.items():
        seconds, busy = elapsed[preset, cores], statistics.median(run.processor / run.elapsed for run in runs)
        gain, lead = elapsed[preset, 1] / seconds, elapsed["cotracker", cores] / seconds
        serial = f"{100 * (cores / gain - 1) / (cores - 1):.0f} %" if cores > 1 else ""
        rows.append(
            [TITLES[preset], str(cores), f"{1000 * seconds:,.0f}", f"{lead:.1f}", f"{busy:.2f}", f"{gain:.2f}", serial]
        )
    return markdown(HEADER, rows)


def main() -> None:
    """Print the table."""
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--repeats", type=int, default=3)
    parser.add_argument("--here", choices=list(FRAMES), help="print one timing of this process instead")
    given = parser.parse_args()
    if given.here:
        print(json.dumps(time_here(given.here)))
        return
    if importlib.util.find_spec("cotracker") is None:
        sys.exit(f"CoTracker is not installed: {CURE}")
    provide_data()
    available, timings = len(os.sched_getaffinity(0)), defaultdict[tuple[str, int], list[Timing]](list)
    for _ in range(given.repeats):
        for preset in FRAMES:
            for cores in (2**power for power in range(available.bit_length())):
                timings[preset, cores].append(time_on(preset, cores))
    print(provenance(), table(timings), sep="\n\n")


if __name__ == "__main__":
    main()
