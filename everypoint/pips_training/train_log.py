"""What a training shows in TensorBoard: its metrics, and pictures of tracks."""

from __future__ import annotations

from typing import Any

import cv2
import numpy as np

from everypoint.pips_training.clip import Sample


def show(board: Any, step: int, values: dict[str, float], tracked: tuple[Sample, np.ndarray] | None) -> None:
    """Write the values of a step to TensorBoard, if there is one, and a clip's true tracks beside estimated ones."""
    if board is None:
        return
    for name, value in values.items():
        board.add_scalar(name, value, step)
    if tracked is not None:
        both = [drawn(tracked[0], tracked[0].trajs), drawn(*tracked)]
        board.add_image("tracks/truth_and_estimate", np.concatenate(both, 1), step, dataformats="HWC")


def drawn(clip: Sample, trajs: np.ndarray) -> np.ndarray:
    """The first frame with tracks [S, N, 2] drawn from blue (start) to red (end), uint8 [H, W, 3]."""
    picture = np.ascontiguousarray(clip.rgb[0].transpose(1, 2, 0))
    places = np.round(np.clip(np.nan_to_num(trajs), -1e4, 1e4)).astype(int)
    for t in range(1, len(trajs)):
        share = t / (len(trajs) - 1)
        for n in np.flatnonzero(clip.valids[0] > 0):
            colour = (round(255 * share), 64, round(255 * (1 - share)))
            cv2.line(picture, places[t - 1, n].tolist(), places[t, n].tolist(), colour, 1, cv2.LINE_AA)
    return picture
