"""Scenes with thin and small things, designed for 16 frames at 854x480. Sizes and speeds are given for these."""

import functools
from collections.abc import Callable

import numpy as np

from everypoint.data.scenes.motion import Curve, Pose, rotation
from everypoint.data.scenes.scene import FIXED, Camera, Layer, Scene, at
from everypoint.data.scenes.shapes import Disc, Plane, Polygon, Rectangle
from everypoint.data.scenes.textures import make_plaster, make_texture

DEPTH = 3.0  # of the things
PIXEL = DEPTH / (FIXED.focal * 480)  # units there
SWAY = Camera(Pose(Curve((0, 0, 0), (-0.08, 0.02, 0))))


def rods(width: float, seed: int) -> Scene:
    """Three rods, ``width`` px wide, turn slowly and pass a wall at 6 px per frame."""
    wall = Layer("wall", Plane(), make_texture(seed * 100 + 1, 4.5, hue=0.33), Pose(at(0, 0, 4.5)))
    way, shape = 15 * 6 * PIXEL, Rectangle(width * PIXEL / 2, 0.8)
    poses = (
        Pose(Curve((-1.6, 0, DEPTH), (way, 0, 0)), Curve((0, 0, 0.1), (0, 0, 0.1))),
        Pose(Curve((-0.3, -0.1, DEPTH), (0.8 * way, 0.6 * way, 0)), Curve((0, 0, -0.3), (0, 0, 0.25))),
        Pose(Curve((1.5, 0, DEPTH), (-way, 0, 0)), Curve((0, 0, 0.4), (0, 0, -0.2))),
    )
    paints = [make_texture(seed * 100 + 2 + n, 2.6, hue=hue) for n, hue in enumerate((0.05, 0.6, 0.14))]
    return Scene((wall, *(Layer(f"rod {n}", shape, paints[n], pose) for n, pose in enumerate(poses))), noise=1.0)


def foot(seed: int) -> Scene:
    """A leg of 10 px stands on the ground, then lifts off faster and faster."""
    ground = Layer("ground", Plane(), make_texture(seed * 100 + 1, 3.5, hue=0.2), Pose(at(0, 0, DEPTH + 0.1)))
    lift, turn = np.array([1.3, -0.9, 0]), np.array([0, 0, 1.0])
    # s - sin(s) starts without speed or acceleration
    position = Curve((-0.3, 0.6, DEPTH), tuple(lift), tuple(-lift * 2 / np.pi), 0.25)
    pose = Pose(position, Curve((0, 0, 0), tuple(turn), tuple(-turn * 2 / np.pi), 0.25))
    hoof = Polygon(tuple((x * PIXEL, y * PIXEL) for x, y in ((-6, 0), (5, 0), (14, 12), (-7, 12))))
    leg = Rectangle(5 * PIXEL, 60 * PIXEL)
    layers = (
        Layer("foot", hoof, make_texture(seed * 100 + 2, 2.6, hue=0.7), pose),
        Layer("leg", leg, make_texture(seed * 100 + 3, 2.6, hue=0.05), pose, _spoke(0, 60 * PIXEL)),
    )
    return Scene((ground, *layers), SWAY, noise=1.0)


def hand(seed: int) -> Scene:
    """A hand with fingers of 9 px waves in front of a face of nearly the same colour."""
    wall = Layer("wall", Plane(), make_texture(seed * 100 + 1, 4.5, hue=0.58), Pose(at(0, 0, 4.5)))
    nod = Pose(Curve((0, 0, 3.4), (-0.1, 0.05, 0)), Curve((0, -0.2, 0), (0.1, 0.4, 0.1)))
    face = Layer("face", Disc(0.7), make_texture(seed * 100 + 2, 3.5, hue=0.07), nod)
    wave = Pose(Curve((-0.45, 0.3, DEPTH), (0.7, -0.1, 0)), Curve((0, 0, -0.25), (0, 0, 0.5)))
    skin, finger = make_texture(seed * 100 + 3, 2.6, hue=0.03), Rectangle(4.5 * PIXEL, 30 * PIXEL)
    fingers = [
        Layer("fingers", finger, skin, wave, _spoke(angle, 62 * PIXEL)) for angle in (-1.2, -0.45, -0.1, 0.25, 0.6)
    ]
    return Scene((wall, face, Layer("palm", Disc(32 * PIXEL), skin, wave), *fingers), SWAY, noise=1.0)


def wheel(seed: int) -> Scene:
    """A wheel with five equal spokes of 6 px rolls by, and turns by 24 degrees per frame: a third of their distance."""
    wall = Layer("wall", Plane(), make_texture(seed * 100 + 1, 4.5, hue=0.15), Pose(at(0, 0, 4.5)))
    rolls = Pose(Curve((-0.6, 0, DEPTH), (2 * np.pi * 30 * PIXEL, 0, 0)), Curve((0, 0, 0), (0, 0, 2 * np.pi)))
    body = Pose(Curve((-0.6, 0, DEPTH + 0.02), (2 * np.pi * 30 * PIXEL, 0, 0)))
    steel, spoke = make_texture(seed * 100 + 2, 2.6, hue=0.6), Rectangle(3 * PIXEL, 15 * PIXEL)
    spokes = [Layer("spokes", spoke, steel, rolls, _spoke(n * 2 * np.pi / 5, 15 * PIXEL)) for n in range(5)]
    car = Layer("car", Rectangle(120 * PIXEL, 50 * PIXEL), make_texture(seed * 100 + 3, 2.6, hue=0.02), body)
    return Scene((wall, car, *spokes), noise=1.0)


def cables(seed: int) -> Scene:
    """Black cables of 5 px before a painted wall with two pictures: one is fixed, one swings, one is carried by."""
    wall = Layer("wall", Plane(), make_plaster(seed * 100 + 1, 8.0), Pose(at(0, 0, DEPTH + 0.1)))
    pictures = [
        Layer(
            "wall",
            Rectangle(0.35, 0.3),
            make_texture(seed * 100 + 2 + n, 2.6, hue=0.5 * n),
            Pose(at(x, y, DEPTH + 0.09)),
        )
        for n, (x, y) in enumerate([(-0.9, -0.8), (1.9, 0.7)])
    ]
    black, cable = make_plaster(seed * 100 + 4, 2.6, light=0.2), Rectangle(2.5 * PIXEL, 150 * PIXEL)
    fixed = Pose(at(-1.7, 0, DEPTH + 0.08), at(0, 0, 0.15))
    swings = Pose(at(0, -1.2, DEPTH), Curve((0, 0, np.pi - 0.15), (0, 0, 0.25)))
    carried = Pose(Curve((0.8, -0.2, DEPTH), (50 * PIXEL, 40 * PIXEL, 0)), at(0, 0, -0.3))
    layers = (
        Layer("fixed", cable, black, fixed),
        Layer("swings", cable, black, swings, _spoke(0, 150 * PIXEL)),
        Layer("carried", cable, black, carried),
    )
    return Scene((wall, *pictures, *layers), SWAY, noise=1.0)


def _spoke(angle: float, distance: float) -> np.ndarray:
    """The place of a part that lies ``distance`` above the object's origin, turned around it by ``angle``."""
    return rotation(0, 0, angle) @ np.array([[1.0, 0, 0], [0, 1, -distance], [0, 0, 0]])


THIN: dict[str, Callable[[int], Scene]] = {
    **{f"rods{width}": functools.partial(rods, width) for width in (4, 8, 16)},
    "foot": foot,
    "hand": hand,
    "wheel": wheel,
    "cables": cables,
}
