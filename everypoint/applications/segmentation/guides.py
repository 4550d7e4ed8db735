"""A detector's boxes as guides: they correct a key frame whose mask does not fill its box.

As a prompt, each box would need its frame encoded, and its mask would know nothing of the frames before.
"""

from collections.abc import Mapping

import cv2
import numpy as np

from everypoint.applications.segmentation.answers import best_answer
from everypoint.applications.segmentation.sam2 import Answer, Features, Sam2
from everypoint.applications.segmentation.views import View, logits_of, overlap

MIN_FIT = 0.6  # intersection over union of a mask's box and the given one, as a share of that in the prompted frame


class Guides:
    """The boxes of ``Marked.guides``, for an object that is followed from its ``mask`` in frame ``t``."""

    def __init__(self, boxes: Mapping[int, np.ndarray], t: int, mask: np.ndarray) -> None:
        self._boxes = boxes
        self._size = mask.shape
        self._least = MIN_FIT * (self._fit(t, mask) if t in boxes else 1)  # boxes may be loose, or a part removed

    def steps(self, times: range, most: int) -> int:
        """The number of frames to the next key frame: at most ``most``, and fewer if that frame then has a box."""
        return next((step for step in range(most, most // 2, -1) if times[step] in self._boxes), most)

    def expected(self, t: int, mask: np.ndarray) -> np.ndarray:
        """Where to look for the object in frame t: in ``mask``, or in the detector's box if the two disagree."""
        return self._filled(t) if self.contradicts(t, mask) else mask

    def corrected(
        self, sam: Sam2, image: Features, view: View, t: int, answer: Answer, mask: np.ndarray
    ) -> tuple[Answer, np.ndarray]:
        """If a key frame's mask disagrees with the detector's box, prompt with the box. ``image`` shows ``view``."""
        if not self.contradicts(t, mask):
            return answer, mask
        boxed = best_answer(sam, sam.recall(image, []), view.within(self._boxes[t]), None)
        other = view.paste(boxed.logits)
        return (answer, mask) if self.contradicts(t, other) else (boxed, other)

    def contradicts(self, t: int, mask: np.ndarray) -> bool:
        """Whether frame t has a box that this mask does not fill."""
        return t in self._boxes and self._fit(t, mask) < self._least

    def _fit(self, t: int, mask: np.ndarray) -> float:
        """The intersection over union of a mask's bounding box and the detector's box in frame t."""
        left, top, width, height = cv2.boundingRect((mask > 0).view(np.uint8))
        return overlap(self._rectangle(left, top, left + width, top + height), self._filled(t))

    def _filled(self, t: int) -> np.ndarray:
        first, last = self._boxes[t][:, :2] * self._size[::-1]
        return logits_of(self._rectangle(*first.astype(int), *np.ceil(last).astype(int)))

    def _rectangle(self, left: int, top: int, right: int, bottom: int) -> np.ndarray:
        inside = np.zeros(self._size, np.float32)
        inside[top:bottom, left:right] = 1
        return inside
