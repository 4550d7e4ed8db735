"""Speeds, angles, g and a corner pin from tracks of rendered scenes, whose unit is the metre.

python benchmarks/accuracy/measures.py [--crf 18]     # five minutes on 2 cores
"""

from __future__ import annotations

import argparse
import dataclasses
import tempfile
from collections.abc import Iterator
from pathlib import Path

import numpy as np

import everypoint
from benchmarks.common.runs import markdown, provenance
from everypoint.applications.measure.curves import Curve as Measured
from everypoint.applications.measure.homography import mapped
from everypoint.data.scenes.motion import Curve, Pose
from everypoint.data.scenes.render import render
from everypoint.data.scenes.scene import Camera, Layer, Scene, at
from everypoint.data.scenes.shapes import Disc, Plane, Rectangle
from everypoint.data.scenes.textures import make_texture
from everypoint.data.scenes.truth import ground_truth
from everypoint.data.video.writing.encode import write_mp4

SIZE, FRAMES, FPS, G = (480, 854), 40, 30, 9.81
CORNERS = np.array([(-1.0, -1), (1, -1), (1, 1), (-1, 1)])
PAINT = make_texture(2, 2.6, hue=0.05)


def wall(depth: float) -> Layer:
    """What lies behind everything."""
    return Layer("wall", Plane(), make_texture(1, 4.5, hue=0.33), Pose(at(0, 0, depth)))


def places(scene: Scene, layer: int, uv: np.ndarray) -> np.ndarray:
    """Pixels [T, N, 2] of points of a layer."""
    return mapped(scene.homographies[:, layer], np.array(uv, float))


def tracked(scene: Scene, xy: np.ndarray, crf: int | None) -> everypoint.Tracks:
    """The tracks of pixels of the first frame."""
    frames, queries = render(scene, samples=2), np.insert(xy, 0, 0, axis=1)
    if crf is None:
        return everypoint.track(frames, queries, fps=FPS)
    with tempfile.TemporaryDirectory() as folder:
        write_mp4(Path(folder) / "clip.mp4", frames, FPS, crf=crf)
        return everypoint.track(Path(folder) / "clip.mp4", queries)


def row(name: str, curves: list[Measured], truth: np.ndarray, percent: bool) -> list[str]:
    """The errors of curves in all frames, and how many are within two of their standard deviations."""
    value, sd = np.array([curve[:2] for curve in curves]).swapaxes(0, 1)
    off = np.abs(value - truth)
    return [name, *spread(100 * off / truth if percent else off), f"{100 * np.mean(off < 2 * sd):.0f} %"]


def spread(off: np.ndarray) -> list[str]:
    """Median, 95 % bound and the largest."""
    return [f"{np.quantile(off, share):.3f}" for share in (0.5, 0.95, 1)]


def arm(askew: bool, crf: int | None) -> Iterator[list[str]]:
    """An arm of two boards moves at 1 m/s and bends, seen straight on with a line or from the side with a rectangle."""
    way, bend = Curve((-0.7, -0.2, 3), ((FRAMES - 1) / FPS, 0, 0)), Curve((0, 0, 0.5), (0, 0, 1.0))
    upper, lower = (
        Layer("arm", Rectangle(0.3, 0.1), PAINT, pose, np.array([[1, 0, middle], [0, 1, 0], [0, 0, 0]]))
        for pose, middle in ((Pose(way), -0.2), (Pose(way, bend), 0.45))
    )
    camera = Camera(Pose(at(-1.5, -0.4, 0.4), at(-0.13, 0.5, 0))) if askew else Camera()
    scene = Scene((wall(3.001), upper, lower), camera, SIZE, FRAMES, 1.0)
    joints = np.vstack([places(scene, 1, [(-0.2, 0), (0.2, 0)])[0], places(scene, 2, [(0.15, 0)])[0]])
    tracks = tracked(scene, joints, crf)
    known = places(scene, 1, CORNERS * (0.75, 0.5) + (0.8, 0))[0]
    found = (tracks.calibrate(known, (1.5, 1)) if askew else tracks.calibrate(known[:2], 1.5)).measure()
    angle, view = np.linspace(0.5, 1.5, FRAMES), "from the side" if askew else "straight on"
    speeds = np.abs(1 + np.outer([0, 0, 0.6], 1j * np.exp(1j * angle)) * FPS / (FRAMES - 1))
    yield row(f"speed, {view}, %", [found.speed(name) for name in "012"], speeds, True)
    yield row(f"angle, {view}, degrees", [found.angle(*"012")], 180 - np.degrees(angle), False)


class Falling(Curve):
    """A throw, filmed at 240 frames per second for 0.4 s."""

    def at(self, s: float) -> np.ndarray:
        """The place at progress ``s``."""
        return super().at(s) + np.array([0, G / 2 * (0.4 * s) ** 2, 0])


def ball(crf: int | None) -> Iterator[list[str]]:
    """The file plays at 30 frames per second."""
    thrown = Layer("ball", Disc(0.1), PAINT, Pose(Falling((-0.2, -0.4, 2), (0.3, 0, 0))))
    scene = Scene((wall(3), thrown), size=SIZE, frames=97, noise=1.0)
    ruler = places(scene, 1, [(0, 0), (0, 1)])[0]
    tracks = tracked(scene, ruler[:1], crf).calibrate(ruler, 1, capture_fps=240)
    mean = -tracks.measure().point("0")["ay"].value.mean()
    yield [f"g, mean of all frames ({mean:.3f}), %", f"{100 * abs(mean / G - 1):.3f}", "", "", ""]
    for window, order in ((9, 3), (97, 2)):
        curve = tracks.measure(window=window, order=order).point("0")["acceleration"]
        yield row(f"g, window {window}, order {order}, %", [curve], np.array(G), True)


def board(crf: int | None) -> Iterator[list[str]]:
    """48 points on a board that turns and comes closer, while a disc passes in front of it."""
    pose = Pose(Curve((-0.5, 0, 3.3), (0.9, 0.1, -0.4)), Curve((0.1, -0.3, 0), (-0.3, 0.7, 0.2)))
    disc = Layer("disc", Disc(0.2), make_texture(3, 2.6, hue=0.6), Pose(Curve((0.6, 0, 2.2), (-0.8, 0.05, 0))))
    scene = Scene((wall(4.5), Layer("board", Rectangle(0.8, 0.55), PAINT, pose), disc), size=SIZE, frames=FRAMES)
    grid = np.stack(np.meshgrid(np.linspace(-0.7, 0.7, 8), np.linspace(-0.46, 0.46, 6)), -1).reshape(-1, 2)
    tracks = tracked(dataclasses.replace(scene, noise=1.0), places(scene, 1, grid)[0], crf)
    corners, hidden = places(scene, 1, CORNERS * (0.8, 0.55)), 1 - ground_truth(scene, tracks.queries)[1].mean(axis=1)
    off = np.linalg.norm(tracks.plane(corners[0]).corners - corners, axis=-1)
    yield [f"corner pin, up to {100 * hidden.max():.0f} % of the points hidden, px", *spread(off), ""]


if __name__ == "__main__":
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--crf", type=int, help="compress the frames with H.264 of this quality")
    crf = parser.parse_args().crf
    print(provenance())
    rows = [*arm(False, crf), *arm(True, crf), *ball(crf), *board(crf)]
    print(markdown(["error of", "median", "95 %", "largest", "within 2 sd"], rows))
