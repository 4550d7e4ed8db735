"""Renders a random scene, finds the exact tracks of its points, and spoils the frames as cameras do."""

from collections.abc import Sequence
from typing import NamedTuple

import numpy as np

from training.simulation import scenes
from training.simulation.parts import log_uniform
from training.simulation.spoiling import spoiled
from training.simulation.world import World, mujoco

SIZES = ((256, 256), (128, 128), (192, 256), (320, 560))  # (H, W)
SIZE_SHARES = (0.5, 0.2, 0.15, 0.15)
POINTS, MOVING_SHARE = 160, 0.62
SAMPLED_FRAMES, RAYS_PER_FRAME = 4, 1200  # from which the points are drawn
EXPOSURES = 3  # that are averaged for motion blur


class Video(NamedTuple):
    """Frames with the truth of N points, in raster pixels."""

    frames: np.ndarray  # uint8 [T, H, W, 3]
    xy: np.ndarray  # float32 [T, N, 2], also where a point is occluded
    visible: np.ndarray  # bool [T, N]


def simulate(kind: str, seed: int, photos: Sequence[np.ndarray] = (), rate: int = 1) -> Video:
    """The video of a seed, with a ``kind`` of :mod:`simulation.scenes`. Crops of ``photos`` are among its textures.

    Things move as far per frame as they do between two key frames, or farther, since the selection sees only those.
    A higher ``rate`` shows the same action in that many times the frames.
    """
    random = np.random.default_rng(seed)
    size, frames = SIZES[random.choice(len(SIZES), p=SIZE_SHARES)], rate * round(log_uniform(random, 11, 34))
    shutter = np.linspace(0, random.uniform(0.1, 0.4), EXPOSURES) if random.random() < 0.25 else np.zeros(1)
    times = (np.arange(frames)[:, None] + shutter).ravel() / rate
    scene = getattr(scenes, kind)(random, times, photos)
    world, numbers = World(scene, len(times), size, random), np.arange(len(times)).reshape(frames, -1)
    with mujoco.Renderer(world.model, *size) as renderer:

        def render(number: int) -> np.ndarray:
            world.show(number)
            renderer.update_scene(world.data, 0)
            return np.asarray(renderer.render())

        images = np.array([np.mean([render(of) for of in exposures], 0, np.float32) for exposures in numbers])
    return Video(spoiled(images, random), *true_tracks(world, numbers[:, len(shutter) // 2], size, random))


def true_tracks(
    world: World, numbers: np.ndarray, size: tuple[int, int], random: np.random.Generator
) -> tuple[np.ndarray, np.ndarray]:
    """Positions [T, N, 2] and visibility [T, N] at some of the world's times. Most points lie on moving bodies."""
    drawn = []
    for number in (numbers[0], *random.choice(numbers, SAMPLED_FRAMES - 1)):
        world.show(number)
        drawn.append(world.surface_points(random.random((RAYS_PER_FRAME, 2)) * size[::-1]))
    bodies, points = map(np.concatenate, zip(*drawn, strict=True))
    weight = (bodies > 0) / np.sqrt(np.bincount(bodies)[bodies])  # small things get more than their share
    moves = world.moves[bodies]
    weight *= np.where(moves, MOVING_SHARE, 1 - MOVING_SHARE) / np.bincount(moves, weight)[moves.astype(int)].clip(1)
    chosen = random.choice(len(bodies), POINTS, replace=False, p=weight / weight.sum())
    found = []
    for number in numbers:
        world.show(number)
        found.append(world.project(bodies[chosen], points[chosen]))
    xy, visible = map(np.array, zip(*found, strict=True))
    return xy.astype(np.float32), visible
