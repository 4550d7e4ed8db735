"""The size, place and orientation of a mask."""

import math

import cv2
import numpy as np

MEASURES = ("area", "x", "y", "left", "top", "right", "bottom", "angle")


def measures_of(mask: np.ndarray, aspect: float) -> dict[str, float]:
    """The :data:`MEASURES` of a mask bool [H, W], whose pixels are shown ``aspect`` times as wide as high.

    The angle is that of the longest axis as it is shown, -90 to 90 degrees, from x towards y. The rest is in pixels.
    """
    of = cv2.moments(mask.view(np.uint8), True)
    if not (area := int(of["m00"])):
        return dict.fromkeys(MEASURES, math.nan) | {"area": 0}
    left, top, width, height = cv2.boundingRect(mask.view(np.uint8))
    centre = of["m10"] / area + 0.5, of["m01"] / area + 0.5
    angle = math.degrees(math.atan2(2 * aspect * of["mu11"], aspect**2 * of["mu20"] - of["mu02"])) / 2
    return dict(zip(MEASURES, (area, *centre, left, top, left + width, top + height, angle), strict=True))
