"""Rendered scenes with exact ground truth through the real workflow: error and visibility of the presets.

    python benchmarks/accuracy/scenes.py --size 256 --frames 24 --methods chain quick best
    python benchmarks/accuracy/scenes.py --methods motion-model

The error is the distance to the exact position in px of the rendered frame, over all frames but the query's where the
point is visible; its median is taken over all points and frames of a scene, with or without texture.
"""

from __future__ import annotations

import argparse
import subprocess
import sys
from collections.abc import Sequence
from pathlib import Path
from typing import Any

from benchmarks.common.runs import (
    ROOT,
    SCORES,
    add_overrides,
    keep_only,
    markdown,
    median_error,
    occluded_error,
    percent,
    read_overrides,
    run_workflow,
    training_seconds,
)
from everypoint.base.artifacts import atomic
from everypoint.data.scenes.presets import PRESETS


def measure(
    work: Path,
    methods: list[str],
    overrides: dict[str, Any],
    cores: int,
    *,
    size: int = 256,
    frames: int = 24,
    scenes: Sequence[str] = tuple(PRESETS),
) -> str:
    """Render the scenes, track them, and return the table."""
    keep_only(work / "videos", scenes)
    for scene in scenes:
        if not (work / "videos" / f"{scene}.annotations.npz").exists():
            command = [sys.executable, "-m", "everypoint", "render-scene", scene, str(work / "videos")]
            subprocess.run([*command, "--size", f"{size}x{size}", "--frames", str(frames)], check=True)
    config = {"videos": str(work / "videos"), "methods": methods, "overrides": overrides}
    return table(run_workflow(work, config, cores).results, work / "videos", methods, size, scenes)


def table(results: Path, videos: Path, methods: list[str], size: int, scenes: Sequence[str]) -> str:
    """Markdown, one row per scene and preset."""
    rows = []
    for scene in scenes:
        for method in methods:
            found = atomic.read_json(results / scene / "evaluate" / method / "metrics.json")["modes"]["strided"]
            tracks = results / scene / "tracks" / method / "tracks.npz"
            error = median_error(tracks, videos / f"{scene}.annotations.npz", size)
            seconds = training_seconds(results / scene, method)
            hidden, marked = occluded_error(tracks, videos / f"{scene}.annotations.npz", size)
            rows.append([scene, method, f"{error:.2f}", *percent(found), f"{hidden:.2f}", f"{marked:.0%}", seconds])
    header = ["median error px", *SCORES.values(), "of occluded points px", "marked as occluded", "optimise s"]
    return markdown(["scene", "preset", *header], rows)


def main() -> None:
    """The command line."""
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--size", type=int, default=256)
    parser.add_argument("--frames", type=int, default=24)
    parser.add_argument("--methods", nargs="+", default=["chain", "quick", "best"])
    parser.add_argument("--work", type=Path, default=None, help="folder for inputs and results")
    parser.add_argument("--cores", type=int, default=2)
    parser.add_argument("--scenes", nargs="+", default=list(PRESETS))
    add_overrides(parser)
    given = parser.parse_args()
    work = (given.work or ROOT / "benchmarks" / "out" / f"scenes-{given.size}").resolve()
    overrides = read_overrides(given.overrides, given.methods)
    how = {"size": given.size, "frames": given.frames, "scenes": given.scenes}
    text = measure(work, given.methods, overrides, given.cores, **how)
    atomic.write_text(work / "table.md", text + "\n")
    print(text)


if __name__ == "__main__":
    main()
