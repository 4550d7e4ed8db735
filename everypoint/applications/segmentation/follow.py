"""Follows one object through a video: first from its anchors, and then from each correction."""

import functools
import itertools
from collections.abc import Iterable, Iterator

import cv2
import numpy as np

from everypoint.applications.segmentation.answers import best_answer, of_click
from everypoint.applications.segmentation.corrections import corrected
from everypoint.applications.segmentation.guides import Guides
from everypoint.applications.segmentation.history import History
from everypoint.applications.segmentation.instances import instances
from everypoint.applications.segmentation.prompts import Marked, nothing_found
from everypoint.applications.segmentation.sam2 import Sam2
from everypoint.applications.segmentation.spread import Change, without
from everypoint.applications.segmentation.steady import steadied
from everypoint.applications.segmentation.sweep import Start, pasted, start_from, sweep
from everypoint.applications.segmentation.views import View, area_of, disc, logits_of, overlap, packed, unpacked
from everypoint.base.artifacts.video import VideoMeta
from everypoint.correspondences.flow.warps import resized

Ways = dict[tuple[str, str, range, str], list[bytes]]  # masks from a prompt on, by first and own prompt, frames, guides


def reusable(ways: Ways, marked: Iterable[Marked], meta: VideoMeta) -> Ways:
    """The cached sweeps whose prompts are still anchors of one of these objects."""
    histories = [History(one, meta) for one in marked]
    anchors = {history.digest(t) for history in histories for t in history.anchors}
    return {key: way for key, way in list(ways.items()) if anchors.issuperset(key[:2])}


class Follower:
    """Computes one object's masks. ``ways`` caches its sweeps, so that a new anchor recomputes only some."""

    def __init__(
        self, sam: Sam2, frames: np.ndarray, meta: VideoMeta, marked: Marked, ways: Ways | None = None
    ) -> None:
        self._sam, self._frames, self._meta, self._marked = sam, frames, meta, marked
        self._first, self._whole = next(iter(marked.prompts)), View.whole(meta.size)
        self._start, self._ways = functools.lru_cache(3)(self._started), {} if ways is None else ways
        self._history = History(marked, meta)

    def preview(self, t: int, shown: bytes) -> bytes:
        """The packed mask of a frame that has just been marked, given the one that was ``shown`` there.

        Raises :class:`InputError` if an anchor selects nothing.
        """
        mask, points = unpacked(shown, self._meta.size), self._marked.prompts[t].points
        steps = [step for step, one in enumerate(self._history.corrections, 1) if one.t == t]
        if not steps:
            return packed(self._start(t).mask if len(self._history.anchors[t]) > 1 else self._with_clicks(t, 0))
        if points[0, 2] == 2 and self._history.clicks(t, steps[-1])[-1].holds(mask):  # so the box is the new mark
            return packed(self._with_clicks(t, steps[-1]))
        return packed(self._corrected(steps[-1], mask))

    def fill(self, masks: list[bytes], steps: Iterable[int] | None = None) -> Iterator[int]:
        """Write packed masks, and yield the number of each frame that is written, which can come more than once.

        ``steps`` are those of the :class:`History`, by default all. ``masks`` has the result of the ones before.
        """
        for step in range(len(self._history.corrections) + 1) if steps is None else steps:
            yield from self._correct(masks, step) if step else self._follow(masks)

    def _follow(self, masks: list[bytes]) -> Iterator[int]:
        """Write each frame's mask from the nearest anchor, or from the anchor on its other side if that one lost it."""

        def write(found: Iterable[tuple[int, bytes]]) -> Iterator[int]:
            for t, masks[t] in found:
                yield t

        yield from write((t, packed(self._start(t).mask)) for t in self._history.anchors)  # errors come early
        for low, high in ((span.start, span.stop) for span in self._history.spans):
            times = sorted(t for t in self._history.anchors if low <= t < high)
            for start, end in itertools.pairwise(times):
                ways, half = (self._way(range(start, high)), self._way(range(end, low - 1, -1))), (start + end) // 2
                yield from write(itertools.islice(ways[0], half - start))
                yield from write(itertools.islice(ways[1], end - half - 1))
                if bool(masks[half]) != bool(masks[half + 1]):
                    way, left = (ways[0], end - half - 1) if masks[half] else (ways[1], half - start)
                    rest = itertools.islice(way, left)
                    yield from write(itertools.takewhile(lambda at: at[1] and not masks[at[0]], rest))
            for outer in (range(times[-1], high), range(times[0], low - 1, -1)):
                yield from write(self._way(outer))

    def _way(self, times: range) -> Iterator[tuple[int, bytes]]:
        """Yield (frame, packed mask) for ``times[1:]``, swept from the anchor ``times[0]``. The masks are cached."""
        first, own = map(self._history.digest, (self._first, times[0]))
        points, _, drawn = self._history.prompt(times[0])
        ended = drawn is not None and not drawn.any() and not len(points) and not self._history.anchors[times[0]]
        key = (first, own, times, self._marked.guides_digest)
        known = [b""] * len(times) if ended else self._ways.setdefault(key, [])
        yield from zip(times[1:], known, strict=False)
        new = itertools.islice(self._sweeps(times), len(known), None)
        for t, mask in zip(times[1 + len(known) :], new, strict=False):
            known.append(packed(mask))
            yield t, known[-1]

    def _selected(self, t: int) -> np.ndarray:
        """The mask of an anchor's drawing, box or first click; raises :class:`InputError` if that finds nothing."""
        points, choice, drawn = self._history.prompt(t)
        prior = None if drawn is None else logits_of(resized(drawn.astype(np.float32), self._meta.size))
        if prior is not None and not len(points):
            return prior
        view = View.of_points(points, self._meta.size) if points[0, 2] == 2 and prior is None else self._whole
        known = t != self._first and points[0, 2] < 2  # from another span
        memories = [self._start(self._first).memory(self._whole)] if known else []
        image = self._sam.recall(self._sam.encode(view.cut(self._frames[t]), keep=True), memories)
        if t == self._first and points[0, 2] == 1:
            mask = pasted(view, of_click(self._sam, image, view.within(points), choice))
        else:
            mask = pasted(view, best_answer(self._sam, image, view.within(points), prior))
        if mask.max() <= 0 and (t == self._first or points[0, 2]):
            raise nothing_found(self._marked.name, t, self._meta)
        return mask

    def _with_clicks(self, t: int, step: int) -> np.ndarray:
        return corrected(self._sam, self._frames[t], self._selected(t), self._history.clicks(t, step))

    def _started(self, t: int) -> Start:
        """An anchor's mask with its clicks applied. A small clicked object is segmented again in a crop."""
        points, mask = self._history.prompt(t).points, self._selected(t)
        view, image = View.around(mask), self._frames[t]
        if len(points) and points[0, 2] < 2 and 2 * view.width * view.height < mask.size:
            inside, features = view.within(points), self._sam.recall(self._sam.encode(view.cut(image), keep=True), [])
            inside = inside[abs(inside[:, :2] - 0.5).max(1) <= 0.5]
            closer = self._sam.decode(features, inside if len(inside) else None, view.cut(mask))
            closest = max((pasted(view, one) for one in closer), key=lambda one: overlap(one, mask))
            if overlap(closest, mask) > 0.5:
                cell = disc(2 * max(mask.shape) / self._sam.options.size)  # of the first answer, which was shown
                mask = closest.clip(cv2.erode(mask, cell), cv2.dilate(mask, cell))
        return start_from(self._sam, image, corrected(self._sam, image, mask, self._history.anchors[t]))

    def _sweeps(self, times: range) -> Iterator[np.ndarray]:
        """Compute the masks of :meth:`_way`. Separate things in a drawn mask are swept each in its own crop."""
        groups, image = [[self._start(t) for t in dict.fromkeys((self._first, times[0]))]], self._frames[times[0]]
        _, _, drawn = self._marked.prompts[times[0]]
        if drawn is not None and len(pieces := instances(self._sam, image, groups[0][-1].mask)) > 1:
            groups = [[start_from(self._sam, image, piece)] for piece in pieces]
        guides = Guides(self._marked.guides if len(groups) == 1 else {}, times[0], groups[0][-1].mask)
        sweeps = zip(*(sweep(self._sam, self._frames, times, starts, guides) for starts in groups), strict=True)
        joined = (functools.reduce(np.maximum, masks) for masks in sweeps)
        yield from steadied(self._frames, times, self._start(times[0]).mask, joined)

    def _corrected(self, step: int, mask: np.ndarray) -> np.ndarray:
        t, clicks = self._history.corrections[step - 1]
        return corrected(self._sam, self._frames[t], mask, clicks, self._history.clicks(t, step - 1))

    def _correct(self, masks: list[bytes], step: int) -> Iterator[int]:
        """Apply a correction to its frame, and spread it in both directions until it makes no difference.

        Frames with earlier marks keep their masks. If such a mark contradicts the change, so do the frames that are
        nearer to it.
        """
        t = self._history.corrections[step - 1].t
        before, span = unpacked(masks[t], self._meta.size), self._history.span(t)
        after = self._corrected(step, before)
        masks[t] = packed(after)
        yield t
        for times in (range(t, span.stop), range(t, span.start - 1, -1)):
            replaced: list[tuple[int, bytes]] = []
            for at, old, new in self._spread(masks, times, before, after):
                if self._contradicts(at, step, old, new):
                    for undone, masks[undone] in replaced[len(replaced) // 2 :]:
                        yield undone
                    break
                if not self._history.is_marked(at, step):
                    replaced.append((at, masks[at]))
                    masks[at] = packed(new)
                    yield at

    def _spread(
        self, masks: list[bytes], times: range, before: np.ndarray, after: np.ndarray
    ) -> Iterator[tuple[int, np.ndarray, np.ndarray]]:
        """The frames after a corrected one, each with its old and its new mask."""
        changes = [Change(before, after, adds=adds) for adds in (True, False)]
        inverse = not changes[0].lasts and 2 * area_of(after) < area_of(before)  # what is left is too little to follow
        followed = np.minimum(before, -after) if inverse else after
        guides = Guides({} if inverse else self._marked.guides, times[0], followed)
        start = start_from(self._sam, self._frames[times[0]], followed)
        proposals = steadied(self._frames, times, followed, sweep(self._sam, self._frames, times, [start], guides))
        for t in times[1:]:
            if not (changes := [change for change in changes if change.lasts]):
                return
            old = new = unpacked(masks[t], self._meta.size)
            proposed = without(old, next(proposals)) if inverse else next(proposals)
            for change in changes:
                new = change.applied(new, proposed)
            yield t, old, new

    def _contradicts(self, t: int, step: int, old: np.ndarray, new: np.ndarray) -> bool:
        """Whether the marks in frame t before a step rule out its new mask."""
        if t in self._history.anchors:
            points, _, drawn = self._history.prompt(t)
            if drawn is not None or (len(points) == 2 and Guides({t: points}, t, old).contradicts(t, new)):
                return True
        return any(click.holds(old) and not click.holds(new) for click in self._history.clicks(t, step))
