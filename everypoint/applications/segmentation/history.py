"""An object's marks as a history: anchors define it, and each later click corrects the masks that were shown then.

A correction starts from the masks before it, so every run gives what the viewer has shown.
"""

from typing import NamedTuple

import numpy as np

from everypoint.applications.segmentation.prompts import Marked, Prompt, digest
from everypoint.base.artifacts.folder import fingerprint_of
from everypoint.base.artifacts.video import VideoMeta


class Click(NamedTuple):
    """A position in widths and heights of the frame."""

    x: float
    y: float
    inside: bool

    def pixel(self, size: tuple[int, ...]) -> tuple[int, int]:
        """Its row and column in an image of ``size`` (H, W)."""
        return min(int(self.y * size[0]), size[0] - 1), min(int(self.x * size[1]), size[1] - 1)

    def holds(self, mask: np.ndarray) -> bool:
        """Whether a mask agrees with it."""
        return bool(mask[self.pixel(mask.shape)] > 0) == self.inside


class Correction(NamedTuple):
    """Clicks that follow one another in one frame."""

    t: int
    clicks: list[Click]


class History:
    """The steps that lead to an object's masks. Step 0 follows the anchors, and step k applies correction k.

    Attributes:
        spans: the frames in which the object is followed.
        anchors: the frames with a box, a drawn mask, or the first mark of their span. Each has its clicks up to the
            first correction in that span.
        corrections: all other clicks, in their order.
    """

    def __init__(self, marked: Marked, meta: VideoMeta) -> None:
        self._marked = marked
        self.spans = marked.spans(meta)
        self.anchors: dict[int, list[Click]] = {}
        self.corrections: list[Correction] = []
        clicked, anchored, corrected = {t for t, *_ in marked.clicks}, set(), set()
        for t in marked.prompts:
            if t not in clicked or self.span(t) not in anchored or _has_box_or_mask(marked.prompts[t]):
                self.anchors[t] = []
                anchored.add(self.span(t))
        for t, x, y, inside in marked.clicks:
            click = Click(round(float(x), 6), round(float(y), 6), bool(inside))
            if t in self.anchors and self.span(t) not in corrected:
                self.anchors[t].append(click)
            elif self.corrections and self.corrections[-1].t == t:
                self.corrections[-1].clicks.append(click)
            else:
                self.corrections.append(Correction(t, [click]))
                corrected.add(self.span(t))

    def span(self, t: int) -> range:
        """The range of frames in which the object is followed, among ``spans``, that contains frame t."""
        return next(span for span in self.spans if t in span)

    def prompt(self, t: int) -> Prompt:
        """What an anchor starts from: its box or drawn mask, else its first click inside."""
        prompt = self._marked.prompts[t]
        if _has_box_or_mask(prompt):
            return prompt._replace(points=prompt.points[prompt.points[:, 2] > 1])
        return prompt._replace(points=prompt.points[:1])

    def clicks(self, t: int, step: int) -> list[Click]:
        """The clicks in frame t: those of its anchor, and those of the first ``step`` corrections."""
        later = (click for one in self.corrections[:step] if one.t == t for click in one.clicks)
        return [*self.anchors.get(t, []), *later]

    def is_marked(self, t: int, step: int) -> bool:
        """Whether a person has marked frame t up to a step. A detector's box does not count."""
        return bool(self.clicks(t, step)) or (t in self.anchors and t not in self._marked.guides)

    def digest(self, t: int) -> str:
        """A hash of the anchor in frame t, for use as a cache key."""
        return fingerprint_of([digest(t, self.prompt(t)), self.anchors[t]])

    def digests(self) -> list[str]:
        """One cache key per step, which covers the anchors and all corrections up to that step."""
        spans = [(span.start, span.stop) for span in self.spans]
        found = [fingerprint_of([*map(self.digest, self.anchors), spans, self._marked.guides_digest])]
        for correction in self.corrections:
            found.append(fingerprint_of([found[-1], correction]))
        return found


def _has_box_or_mask(prompt: Prompt) -> bool:
    return prompt.drawn is not None or bool(prompt.points[0, 2] == 2)
