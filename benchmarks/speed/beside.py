"""Processor time and peak memory of quick beside another commit. Both run at the same time, on one core each.

    python benchmarks/speed/beside.py 755636c

The sets are the four whole clips, the eight robots, and a grid of 576 points on 32 frames of goat at 480p. A short
clip before each set loads the weights, and its time does not count. Needs Linux.
"""

from __future__ import annotations

import argparse
import tempfile
from collections.abc import Iterable
from pathlib import Path

import numpy as np

from benchmarks.accuracy.accuracy import checkouts, track
from benchmarks.accuracy.key_frames import ROBOTS, robot_clip
from benchmarks.accuracy.protocol import WHOLE_CLIPS, whole_clip
from benchmarks.common import cases
from benchmarks.common.data_folder import provide_data
from benchmarks.common.runs import markdown, provenance
from everypoint.evaluate.sampling import sample_queries

GRID_SIDE = 24

Video = tuple[np.ndarray, np.ndarray]  # frames, and queries [N, 3] (t, x, y)


def with_first_queries(frames: np.ndarray, points: np.ndarray, occluded: np.ndarray) -> Video:
    """A video with the queries that TAP-Vid's mode first takes from its annotations."""
    return frames, sample_queries(points * frames.shape[2:0:-1], occluded, "first").query_points[:, [0, 2, 1]]


def with_grid(frames: np.ndarray) -> Video:
    """A video with an even grid of queries in its first frame."""
    shares = (np.indices((GRID_SIDE, GRID_SIDE)).reshape(2, -1).T + 0.5) / GRID_SIDE
    return frames, np.insert(shares * frames.shape[2:0:-1], 0, 0, axis=1)


def compared(folder: Path, videos: Iterable[Video], sides: dict[str, Path]) -> list[str]:
    """Track some videos with both checkouts. Returns four cells: seconds, their ratio, peak memory and its ratio."""
    folder.mkdir()
    warm_up = with_grid(cases.real("dog", 6).frames)
    for number, (frames, queries) in enumerate([warm_up, *videos]):
        np.savez(folder / f"{number:02}.case.npz", frames=frames, queries=queries, presets=["quick"])
    track(folder, sides)
    cells = []
    for key, combine in (("seconds", sum), ("megabytes", max)):
        before, now = (
            combine(np.load(path)[key] for path in sorted(folder.glob(f"*.{side}.quick.npz"))[1:]) for side in sides
        )
        cells += [f"{before:.1f} -> {now:.1f}", f"{now / before:.2f}"]
    return cells


def main() -> None:
    """Print one row per set."""
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("commit")
    commit = parser.parse_args().commit
    provide_data()
    robots = (robot_clip(path.stem, every=1, repeat=1, noise=0, crf=None) for path in sorted(ROBOTS.glob("*.mp4")))
    sets = {
        "grid": [with_grid(cases.real("goat").frames)],
        "whole clips": (with_first_queries(*whole_clip(name)) for name in WHOLE_CLIPS),
        "robots": (with_first_queries(*clip) for clip in robots),
    }
    with tempfile.TemporaryDirectory() as folder:
        sides = checkouts(Path(folder), commit)
        compared(Path(folder, "compiling"), [with_grid(cases.real("goat", 3).frames)], sides)
        rows = [[name, *compared(Path(folder, name), videos, sides)] for name, videos in sets.items()]
    print(provenance(), markdown(["", "seconds", "ratio", "MB", "ratio"], rows), sep="\n\n")


if __name__ == "__main__":
    main()
