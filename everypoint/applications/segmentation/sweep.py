"""Follows a mask in one direction of time: SAM 2 segments key frames in a crop around it, and flows fill the rest."""

import functools
from collections import deque
from collections.abc import Callable, Iterator
from typing import NamedTuple

import cv2
import numpy as np

from everypoint.applications.segmentation.carry import Stretch
from everypoint.applications.segmentation.guides import Guides
from everypoint.applications.segmentation.sam2 import POINTERS, Answer, Memory, Sam2
from everypoint.applications.segmentation.views import CERTAIN, View, disc, overlap

DRIFT = 0.15  # share of the union by which a carried mask should differ from the next key frame's
SHORTEST, SEARCHING = 2, 4  # frames between two key frames: at least, and at most while the object is lost
SHRINK = 0.85  # factor on the crop's sides from one key frame to the next, at least: an occluded part may come back
FOLLOWED = 0.5  # trust from which the flows alone vouch for a part
KNOWN = 0.1  # trust from which they confirm a part of another answer
PART = 0.02  # share of the object's area that a dropped part has at least


class Start(NamedTuple):
    """The mask of a prompted frame, its own crop, and its memory in any crop."""

    mask: np.ndarray
    view: View
    memory: Callable[[View], Memory]


def start_from(sam: Sam2, image: np.ndarray, mask: np.ndarray) -> Start:
    """The start of a sweep from a frame uint8 [H, W, 3] and its mask. The frame is encoded only on demand."""

    def memory(crop: View) -> Memory:
        return sam.remember(sam.encode(crop.cut(image), keep=True), crop.cut(mask))

    return Start(mask, View.around(mask), functools.cache(memory))


def sweep(sam: Sam2, frames: np.ndarray, times: range, starts: list[Start], guides: Guides) -> Iterator[np.ndarray]:
    """Yield the masks of ``times[1:]``. The last of ``starts`` is the mask of ``times[0]``.

    The more SAM's mask differs from the one that the flows have carried, the sooner the next key frame comes.
    """
    most = sam.options.max_gap
    (mask, view, _), starts = starts[-1], [start for start in starts if start.mask.max() > 0]
    recent, gap = deque[Memory](maxlen=POINTERS), SHORTEST
    while len(times) > 1:
        stretch = Stretch(View.around(mask, (view.width, view.height)), frames[times[0]], mask)
        for done in range(1, guides.steps(times, min(gap, most, len(times) - 1)) + 1):
            stretch.extend(frames[times[done]])
            if stretch.fails and done >= SHORTEST:
                break
        carried = stretch.mask
        expected = guides.expected(times[done], carried if carried.max() > 0 else mask)
        lost = expected.max() <= 0
        prompted = [start.memory(View.whole(mask.shape) if lost else start.view) for start in starts]
        view = View.around(expected, (SHRINK * view.width, SHRINK * view.height))
        for attempt in range(2):  # a second time if the crop was too small
            image = sam.encode(view.cut(frames[times[done]]))
            answers = sam.decode(sam.recall(image, prompted, recent))
            answer, mask = _reconciled(answers, view, carried, stretch.trust)
            answer, mask = guides.corrected(sam, image, view, times[done], answer, mask)
            if attempt or not view.cuts_off(view.cut(mask)):
                break
            view = View.around(np.maximum(mask, carried), (view.width / SHRINK, view.height / SHRINK))
        if lost:
            view = View.around(mask)
        elif mask.max() > 0:
            recent.appendleft(sam.remember(image, view.cut(mask), answer))
        gap = min(max(SHORTEST, round(DRIFT * done / max(1 - overlap(mask, carried), 1e-3))), 2 * done)
        gap = gap if mask.max() > 0 else min(gap, SEARCHING)
        yield from stretch.between(mask)
        yield mask
        times = times[done:]


def pasted(view: View, answer: Answer) -> np.ndarray:
    """The mask of the frame for an answer in a crop."""
    return view.paste(answer.logits if answer.present else np.full_like(answer.logits, -CERTAIN))


def _reconciled(answers: list[Answer], view: View, carried: np.ndarray, trust: np.ndarray) -> tuple[Answer, np.ndarray]:
    """Choose SAM's answer by its quality and its agreement with the carried mask, and restore parts that it lost.

    A part stays if the carried mask has it, and either another answer has it too or the flows have followed it well.
    """
    masks, area = [pasted(view, one) for one in answers], max(1, int(np.count_nonzero(carried > 0)))
    weight = trust.clip(0) * (carried > 0)  # flows smear a mask over what comes out from behind it
    agreed = [weight[mask > 0].sum() / (weight.sum() + 0.02 * area) + overlap(mask, carried) / 8 for mask in masks]
    best = int(np.argmax([one.quality / 2 for one in answers] + np.array(agreed)))
    mask, offered = masks[best], np.max([*masks, np.where(trust > FOLLOWED, carried, -CERTAIN)], 0)
    kernel = disc(0.03 * area**0.5)
    missing = cv2.morphologyEx(((offered > 0) & (mask <= 0)).view(np.uint8), cv2.MORPH_OPEN, kernel)
    count, labels = cv2.connectedComponents(missing)
    parts = labels.astype(int)
    sizes, known = (np.bincount(parts[of], minlength=count) for of in (parts > 0, (parts > 0) & (weight > KNOWN)))
    kept = (sizes > PART * area) & (2 * known > sizes)
    if kept.any():
        mask = np.where(cv2.dilate(kept[parts].view(np.uint8), kernel, iterations=2), offered, mask)
    return answers[best], mask
