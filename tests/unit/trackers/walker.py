"""A clip with a walking figure whose feet the flows lose, and a mock of DINOv2 that finds them by their colour."""

import cv2
import numpy as np

from tests.unit.correspondences.flow.scenes import shifted_texture

SIZE = (320, 560)  # large enough for DINOv2, and not to be enlarged
HIP, HEAD, FOOT = (300, 150), (300, 100), (305, 210)  # in the first frame
BESIDE_HEAD = (319, 100)  # on the wall, which a pan takes behind the head
WAVES = np.random.default_rng(0).normal(size=(3, 16)).astype(np.float32) / 70


def walker(count, pan):
    """Frames of a head and two legs that cross, before a textured wall that moves by ``pan`` px per frame."""
    wall = 90 + shifted_texture(1, (SIZE[0], SIZE[1] + pan * count), (0, 0))[0] // 2
    frames = np.stack([wall[:, pan * t : pan * t + SIZE[1]] for t in range(count)])
    for t, frame in enumerate(frames):
        x, y = round(FOOT[0] + 45 * np.sin(0.9 * t)), round(FOOT[1] + 15 * (1 - np.cos(1.1 * t)))
        for foot, colour in (((2 * HIP[0] - 10 - x, 235), (0, 0, 200)), ((x, y), (220, 0, 0))):
            cv2.line(frame, HIP, foot, (50, 45, 50), 12)
            cv2.circle(frame, foot, 8, colour, -1)
        cv2.circle(frame, HEAD, 14, (220, 150, 120), -1)
    return frames


def colour_network(image):
    """Tokens [h, w, 32] of an image [14 h, 14 w, 3] that tell colours apart."""
    phases = cv2.resize(image, None, fx=1 / 14, fy=1 / 14, interpolation=cv2.INTER_AREA) @ WAVES
    return np.dstack([np.cos(phases), np.sin(phases)])
