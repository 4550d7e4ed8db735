"""Time, memory and accuracy on the slow videos of simulated robots. Needs the shared data.

    python benchmarks/key_frames.py quick
    python benchmarks/key_frames.py quick --overrides '{quick: {every_frame: true}}'    # without key frames
    python benchmarks/key_frames.py quick --clips hammer-0 --repeat 4                   # each frame four times

The scores are those of protocol.py in query mode first. Time is the processor time of Python's interface.
"""

from __future__ import annotations

import argparse
import time
from typing import Any

import numpy as np
from flies import peak_megabytes
from protocol import COLUMNS, DATA, cells, scores
from runs import add_overrides, markdown, options_of, provenance, read_overrides

import everypoint
from everypoint.config.presets import load_preset
from everypoint.evaluate.sampling import sample_queries

ROBOTS = DATA / "robots"


def measure(name: str, preset: str, repeat: int, options: dict[str, Any]) -> list[float]:
    """The scores of one clip, and its seconds."""
    frames = everypoint.open_clip(ROBOTS / f"{name}.mp4", "draft").frames[:].repeat(repeat, 0)
    with np.load(ROBOTS / f"{name}.annotations.npz") as labels:
        points, occluded = labels["points"].repeat(repeat, 1), labels["occluded"].repeat(repeat, 1)
    asked = sample_queries(points * frames.shape[2:0:-1], occluded, "first")
    started = time.process_time()
    prepare = everypoint.fit if load_preset(preset).fits_model else everypoint.open_clip
    tracker = prepare(frames, preset, device="cpu", options=options)
    tracks = tracker.track(asked.query_points[:, [0, 2, 1]], list(asked.ids))
    seconds = time.process_time() - started
    return [*scores(tracks, points, occluded, "first"), seconds]


def main() -> None:
    """Print one row per clip, and their mean."""
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("preset")
    parser.add_argument("--clips", nargs="+", default=sorted(path.stem for path in ROBOTS.glob("*.mp4")))
    parser.add_argument("--repeat", type=int, default=1)
    add_overrides(parser)
    given = parser.parse_args()
    options = options_of(given.preset, read_overrides(given.overrides, [given.preset]))
    found = {name: measure(name, given.preset, given.repeat, options) for name in given.clips}
    rows = [[name, *cells([values])] for name, values in found.items()]
    table = markdown(["clip", *COLUMNS, "seconds"], [*rows, ["mean", *cells(list(found.values()))]])
    print(provenance(), table, f"The peak memory was {peak_megabytes():.0f} MB.", sep="\n\n")


if __name__ == "__main__":
    main()
