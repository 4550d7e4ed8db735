"""Render a small data set in the format of PointOdyssey, with the files that training and evaluation read.

``ROOT/{train,val,test}/SEQ/`` contains ``rgbs/rgb_%05d.jpg``, ``masks/mask_%05d.png`` (one grey value per object) and
``anno.npz``, whose positions are index coordinates in pixels, as PointOdyssey's readers expect them.
"""

from __future__ import annotations

from pathlib import Path
from typing import Literal

import numpy as np

from everypoint.base.artifacts import atomic
from everypoint.data.scenes.presets import PRESETS, preset
from everypoint.data.scenes.render import encoded, render
from everypoint.data.scenes.scene import Scene, surface_at
from everypoint.data.scenes.truth import ground_truth, pixel_centres, sample_points
from everypoint.geometry import raster_to_index

SPLITS = ("train", "val", "test")


def write_odyssey(
    root: Path,
    sequences: int,
    frames: int,
    size: tuple[int, int],
    *,
    points: int = 512,
    seed: int = 0,
    layout: Literal["v1.2", "v1.0"] = "v1.2",
) -> dict[str, list[str]]:
    """Render ``sequences`` scenes into ``root``; returns the names of the sequences by split.

    One sixth of the sequences go to ``val`` and one sixth to ``test``, but at least one each if there are three or
    more. Sequence n shows the n-th named scene, with textures and points of ``seed + n``. Equal arguments give equal
    files.

    Args:
        root: the folder of the data set.
        sequences: number of scenes.
        frames: frames per scene.
        size: (H, W) of the frames.
        points: tracks per sequence.
        seed: seed of the first sequence.
        layout: the release whose format is used. ``v1.0`` has ``visibilities`` (0 hidden, 1 visible, 2 invalid) instead
            of ``visibs`` and ``valids``.
    """
    split_of = _splits(sequences)
    names = list(PRESETS)
    written: dict[str, list[str]] = {split: [] for split in SPLITS}
    for n in range(sequences):
        name = names[n % len(names)]
        scene = preset(name, size, frames, seed + n)
        sequence = f"{name}_{n:02d}"
        write_sequence(Path(root) / split_of[n] / sequence, scene, points, seed + n, layout)
        written[split_of[n]].append(sequence)
    return written


def _splits(sequences: int) -> list[str]:
    """The split of each sequence: first ``train``, then ``val``, then ``test``."""
    share = max(1, sequences // 6) if sequences >= 3 else 0
    return ["train"] * (sequences - 2 * share) + ["val"] * share + ["test"] * share


def write_sequence(folder: Path, scene: Scene, points: int, seed: int, layout: str = "v1.2") -> None:
    """Write one scene as a sequence folder. ``anno.npz`` is written last, so a folder that has it is complete."""
    objects = list(dict.fromkeys(layer.name for layer in scene.layers))
    # Different grey values per object; zero means that there is none
    greys = np.array([1 + round(254 * (objects.index(layer.name) + 1) / len(objects)) for layer in scene.layers])
    greys = np.minimum(greys, 255)
    for t, picture in enumerate(render(scene)):
        layer = surface_at(scene, t, pixel_centres(scene))[0].reshape(scene.size)
        mask = np.where(layer < 0, 0, greys[layer]).astype(np.uint8)
        atomic.write_bytes(folder / f"rgbs/rgb_{t:05d}.jpg", encoded(picture, ".jpg"))
        atomic.write_bytes(folder / f"masks/mask_{t:05d}.png", encoded(mask, ".png"))
    atomic.save_npz(folder / "anno.npz", **annotations(scene, points, seed, layout))


def annotations(scene: Scene, points: int, seed: int, layout: str = "v1.2") -> dict[str, np.ndarray]:
    """The arrays of ``anno.npz``.

    ``trajs_2d`` float32 [T, N, 2] are index pixels, nan behind the camera. Visibility is ``visibs`` and ``valids`` bool
    [T, N], or ``visibilities``.
    """
    tracks, visible = ground_truth(scene, sample_points(scene, points, seed))
    valid = np.isfinite(tracks).all(axis=-1)
    arrays = {"trajs_2d": raster_to_index(tracks).astype(np.float32)}
    if layout == "v1.0":
        return arrays | {"visibilities": np.where(valid, visible.astype(np.uint8), np.uint8(2))}
    return arrays | {"visibs": visible & valid, "valids": valid}
