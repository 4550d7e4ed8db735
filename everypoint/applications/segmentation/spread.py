"""Carries what a correction has added or removed into other frames, and leaves the rest of their masks alone."""

import cv2
import numpy as np

from everypoint.applications.segmentation.views import area_of, disc, with_part, without_crumbs

SLIVER = 0.01  # radius of differences that are only another guess at the same edge, over the root of the object's area
REACH = 0.1  # how far a part moves against its object from one frame to the next, in the same unit
FADED = 0.15  # share of its first area below which a change has faded
PATIENCE_FRAMES = 2  # for which a faded change may come back
GROWTH = 2.0  # factor on its largest area so far that a removed part can reach at once; more is a lost object


class Change:
    """The region that a correction ``adds`` to a mask, or else removes, tracked from frame to frame."""

    def __init__(self, before: np.ndarray, after: np.ndarray, *, adds: bool) -> None:
        self._adds = adds
        self._scale = max(area_of(before), area_of(after)) ** 0.5
        self._part = self._difference(before, after)
        self._centre = _centre(after if adds else before)
        self._first = self._largest = area_of(self._part)
        self._faded = 0 if self._first else PATIENCE_FRAMES

    @property
    def lasts(self) -> bool:
        """Whether it may still matter in the next frame."""
        return self._faded < PATIENCE_FRAMES

    def applied(self, shown: np.ndarray, proposed: np.ndarray) -> np.ndarray:
        """Return the next frame's mask ``shown`` with this change, and move the region on to that frame.

        ``proposed`` is the mask that SAM 2 has followed from the corrected frame. It counts only near the region.
        """
        centre = _centre(proposed if self._adds else shown)
        part = self._components_near(self._difference(shown, proposed), centre)
        self._faded = self._faded + 1 if area_of(part) < FADED * self._first else 0
        if not self._faded:
            self._part = part
            self._centre = centre
            self._largest = max(self._largest, area_of(part))
        changed = with_part(shown, proposed, part, 3 * SLIVER * self._scale, adds=self._adds)
        return changed if self._adds else without_crumbs(shown, changed)

    def _components_near(self, difference: np.ndarray, centre: np.ndarray) -> np.ndarray:
        """The connected components of ``difference`` near the region, which may have moved with the object's centre."""
        shift = np.column_stack([np.eye(2), centre - self._centre])
        moved = cv2.warpAffine(self._part, shift, difference.shape[::-1], flags=cv2.INTER_NEAREST)
        near = cv2.dilate(self._part | moved, np.ones_like(disc(REACH * self._scale))) > 0
        count, labels, stats, _ = cv2.connectedComponentsWithStats(difference)
        is_chosen = np.bincount(labels[near & (labels > 0)].astype(int), minlength=count) > 0
        if not self._adds:
            is_chosen &= stats[:, cv2.CC_STAT_AREA] <= GROWTH * self._largest
        return is_chosen[labels.astype(int)].view(np.uint8)

    def _difference(self, old: np.ndarray, new: np.ndarray) -> np.ndarray:
        differs = (new > 0) & (old <= 0) if self._adds else (new <= 0) & (old > 0)
        return cv2.morphologyEx(differs.view(np.uint8), cv2.MORPH_OPEN, disc(SLIVER * self._scale))


def without(mask: np.ndarray, thing: np.ndarray) -> np.ndarray:
    """Subtract ``thing`` from a mask, and remove the thin outline that stays where their edges differ."""
    return cv2.morphologyEx(np.minimum(mask, -thing), cv2.MORPH_OPEN, disc(2 * SLIVER * area_of(thing) ** 0.5))


def _centre(mask: np.ndarray) -> np.ndarray:
    of = cv2.moments((mask > 0).view(np.uint8))
    return np.array([of["m10"], of["m01"]]) / max(of["m00"], 1)
