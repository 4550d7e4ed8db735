"""A shadow and a highlight that pass over rendered frames. They move with no surface, and occlude nothing."""

import numpy as np

SHADOW = 0.4, 0.43, 0.5  # share of the red, green and blue that is left in it
HIGHLIGHT = 90.0  # levels that it adds at its centre


def relit(frames: np.ndarray) -> np.ndarray:
    """Frames uint8 [T, H, W, 3] that a slanted shadow crosses from the left, and a highlight from the right."""
    y, x = np.indices(frames.shape[1:3], np.float32)[..., None] / frames.shape[2]
    found = np.empty_like(frames)
    for t, share in enumerate(np.linspace(0, 1, len(frames))):
        shadow = (0.5 + 60 * (0.12 - abs(x + 0.3 * y - share))).clip(0, 1)
        highlight = np.exp(-((x - 0.9 + 0.7 * share) ** 2 + (y - (0.7 - 0.3 * share) * y.max()) ** 2) / 0.005)
        found[t] = (frames[t] * (1 - shadow + shadow * SHADOW) + HIGHLIGHT * highlight).clip(0, 255).round()
    return found
