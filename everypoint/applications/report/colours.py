"""Choose colours for points by the position of their query, and thin out points if there are too many to draw."""

from __future__ import annotations

import numpy as np

from everypoint.base.artifacts.stored_tracks import Tracks
from everypoint.geometry import farthest_points

# From far to near. These are the stops of ColorBrewer's Spectral, none of which is dark: most of a frame is far.
_SPECTRAL = "3288bd 66c2a5 abdda4 e6f598 fee08b fdae61 f46d43 d53e4f"
_STOPS = np.frombuffer(bytes.fromhex(_SPECTRAL), np.uint8).reshape(-1, 3)
PSEUDO_DEPTH_RAMP = np.column_stack(
    [np.interp(np.arange(256), np.linspace(0, 255, len(_STOPS)), channel) for channel in _STOPS.T]
).astype(np.uint8)


def track_colours(tracks: Tracks) -> np.ndarray:
    """Colours uint8 [N, 3] RGB of tracks: the one that a person has chosen, or that of the query."""
    colours, roles = query_colours(tracks.queries, tracks.frame_size), tracks.roles
    for n, name in enumerate(tracks.query_ids):
        if name in roles and roles[name].colour:
            colours[n] = list(bytes.fromhex(roles[name].colour[1:]))
    return colours


def query_colours(queries: np.ndarray, frame_size: tuple[int, int]) -> np.ndarray:
    """Colours uint8 [N, 3] RGB of queries [N, 3] (t, x, y): hue changes along x, lightness along y.

    Neighbouring points get similar colours, so a point that drifts away stands out. The colours span the area of the
    queries, not the whole frame, so that small objects show all of them. They come from OKLCh (B. Ottosson, 2020), in
    which equal steps look equal.
    """
    height, width = frame_size
    xy = queries[:, 1:].astype(np.float64)
    u, v = (_spread(xy[:, axis], least) for axis, least in ((0, width / 20), (1, height / 20)))
    hue = 2 * np.pi * (0.04 + 0.84 * (0.86 * u + 0.14 * v))
    return _oklch_to_srgb(0.84 - 0.22 * v, np.full_like(u, 0.19), hue)


def _spread(values: np.ndarray, least: float) -> np.ndarray:
    """Scale values to 0..1 over their own range, or over ``least`` pixels if the range is smaller."""
    finite = values[np.isfinite(values)]
    if finite.size == 0:
        return np.zeros_like(values)
    low, high = finite.min(), finite.max()
    middle, span = (low + high) / 2, max(high - low, least)
    return np.nan_to_num(np.clip((values - middle) / span + 0.5, 0, 1), nan=0.5)


def _oklch_to_srgb(lightness: np.ndarray, chroma: np.ndarray, hue: np.ndarray) -> np.ndarray:
    """Convert OKLCh (hue in radians) to uint8 sRGB [N, 3]. Colours outside sRGB get less chroma."""
    low, high = np.zeros_like(chroma), chroma
    for _ in range(12):
        middle = (low + high) / 2
        linear = _oklch_to_linear(lightness, middle, hue)
        fits = ((linear > -1e-4) & (linear < 1 + 1e-4)).all(axis=-1)
        low, high = np.where(fits, middle, low), np.where(fits, high, middle)
    linear = np.clip(_oklch_to_linear(lightness, low, hue), 0, 1)
    srgb = np.where(linear <= 0.0031308, 12.92 * linear, 1.055 * linear ** (1 / 2.4) - 0.055)
    return np.round(255 * srgb).astype(np.uint8)


def _oklch_to_linear(lightness: np.ndarray, chroma: np.ndarray, hue: np.ndarray) -> np.ndarray:
    """Convert OKLCh to linear sRGB [N, 3], with the published matrices of OKLab."""
    a, b = chroma * np.cos(hue), chroma * np.sin(hue)
    long = (lightness + 0.3963377774 * a + 0.2158037573 * b) ** 3
    medium = (lightness - 0.1055613458 * a - 0.0638541728 * b) ** 3
    short = (lightness - 0.0894841775 * a - 1.2914855480 * b) ** 3
    return np.stack(
        [
            4.0767416621 * long - 3.3077115913 * medium + 0.2309699292 * short,
            -1.2684380046 * long + 2.6097574011 * medium - 0.3413193965 * short,
            -0.0041960863 * long - 0.7034186147 * medium + 1.7076147010 * short,
        ],
        axis=-1,
    )


def choose_points(queries: np.ndarray, max_points: int) -> np.ndarray:
    """Indices (ascending) of at most ``max_points`` queries [N, 3], spread evenly over the frame.

    Starts near the middle and always adds the farthest point. The result is deterministic, takes O(N * max_points)
    time, and repeats a position only when no other is left.
    """
    points = len(queries)
    if points <= max_points:
        return np.arange(points)
    xy = np.nan_to_num(queries[:, 1:].astype(np.float32))
    middle = int(np.argmin(((xy - np.median(xy, axis=0)) ** 2).sum(axis=1)))
    return np.sort(farthest_points(xy, max_points, middle))


def dimmed(picture: np.ndarray, brightness: float = 1.0) -> np.ndarray:
    """Make an image uint8 [H, W, 3] darker and paler, so that trails stand out."""
    import cv2

    grey = cv2.cvtColor(cv2.cvtColor(picture, cv2.COLOR_RGB2GRAY), cv2.COLOR_GRAY2RGB)
    return cv2.addWeighted(picture, 0.3 * brightness, grey, 0.22 * brightness, 0)


def pseudo_depth_colours(nearness: np.ndarray) -> np.ndarray:
    """RGB uint8 [h, w, 3] of a model's pseudo-depth uint8 [h, w]: near (255) is red, far is blue."""
    return PSEUDO_DEPTH_RAMP[nearness]


def depth_colours(nearness: np.ndarray) -> np.ndarray:
    """RGB uint8 [h, w, 3] of a true depth uint8 [h, w]: near (255) is bright, far is dark."""
    import cv2

    return cv2.cvtColor(cv2.applyColorMap(np.ascontiguousarray(nearness), cv2.COLORMAP_MAGMA), cv2.COLOR_BGR2RGB)
