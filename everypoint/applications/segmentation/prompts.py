"""What the network is told of each object: its marks and drawn masks, by frame in use."""

import bisect
import hashlib
import itertools
import logging
from collections import Counter
from collections.abc import Iterator, Mapping, Sequence
from types import MappingProxyType
from typing import NamedTuple

import numpy as np

from everypoint.applications.segmentation.numbering import numbers_of
from everypoint.base.artifacts.folder import fingerprint_of
from everypoint.base.artifacts.video import VideoMeta
from everypoint.data.marks.mark import Mark, are_dense
from everypoint.data.marks.shapes import mask_of
from everypoint.data.points.query_rows import outside_frame
from everypoint.data.video.paths import shown
from everypoint.errors import InputError, some

MOST_OBJECTS = 254  # each is segmented by itself, and has an index in DAVIS's palette
NO_POINTS = np.zeros((0, 3))

log = logging.getLogger(__name__)


class Prompt(NamedTuple):
    """What a person has marked of one object in one frame."""

    points: np.ndarray  # rows (x, y, label) in widths and heights; labels as in :meth:`Sam2.decode`, the highest first
    answer: int = 0
    drawn: np.ndarray | None = None  # bool [H, W]


class Marked(NamedTuple):
    """One object. The first of its prompts defines it, and the others correct it."""

    number: int  # in masks
    name: str
    prompts: Mapping[int, Prompt]  # by frame in use
    clicks: tuple[tuple[int, float, float, bool], ...] = ()  # (frame in use, x, y, inside) in the order of their rows
    ends: tuple[int, ...] = ()  # frames in use from which it is absent until its next prompt, ascending
    guides: Mapping[int, np.ndarray] = MappingProxyType({})  # a detector's boxes, as ``Prompt.points``

    @property
    def guides_digest(self) -> str:
        """A hash of the detector's boxes, for use as a cache key; empty if there are none."""
        return fingerprint_of([[t, box.round(6).tolist()] for t, box in self.guides.items()]) if self.guides else ""

    def spans(self, meta: VideoMeta) -> list[range]:
        """The frames in which it is followed: the shots with a prompt, without the frames in which it has ended."""
        spans = []
        prompted = sorted({*self.prompts, *self.guides})
        ended = False
        for low, high in itertools.pairwise(sorted({0, *meta.cuts, *self.ends, meta.frames})):
            ended = ended or low in self.ends
            if own := prompted[bisect.bisect_left(prompted, low) : bisect.bisect_left(prompted, high)]:
                spans.append(range(own[0] if ended else low, high))
                ended = False
        return spans


def objects_of(marks: Sequence[Mark], drawn: Mapping[int, np.ndarray], meta: VideoMeta, frames: int) -> list[Marked]:
    """The objects of marks and of label images [H, W] by frame in use, in the order of their numbers.

    :func:`numbers_of` gives the numbers. An empty image tells that no object is in its frame.
    Marks in those of the source's ``frames`` that are not in use are left out with a warning.

    Raises :class:`InputError` for a mark outside the frame or the video, or if the stride skips a whole object.
    """
    used = meta.used_range
    masks: dict[str, dict[int, Prompt]] = {}
    for t, labels in sorted(drawn.items(), key=lambda image: not image[1].any()):
        for name in map(str, np.unique(labels[labels > 0])[: MOST_OBJECTS + 1] if labels.any() else list(masks)):
            masks.setdefault(name, {})[t] = Prompt(NO_POINTS, drawn=labels == int(name))
    rows: dict[str, list[Mark]] = {name: [] for name in masks}
    for mark in marks:
        rows.setdefault(mark.object, []).append(mark)
        if not (mark.ends or mark.t in used or 0 <= mark.t < frames):
            why = f"its frames are 0 to {frames - 1}"
            raise InputError(f"{meta.name} has no frame {mark.t} in which to mark {_called(mark.object)}", why)
    if unused := sorted({mark.t for mark in marks if mark.t not in used and not mark.ends}):
        log.warning("the marks of objects in frame %s are left out, because it is not in use", some(unused, 3))
    present = masks.keys() | {mark.object for mark in marks if mark.t in used and not mark.ends}
    for mark in marks:
        if not mark.ends and mark.object not in present and used.start < mark.t < used.stop:
            why = f"it is marked in frame {mark.t}, which a stride of {meta.stride} from frame {meta.start} skips"
            raise InputError(
                f"{_called(mark.object)} cannot be segmented", why, "mark a frame in use, or change stride"
            )
    if len(present) > MOST_OBJECTS:
        why = f"it has {len(present)}, and up to {MOST_OBJECTS} can be segmented"
        raise InputError(f"{meta.name} has too many objects", why, "remove some, or use fewer frames")
    found = [Marked(number, name, masks.get(name, {})) for name, number in numbers_of(marks, masks).items()]
    found = [_with_marks(one, rows[one.name], meta, used) for one in found if one.name in present]
    return sorted(found, key=lambda one: one.number)


def _with_marks(drawn: Marked, marks: Sequence[Mark], meta: VideoMeta, used: range) -> Marked:
    """Add the marks in the ``used`` frames to an object that has only its drawn masks so far."""
    prompts = dict(drawn.prompts)
    shapes: dict[int, str] = {}
    clicks = []
    for mark in marks:
        if mark.ends or mark.t not in used:
            continue
        t = used.index(mark.t)
        prompts.setdefault(t, Prompt(NO_POINTS))
        if mark.segmentation:
            shapes[t] = mark.segmentation
        else:
            prompts[t] = _with_mark(prompts[t], mark, meta)
        if mark.box is None:
            clicks.append((t, mark.x / meta.original_width, mark.y / meta.original_height, mark.inside))
    boxed = Counter(mark.t for mark in marks if mark.box)
    if twice := [t for t, count in boxed.items() if count > 1]:
        cure = "give each thing a name of its own"
        log.warning("%s has several boxes in frame %s, and the last counts; %s", _called(drawn.name), some(twice), cure)
    ends = {bisect.bisect_left(used, mark.t) for mark in marks if mark.ends and mark.t <= used[-1]}
    found = drawn._replace(prompts=prompts, clicks=tuple(clicks), ends=tuple(sorted(ends)))
    if shapes:
        return found._replace(prompts=_Shaped(prompts, shapes, meta.original_size))
    return _guided(found, meta)


def _guided(marked: Marked, meta: VideoMeta) -> Marked:
    """If the boxes are as dense as a detector's, turn them into guides. One box per span stays a prompt.

    That is the first of at least the median size, because an object that comes into view shows only a part at first.
    """
    boxes = {t: one.points[:2] for t, one in marked.prompts.items() if one.drawn is None and one.points[0, 2] == 2}
    if not are_dense(boxes):
        return marked
    prompts = {}
    for span in marked.spans(meta):
        if areas := {t: np.ptp(boxes[t][:, :2], axis=0).prod().round(9) for t in span if t in boxes}:
            median = np.median(list(areas.values()))
            first = next(t for t, area in areas.items() if area >= median)
            prompts[first] = marked.prompts[first]
    for t, prompt in marked.prompts.items():
        if t not in boxes:
            prompts[t] = prompt
        elif len(prompt.points) > 2:
            prompts.setdefault(t, prompt._replace(points=prompt.points[2:]))
    return marked._replace(prompts=prompts, guides=dict(sorted(boxes.items())))


class _Shaped(Mapping[int, Prompt]):
    """Prompts whose masks are decoded on access, because a file may have one for every frame."""

    def __init__(self, prompts: Mapping[int, Prompt], shapes: Mapping[int, str], size: tuple[int, int]) -> None:
        self._prompts = prompts
        self._shapes = shapes
        self._size = size

    def __getitem__(self, t: int) -> Prompt:
        prompt = self._prompts[t]
        return prompt._replace(drawn=mask_of(self._shapes[t], self._size)) if t in self._shapes else prompt

    def __contains__(self, t: object) -> bool:
        return t in self._prompts

    def __iter__(self) -> Iterator[int]:
        return iter(self._prompts)

    def __len__(self) -> int:
        return len(self._prompts)


def _with_mark(prompt: Prompt, mark: Mark, meta: VideoMeta) -> Prompt:
    """A prompt with one more click, or with another box."""
    size, points = meta.original_size[::-1], prompt.points
    if mark.x2 is None or mark.y2 is None:
        new = np.array([[mark.x, mark.y, mark.inside]], float)
    else:
        corners, points = np.sort([[mark.x, mark.y], [mark.x2, mark.y2]], 0), points[points[:, 2] < 2]
        new = np.column_stack([corners, [2, 3]])
    if not ((new[-1, :2] >= 0) & (new[0, :2] <= size)).all():  # a box may reach beyond the frame
        raise outside_frame(f"{_called(mark.object)} cannot be marked in frame {mark.t}", mark.x, mark.y, meta)
    points = np.concatenate([points, np.column_stack([(new[:, :2] / size).clip(0, 1), new[:, 2]])])
    points = points[np.argsort(-points[:, 2].clip(max=2), kind="stable")]
    return Prompt(points, max(prompt.answer, mark.answer - 1), prompt.drawn)


def digest(t: int, prompt: Prompt) -> str:
    """A hash of a prompt and its frame, for use as a cache key."""
    drawn = None if prompt.drawn is None else hashlib.sha256(np.packbits(prompt.drawn).tobytes()).hexdigest()
    return fingerprint_of([t, prompt.points.round(6).tolist(), prompt.answer, drawn])


def nothing_found(name: str, t: int, meta: VideoMeta) -> InputError:
    """The error about the marks in a frame in use, for which the network has no mask."""
    what = f"nothing was found where {_called(name)} is marked in frame {meta.start + meta.stride * t}"
    return InputError(what, cure="click inside it, or draw a box around it")


def _called(name: str) -> str:
    return f"the object {shown(name)[:40]!r}"
