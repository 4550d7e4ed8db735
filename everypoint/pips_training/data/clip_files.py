"""One exported clip on disk: ``{index:06d}/rgb.mp4`` and ``{index:06d}/track.npz``.

``track.npz`` contains ``track_g`` float32 [S, N, 4] (x, y, visible, valid; index pixels) and ``meta`` (JSON) with the
clip's origin and the sha256 of its video. The video is written first, and both files atomically. So a clip is complete
if both files exist and match, and no list of finished clips is needed.
"""

from __future__ import annotations

import json
import os
from collections.abc import Iterable
from pathlib import Path
from typing import Any

import numpy as np

from everypoint.base.artifacts import atomic
from everypoint.base.artifacts.folder import sha256_of
from everypoint.data.video.decoding.ffmpeg import Stream
from everypoint.data.video.decoding.frame_stream import FrameStream
from everypoint.data.video.writing.encode import write_mp4
from everypoint.errors import ArtifactError, InputError

VIDEO, TRACKS = "rgb.mp4", "track.npz"
FPS = 24.0
CRF = 20


def clip_folder(root: str | Path, index: int) -> Path:
    """The folder of clip ``index``."""
    return Path(root) / f"{index:06d}"


def write_clip(folder: Path, frames: Iterable[np.ndarray], table: np.ndarray, source: dict[str, Any]) -> None:
    """Write frames uint8 [H, W, 3] and tracks float32 [S, N, 4]. Equal arguments give equal bytes."""
    atomic.sweep_stale(folder)
    write_mp4(folder / VIDEO, frames, FPS, crf=CRF, threads=1)
    meta = {**source, "sha256": sha256_of(folder / VIDEO)}
    atomic.save_npz(folder / TRACKS, track_g=table, meta=np.array(json.dumps(meta, sort_keys=True)))


def is_whole(folder: Path, shape: tuple[int, int]) -> bool:
    """Whether the clip is complete: both files are intact, match, and have S frames and N tracks."""
    if not os.path.exists(folder / TRACKS):
        return False
    try:
        arrays = atomic.load_npz(folder / TRACKS)
        meta = json.loads(str(arrays["meta"]))
        return arrays["track_g"].shape == (*shape, 4) and meta["sha256"] == sha256_of(folder / VIDEO)
    except ArtifactError, OSError, KeyError, TypeError, ValueError:
        return False


def read_table(folder: Path) -> np.ndarray:
    """``track_g`` float32 [S, N, 4]; raises :class:`InputError` if the file is missing, damaged or of another kind.

    Clips exported by other programs, which have no ``meta``, can be read as well.
    """
    table = atomic.load_npz(folder / TRACKS, ("track_g",), cure="export it again").get("track_g")
    if table is None or table.ndim != 3 or table.shape[2] != 4 or table.dtype.kind != "f":
        raise InputError(
            f"clip {folder} cannot be used", f"{TRACKS} has no track_g of shape (S, N, 4)", "export it again"
        )
    return table.astype(np.float32)


def read_frames(folder: Path, count: int) -> list[np.ndarray]:
    """Up to ``count`` frames, uint8 [H, W, 3] RGB, at the file's own size; fewer if the video is damaged or missing."""
    stream = Stream(folder / VIDEO, "mp4/mov", "h264", 0, 0, FPS, None, False, 1.0, False, False)
    return list(FrameStream(stream, count=count))
