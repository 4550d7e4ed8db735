"""Living things with five labels per point: the share of the other labels that a tracker comes close to.

    python benchmarks/accuracy/labels.py [--labels 5] [--methods draft quick]

The labels of a point are spread evenly. The first is its query, and the others are its corrections. No clip marks
occlusions, so only positions count. Straight lines between the labels are the baseline.
"""

import argparse
import time
from pathlib import Path

import numpy as np

import everypoint
from benchmarks.common.data_folder import shared_folder
from everypoint.base.artifacts import atomic
from everypoint.base.artifacts.stored_tracks import DOUBTFUL

CLIPS = ("flies", "dancer", "dog", "horsejump-high")
NEAR = 8 / 256  # of the frame's width and height
MIN_SPAN_FRAMES = 100  # the labels of a shorter track are as far apart as those of a track through the whole video
LINES = "straight lines"
WITHOUT_LEARNING = "quick without learning"


def main() -> None:
    """Print one row per method."""
    parser = argparse.ArgumentParser(description=__doc__.splitlines()[0])
    parser.add_argument("--methods", nargs="+", default=["draft", WITHOUT_LEARNING, "quick"], metavar="PRESET")
    parser.add_argument("--labels", type=int, default=5, metavar="N", help="per point")
    given = parser.parse_args()
    titles = ["within 8 px, %", *CLIPS, "confident, %", "of these within 8 px, %", "seconds per clip"]
    print(f"| method | {' | '.join(titles)} |\n{'|---' * (len(titles) + 1)}|")
    for method in (LINES, *given.methods):
        videos = (shared_folder() / "data" / "living" / f"{name}.mp4" for name in CLIPS)
        rows = np.array([scores(video, method, given.labels) for video in videos])
        near, *others = rows.mean(0)
        cells = ("" if np.isnan(value) else f"{value:.1f}" for value in (near, *rows[:, 0], *others))
        name = method if method in (LINES, WITHOUT_LEARNING) else f"`{method}`"
        print(f"| {name} | {' | '.join(cells)} |", flush=True)


def scores(video: Path, method: str, count: int) -> list[float]:
    """The percentages of close positions, of confident ones and of close ones among these, and the processor time."""
    truth = atomic.load_npz(video.with_suffix(".annotations.npz"))
    xy, known = truth["points"].swapaxes(0, 1).clip(0, 1), ~truth["occluded"].T
    labelled = evenly_spread(known, count)
    scored, started = known & ~labelled, time.process_time()
    if method == LINES:
        return [100 * (np.linalg.norm(interpolated(xy, labelled) - xy, axis=-1) < NEAR)[scored].mean(), *[np.nan] * 3]
    preset, options = ("quick", {"appearance": None}) if method == WITHOUT_LEARNING else (method, None)
    clip = everypoint.open_clip(video, preset, options=options, on_cut="ignore", reuse=False)
    sides, (n, t) = np.array(clip.meta.original_size[::-1]), np.nonzero(labelled.T)
    places, later = np.column_stack([t, xy[t, n] * sides]).astype(np.float32), np.diff(n, prepend=-1) == 0
    found = clip.track(places[~later], None, everypoint.Corrections(n[later], places[later], later[later]))
    near, sure = (np.linalg.norm(found.xy / sides - xy, axis=-1) < NEAR)[scored], found.confidence[scored] >= DOUBTFUL
    return [100 * near.mean(), 100 * sure.mean(), 100 * near[sure].mean(), time.process_time() - started]


def evenly_spread(known: np.ndarray, count: int) -> np.ndarray:
    """So many of the ``known`` labels of each point, bool [T, N]."""
    chosen = np.zeros_like(known)
    for n, times in enumerate(map(np.flatnonzero, known.T)):
        span = times[-1] - times[0] + 1
        own = count if span >= MIN_SPAN_FRAMES else max(1, round(count * span / len(known)))
        chosen[times[np.abs(times - np.linspace(times[0], times[-1], own)[:, None]).argmin(1)], n] = True
    return chosen


def interpolated(truth: np.ndarray, labelled: np.ndarray) -> np.ndarray:
    """Positions [T, N, 2] on straight lines between the labels."""
    t, xy = np.arange(len(truth)), np.empty_like(truth)
    for n, axis in np.ndindex(truth.shape[1:]):
        xy[:, n, axis] = np.interp(t, t[labelled[:, n]], truth[labelled[:, n], n, axis])
    return xy


if __name__ == "__main__":
    main()
