"""A motion model of all 1,500 frames of the flies, by one run of the workflow, beside one of 96 frames.

    python benchmarks/long_model.py [PRESET]

Time is that of all processes, on one core. The shares are those of benchmarks/flies.py. Finished jobs are kept, so
delete benchmarks/out/long_model to measure the time again.
"""

from __future__ import annotations

import os
import shutil
import sys

import numpy as np
from flies import FOOTAGE, GROUPS, NEAR, WALKING
from runs import ROOT, markdown, provenance, run_workflow

from everypoint.artifacts import atomic
from everypoint.artifacts.stored_tracks import load_tracks


def measure(preset: str, start: int, count: int) -> list[str]:
    """One row: the body parts, each from its first position in these frames."""
    work, truth = ROOT / "benchmarks" / "out" / "long_model" / str(count), np.load(FOOTAGE / "flies.truth.npz")
    xy, names, videos = truth["xy"][start : start + count], truth["names"].tolist(), work / "videos"
    known = np.isfinite(xy[..., 0])
    if not videos.exists():
        videos.mkdir(parents=True)
        shutil.copy(FOOTAGE / "flies.mp4", videos)
        rows = [f"{start + t},{xy[t, n, 0]},{xy[t, n, 1]},{names[n]}\n" for n, t in enumerate(known.argmax(0))]
        atomic.write_text(videos / "flies.queries.csv", "t,x,y,id\n" + "".join(rows))
    config = {"videos": str(videos), "methods": [preset], "frames": {"start": start, "max_frames": count}}
    before = os.times()
    run = run_workflow(work, config, 1)
    seconds = sum(os.times()[2:4]) - sum(before[2:4])
    tracks = load_tracks(run.results / "flies" / "tracks" / preset / "tracks.npz")
    near = np.linalg.norm(tracks.xy - xy, axis=-1) < NEAR
    late = known & (start + np.arange(count) >= WALKING)[:, None]
    shares = [near[late & [any(word in name for word in of) for name in names]].mean() for of in GROUPS.values()]
    disk = sum(path.stat().st_size for path in run.results.rglob("*") if path.is_file()) / 1e6
    return [str(count), *(f"{of:.0%}" for of in shares), f"{seconds / count:.2f}", f"{run.memory:.0f}", f"{disk:.0f}"]


if __name__ == "__main__":
    rows = [measure((sys.argv[1:] or ["motion-model"])[0], *frames) for frames in ((1100, 96), (0, 1500))]
    header = ["frames", *GROUPS, "seconds per frame", "memory MB", "disk MB"]
    print(provenance(), markdown(header, rows), sep="\n\n")
