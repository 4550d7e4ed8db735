"""Where a painted surface is visible, and how its light has changed, in frames that are warped onto the painted one.

A shadow or a highlight changes the brightness of a surface, but leaves its texture. An occluder replaces both.
"""

import cv2
import numpy as np

from everypoint.correspondences.flow.warps import along_edges

WINDOW_PX = 3.0  # over which textures are correlated
NOISE = 2.0  # variance of a plain surface, in levels
SAME_LEVELS, HUE_LEVELS = 12.0, 10.0  # by which a colour may change, and leave those that light can give it
RECENT = 0.5  # share of a new frame in the recent appearance
CRUMB_PX = 300  # area below which a part is neither an occluder nor a gap in one
BY_TRACKS, BY_TINT = 1.5, 1.8  # weights of their evidence
RELIT = 0.15  # logarithm of the change of brightness from which the tint counts
CERTAIN = 2.0  # evidence for an occluder that no track needs to confirm
BINS, MEMORY = 17, 0.95  # per axis of the histograms of colour changes, and their share that a frame keeps
TINTS = np.array([(2.0, 2, 2), (16, 0, -16), (12, -24, 12)])  # from logarithms of RGB to these bins
GLOSS = 25.0  # levels that damp the shading of dark surfaces, whose changes are mostly reflections
LIGHT_PX = 2.5  # over which light is averaged


def blurred(image: np.ndarray, deviation: float) -> np.ndarray:
    """A Gaussian blur."""
    return cv2.GaussianBlur(image, (2 * round(2.5 * deviation) + 1,) * 2, deviation)


class _Appearance:
    """What is compared of a patch: its smoothed colours, and its texture with the local variance of that."""

    def __init__(self, patch: np.ndarray) -> None:
        grey = _grey(patch)
        detail = blurred(grey, 0.7) - blurred(grey, 2)
        self.texture = detail / np.sqrt(blurred(detail * detail, 1.5) + NOISE / 4)  # or one edge would fill the window
        self.variance = blurred(self.texture * self.texture, WINDOW_PX)
        self.colours = blurred(patch, 0.8)


class Surface:
    """Follows the appearance of the painted frame's ``patch`` float32 [h, w, 3] through the frames on one side."""

    def __init__(self, patch: np.ndarray) -> None:
        self._first, self._recent = patch, patch
        self._painted = _Appearance(patch)
        self._counts = np.zeros((2, BINS**3))  # of the changes of colour on the surface, and on occluders

    def matte(self, patch: np.ndarray, tracked: np.ndarray) -> np.ndarray:
        """The visibility [h, w], 0 to 1, of the surface in the next patch. ``tracked`` is that of its tracks."""
        now = _Appearance(patch)
        alike = np.maximum(_evidence(now, self._painted), _evidence(now, _Appearance(self._recent)))
        evidence = alike + BY_TRACKS * (tracked - 0.5)
        evidence += self._learned(now.colours, evidence)
        likely = along_edges((0.5 + evidence[..., None]).clip(0, 1), patch)[..., 0]
        occluded = ~_parts(blurred(likely, 1.5) > 0.5, evidence > 0)
        visible = ~_parts(occluded, (tracked < 0.5) | (evidence < -CERTAIN))
        sure = RECENT * blurred(cv2.erode(visible.astype(np.float32), np.ones((7, 7))), 1)
        self._recent = cv2.blendLinear(patch, self._recent, sure, 1 - sure)
        soft = along_edges(visible[..., None].astype(np.float32), patch)[..., 0]
        return (2 * blurred(soft, 0.8) - 0.5).clip(0, 1)

    def _learned(self, colours: np.ndarray, evidence: np.ndarray) -> np.ndarray:
        """Evidence from running histograms of colour changes on surface and occluders: one shadow has one tint."""
        ratios = np.log(colours + 8) - np.log(self._painted.colours + 8)
        cell = (cv2.transform(ratios, TINTS) + BINS / 2).clip(0, BINS - 1).astype(int) @ [BINS**2, BINS, 1]
        new = [np.bincount(cell[side * evidence > 0.5], minlength=BINS**3) for side in (1, -1)]
        self._counts = MEMORY * self._counts + new
        surface, occluder = self._counts
        return (BY_TINT * (surface - occluder) / (surface + occluder + 50))[cell] * (abs(_grey(ratios)) > RELIT)

    def light(self, patch: np.ndarray, matte: np.ndarray) -> np.ndarray:
        """The change of light since the painted frame, [h, w, 2]: a factor for shadows and an offset for highlights."""
        weight = cv2.erode(matte, np.ones((3, 3))) + 1e-3
        now, then = (blurred(_grey(of) * weight, LIGHT_PX) / blurred(weight, LIGHT_PX) for of in (patch, self._first))
        return np.dstack([np.minimum((now + GLOSS) / (then + GLOSS), 1), np.maximum(now - then, 0)])


def _grey(image: np.ndarray) -> np.ndarray:
    return cv2.cvtColor(image, cv2.COLOR_RGB2GRAY)


def _evidence(patch: _Appearance, known: _Appearance) -> np.ndarray:
    """A score [h, w] from texture correlation and colour, positive where a patch shows the ``known`` surface."""
    covariance = blurred(patch.texture * known.texture, WINDOW_PX)
    texture = 3 * (covariance - 0.35 * np.sqrt(patch.variance * known.variance))
    now, then = patch.colours, known.colours
    light, before = _grey(now)[..., None], _grey(then)[..., None]
    relit = np.where(light < before, then * light / (before + 1e-3), then + light - before)
    change, hue = (_grey(cv2.absdiff(now, of)) for of in (then, relit))
    return texture + 0.7 / (1 + (change / SAME_LEVELS) ** 4) - 0.5 - np.minimum((hue / HUE_LEVELS) ** 2, 1.5)


def _parts(mask: np.ndarray, seeds: np.ndarray) -> np.ndarray:
    """The connected components of a mask that are large enough and contain a seed."""
    count, parts, stats, _ = cv2.connectedComponentsWithStats(mask.view(np.uint8))
    large = stats[:, cv2.CC_STAT_AREA] >= min(CRUMB_PX, mask.size / 30)
    return mask & (large & (np.bincount(parts[seeds], minlength=count) > 0))[parts.astype(int)]
