"""The masks that clicks and boxes mean. Prompts are rows (x, y, label), as for :meth:`Sam2.decode`."""

import cv2
import numpy as np

from everypoint.applications.segmentation.sam2 import Answer, Features, Sam2
from everypoint.correspondences.flow.warps import resized

POSSIBLE = -2.0  # logit from which a pixel may still belong to a clicked thing
STABLE = 0.8  # minimum of SAM's stability score (the area above a logit of 1 over that above -1) for one object
HAZY = 0.5  # the score below which it has no clear outline
BACKDROP = 0.75  # share of the image's border that a thing covers at most, and of its area that a hazy one's box does


def of_click(sam: Sam2, image: Features, click: np.ndarray, choice: int) -> Answer:
    """SAM's mask number ``choice`` for a first click, by falling area. 0 is the whole object, never a backdrop."""
    found = sorted(sam.decode(image, click), key=_area, reverse=True)  # it rates a whole car below its door
    if choice:
        return found[choice]
    things = [one for one in found if _area(one) and not is_backdrop(one)]
    return _completed(sam, image, things[0]) if things else found[0]._replace(present=False)


def best_answer(sam: Sam2, image: Features, points: np.ndarray, prior: np.ndarray | None) -> Answer:
    """SAM's mask with the highest predicted quality. For a box prompt, its overlap with the box counts too."""

    def score(answer: Answer) -> float:
        if points[0, 2] != 2:
            return answer.quality
        fine = resized(answer.logits, (sam.options.size,) * 2)  # whole cells would outweigh a small lead in the rating
        boxes = np.stack([_box(fine > 0), points[:2]])[..., :2]
        shared = (boxes[:, 1].min(0) - boxes[:, 0].max(0)).clip(0).prod()
        return answer.quality + float(shared / max(np.diff(boxes, axis=1).prod(2).sum() - shared, 1e-9))

    return max(sam.decode(image, points, prior), key=score)


def is_backdrop(answer: Answer) -> bool:
    """Whether a mask is the whole image, the ground around the things in it, or a haze that spans it."""
    inside = answer.logits > 0
    border = np.concatenate([inside[1], inside[-2], inside[:, 1], inside[:, -2]]).mean()
    hazy = _area(answer, 1) < HAZY * _area(answer, -1)
    return bool(border > BACKDROP or (hazy and np.ptp(_box(inside)[:, :2], axis=0).prod() > BACKDROP))


def _completed(sam: Sam2, image: Features, clicked: Answer) -> Answer:
    """Extend a click's mask, which fades far from the click, by prompting again with a box around its component."""
    islands = cv2.connectedComponents((clicked.logits > POSSIBLE).view(np.uint8))[1]
    whole = max(sam.decode(image, _box(islands == islands.flat[clicked.logits.argmax()])), key=_area)
    if _area(whole, 1) <= STABLE * _area(whole, -1) or is_backdrop(whole):
        return clicked
    return clicked._replace(logits=np.maximum(clicked.logits, whole.logits))


def _area(answer: Answer, above: float = 0) -> int:
    return int(np.count_nonzero(answer.logits > above))


def _box(inside: np.ndarray) -> np.ndarray:
    """The prompt of the box around pixels bool [h, w]."""
    corners = np.reshape(cv2.boundingRect(inside.view(np.uint8)), (2, 2)).cumsum(0)
    return np.column_stack([corners / inside.shape[::-1], (2, 3)])
