"""What a click does to the mask of its frame: it adds or removes one connected part, and keeps the rest."""

from collections.abc import Sequence
from typing import NamedTuple

import cv2
import numpy as np

from everypoint.applications.segmentation.answers import is_backdrop
from everypoint.applications.segmentation.history import Click
from everypoint.applications.segmentation.sam2 import Sam2
from everypoint.applications.segmentation.views import (
    View,
    area_of,
    depth_of,
    disc,
    logits_of,
    packed,
    unpacked,
    with_part,
    without_crumbs,
)

SUPPORT_POINTS = 3  # on the shown mask, which tell the network what stays
CENTRAL = 0.5  # a click's distance from the edge of the part that it means, over that of the part's middle, at least
DISTINCT = 0.8  # predicted intersection over union from which a clicked thing is removed as a whole
DAB = 0.02  # radius that a click changes if the network offers nothing, over the root of the mask's area
CROPS = 3  # that are tried at most, while an added part reaches the edge of the one before


class _Candidate(NamedTuple):
    """A mask in which a click has changed one part."""

    mask: np.ndarray
    area: int  # of that part
    central: bool


def corrected(
    sam: Sam2, frame: np.ndarray, mask: np.ndarray, clicks: Sequence[Click], earlier: Sequence[Click] = ()
) -> np.ndarray:
    """The mask of a frame uint8 [H, W, 3] after these clicks. They respect the ``earlier`` ones in that frame."""
    for k, click in enumerate(clicks):
        if click.holds(mask):
            continue
        shown = mask = unpacked(packed(mask), frame.shape[:2])  # as on the screen, so that later runs agree with it
        kept = [one for one in (*earlier, *clicks[:k]) if one.holds(shown)]
        for _ in range(CROPS):
            view = _view(mask, click)
            found = _clicked(sam, frame, view, shown, click, kept)
            mask = np.maximum(mask, found) if click.inside else found
            if not click.inside or not view.cuts_off(view.cut(mask)):
                break
        if not click.inside:
            clean = without_crumbs(shown, mask)
            mask = clean if all(one.holds(clean) for one in kept) else mask
    return mask


def _view(mask: np.ndarray, click: Click) -> View:
    """The crop around a mask and a click. If it is large, use the whole frame, whose encoding is often cached."""
    both = mask > 0
    both[click.pixel(mask.shape)] = True
    view = View.around(both)
    return view if mask.max() > 0 and 1.5 * view.width * view.height < mask.size else View.whole(mask.shape)


def _clicked(sam: Sam2, frame: np.ndarray, view: View, mask: np.ndarray, click: Click, kept: list[Click]) -> np.ndarray:
    """Apply a click: change all proposed components that have it near their centre, or else the smallest one.

    Proposals that contradict the ``kept`` clicks are ignored. If none is left, a small disc changes.
    """

    def offers(proposals: list[np.ndarray]) -> list[_Candidate]:
        found = [_candidate(mask, one, click) for one in proposals if click.holds(one)]
        return [offer for offer in found if all(one.holds(offer.mask) for one in kept)]

    likely, possible = map(offers, _proposals(sam, frame, view, mask, click, kept))
    if central := [offer.mask for offer in likely if offer.central]:
        return np.max(central, 0) if click.inside else np.min(central, 0)
    if rest := likely + possible:
        return min(rest, key=lambda offer: offer.area).mask
    dab = np.zeros(mask.shape, bool)
    dab[click.pixel(mask.shape)] = True
    wanted = logits_of(np.full(mask.shape, click.inside))
    return with_part(mask, wanted, dab, DAB * area_of(mask) ** 0.5, adds=click.inside)


def _proposals(
    sam: Sam2, frame: np.ndarray, view: View, mask: np.ndarray, click: Click, kept: list[Click]
) -> tuple[list[np.ndarray], list[np.ndarray]]:
    """SAM's likely and fallback masks for a click, prompted with the current mask and with the click alone."""
    image = sam.recall(sam.encode(view.cut(frame), keep=True), [])
    things = sam.decode(image, view.within(np.array([[click.x, click.y, 1]])))
    points = view.within(np.array([*_support(mask, click), *kept, click]))
    points = points[abs(points[:, :2] - 0.5).max(1) <= 0.5 + 1e-6]
    whole = sam.decode(image, points, view.cut(mask)) if mask.max() > 0 else []
    if click.inside:
        answers = [*whole, *sam.decode(image, points), *things]
        return [view.paste(one.logits) for one in answers if not is_backdrop(one)], []
    best = max(things, key=lambda one: one.quality)
    distinct = [-view.paste(best.logits)] if best.quality > DISTINCT else []
    return [view.paste(one.logits) for one in whole] + distinct, [-view.paste(one.logits) for one in things]


def _support(mask: np.ndarray, click: Click) -> list[Click]:
    """Points deep inside a mask, far from the click and from each other."""
    depth, (height, width) = depth_of(mask > 0), mask.shape
    rows, columns = np.nonzero(depth)
    y, x = click.pixel(mask.shape)
    away = np.full(len(rows), np.inf)
    points = []
    for _ in range(SUPPORT_POINTS if len(rows) else 0):
        away = np.minimum(away, np.hypot(rows - y, columns - x))
        best = np.argmax(depth[rows, columns] * away)
        y, x = int(rows[best]), int(columns[best])
        points.append(Click((x + 0.5) / width, (y + 0.5) / height, True))
    return points


def _candidate(mask: np.ndarray, proposed: np.ndarray, click: Click) -> _Candidate:
    """Apply the connected component of the difference to ``proposed`` that contains the click, without slivers."""
    at = click.pixel(mask.shape)
    differs = ((proposed > 0) == click.inside) & ((mask > 0) != click.inside)
    thick = cv2.morphologyEx(differs.view(np.uint8), cv2.MORPH_OPEN, disc(1))
    parts = cv2.connectedComponents(thick if thick[at] else differs.view(np.uint8), connectivity=4)[1]
    part = parts == parts[at]
    depth = depth_of(part)
    changed = with_part(mask, proposed, part, DAB * area_of(mask) ** 0.5, adds=click.inside)
    return _Candidate(changed, area_of(part), bool(depth[at] >= CENTRAL * depth.max()))
