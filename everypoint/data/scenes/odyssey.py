"""Render a small data set in the format of PointOdyssey, with exact tracks, depth, masks, normals and cameras.

``ROOT/{train,val,test}/SEQ/`` contains ``rgbs/rgb_%05d.jpg``, ``depths/depth_%05d.png`` (uint16, 65535 = 1000 m),
``masks/mask_%05d.png`` (one grey value per object), ``normals/normal_%05d.jpg``, ``anno.npz`` and ``info.npz``.
Positions in ``anno.npz`` are index coordinates in pixels, as PointOdyssey's readers expect them.
"""

from __future__ import annotations

from pathlib import Path
from typing import Literal

import numpy as np

from everypoint.base.artifacts import atomic
from everypoint.data.scenes.presets import PRESETS, preset
from everypoint.data.scenes.render import encoded, render
from everypoint.data.scenes.scene import Scene, surface_at
from everypoint.data.scenes.truth import ground_truth, pixel_centres, sample_points, surface_points
from everypoint.errors import InputError
from everypoint.geometry import raster_to_index

FAR = 1000.0  # largest depth that can be stored, in metres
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

    Raises:
        InputError: there is less than one sequence, two frames, one point or 16 pixels per side.
    """
    if sequences < 1 or frames < 2 or points < 1 or min(size) < 16:
        raise InputError(
            f"cannot render {sequences} sequences of {frames} frames at {size[0]}x{size[1]} with {points} points",
            cure="use at least 1 sequence, 2 frames, 16 pixels per side and 1 point",
        )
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
        layer, _, nearness = surface_at(scene, t, pixel_centres(scene))
        depth = np.divide(1.0, nearness, out=np.zeros_like(nearness), where=nearness > 0)  # 0 where there is no layer
        layer, depth = layer.reshape(scene.size), depth.reshape(scene.size)
        images = {
            f"rgbs/rgb_{t:05d}.jpg": picture,
            f"depths/depth_{t:05d}.png": np.rint(np.clip(depth / FAR, 0, 1) * 65535).astype(np.uint16),
            f"masks/mask_{t:05d}.png": np.where(layer < 0, 0, greys[layer]).astype(np.uint8),
            f"normals/normal_{t:05d}.jpg": _normals(scene, t)[layer],
        }
        for name, image in images.items():
            atomic.write_bytes(folder / name, encoded(image, Path(name).suffix))
    arrays = annotations(scene, points, seed, layout)
    atomic.save_npz(folder / "info.npz", **{name: np.array(array.shape) for name, array in arrays.items()})
    atomic.save_npz(folder / "anno.npz", **arrays)


def annotations(scene: Scene, points: int, seed: int, layout: str = "v1.2") -> dict[str, np.ndarray]:
    """The arrays of ``anno.npz``.

    ``trajs_2d`` float32 [T, N, 2] are index pixels, nan behind the camera, and ``trajs_3d`` float32 [T, N, 3] are world
    coordinates. ``intrinsics`` K float32 [T, 3, 3] and ``extrinsics`` (R, t) float32 [T, 4, 4] map world coordinates X
    to the image: K (R X + t) / z is ``trajs_2d``. Visibility is ``visibs`` and ``valids`` bool [T, N], or
    ``visibilities``.
    """
    queries = sample_points(scene, points, seed)
    tracks, visible = ground_truth(scene, queries)
    valid = np.isfinite(tracks).all(axis=-1)
    world, intrinsics, extrinsics = _world(scene, queries), *_cameras(scene)
    arrays = {
        "trajs_2d": raster_to_index(tracks).astype(np.float32),
        "trajs_3d": world.astype(np.float32),
        "intrinsics": intrinsics.astype(np.float32),
        "extrinsics": extrinsics.astype(np.float32),
    }
    if layout == "v1.0":
        return arrays | {"visibilities": np.where(valid, visible.astype(np.uint8), np.uint8(2))}
    return arrays | {"visibs": visible & valid, "valids": valid}


def _normals(scene: Scene, t: int) -> np.ndarray:
    """The normal of every layer as a colour uint8 [L, 3], in camera axes and pointing towards the camera."""
    _, axes = scene.camera.pose.at(scene.progress(t))
    normals = np.empty((len(scene.layers), 3))
    for index, layer in enumerate(scene.layers):
        _, basis = layer.pose.at(scene.progress(t))
        normal = axes.T @ np.cross(*(basis @ layer.place)[:, :2].T)
        normals[index] = normal / np.linalg.norm(normal) * (-1 if normal[2] > 0 else 1)
    return np.rint((normals + 1) * 127.5).astype(np.uint8)


def _world(scene: Scene, queries: np.ndarray) -> np.ndarray:
    """World positions float64 [T, N, 3] of the surface points visible at the queries."""
    layer, uv = surface_points(scene, queries)
    world = np.empty((scene.frames, len(queries), 3))
    for t in range(scene.frames):
        for index in np.unique(layer):
            of_layer = layer == index
            origin, basis = scene.layers[index].pose.at(scene.progress(t))
            place = scene.layers[index].place
            world[t, of_layer] = origin + (uv[of_layer] @ place[:, :2].T + place[:, 2]) @ basis.T
    return world


def _cameras(scene: Scene) -> tuple[np.ndarray, np.ndarray]:
    """Intrinsics [T, 3, 3] for index pixels and extrinsics [T, 4, 4] (camera from world), float64."""
    height, width = scene.size
    focal = scene.camera.focal * height
    centre = raster_to_index(np.array([width, height]) / 2)
    intrinsics = np.array([[focal, 0, centre[0]], [0, focal, centre[1]], [0, 0, 1]])
    extrinsics = np.tile(np.eye(4), (scene.frames, 1, 1))
    for t in range(scene.frames):
        eye, axes = scene.camera.pose.at(scene.progress(t))
        extrinsics[t, :3, :3] = axes.T
        extrinsics[t, :3, 3] = -axes.T @ eye
    return np.tile(intrinsics, (scene.frames, 1, 1)), extrinsics
