"""A motion model of all 1,500 frames of the flies, by one run of the workflow, beside one of 96 frames.

    python benchmarks/long_model.py [--preset NAME] [--max-side 854] [--frames 96 1500]

Time is that of all processes, on one core. The shares are those of benchmarks/flies.py. Finished jobs are kept, so
delete benchmarks/out/long_model to measure the time again.
"""

from __future__ import annotations

import argparse
import os
import shutil

import numpy as np
from flies import FOOTAGE, GROUPS, NEAR, WALKING
from runs import ROOT, markdown, provenance, run_workflow

from everypoint.artifacts import atomic
from everypoint.artifacts.stored_tracks import load_tracks


def measure(preset: str, max_side: int, count: int) -> list[str]:
    """One row: the body parts, each from its first position in these frames."""
    work = ROOT / "benchmarks" / "out" / "long_model" / f"{count}-{max_side}"
    truth, start = np.load(FOOTAGE / "flies.truth.npz"), min(1100, 1500 - count)  # short videos show them walking
    xy, names, videos = truth["xy"][start : start + count], truth["names"].tolist(), work / "videos"
    known = np.isfinite(xy[..., 0])
    if not videos.exists():
        videos.mkdir(parents=True)
        shutil.copy(FOOTAGE / "flies.mp4", videos)
        rows = [f"{start + t},{xy[t, n, 0]},{xy[t, n, 1]},{names[n]}\n" for n, t in enumerate(known.argmax(0))]
        atomic.write_text(videos / "flies.queries.csv", "t,x,y,id\n" + "".join(rows))
    frames = {"start": start, "max_frames": count, "max_side": max_side}
    config = {"videos": str(videos), "methods": [preset], "frames": frames}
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
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--preset", default="motion-model")
    parser.add_argument("--max-side", type=int, default=854)
    parser.add_argument("--frames", type=int, nargs="+", default=[96, 1500])
    given = parser.parse_args()
    rows = [measure(given.preset, given.max_side, count) for count in given.frames]
    header = ["frames", *GROUPS, "seconds per frame", "memory MB", "disk MB"]
    print(provenance(), markdown(header, rows), sep="\n\n")
