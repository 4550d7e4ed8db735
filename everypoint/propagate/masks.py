"""Carries a mask through the frames beside it.

Three sources vote on each pixel: its place in the annotated frame, its place in the frame before, and a classifier of
appearance features. Only the classifier knows surface that has just appeared. It learns from all masks so far.
"""

from __future__ import annotations

from collections.abc import Iterable, Iterator

import cv2
import numpy as np
from scipy.special import softmax

from everypoint.motion.inference.readout import small_size
from everypoint.propagate.lookups import Window
from everypoint.propagate.warps import Warp, along_edges, flows, resized

SIDE = 427  # px along the longer side, at which labels are carried
CYCLE, CHANGE = 1.0, 10.0  # px of a flow's way back, and levels of colour along it, that halve its vote
ALIKE = 0.5, 0.7  # cosines between which a place in the annotated frame gets its vote
NEW = 0.3  # vote for the background that replaces the classifier where there are no features
REACH = 9  # cells of the square around an object's predicted place in which the classifier may add to it
ANNOTATED, RIDGE, SHARPNESS = 10.0, 1e-4, 6.0  # the classifier: weight of the first frame, penalty, factor of scores


class Classifier:
    """Ridge regression from features to labels, in which small objects count more."""

    def __init__(self, features: np.ndarray, labels: np.ndarray) -> None:
        self._balance = (labels.mean((0, 1)) + 1e-4) ** -0.5
        self._sums = np.zeros((features.shape[2] + 1, features.shape[2] + 1 + labels.shape[2]))
        self.learn(features, labels, ANNOTATED)

    def learn(self, features: np.ndarray, labels: np.ndarray, weight: float = 1.0) -> None:
        """Add features [h, w, C] with their soft labels [h, w, K]."""
        rows = np.dstack([features, np.ones_like(labels[..., 0]), labels]).reshape(labels[..., 0].size, -1)
        self._sums += weight * (rows[:, : len(self._sums)].T * (labels @ self._balance).ravel()) @ rows

    def __call__(self, features: np.ndarray) -> np.ndarray:
        """The probabilities [h, w, K] of the labels."""
        squares, products = np.split(self._sums, [len(self._sums)], axis=1)
        weights = np.linalg.solve(squares + RIDGE * squares[-1, -1] * np.eye(len(squares)), products).astype(np.float32)
        return softmax(SHARPNESS * (features @ weights[:-1] + weights[-1]), axis=-1)


def carried(mask: np.ndarray, frames: np.ndarray, windows: Iterable[Window]) -> Iterator[tuple[np.ndarray, np.ndarray]]:
    """For each frame of the windows: its mask uint8 [H, W], and whether the annotated frame sees its cells."""
    size, numbers = small_size(frames.shape[1:3], SIDE), np.union1d([0], mask).astype(np.uint8)
    labels = np.dstack([resized((mask == number).astype(np.float32), size) for number in numbers])
    seen = np.ones(size, np.float32)
    for window in windows:
        first, known, before = labels, seen, resized(frames[window.start], size)
        features = window.at_start
        classifier = None if features is None else Classifier(features, resized(labels, features.shape))
        for t in window.frames:
            image, (warp, unique, like) = resized(frames[t], size), window.lookup(t)
            flow, cycle = flows(image, before)
            step = Warp.of(flow, size)
            change = cv2.blur(cv2.absdiff(image, step.pull(before)).mean(-1, dtype=np.float32), (3, 3))
            trust = 1e-3 + 1 / (1 + (cycle / CYCLE) ** 2) / (1 + (change / CHANGE) ** 2)
            sure = resized(unique * np.interp(like, ALIKE, (0, 1)).astype(np.float32), size)
            stepped, looked_up = step.pull(labels), warp.pull(first)
            votes = trust[..., None] * stepped + sure[..., None] * looked_up
            if classifier and (features := window.features(t)) is not None:
                near = np.maximum(stepped, looked_up * (resized(like, size) > 0.2)[..., None])
                near = cv2.dilate(resized(near, features.shape), np.ones((REACH, REACH))) > 0.5
                near[..., 0] = True  # anything may be occluded
                likely = classifier(features) * near + 1e-9
                votes += resized(likely / likely.sum(-1, keepdims=True), size)
            else:
                votes[..., 0] += NEW
            labels = along_edges(votes / votes.sum(-1, keepdims=True), image) ** 2
            labels /= labels.sum(-1, keepdims=True)
            if classifier and features is not None:
                classifier.learn(features, resized(labels, features.shape))
            before, seen = image, sure * warp.pull(known)
            yield numbers[resized(labels, mask.shape).argmax(-1)], seen > 0.5
