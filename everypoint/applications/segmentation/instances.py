"""Splits a drawn mask that holds several things. SAM 2 follows one thing, and drops others once they are occluded."""

import cv2
import numpy as np

from everypoint.applications.segmentation.sam2 import Sam2
from everypoint.applications.segmentation.views import CERTAIN, View, overlap

NECK = 0.3  # of the mask's greatest thickness: narrower connections may lie between two things
SMALLEST = 0.1  # share of the mask's thick parts that a thing has at least
SAME = 0.5  # mean intersection over union of the pieces with what a click on them selects, at least
BETTER = 1.5  # times that of the whole mask, at least


def instances(sam: Sam2, image: np.ndarray, mask: np.ndarray) -> list[np.ndarray]:
    """Split a mask at its narrow necks if SAM takes the pieces for separate objects; otherwise return it whole."""
    depth = cv2.distanceTransform((mask > 0).view(np.uint8), cv2.DIST_L2, 5)
    cores: np.ndarray = cv2.connectedComponents((depth > NECK * depth.max()).view(np.uint8))[1]
    areas = np.bincount(cores[cores > 0])
    if len(large := np.flatnonzero(areas >= SMALLEST * areas.sum())) < 2:
        return [mask]
    nearest = np.argmin([cv2.distanceTransform((cores != k).view(np.uint8), cv2.DIST_L2, 5) for k in large], 0)
    pieces, view = [np.where(nearest == k, mask, -CERTAIN) for k in range(len(large))], View.around(mask)
    features = sam.recall(sam.encode(view.cut(image), keep=True), [])
    scores = []
    for piece in pieces:
        xy = np.add(cv2.minMaxLoc(depth * (piece > 0))[3], 0.5) / mask.shape[::-1]
        found = [view.paste(one.logits) for one in sam.decode(features, view.within(np.array([[*xy, 1]])))]
        scores.append([max(overlap(one, of) for one in found) for of in (piece, mask)])
    own, whole = np.mean(scores, 0)
    return pieces if own > max(SAME, BETTER * whole) else [mask]
