"""Videos for tests, written as the stage ``frames`` writes them."""

from pathlib import Path

import numpy as np

from everypoint.base.artifacts.video import VideoMeta, write_video


def save_video(folder: Path, frames: np.ndarray, meta: VideoMeta) -> None:
    """Write frames uint8 [T, H, W, 3] RGB and their description."""

    def read(keep):
        for frame in frames:
            keep(frame)
        return meta

    write_video(folder, read)
