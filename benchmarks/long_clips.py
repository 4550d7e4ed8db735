"""The 8 development clips in full length (49 to 99 frames): does a track still lie on its point at the end?

Queries are the annotated points that are visible in frame 0. Frames 0 to 31 are annotated in full; later on only the
last frame is, and only some points of it.
"""

from __future__ import annotations

import csv
import io
import shutil
from dataclasses import replace
from pathlib import Path

import numpy as np
from runs import SHARED, keep_only

from everypoint.artifacts import atomic
from everypoint.artifacts.stored_tracks import Tracks, load_tracks
from everypoint.evaluate.protocol import evaluate_tracks, mean_over_videos
from everypoint.evaluate.tapvid import SCORED_SIZE

FULL = SHARED / "data" / "davis480_full"
ANNOTATED = 32  # frames from the first on
NEAR = 8.0  # pixels of a 256x256 frame


def prepare(videos: Path, names: list[str]) -> None:
    """Copy the clips into ``videos`` and write the queries beside them."""
    keep_only(videos, names)
    for name in names:
        if not (videos / name).exists():
            shutil.copytree(FULL / name / "color", videos / name)
        points, _, size = _visible_first(name)
        text = io.StringIO()
        rows = csv.writer(text, lineterminator="\n")
        rows.writerow(["t", "x", "y", "id"])
        rows.writerows([0, *(point * size), f"first-{n}"] for n, point in enumerate(points[:, 0].astype(np.float64)))
        joints = joints_of(name)
        for n, t in enumerate(np.isfinite(joints[..., 0]).argmax(0)):
            rows.writerow([t, *joints[t, n], f"joint-{n}"])
        atomic.write_text(videos / f"{name}.queries.csv", text.getvalue())


def score(results: Path, method: str, names: list[str]) -> tuple[dict[str, float], float]:
    """Scores over the first 32 frames (mean over clips) and the share of all last positions within 8 px."""
    scores, distances = [], []
    for name in names:
        tracks = load_tracks(results / name / "tracks" / method / "tracks.npz")
        points, occluded, _ = _visible_first(name)
        start = _first_frames(tracks.select(np.flatnonzero(np.char.startswith(tracks.query_ids, "first-"))))
        found = evaluate_tracks(start, points[:, :ANNOTATED], occluded[:, :ANNOTATED], ("first",))
        scores.append(found["modes"]["first"])
        distances.append(last_distances(tracks, name))
    return mean_over_videos(scores)[0], float(np.mean(np.concatenate(distances) <= NEAR))


def joints_within(results: Path, method: str, names: list[str]) -> float:
    """The share of the animals' labelled joints within 16 px, each tracked from its first label."""
    near = []
    for name in names:
        tracks, joints = load_tracks(results / name / "tracks" / method / "tracks.npz"), joints_of(name)
        for n, labelled in enumerate(np.isfinite(joints[..., 0]).T):
            later, column = np.flatnonzero(labelled)[1:], list(tracks.query_ids).index(f"joint-{n}")
            near += list(np.linalg.norm(tracks.xy[later, column] - joints[later, n], axis=-1) <= 16)
    return float(np.mean(near)) if near else float("nan")


def joints_of(name: str) -> np.ndarray:
    """Raster points [T, N, 2] of the joints that have labels (BADJA); NaN in other frames."""
    file = FULL / f"{name}.joints.npz"
    xy = atomic.load_npz(file)["xy"] if file.exists() else np.zeros((1, 0, 2))
    return xy[:, np.isfinite(xy[..., 0]).any(0)]


def last_distances(tracks: Tracks, name: str) -> np.ndarray:
    """Distances float64 [K] between tracks and truth in the last frame, in pixels of a 256x256 frame.

    K is the number of points whose last position is known.
    """
    truth = atomic.load_npz(FULL / f"{name}.truth.npz")
    first = ~truth["occluded"][:, 0]
    known = truth["known_position"][first, -1] & truth["known_occlusion"][first, -1]
    row_of = {str(label): row for row, label in enumerate(tracks.query_ids)}
    rows = [row_of[f"first-{n}"] for n in np.flatnonzero(known)]
    height, width = tracks.frame_size
    scored = np.array(SCORED_SIZE[::-1])
    found = tracks.xy[-1, rows] / [width, height] * scored
    return np.linalg.norm(found - truth["points"][first, -1][known] * scored, axis=-1)


def _visible_first(name: str) -> tuple[np.ndarray, np.ndarray, np.ndarray]:
    """Points [N, T, 2] (0..1) and occluded [N, T] of the tracks that frame 0 shows, and the frames' (W, H)."""
    truth = atomic.load_npz(FULL / f"{name}.truth.npz")
    first = ~truth["occluded"][:, 0]
    return truth["points"][first], truth["occluded"][first], truth["size"]


def _first_frames(tracks: Tracks) -> Tracks:
    """The same tracks over the frames that are annotated in full."""
    part = {name: getattr(tracks, name)[:ANNOTATED] for name in ("xy", "visible", "confidence")}
    return replace(tracks, **part)
