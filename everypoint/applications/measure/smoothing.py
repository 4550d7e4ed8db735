"""The Savitzky-Golay filter at the frames' own times. Where these are even, it equals SciPy's ``savgol_filter``.

SciPy's filter needs even time steps and no gaps.
"""

from collections.abc import Sequence

import numpy as np


class Smoother:
    """Fits a polynomial to the frames around each frame, never across a gap or a cut.

    Args:
        times: seconds [T].
        window: frames of a fit.
        order: its degree.
        cuts: the first frames of new shots.
    """

    def __init__(self, times: np.ndarray, window: int, order: int, cuts: Sequence[int] = ()) -> None:
        self._times, self._window, self._order = times, window, order
        self._cut = np.isin(np.arange(len(times)), cuts)
        self._usual = self._frames(np.ones(len(times), bool))
        self._weights = self._fit(np.arange(len(times)), self._usual)

    def weights(self, seen: np.ndarray) -> tuple[np.ndarray, np.ndarray]:
        """Frames int [T, W] and their weights [3, T, W] in position, velocity and acceleration, given ``seen`` [T].

        A stretch that is too short for the polynomial keeps its positions, and its derivatives are NaN.
        """
        frames, weights = self._frames(seen), self._weights.copy()
        other = np.flatnonzero((frames != self._usual).any(axis=1))
        weights[:, other] = self._fit(other, frames[other])
        return frames, weights

    def _frames(self, seen: np.ndarray) -> np.ndarray:
        """The window [T, W] of each frame. In a shorter stretch the last frame fills it up."""
        stretch = np.cumsum(self._cut | ~seen | ~np.roll(seen, 1))
        first, end = np.searchsorted(stretch, stretch), np.searchsorted(stretch, stretch, "right")
        start = np.maximum(np.minimum(np.arange(len(seen)) - self._window // 2, end - self._window), first)
        return np.minimum(start[:, None] + np.arange(self._window), end[:, None] - 1)

    def _fit(self, t: np.ndarray, frames: np.ndarray) -> np.ndarray:
        """The weights [3, n, W] of the window ``frames`` in position, velocity and acceleration at frames t [n]."""
        counts, away = np.diff(frames, prepend=-1) > 0, self._times[frames] - self._times[t, None]
        weights = np.full((3, *frames.shape), np.nan)
        weights[0] = counts & (frames == t[:, None])
        enough = (np.diff(away) > 0).sum(axis=1) >= self._order
        span = np.ptp(away[enough], axis=1, keepdims=True)
        terms = np.linalg.pinv(
            np.polynomial.polynomial.polyvander(away[enough] / span, self._order) * counts[enough, :, None]
        )
        weights[:, enough] = terms[:, 0], terms[:, 1] / span, 2 * terms[:, 2] / span**2
        return weights
