"""Render a small data set in the format of HT21 (CroHD): moving discs as heads, with a box per head and frame.

Images are ``ROOT/HT21/train/HT21-NN/img1/%06d.jpg``, numbered from 1. ``gt/gt.txt`` has rows
``frame,id,left,top,width,height,conf,class,visibility``.
"""

from __future__ import annotations

from pathlib import Path

import numpy as np

from everypoint.base.artifacts import atomic
from everypoint.data.scenes.motion import Curve, Pose
from everypoint.data.scenes.render import encoded, render
from everypoint.data.scenes.scene import Layer, Scene, at
from everypoint.data.scenes.shapes import Disc, Plane
from everypoint.data.scenes.textures import make_texture
from everypoint.data.scenes.truth import project

WALL = 4.0  # distance of the wall from the camera
RADIUS = 0.09  # of each head


def write_heads(
    root: Path, sequences: int, frames: int, size: tuple[int, int], *, heads: int = 8, seed: int = 0
) -> None:
    """Render ``sequences`` videos with ``heads`` discs each into ``root``. Equal arguments give equal files.

    Every third head has no rows in a sixth of the frames, as if it had left. Hidden heads have visibility 0.
    """
    for n in range(sequences):
        scene = head_scene(frames, size, heads, seed + n)
        folder = Path(root) / "HT21" / "train" / f"HT21-{n + 1:02d}"
        for t, picture in enumerate(render(scene, samples=2)):
            atomic.write_bytes(folder / "img1" / f"{t + 1:06d}.jpg", encoded(picture, ".jpg"))
        atomic.write_text(folder / "gt" / "gt.txt", gt_text(scene, heads))


def head_scene(frames: int, size: tuple[int, int], heads: int, seed: int) -> Scene:
    """A scene with a wall and ``heads`` discs that swing in front of it at different distances; the camera is still."""
    rng = np.random.default_rng(seed)
    layers = [Layer("wall", Plane(), make_texture(seed * 100 + 1, 4.5, hue=0.55), Pose(at(0, 0, WALL)))]
    reach = 0.7 * size[1] / size[0]
    for n in range(heads):
        distance = 2.4 + 0.9 * n / heads
        start = (rng.uniform(-reach, reach) * 0.5, rng.uniform(-0.45, 0.45), distance)
        swing = (reach * rng.uniform(0.35, 0.6), rng.uniform(0.1, 0.3), 0.0)
        curve = Curve(start, (), swing, cycles=frames / 60 * rng.uniform(0.8, 1.2), phase=rng.uniform(0, 1))
        texture = make_texture(seed * 100 + 2 + n, 1.2, hue=rng.uniform())
        layers.append(Layer(f"head{n}", Disc(RADIUS), texture, Pose(curve)))
    return Scene(tuple(layers), size=size, frames=frames)


def gt_text(scene: Scene, heads: int) -> str:
    """The content of ``gt.txt``, ordered by frame."""
    rows = []
    layer = np.arange(1, heads + 1)
    for t in range(scene.frames):
        xy, visible = project(scene, t, layer, np.zeros((heads, 2)))
        depth = np.array([scene.layers[n].pose.at(0.0)[0][2] for n in layer])
        side = 2 * RADIUS * scene.camera.focal * scene.size[0] / depth
        for n in range(heads):
            away = n % 3 == 2 and scene.frames // 2 <= t < scene.frames // 2 + scene.frames // 6
            if not away:
                left, top = xy[n] - side[n] / 2
                rows.append(f"{t + 1},{n + 1},{left:.2f},{top:.2f},{side[n]:.2f},{side[n]:.2f},1,1,{int(visible[n])}")
    return "\n".join(rows) + "\n"
