"""Carries a mask through the frames beside it.

Three sources vote on each pixel: its place in the annotated frame, its place in the frame before, and a classifier of
appearance features. Only the classifier knows surface that has just appeared. It learns from all masks so far.

Many objects share a few channels of votes, so that time and memory do not depend on their number. They do
without features, which are too coarse for small objects and cannot tell such channels apart.
"""

from collections.abc import Iterable, Iterator
from dataclasses import replace

import cv2
import numpy as np
from scipy.ndimage import distance_transform_edt
from scipy.special import softmax

from everypoint.applications.propagate.lookups import Window
from everypoint.correspondences.flow.warps import Warp, along_edges, flows, resized
from everypoint.geometry import nearest_cells, resize_nearest, small_size

SIDE, ACROSS = 427, 16  # px along the longer side at which labels are carried, or more until most objects are this wide
CHANNELS = 11  # of objects; with the background, OpenCV takes them in three groups of four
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


class Objects:
    """The objects of a mask in channels. Those that share one lie far apart, and their places tell which is which."""

    def __init__(self, mask: np.ndarray, frame_size: tuple[int, int]) -> None:
        self._ids = np.union1d([0], mask).astype(mask.dtype)
        numbers = np.searchsorted(self._ids, mask)
        areas = np.bincount(numbers.ravel())[1:]
        side = ACROSS * max(mask.shape) / np.sqrt(np.median(areas)) if len(areas) else 0
        self.size = small_size(frame_size, max(SIDE, round(side)))
        self.share = len(areas) > CHANNELS
        self._channels = _spread(numbers, areas) if self.share else np.arange(len(self._ids))
        channels = self._channels[numbers]
        self.labels = np.dstack(
            [resized((channels == k).astype(np.float32), self.size) for k in range(channels.max() + 1)]
        )
        self.places = resize_nearest(numbers, self.size)  # [h, w], indices of the ids
        self._owners = np.broadcast_to(np.arange(self.labels.shape[2]), self.labels.shape)  # the same per channel

    def follow(self, labels: np.ndarray, *expected: np.ndarray) -> None:
        """Assign each pixel of each channel to the nearest object in the ``expected`` id maps; later maps win."""
        owners = []
        for channel in range(1, labels.shape[2]):
            seeds = np.zeros_like(self.places)
            for places in expected:
                seeds = np.where(self._channels[places] == channel, places, seeds)
            owners.append(seeds[*distance_transform_edt(seeds == 0, return_distances=False, return_indices=True)])
        self._owners = np.dstack([0 * self.places, *owners])
        self.places = np.take_along_axis(self._owners, labels.argmax(-1)[..., None], -1)[..., 0]

    def ids(self, channels: np.ndarray) -> np.ndarray:
        """Convert the winning channel of each pixel [H, W] to the id of its object."""
        cells = np.ix_(*map(nearest_cells, self.size, channels.shape))
        return self._ids[self._owners[*cells, channels]]


def _spread(numbers: np.ndarray, areas: np.ndarray) -> np.ndarray:
    """Assign a channel to each object, greedily, so that those in one channel lie far apart. The background has 0."""
    y, x = (np.bincount(numbers.ravel(), axis.ravel())[1:] / areas for axis in np.indices(numbers.shape))
    channels, room = np.zeros(len(areas) + 1, int), np.full((CHANNELS, len(areas)), np.inf)
    for k in np.argsort(-areas, kind="stable"):
        free = room[:, k].argmax()
        channels[k + 1], room[free] = free + 1, np.minimum(room[free], (x - x[k]) ** 2 + (y - y[k]) ** 2)
    return channels


def _outlined(labels: np.ndarray, image: np.ndarray) -> np.ndarray:
    """Snap only the background to the image's edges: neighbours of one colour would exchange their rims."""
    background, objects = along_edges(labels[..., :1].copy(), image), labels[..., 1:]
    return np.dstack([background, (1 - background) * objects / (objects.sum(-1, keepdims=True) + 1e-6)]) + 1e-9


def propagate_mask(
    mask: np.ndarray, frames: np.ndarray, windows: Iterable[Window]
) -> Iterator[tuple[np.ndarray, np.ndarray]]:
    """For each frame of the windows: its mask [H, W], and whether the annotated frame sees its cells."""
    objects = Objects(mask, frames.shape[1:3])
    size, labels = objects.size, objects.labels
    seen = np.ones(size, np.float32)
    for window in windows:
        first, places, known, before = labels, objects.places, seen, resized(frames[window.start], size)
        window = replace(window, tracks=None) if objects.share else window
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
            labels = (_outlined if objects.share else along_edges)(votes / votes.sum(-1, keepdims=True), image) ** 2
            labels /= labels.sum(-1, keepdims=True)
            if classifier and features is not None:
                classifier.learn(features, resized(labels, features.shape))
            before, seen = image, sure * warp.pull(known)
            if objects.share:
                objects.follow(labels, step.pull_ids(objects.places), np.where(sure > 0.5, warp.pull_ids(places), 0))
            yield objects.ids(resized(labels, mask.shape).argmax(-1)), seen > 0.5
