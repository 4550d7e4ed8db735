"""What `quick` gains from the ways to pass points between temporal windows.

    python benchmarks/seams.py [--clips NAME ...]

Clips are shrunk to 576x324. *Seams:* 32 frames in windows of 16.
*Cuts:* 8 frames of the next clip stand in the middle of 16 frames of a clip.
"""

from __future__ import annotations

import argparse
from collections.abc import Callable
from unittest import mock

import cases
import cv2
import numpy as np
from runs import markdown, provenance

import everypoint
from everypoint.geometry import length, queries_to_index, scale_raster
from everypoint.track_arrays import Follow
from everypoint.windows import tracker
from everypoint.windows.ranges import windows_of

CLIPS = ("dog", "judo", "horsejump-high", "india", "libby", "kite-surf")  # tuning and held-out clips in turn
SIZE, INSERTED = (324, 576), range(8, 16)


def shrunk(name: str) -> cases.Case:
    """A clip at ``SIZE``."""
    case = cases.real(name)
    frames = np.stack([cv2.resize(frame, SIZE[::-1], interpolation=cv2.INTER_AREA) for frame in case.frames])
    xy, places = (scale_raster(of, case.frames.shape[1:3], SIZE) for of in (case.xy, case.queries[:, 1:]))
    return cases.Case(frames, np.column_stack([case.queries[:, 0], places]), xy, case.visible)


def remembering(call: Callable) -> Callable:
    """A function of arrays that computes nothing twice."""
    known = {}

    def remembered(*given: object) -> object:
        if (key := repr([np.asarray(of).tobytes() for of in given])) not in known:
            known[key] = call(*given)
        return known[key]

    return remembered


def seams(case: cases.Case) -> list[float]:
    """AJ and the error of the steps across seams in px: without fading, with it, and with the drift undone too."""
    clip, windows, row = everypoint.open_clip(case.frames, on_cut="ignore"), windows_of(32, 16, overlap=8), []
    video, opened = clip.preparation, dict[int, Follow]()
    video.in_advance, search = True, remembering(video.search())
    queries, at = queries_to_index(case.queries, clip.meta.size, clip.meta.size), np.array(windows.seams)

    def open_window(frames: np.ndarray, first: int) -> Follow:
        return opened.get(first) or opened.setdefault(first, remembering(video.open(frames, first)))

    for faded, undo in ((0, False), (tracker.MAX_FADED_PX, False), (tracker.MAX_FADED_PX, True)):
        with mock.patch.object(tracker, "MAX_FADED_PX", faded):
            found = tracker.WindowedTracker(video.images, windows, open_window, search, undo_drift=undo)(queries)
        xy, steps = clip.to_original(found.tracks), np.r_[at - 1, at]
        both = (case.visible & found.visible)[[steps, steps + 1]].all(0)
        jumps = length(np.diff(xy - case.xy, axis=0))[steps][both].clip(max=8).mean()
        row += [100 * case.scores(xy, found.visible)["average_jaccard"], jumps]
    return row


def cuts(case: cases.Case, other: cases.Case) -> list[float]:
    """AJ and the % of positions that are visible in the other clip: with the cuts ignored, and with them."""
    order, asked, row = np.r_[:16, 8:16], case.queries[:, 0] < INSERTED.start, []
    case = cases.Case(case.frames[order], case.queries[asked], case.xy[order][:, asked], case.visible[order][:, asked])
    case.frames[INSERTED], case.visible[INSERTED] = other.frames[: len(INSERTED)], False
    for windows in (windows_of(len(order), 96), windows_of(len(order), 96, [INSERTED.start, INSERTED.stop])):
        with mock.patch("everypoint.tracking.clip.tracked_windows", return_value=windows):
            found = everypoint.track(case.frames, case.queries, on_cut="ignore")
        row += [100 * case.scores(found.xy, found.visible)["average_jaccard"], 100 * found.visible[INSERTED].mean()]
    return row


if __name__ == "__main__":
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--clips", nargs="+", default=CLIPS)
    names, rows = parser.parse_args().clips, {}
    for name, following in zip(names, np.roll(names, -1), strict=True):
        rows[name] = seams(shrunk(name)) + cuts(shrunk(name), shrunk(following))
        print(name, np.round(rows[name], 2), flush=True)
    rows["mean"] = np.mean(list(rows.values()), axis=0).tolist()
    header = [
        "clip",
        "AJ",
        "step, px",
        "faded",
        "step",
        "drift undone",
        "step",
        "across cuts",
        "%",
        "ending there",
        "%",
    ]
    print(
        provenance(), markdown(header, [[name, *(f"{of:.2f}" for of in row)] for name, row in rows.items()]), sep="\n\n"
    )
