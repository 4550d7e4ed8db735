"""Masks of twelve whole clips from a prompt in the first frame, against DAVIS's masks of all other frames.

    python benchmarks/accuracy/objects.py mask box boxes [--clips NAME ...]

"mask" starts from the first mask, and "box" from a box around each object.
"boxes" has a box in every frame, as from a detector: each side is off by 5 % of the box's size (standard deviation).
A row has the intersection over union and the boundary F-measure in %, as means over objects and frames, the flicker,
and the processor time in seconds per object and 90 frames, on one thread in float32. Flicker counts the pixels per
frame that are wrong there and right in both neighbouring frames, while their true label stays the same.

Scores are kept in benchmarks/out/objects, so a run can be continued; delete it after a change.
"""

import argparse
import functools
import time
from collections.abc import Iterator

import cv2
import numpy as np
import torch

import everypoint
from benchmarks.common.data_folder import provide_data
from benchmarks.common.davis import HELD_OUT, TUNING, folder_of, true_masks
from benchmarks.common.runs import ROOT, markdown, provenance
from everypoint.applications.segmentation.sam2 import Sam2
from everypoint.applications.segmentation.segment import segment
from everypoint.base.artifacts import atomic
from everypoint.config.applications.segmentation import Segmentation
from everypoint.pipeline.clip.arguments import asked_objects

WORK = ROOT / "benchmarks" / "out" / "objects"
NEAR = 0.008  # of the diagonal, within which two boundaries match, as in DAVIS's evaluation
HEADER = ["clip", "prompt", "intersection over union, %", "boundary F, %", "flicker, px", "seconds"]


@functools.cache
def network(size: int) -> Sam2:
    """SAM 2.1 tiny, loaded before the time is taken."""
    sam = Sam2(Segmentation(size=size, precision="float32"))
    _ = sam.network
    return sam


def boundary_f(found: np.ndarray, true: np.ndarray) -> float:
    """The F-measure of two masks' boundaries (Perazzi et al., CVPR 2016)."""
    padded = (np.pad(mask, (0, 1), "edge") for mask in (found, true))
    edges = [
        (of[:-1, :-1] != of[1:, :-1]) | (of[:-1, :-1] != of[:-1, 1:]) | (of[:-1, :-1] != of[1:, 1:]) for of in padded
    ]
    if not all(edge.any() for edge in edges):
        return float(edges[0].any() == edges[1].any())
    away = [cv2.distanceTransform((~edge).view(np.uint8), cv2.DIST_L2, cv2.DIST_MASK_PRECISE) for edge in edges]
    precision, recall = (np.mean(away[1 - k][edges[k]] <= np.ceil(NEAR * np.hypot(*true.shape))) for k in (0, 1))
    return float(2 * precision * recall / max(precision + recall, 1e-9))


def flicker(labels: np.ndarray, true: np.ndarray) -> float:
    """The pixels per frame that flip for a single frame against the truth, of label images [T, H, W]."""
    right = labels == true
    constant = (true[:-2] == true[1:-1]) & (true[1:-1] == true[2:])
    return float((constant & right[:-2] & ~right[1:-1] & right[2:]).sum((1, 2)).mean())


def detected(masks: np.ndarray) -> Iterator[tuple[float, ...]]:
    """The frame and the noisy corners of each of an object's masks [T, H, W]."""
    draw = np.random.default_rng(0)
    for t in np.flatnonzero(masks.any((1, 2))):
        box = np.reshape(cv2.boundingRect(np.uint8(masks[t])), (2, 2))
        yield t, *(box.cumsum(0) + draw.normal(0, 0.05, (2, 2)) * box[1]).ravel()


def measured(name: str, method: str) -> list[float]:
    """The two scores in %, the flicker, and the processor seconds per object and 90 frames."""
    true, clip = true_masks(name), everypoint.open_clip(folder_of(name), "draft", "cpu", on_cut="ignore")
    ids, sam = np.unique(true[0])[1:], network(Segmentation().size)
    boxes = {k: cv2.boundingRect(np.uint8(true[0] == k)) for k in ids}
    marks = {k: [(0, x, y, x + width, y + height)] for k, (x, y, width, height) in boxes.items()}
    if method == "boxes":
        marks = {k: list(detected(true == k)) for k in ids}
    marked = asked_objects(clip.meta, None, *((None, true[0]) if method == "mask" else (marks, None)))
    began = time.process_time()
    labels = np.uint8(list(segment(sam, clip.frames, clip.meta, marked)))
    seconds = (time.process_time() - began) * 90 / len(true) / len(ids)
    atomic.save_npz(WORK / f"{name}.{method}.npz", compressed=True, labels=labels)
    pairs = [(a == k, b == k) for a, b in zip(labels[1:], true[1:], strict=True) for k in ids]
    scores = [((a & b).sum() / (a | b).sum() if (a | b).any() else 1, boundary_f(a, b)) for a, b in pairs]
    return [*(100 * np.mean(scores, 0)), flicker(labels, true), seconds]


def kept(name: str, method: str) -> np.ndarray:
    """The same, from an earlier run if there was one."""
    if not (path := WORK / f"{name}.{method}.json").exists():
        atomic.write_json(path, measured(name, method))
    return np.array(atomic.read_json(path))


if __name__ == "__main__":
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("methods", nargs="+", choices=["mask", "box", "boxes"])
    parser.add_argument("--clips", nargs="+", default=TUNING + HELD_OUT, choices=TUNING + HELD_OUT)
    given = parser.parse_args()
    provide_data()
    torch.set_num_threads(1)
    cv2.setNumThreads(1)
    rows = [
        [name, method, *(f"{value:.1f}" for value in kept(name, method))]
        for name in given.clips
        for method in given.methods
    ]
    print(provenance(), markdown(HEADER, rows), sep="\n\n")
