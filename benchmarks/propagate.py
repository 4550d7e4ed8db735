"""Masks of twelve whole clips from the first frame's alone, and how well a refilling grid covers the subject.

    python benchmarks/propagate.py copy chain motion-model [--clips NAME ...]
    python benchmarks/propagate.py --refill quick motion-model --clips dog horsejump-high

A score is the intersection over union in %, as a mean over objects and all frames but the first. "copy" keeps the first
mask, and "chain" moves its pixels along the flows of that preset. Models are those of benchmarks/whole_clips.py.
"""

from __future__ import annotations

import argparse
import time
from collections.abc import Iterator
from typing import Any

import numpy as np
from peers import alone, raft_pair
from PIL import Image
from runs import SHARED, markdown, provenance
from scipy.spatial import cKDTree
from whole_clips import HELD_OUT, TUNING, tracker_of

from everypoint.flow.dis import DisSession
from everypoint.flow.warps import Warp

GRID = 32


def true_masks(name: str) -> np.ndarray:
    """DAVIS's masks [T, H, W], with the objects numbered from 1."""
    masks = np.stack([Image.open(path) for path in sorted((SHARED / "data" / "davis480_masks" / name).glob("*.png"))])
    return np.minimum(masks, 1) if masks.max() == 255 else masks


def chained(clip: Any, mask: np.ndarray) -> Iterator[np.ndarray]:
    """The first mask, looked up through the chain of flows from each frame to the one before."""
    session, objects = DisSession(clip.frames, clip.preset.flow), np.unique(mask)
    labels, warp = np.float32(mask[..., None] == objects), Warp(np.zeros((*mask.shape, 2), np.float32))
    for t in range(len(clip.frames)):
        warp = Warp.of(session.flows(t, [t - 1])[0], mask.shape).then(warp) if t else warp
        yield objects[warp.pull(labels).argmax(-1)]


def overlap(name: str, preset: str) -> tuple[float, float]:
    """The score, and the processor seconds per frame after the fit."""
    true = true_masks(name)
    found, clip = [true[0]] * len(true), None if preset == "copy" else tracker_of(name, preset)
    began = time.process_time()
    if clip is not None:
        found = list(chained(clip, true[0]) if preset == "chain" else clip.propagate(true[0]))
    seconds = (time.process_time() - began) / len(true)
    pairs = [(a == k, b == k) for a, b in zip(found[1:], true[1:], strict=True) for k in np.unique(true[0])[1:]]
    return 100 * np.mean([(a & b).sum() / (a | b).sum() if (a | b).any() else 1 for a, b in pairs]), seconds


def coverage(name: str, preset: str) -> str:
    """The share of the subject within two spacings of a visible point in the worst frame, and the number of points."""
    tracks, shares = tracker_of(name, preset).track(grid=GRID, refill=True), []
    for mask, xy, visible in zip(true_masks(name), tracks.xy, tracks.visible, strict=True):
        distance, _ = cKDTree(xy[visible]).query(np.argwhere(mask)[:, ::-1] + 0.5)
        shares.append(np.mean(distance <= 2 * max(mask.shape) / GRID))
    return f"{min(shares):.0%} with {len(tracks.queries)} points"


if __name__ == "__main__":
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("presets", nargs="+", metavar="PRESET")
    parser.add_argument("--clips", nargs="+", default=TUNING + HELD_OUT, choices=TUNING + HELD_OUT)
    parser.add_argument("--refill", action="store_true", help="measure the grid instead")
    given = parser.parse_args()
    if given.refill:
        rows = [[name, *(coverage(name, preset) for preset in given.presets)] for name in given.clips]
    else:
        found = {name: np.array([overlap(name, preset) for preset in given.presets]) for name in given.clips}
        for title, names in (("tuning clips", TUNING), ("held-out clips", HELD_OUT), ("all", given.clips)):
            found |= {title: np.mean(some, 0)} if (some := [found[name] for name in names if name in found]) else {}
        rows = [[name, *(f"{score:.1f}" for score in of[:, 0])] for name, of in found.items()]
        rows.append(["RAFT pairs per 90 frames", *(f"{of:.1f}" for of in 90 * found["all"][:, 1] / alone(raft_pair))])
    print(provenance(), markdown(["clip", *given.presets], rows), sep="\n\n")
