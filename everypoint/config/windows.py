"""How a long video is divided into temporal windows, each of which gets a motion model of its own."""

from __future__ import annotations

import itertools
from collections.abc import Sequence

from pydantic import Field, NonNegativeInt

from everypoint.config.base import Options

FAST, PUBLISHED = 96, 250  # frames of a window by default; OmniMotion's own code reads no more than the latter
SHARED = 6  # neighbours share one in so many frames
SHORTEST = 4  # frames of a shot that gets a window of its own


class WindowOptions(Options):
    """A long video is fitted in overlapping temporal windows; see [Long videos](scale.md#long-videos)."""

    frames: int | None = Field(
        None,
        ge=8,
        description="Frames of one window, at most. Neighbours share a sixth of them. "
        f"Null: {FAST} with `long_tracks`, else {PUBLISHED}.",
    )
    above: NonNegativeInt | None = Field(
        None,
        description="Videos of more frames are fitted in windows; with `long_tracks`, all of more than 600 are. "
        f"Null: `frames` if that is set, else 600 with `long_tracks` and {PUBLISHED} without.",
    )
    align: bool = Field(
        True, description="Compare each point with its query where it enters a window, and search for lost points."
    )


def windows_of(frames: int, length: int, cuts: Sequence[int] = ()) -> list[range]:
    """Windows of up to ``length`` frames that cover a video. They overlap within a shot, and end at its ``cuts``.

    >>> windows_of(90, 36)
    [range(0, 34), range(28, 62), range(56, 90)]
    >>> windows_of(90, 36, cuts=[30, 31])
    [range(0, 30), range(30, 63), range(57, 90)]
    """
    ends, shared, found = [0], max(2, length // SHARED), []
    for cut in cuts:
        if min(cut - ends[-1], frames - cut) >= SHORTEST:
            ends.append(cut)
    for first, end in itertools.pairwise([*ends, frames]):
        rest = end - first - shared
        count = max(1, -(-rest // (length - shared)))
        starts = [first + rest * number // count for number in range(count + 1)]
        found += [range(start, following + shared) for start, following in itertools.pairwise(starts)]
    return found


def share_of(windows: Sequence[range], job: int, jobs: int) -> list[range]:
    """The windows that one of several jobs fits, counted from 0. Jobs get about equally many frames.

    Jobs are planned before the cuts are known. Without cuts, each has one window.

    >>> [share_of(windows_of(90, 36, cuts=[10, 20]), job, 3) for job in range(3)]
    [[range(0, 10), range(10, 20), range(20, 47)], [range(41, 68)], [range(62, 90)]]
    """
    ends = list(itertools.accumulate(map(len, windows)))
    return [of for of, end in zip(windows, ends, strict=True) if (2 * end - len(of)) * jobs // (2 * ends[-1]) == job]
