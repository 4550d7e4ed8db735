"""What temporal windows cost in accuracy: a real clip of 90 frames, fitted whole and in three windows.

    python benchmarks/windows.py goat --max-side 427

AJ is that of the first 32 frames. "ends" is the share of last positions within 8 px of a 256x256 frame. "seams" is the
mean acceleration of visible points in the shared frames, which jumps would raise.
"""

from __future__ import annotations

import argparse
import time

import numpy as np
from long_clips import ANNOTATED, FULL, NEAR, _first_frames, _visible_first, last_distances
from runs import ROOT, markdown, provenance

import everypoint
from everypoint.evaluate.protocol import evaluate_tracks
from everypoint.windows.ranges import windows_of

LENGTH = 42  # frames of a window


def measure(name: str, preset: str, max_side: int, length: int | None) -> list[str]:
    """One row of the table. Finished models are kept."""
    out, began = ROOT / "benchmarks" / "out" / "windows", time.process_time()
    options = {"windows": {"frames": length}}
    model = everypoint.fit(FULL / name / "color", preset, "cpu", options=options, folder=out, max_side=max_side)
    points, occluded, size = _visible_first(name)
    tracks = model.track(np.insert(points[:, 0] * size, 0, 0, axis=1), [f"first-{n}" for n in range(len(points))])
    seconds = time.process_time() - began
    tracks.save(out / f"{name}-{length or 'whole'}.npz")
    scores = evaluate_tracks(_first_frames(tracks), points[:, :ANNOTATED], occluded[:, :ANNOTATED], ("first",))
    shared = np.flatnonzero(np.bincount(np.concatenate(windows_of(len(tracks.xy), LENGTH))) > 1) - 1
    seen = tracks.visible[:-2] & tracks.visible[1:-1] & tracks.visible[2:]
    jumps = np.linalg.norm(np.diff(tracks.xy, 2, axis=0), axis=-1)[shared][seen[shared]]
    ends = last_distances(tracks, name) <= NEAR
    figures = [f"{100 * scores['modes']['first']['average_jaccard']:.1f}", f"{ends.sum()} of {len(ends)}"]
    return [name, str(length or "whole"), *figures, f"{jumps.mean():.2f}", f"{seconds:.0f}"]


if __name__ == "__main__":
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("clips", nargs="+")
    parser.add_argument("--preset", default="motion-model")
    parser.add_argument("--max-side", type=int, default=854)
    given = parser.parse_args()
    rows = [measure(name, given.preset, given.max_side, length) for name in given.clips for length in (None, LENGTH)]
    print(provenance(), markdown(["clip", "window", "AJ", "ends", "seams px", "core seconds"], rows), sep="\n\n")
