"""The paths, surfaces and backgrounds of discs that any tracker should follow."""

import cv2
import numpy as np

FRAMES = 28  # a few more than a video needs to get key frames
MOTIONS = "roll", "swing", "bounce", "vibrate", "twitch"
MAX_SPIN_RAD = 0.45  # per frame; a small and fast ball also slides
MIN_CONTRAST_LEVELS = 60  # in RGB, between a plain thing and most of the background along its path


def easy_path(motion: str, speed: float, bounds: np.ndarray, random: np.random.Generator) -> np.ndarray:
    """Offsets [T, 2] from the centre, at up to ``speed`` px per frame. They rebound from walls at +-``bounds`` [2]."""
    t, phase = np.arange(FRAMES), random.uniform(0, 2 * np.pi)
    heading = np.array([np.cos(phase), np.sin(phase)])
    if motion == "roll":
        path = (t[:, None] - FRAMES / 2) * heading * [1, 0.3]
    elif motion == "swing":
        angle = 0.6 * np.cos(2 * np.pi * t / random.uniform(12, 30) + phase)
        path = np.column_stack([np.sin(angle), np.cos(angle) - 1])
    elif motion == "bounce":
        flight = (t / random.uniform(8, 20) + phase) % 1
        path = np.column_stack([0.02 * (t - FRAMES / 2), flight * (flight - 1) + 0.125])
    elif motion == "vibrate":
        path = np.sin(2 * np.pi * t / random.uniform(2.5, 7) + phase)[:, None] * heading
    else:
        path = np.maximum(random.integers(1, 4) - np.abs(t - random.integers(4, FRAMES - 4)), 0)[:, None] * heading
    path *= speed / np.linalg.norm(np.diff(path, axis=0), axis=1).max()
    return np.abs((path - bounds) % (4 * bounds) - 2 * bounds) - bounds


def texture(size: tuple[int, int], random: np.random.Generator) -> np.ndarray:
    """Noise float32 [H, W, 3] of two scales, grey or in colour."""
    blur, channels = random.uniform(1, 2.5), random.choice([1, 3])
    layers = [
        sigma * cv2.GaussianBlur(random.standard_normal((*size, channels), np.float32), (0, 0), sigma)
        for sigma in (blur, 3 * blur)
    ]
    total = np.atleast_3d(sum(layers))
    return np.float32(random.uniform(90, 166, 3) + random.uniform(25, 50) * (total - total.mean()) / total.std())


def skin(surface: str, side: int, behind: np.ndarray, random: np.random.Generator) -> np.ndarray:
    """The square from which the thing is cut. A plain one is slightly shaded, and unlike the colours ``behind`` it."""
    if surface == "textured":
        return texture((side, side), random)
    colours = random.uniform(10, 245, (64, 3))
    contrast = np.quantile(np.linalg.norm(colours[:, None] - behind, axis=-1), 0.1, axis=1)
    shading = random.uniform(0, 12) * np.linspace(1, -1, side)[:, None, None]
    return np.full((side, side, 3), colours[(contrast > MIN_CONTRAST_LEVELS).argmax()] + shading, np.float32)
