"""Groups a detector's boxes into objects, and finds the frames in which each object begins and ends."""

import itertools
import logging
from collections import Counter, defaultdict
from collections.abc import Container, Sequence

import numpy as np

from everypoint.data.marks.mark import MAX_DENSE_GAP_FRAMES, Mark, are_dense
from everypoint.data.marks.source import Detection, MarkSource
from everypoint.data.points.labels import OUTSIDE
from everypoint.data.video.paths import shown
from everypoint.errors import InputError, some

MIN_SCORE = 0.25  # of a detection without an identity; Ultralytics' default
MIN_LINKED_BOXES = 3  # of a thing in a detector's file; fewer are taken for false detections
MAX_MISSED_FRAMES = 15  # of those with boxes, after which a thing is not linked any more
MAX_STEP_SIZES = 1.0  # distance of a box from its predicted place after one frame, in its own diagonals
MAX_FRAME_BOXES = 1000  # that are linked

log = logging.getLogger(__name__)


def identified(source: MarkSource, detections: Sequence[Detection]) -> list[Detection]:
    """Filter detections, give each the name of its object, and append the marks at which objects end.

    Boxes without an identity are named by their category. A name with two boxes in one frame is several objects.
    """
    found = [one._replace(mark=one.mark._replace(object=name_of(one))) for one in _usable(source, detections)]
    groups = defaultdict(list)
    for index, one in enumerate(found):
        groups[one.mark.object].append(index)
    dropped = set()
    for name, indices in groups.items():
        marks = [found[index].mark for index in indices]
        for index, new in zip(indices, _names(source, name, marks, groups.keys()), strict=True):
            if not new:
                dropped.add(index)
            elif new != name:
                found[index] = found[index]._replace(mark=found[index].mark._replace(object=new))
    found = [one for index, one in enumerate(found) if index not in dropped]
    ends = ends_of([one.mark for one in found])
    counts = Counter(one.mark.object for one in found)
    if single := [name for name in dict.fromkeys(end.object for end in ends) if counts[name] == 1]:
        what = f"objects with one box among a detector's ({shown(some(single, 3))}) end after it"
        log.warning("%s: %s; a column ends in a table of marks turns that off", source.name, what)
    return found + [Detection(end) for end in ends]


def name_of(detection: Detection) -> str:
    """Its identity, or else its category, which may be empty."""
    category = detection.category
    return detection.mark.object or (f"class{category}" if category.isdecimal() else category)


def _is_unsure(one: Detection) -> bool:
    return one.score < MIN_SCORE and one.mark.box is not None and one.mark.object in ("", one.category)


def _usable(source: MarkSource, detections: Sequence[Detection]) -> list[Detection]:
    """Drop low-scoring boxes without an identity, and boxes that are empty or outside the frame."""
    sure = [one for one in detections if not _is_unsure(one)]
    if len(sure) < len(detections):
        log.warning(
            "%s: boxes with a score below %g are left out (%d)", source.name, MIN_SCORE, len(detections) - len(sure)
        )
    if not source.meta.frames:
        return sure
    boxes = np.array([one.mark.box or (0, 0, 1, 1) for one in sure]).reshape(-1, 2, 2)
    outside = ((boxes[:, 0] >= source.size) | (boxes[:, 1] < 0)).any(1)
    if outside.sum() > OUTSIDE * len(sure):
        width, height = source.size
        why = f"it has boxes outside the frame of {width:g}x{height:g} pixels ({outside.sum()} of {len(sure)})"
        raise InputError(f"{source.name} does not fit {source.meta.name}", why, "write pixels of the original size")
    empty = outside | (boxes[:, 0] == boxes[:, 1]).any(1)
    if empty.any():
        log.warning("%s: boxes that are empty or outside the frame are left out (%d)", source.name, empty.sum())
    return list(itertools.compress(sure, ~empty))


def _names(source: MarkSource, name: str, marks: Sequence[Mark], taken: Container[str]) -> list[str]:
    """An object's name for each mark called ``name``; empty for a false detection.

    If a frame has several such boxes, they are linked into separate objects by position.
    """
    distinct = list(dict.fromkeys(marks))
    counts = Counter(mark.t for mark in distinct if mark.box)
    free = (f"{name}-{number}" if name else str(number) for number in itertools.count(1))
    free = (new for new in free if new not in taken)
    if max(counts.values(), default=0) < 2:
        return [name or (next(free) if counts else "1")] * len(marks)
    ((t, most),) = counts.most_common(1)
    why = f"frame {t} has {most} boxes " + (f"called {shown(name)[:40]!r}" if name else "without an identity")
    cure = "give each thing an id of its own"
    if counts.total() < len(distinct) or most > MAX_FRAME_BOXES:  # a click may belong to any of them
        raise InputError(f"{source.name} is ambiguous", why, cure)
    tracks = dict(zip(distinct, linked(distinct), strict=True))
    least = MIN_LINKED_BOXES if are_dense(counts) else 1
    names = {track: next(free) for track, length in Counter(tracks.values()).items() if length >= least}
    if len(counts) > 1:
        lone = sum(track not in names for track in tracks.values())
        result = f"{len(names)} objects" + (f", without stray boxes ({lone})" if lone else "")
        log.warning("%s: %s, so boxes are linked by position into %s; to be sure, %s", source.name, why, result, cure)
    return [names.get(tracks[mark], "") for mark in marks]


def linked(marks: Sequence[Mark]) -> list[int]:
    """The track of each box, by the index of its first. As in SORT, boxes are assigned to predicted places."""
    from scipy.optimize import linear_sum_assignment

    boxes = np.array([mark.box for mark in marks])
    frames = np.array([mark.t for mark in marks])
    times, ranks, counts = np.unique(frames, return_inverse=True, return_counts=True)
    diagonals = np.hypot(*(boxes[:, 2:] - boxes[:, :2]).T).clip(1)
    speeds = np.zeros((len(marks), 2))
    tracks = np.arange(len(marks))
    latest, *later = np.split(np.argsort(frames, kind="stable"), counts.cumsum()[:-1])
    for rank, new in enumerate(later, 1):
        latest = latest[rank - ranks[latest] <= MAX_MISSED_FRAMES + 1]
        elapsed = (times[rank] - frames[latest])[:, None]
        offsets = boxes[new] - (boxes[latest] + np.tile(speeds[latest] * elapsed, 2))[:, None]
        costs = (offsets**2).sum(2) / 2 / np.minimum(diagonals[latest, None], diagonals[new]) ** 2
        limit = MAX_STEP_SIZES**2 * (times[rank] - times[rank - 1])
        costs += limit / 4 * (1 - 1 / (rank - ranks[latest, None]))  # a stray box must not take over a steady track
        rows, columns = linear_sum_assignment(costs.clip(max=limit))
        near = costs[rows, columns] < limit
        before = latest[rows[near]]
        after = new[columns[near]]
        tracks[after] = tracks[before]
        moved = (boxes[after] - boxes[before]).reshape(-1, 2, 2).mean(1) / elapsed[rows[near]]
        speeds[after] = (speeds[before] + moved) / 2
        latest = np.concatenate([np.delete(latest, rows[near]), new])
    return tracks.tolist()


def ends_of(marks: Sequence[Mark]) -> list[Mark]:
    """The end marks that make a detector's objects absent before their first box and after their last."""
    frames = defaultdict(list)
    for mark in marks:
        if mark.box:
            frames[mark.object].append(mark.t)
    if not any(map(are_dense, frames.values())):
        return []
    looked = sorted({mark.t for mark in marks if mark.box})
    following = dict(itertools.pairwise(looked))
    ends = [Mark(name, 0, ends=True) for name, own in frames.items() if min(own) > looked[0]]
    for name, own in frames.items():
        if (last := max(own)) in following:
            ends.append(Mark(name, min(following[last], last + MAX_DENSE_GAP_FRAMES), ends=True))
    return ends
