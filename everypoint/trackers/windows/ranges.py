"""How a video is divided into temporal windows."""

import bisect
import itertools
from collections.abc import Iterable, Sequence
from typing import Any

import numpy as np

OVERLAP_DIVISOR = 6  # by default, neighbours share one in so many frames
MIN_SHOT_FRAMES = 4  # of a shot that gets a window of its own


class Windows(list[range]):
    """Successive ranges of frames that cover a video. Neighbours overlap, or meet at a cut.

    Each window answers for the frames between its ``seams``. By default these lie in the middle of the overlaps.
    """

    def __init__(self, ranges: Iterable[range], seams: Iterable[int] | None = None) -> None:
        super().__init__(ranges)
        middles = ((after.start + before.stop) // 2 for before, after in itertools.pairwise(self))
        self.seams = list(middles if seams is None else seams)

    def at(self, frames: Any) -> Any:
        """The numbers of the windows that answer for frames, one or an array."""
        return np.searchsorted(self.seams, frames, "right")

    def own(self, number: int) -> range:
        """The frames that a window answers for."""
        return range(*[0, *self.seams, self[-1].stop][number : number + 2])

    def covering(self, frames: range) -> range:
        """The numbers of the windows that contain some of these frames."""
        first = bisect.bisect_right(self, frames.start, key=lambda window: window.stop)
        return range(first, bisect.bisect_left(self, frames.stop, key=lambda window: window.start))

    def overlap(self, one: int, other: int) -> range:
        """The frames that two windows share; none at a cut."""
        return range(max(self[one].start, self[other].start), min(self[one].stop, self[other].stop))

    def of_job(self, job: int, jobs: int) -> list[range]:
        """The windows of one of several jobs, counted from 0. Jobs get about equally many frames.

        Jobs are planned before the cuts are known. Without cuts, each has one window.

        >>> [windows_of(90, 36, cuts=[10, 20]).of_job(job, 3) for job in range(3)]
        [[range(0, 10), range(10, 20), range(20, 47)], [range(41, 68)], [range(62, 90)]]
        """
        ends = list(itertools.accumulate(map(len, self)))
        return [of for of, end in zip(self, ends, strict=True) if (2 * end - len(of)) * jobs // (2 * ends[-1]) == job]


def windows_of(frames: int, length: int, cuts: Sequence[int] = (), overlap: int | None = None) -> Windows:
    """As few windows of up to ``length`` frames as cover a video. They overlap within a shot, and end at its ``cuts``.

    >>> windows_of(90, 36), windows_of(90, 36, cuts=[30, 31])
    ([range(0, 34), range(28, 62), range(56, 90)], [range(0, 30), range(30, 63), range(57, 90)])
    """
    ends, overlap, found = [0], overlap or max(2, length // OVERLAP_DIVISOR), []
    for cut in cuts:
        if min(cut - ends[-1], frames - cut) >= MIN_SHOT_FRAMES:
            ends.append(cut)
    for first, end in itertools.pairwise([*ends, frames]):
        rest = end - first - overlap
        count = max(1, -(-rest // (length - overlap)))
        starts = [first + rest * number // count for number in range(count + 1)]
        found += [range(start, following + overlap) for start, following in itertools.pairwise(starts)]
    return Windows(found)


def sliding_windows(frames: int, length: int) -> Windows:
    """Windows of exactly ``length`` frames, or the whole of a shorter video. Each answers for its middle third.

    >>> sliding_windows(9, 6), sliding_windows(9, 6).seams
    ([range(0, 6), range(2, 8), range(3, 9)], [4, 6])
    """
    firsts = range(0, frames - length, length // 3)
    ranges = [*(range(first, first + length) for first in firsts), range(max(0, frames - length), frames)]
    return Windows(ranges, (first + 2 * length // 3 for first in firsts))


def windows_around(frames: int, step: int) -> Windows:
    """Windows that answer for ``step`` frames each, and reach as far to both sides within the video."""
    firsts = range(0, frames, step)
    return Windows((range(max(0, first - step), min(frames, first + 2 * step)) for first in firsts), firsts[1:])
