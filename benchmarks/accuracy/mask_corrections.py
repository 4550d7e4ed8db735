"""A simulated user corrects the masks of DAVIS's clips with clicks.

    python benchmarks/accuracy/mask_corrections.py [--clips NAME ...] [--frames N]

The user starts with one click on the thickest part of each object. In each of five rounds, each object gets one more:
in its frame with the lowest intersection over union (IoU), at the middle of the thickest error. Of several frames with
an IoU of 0, that with the most wrong pixels counts. The table has the mean IoU in % over objects and all frames but
the first, and the corrections that lower their own frame by over 2 points.

Masks are kept in benchmarks/out/corrections, so a run can be continued; delete it after a change.
"""

from __future__ import annotations

import argparse

import cv2
import numpy as np
import torch

import everypoint
from benchmarks.accuracy.objects import network
from benchmarks.accuracy.whole_clips import HELD_OUT, TUNING, folder_of, true_masks
from benchmarks.common.runs import ROOT, markdown, provenance
from everypoint.applications.segmentation.prompts import Mark, objects_of
from everypoint.applications.segmentation.segment import segment
from everypoint.applications.segmentation.views import overlap
from everypoint.config.applications.segmentation import Segmentation

WORK = ROOT / "benchmarks" / "out" / "corrections"
ROUNDS = 5
HARM = 2.0  # points of IoU


def click_on_error(name: str, t: int, shown: np.ndarray, true: np.ndarray) -> Mark:
    """The click on the wrong pixel that is farthest from a right one."""
    errors = shown & ~true, true & ~shown
    depths = np.array([cv2.distanceTransform(np.pad(np.uint8(one), 1), cv2.DIST_L2, 5)[1:-1, 1:-1] for one in errors])
    inside, y, x = np.unravel_index(depths.argmax(), depths.shape)
    return Mark(name, t, x + 0.5, y + 0.5, bool(inside))


def simulated(name: str, frames: int | None) -> tuple[np.ndarray, np.ndarray]:
    """The mean IoU after each round, and what each correction has added to that of its own frame."""
    clip = everypoint.open_clip(folder_of(name), "draft", "cpu", on_cut="ignore", max_frames=frames)
    true, sam = true_masks(name)[:frames], network(Segmentation().size)
    ids = np.unique(true[0])[1:].tolist()
    depths = {k: cv2.distanceTransform(np.uint8(true[0] == k), cv2.DIST_L2, 5) for k in ids}
    marks = [Mark(str(k), 0, *cv2.minMaxLoc(depth)[3]) for k, depth in depths.items()]
    rounds, worst = [], []
    for _ in range(ROUNDS + 1):
        marked = objects_of(marks, {}, clip.meta, len(true))
        shown = list(segment(sam, clip.frames, clip.meta, marked, WORK / name))
        rounds.append([[100 * overlap(a == k, b == k) for a, b in zip(shown, true, strict=True)] for k in ids])
        wrong = [[np.count_nonzero((a == k) != (b == k)) for a, b in zip(shown, true, strict=True)] for k in ids]
        worst.append(np.lexsort([np.negative(wrong), rounds[-1]])[:, 0])
        for k, t in zip(ids, worst[-1].tolist(), strict=True):
            marks.append(click_on_error(str(k), t, shown[t] == k, true[t] == k))
    scores = np.array(rounds)
    gains = np.take_along_axis(np.diff(scores, axis=0), np.array(worst)[:-1, :, None], 2)
    return scores[..., 1:].mean((1, 2)), gains.ravel()


if __name__ == "__main__":
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--clips", nargs="+", default=TUNING + HELD_OUT, choices=TUNING + HELD_OUT)
    parser.add_argument("--frames", type=int, help="only so many of each clip")
    given = parser.parse_args()
    torch.set_num_threads(1)
    cv2.setNumThreads(1)
    table = {name: simulated(name, given.frames) for name in given.clips}
    for title, names in (("tuning clips", TUNING), ("held-out clips", HELD_OUT)):
        if own := [table[name] for name in names if name in table]:
            table[title] = np.mean([means for means, _ in own], 0), np.concatenate([gains for _, gains in own])
    rows = [
        [name, *(f"{mean:.1f}" for mean in means), f"{(gains < -HARM).sum()} of {len(gains)}"]
        for name, (means, gains) in table.items()
    ]
    print(provenance(), markdown(["clip", "one click", *map(str, range(1, ROUNDS + 1)), "harmful"], rows), sep="\n\n")
