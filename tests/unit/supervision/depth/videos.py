"""Small videos for the tests of depth."""

from pathlib import Path

import numpy as np

from everypoint.base.artifacts.video import VideoMeta
from everypoint.supervision.depth.base import DepthBackend


def frames_and_meta(
    count: int, size: tuple[int, int] = (16, 24), *, start: int = 0, stride: int = 1
) -> tuple[np.ndarray, VideoMeta]:
    """Frames uint8 [count, H, W, 3] of noise, and their description."""
    frames = np.random.default_rng(count).integers(0, 256, (count, *size, 3), dtype=np.uint8)
    meta = VideoMeta("clip", "clip.mp4", "0" * 64, 10.0, count, *size, *size, start=start, stride=stride)
    return frames, meta


def depth_of(backend: DepthBackend, frames: np.ndarray, meta: VideoMeta, place: Path | None = None) -> np.ndarray:
    """The depth float16 [T, h, w] that the stage stores before it looks for unknown values."""
    with np.errstate(over="ignore"):
        depth = np.stack([values.astype(np.float16) for values in backend.maps(frames, meta, place)])
    backend.finish(depth)
    return depth
