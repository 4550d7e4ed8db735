"""Draw discs and rings at sub-pixel positions, with exact soft edges.

OpenCV's small anti-aliased circles are off by up to 0.13 px. Here, the opacity of a pixel depends on its distance to
the centre, so that a disc lies exactly on its point.
"""

from __future__ import annotations

import numpy as np

from everypoint.base.numerics.compiled import compiled, inlined

RIM = (16, 16, 20)


def draw_discs(
    picture: np.ndarray, centres: np.ndarray, colours: np.ndarray, radius: float, rim: float, *, half: bool = False
) -> None:
    """Draw discs with a dark rim into ``picture`` uint8 [H, W, 3], later ones over earlier ones.

    Args:
        picture: changed in place.
        centres: [N, 2], finite index coordinates (x, y).
        colours: uint8 [N, 3].
        radius: radius of the coloured part in pixels.
        rim: width of the rim around it in pixels.
        half: the lower half is as dark as the rim.
    """
    _stamp(picture, np.array(centres, float), np.array(colours, float), float(radius), float(rim), 0.0, half)


def draw_rings(
    picture: np.ndarray, centres: np.ndarray, colours: np.ndarray, radius: float, width: float, strength: float
) -> None:
    """Draw rings with a line of this ``width`` and opacity ``strength``; other arguments as in :func:`draw_discs`."""
    _stamp(picture, np.array(centres, float), np.array(colours, float), float(radius), width / 2, strength, False)


@compiled
def _stamp(
    picture: np.ndarray, centres: np.ndarray, colours: np.ndarray, radius: float, rim: float, ring: float, half: bool
) -> None:
    """Draw discs, or rings with an opacity ``ring`` above 0. Both reach ``rim`` px beyond their radius."""
    reach = radius + rim + 1.5
    for n in range(min(len(centres), len(colours))):
        across, down = centres[n, 0], centres[n, 1]
        for y in range(max(0, int(down - reach)), min(picture.shape[0], int(down + reach))):
            for x in range(max(0, int(across - reach)), min(picture.shape[1], int(across + reach))):
                beyond = np.sqrt((x - across) ** 2 + (y - down) ** 2) - radius
                outer = ring * _cover(abs(beyond) - rim) if ring else _cover(beyond - rim)
                inner = outer if ring else _cover(beyond) * (_cover(y - down) if half else 1.0)
                for c in range(3 if outer else 0):
                    under = (1 - outer) * picture[y, x, c]
                    picture[y, x, c] = under + inner * colours[n, c] + (outer - inner) * RIM[c] + 0.5


@inlined
def _cover(beyond: float) -> float:
    """The share of a pixel that lies before an edge, if its centre is so many px beyond it."""
    return min(max(0.5 - beyond, 0.0), 1.0)
