"""Small made-up inputs of the report: tracks, frames, metrics, videos."""

from collections.abc import Iterable
from dataclasses import replace
from pathlib import Path
from typing import Any

import cv2
import numpy as np

from everypoint.applications.report.data import PresetReport, VideoReport
from everypoint.base.artifacts import atomic
from everypoint.base.artifacts.stored_tracks import save_tracks
from everypoint.base.artifacts.video import VideoMeta
from everypoint.results import Tracks

PROTOCOL = {
    "query_modes": ["strided"],
    "query_stride": 5,
    "frames": 8,
    "working_size": [48, 64],
    "scored_size": [256, 256],
}


def tracks_of(
    positions: np.ndarray, size: tuple[int, int], visible: np.ndarray | None = None, fps: float = 10.0
) -> Tracks:
    """Tracks from raster positions [T, N, 2], queried at frame 0."""
    frames, points = positions.shape[:2]
    visible = np.ones((frames, points), bool) if visible is None else visible
    queries = np.column_stack([np.zeros(points), positions[0]]).astype(np.float32)
    names = np.array([str(n) for n in range(points)], dtype=np.str_)
    return Tracks(positions.astype(np.float32), visible, visible.astype(np.float32), queries, names, size, fps)


def metrics(value: float | None = 0.5, mode: str = "strided", **scores: Any) -> dict[str, Any]:
    """The content of a metrics.json."""
    base = {
        "average_jaccard": value,
        "average_pts_within_thresh": 0.6,
        "occlusion_accuracy": 0.9,
        "temporal_coherence": 1.5,
        "d_avg": 61.0,
        "survival_16": 92.5,
        "median_l2": 1.25,
        "queries": 12,
        **{f"pts_within_{x}": 0.1 * k for k, x in enumerate((1, 2, 4, 8, 16), 1)},
        **{f"jaccard_{x}": 0.05 * k for k, x in enumerate((1, 2, 4, 8, 16), 1)},
    }
    curves = {"average_jaccard": [None, 0.5, 0.4, value], "error_median": [0.0, 1.0, None, 2.0]}
    return {"protocol": dict(PROTOCOL), "modes": {mode: base | scores}, "per_frame": {mode: curves}}


def meta(name: str = "clip", **changes: Any) -> VideoMeta:
    """The description of a video."""
    return replace(VideoMeta(name, f"videos/{name}.mp4", "ab", 24.0, 8, 48, 64, 48, 64), **changes)


def video(name: str = "clip", presets: Iterable[str] = ("chain", "best"), **changes: Any) -> VideoReport:
    """A video on which every preset was measured."""
    results = {preset: PresetReport(metrics=metrics(0.4 + 0.1 * k)) for k, preset in enumerate(presets)}
    return VideoReport(**({"name": name, "meta": meta(name), "results": results} | changes))


def player_files(folder: Path, frames: int = 6, size: tuple[int, int] = (48, 64), ids: str = "") -> tuple[Path, Path]:
    """The paths of ``frames.npy`` with noise and of ``tracks.npz`` with three points, whose ids end with ``ids``."""
    tracks = tracks_of(np.full((frames, 3, 2), 20.0) + np.arange(frames)[:, None, None], size)
    save_tracks(folder / "tracks.npz", replace(tracks, query_ids=np.array([f"{n}{ids}" for n in range(3)])))
    atomic.save_npy(folder / "frames.npy", np.random.default_rng(0).integers(0, 256, (frames, *size, 3), np.uint8))
    return folder / "frames.npy", folder / "tracks.npz"


def panned(frames: int, size: tuple[int, int], step) -> np.ndarray:
    """Grey frames uint8 [T, H, W, 3] of a texture that moves by ``step`` (x, y) px per frame."""
    noise = cv2.GaussianBlur(np.random.default_rng(0).normal(size=size), (0, 0), 3)
    texture = np.clip(128 + 400 * noise, 0, 255).astype(np.uint8)[..., None].repeat(3, -1)
    shifts = (np.column_stack([np.eye(2), np.multiply(step, t)]) for t in range(frames))
    return np.stack([cv2.warpAffine(texture, shift, size[::-1], borderMode=cv2.BORDER_WRAP) for shift in shifts])
