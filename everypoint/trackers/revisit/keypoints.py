"""ORB keypoints of a frame (Rublee et al., 2011), and their matches with those of another."""

from typing import NamedTuple

import cv2
import numpy as np

from everypoint.base.numerics.compiled import compiled, inlined

MAX_KEYPOINTS = 900
WORDS = 4  # of 64 bits, in a descriptor
MAX_RATIO = 0.85  # of the Hamming distances of a match and of the next best one


class Keypoints(NamedTuple):
    """The M keypoints of one frame."""

    xy: np.ndarray  # float32 [M, 2], index points
    descriptors: np.ndarray  # uint64 [WORDS, M]


def detect(grey: np.ndarray) -> Keypoints:
    """The keypoints of an image uint8 [H, W]. SIFT finds a few more points again, but is five times as slow."""
    orb = cv2.ORB.create(MAX_KEYPOINTS, scaleFactor=1.3, nlevels=5, edgeThreshold=15, fastThreshold=7)
    found, descriptors = orb.detectAndCompute(grey, None)
    if not found:
        return Keypoints(np.zeros((0, 2), np.float32), np.zeros((WORDS, 0), np.uint64))
    return Keypoints(np.array(cv2.KeyPoint.convert(found)), descriptors.view(np.uint64).T.copy())


def match(first: Keypoints, second: Keypoints, wanted: np.ndarray) -> np.ndarray:
    """The number [M] of each first keypoint's match among the second; -1 if it has none, or is not among ``wanted``."""
    nearest = np.full(len(first.xy), -1, np.int64)
    if len(second.xy) > 1:
        _match(first.descriptors, second.descriptors, np.unique(wanted).astype(np.int64), nearest)
    return nearest


@compiled
def _match(first: np.ndarray, second: np.ndarray, wanted: np.ndarray, nearest: np.ndarray) -> None:
    """Write the nearest neighbours that pass the ratio test."""
    count, far = second.shape[1], np.int32(1 << 30)
    keys = np.empty(count, np.int32)  # a distance in the upper half and a number in the lower, so a minimum has both
    for i in wanted:
        a, b, c, d = first[0, i], first[1, i], first[2, i], first[3, i]
        best = runner_up = far
        for j in range(count):
            bits = _ones(a ^ second[0, j]) + _ones(b ^ second[1, j]) + _ones(c ^ second[2, j]) + _ones(d ^ second[3, j])
            keys[j] = np.int32(bits) << 16 | j
            best = min(best, keys[j])
        keys[best & 0xFFFF] = far
        for j in range(count):
            runner_up = min(runner_up, keys[j])
        if best >> 16 < MAX_RATIO * (runner_up >> 16):
            nearest[i] = best & 0xFFFF


@inlined
def _ones(word: np.uint64) -> np.uint64:
    """The number of set bits. The compiler recognises this form, and uses the processor's own instructions."""
    word -= (word >> np.uint64(1)) & np.uint64(0x5555555555555555)
    word = (word & np.uint64(0x3333333333333333)) + ((word >> np.uint64(2)) & np.uint64(0x3333333333333333))
    word = (word + (word >> np.uint64(4))) & np.uint64(0x0F0F0F0F0F0F0F0F)
    return (word * np.uint64(0x0101010101010101)) >> np.uint64(56)
