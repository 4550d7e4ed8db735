"""Proposes the frames in which a label would help the most points."""

import numpy as np

from everypoint.base.artifacts.stored_tracks import DOUBTFUL, Tracks

REACH_FRAMES = 8.0  # over which the help of a label falls to 1 / e
SPACING_FRAMES = 20.0  # around a proposal, within which further ones count less


def uncertainty(tracks: Tracks) -> np.ndarray:
    """How much each position [T, N] needs a label, from 0 to 1. Occluded points cannot be labelled."""
    return np.where(tracks.visible & (tracks.confidence < DOUBTFUL), 1 - tracks.confidence, 0)


def frames_to_label(tracks: Tracks, count: int) -> list[int]:
    """Up to so many frames, the best first. Many points are uncertain in each, and also in the frames around it."""
    need, found = uncertainty(tracks).sum(1, dtype=float), list[int]()
    offsets = np.arange(-4 * int(REACH_FRAMES), 4 * int(REACH_FRAMES) + 1)
    while len(found) < count and need.any():
        around = np.convolve(np.pad(need, offsets[-1]), np.exp(-np.abs(offsets) / REACH_FRAMES), "valid")
        found.append(int((need * around).argmax()))
        need *= 1 - np.exp(-(((np.arange(len(need)) - found[-1]) / SPACING_FRAMES) ** 2))
    return found
