"""Random scenes with their cameras: a robot at a table or in a workshop, movers in a field or in a studio."""

from collections.abc import Sequence
from typing import NamedTuple

import numpy as np
from scipy.ndimage import gaussian_filter1d
from scipy.spatial.transform import Rotation

from training.simulation import actors
from training.simulation.actors import REACH, UP
from training.simulation.parts import Materials, Part, Shape, about_z, log_uniform, thing, unit, wander


class Scene(NamedTuple):
    """Parts, and the pose of a camera that looks along its -z."""

    parts: list[Part]
    camera: Part
    field_of_view: float  # vertical, in degrees


def table(random: np.random.Generator, times: np.ndarray, photos: Sequence[np.ndarray]) -> Scene:
    """An arm that moves things, seen from a tripod, from a hand-held camera, or from its own wrist."""
    materials, speed = Materials(random, random.uniform(0.25, 1), photos), log_uniform(random, 0.018, 0.12)
    top = Shape("box", (*random.uniform(0.4, 0.8, 2), 0.02), materials.draw(), (0, 0, -0.02))
    parts = [_room(materials, 2.0, -0.5), Part([top], np.zeros(3), Rotation.identity())]
    parts += [_resting(random, materials, log_uniform(random, 0.02, 0.12), 0.6) for _ in range(random.integers(8))]
    loads = [_resting(random, materials, random.uniform(0.025, 0.07), REACH) for _ in range(random.integers(1, 5))]
    hand, loads = actors.pick_and_place(random, times, speed, loads)
    side = random.uniform(0, 2 * np.pi)
    parts += loads + actors.arm(random, materials, hand, about_z(side).apply([-0.55, 0, 0]))
    if random.random() < 0.35:
        parts += actors.door(random, materials, times, speed)
    if random.random() < 0.25:
        parts += actors.rope(random, materials, times * speed * 20, hand.position + 0.1 * UP, 0.35)
    if random.random() < 0.15:
        tilt = hand.rotation * Rotation.from_euler("x", random.uniform(0.1, 0.5))
        return Scene(parts, Part([], hand.position + hand.rotation.apply([0, -0.1, 0.14]), tilt), 75.0)
    target = np.tile(np.r_[random.normal(0, 0.05, 2), 0.08], (len(times), 1))
    angles = side + random.uniform(-2, 2), random.uniform(0.3, 1.3)
    return _filmed(random, times, parts, target, angles, speed * (random.random() < 0.3))


def workshop(random: np.random.Generator, times: np.ndarray, photos: Sequence[np.ndarray]) -> Scene:
    """Large, plain things that move slowly before a still camera, so that their middles seem to rest."""
    materials, speed = Materials(random, random.uniform(0.75, 1), photos), log_uniform(random, 0.018, 0.055)
    azimuth = random.uniform(0, 2 * np.pi)
    loads = [_resting(random, materials, random.uniform(0.04, 0.09), REACH) for _ in range(random.integers(2, 4))]
    hand, loads = actors.pick_and_place(random, times, speed, loads)
    parts = [_room(Materials(random, 0.6, photos), 2.0, 0.0), *loads]
    parts += actors.arm(random, materials, hand, about_z(azimuth + random.uniform(-1.5, 1.5)).apply([-0.55, 0, 0]))
    if random.random() < 0.7:
        parts += actors.door(random, materials, times, speed / 2, azimuth + random.uniform(-0.6, 1.2))
    return _filmed(random, times, parts, np.tile(0.1 * UP, (len(times), 1)), (azimuth, random.uniform(0.3, 1)), 0.0)


def field(random: np.random.Generator, times: np.ndarray, photos: Sequence[np.ndarray]) -> Scene:
    """Animals, vehicles and flying things among poles and rocks. Most cameras follow the first of them."""
    materials, speed = Materials(random, random.uniform(0, 0.35), photos), log_uniform(random, 0.006, 0.05)
    parts = [_room(materials, random.uniform(3, 4.5), 0.0)]
    parts += [_resting(random, materials, log_uniform(random, 0.03, 0.25), 1.4) for _ in range(random.integers(3, 16))]
    for _ in range(random.integers(10)):
        pole = Shape("cylinder", (log_uniform(random, 0.005, 0.06), random.uniform(0.2, 0.9), 0), materials.draw(2))
        lean = Rotation.from_rotvec(random.normal(0, 0.15, 3))
        parts.append(Part([pole], np.r_[random.uniform(-1, 1, 2), 0], lean))
    kinds = actors.animal, actors.animal, actors.vehicle, actors.flyer
    movers = [kinds[random.integers(4)](random, materials, times, speed) for _ in range(random.integers(1, 5))]
    followed = gaussian_filter1d(movers[0][0].position, len(times) / 10, axis=0, mode="nearest")
    moves = random.random() < 0.8
    target = followed if moves else np.tile(followed.mean(0), (len(times), 1))
    angles = random.uniform(0, 2 * np.pi), random.uniform(0.03, 0.6)
    return _filmed(random, times, parts + [part for mover in movers for part in mover], target, angles, speed * moves)


def studio(random: np.random.Generator, times: np.ndarray, photos: Sequence[np.ndarray]) -> Scene:
    """Large things that pass over a plain floor, where the flows follow them. Most cameras stand still."""
    plain, mixed, speed = Materials(random, 1, photos), Materials(random, 0.3, photos), log_uniform(random, 0.015, 0.06)
    parts = [_room(plain, 2.0, 0.0)]
    parts += [_resting(random, mixed, log_uniform(random, 0.02, 0.1), 0.5) for _ in range(random.integers(2, 9))]
    kinds = actors.flyer, actors.flyer, actors.vehicle, actors.animal
    for _ in range(random.integers(1, 4)):
        parts += kinds[random.integers(4)](random, mixed, times, speed)
    target, angles = np.tile(0.1 * UP, (len(times), 1)), (random.uniform(0, 2 * np.pi), random.uniform(0.5, 1.4))
    return _filmed(random, times, parts, target, angles, speed * (random.random() < 0.2))


def _room(materials: Materials, half_side: float, floor: float) -> Part:
    """A floor of tiles, four walls and no ceiling."""
    ground, tile = materials.draw(), half_side / 3
    places = [(2 * tile * x, 2 * tile * y, -0.01) for x in (-1, 0, 1) for y in (-1, 0, 1)]
    shapes = [Shape("box", (tile, tile, 0.01), ground, place) for place in places]
    for axis in np.eye(3)[:2]:
        size = half_side * (1 - 0.99 * axis) * (1, 1, 0.5)
        shapes += [Shape("box", size, materials.draw(), half_side * (side * axis + UP / 2)) for side in (-1, 1)]
    return Part(shapes, floor * UP, Rotation.identity())


def _resting(random: np.random.Generator, materials: Materials, size: float, reach: float) -> Part:
    place = np.r_[random.uniform(-reach, reach, 2), 0.8 * size]
    return Part(thing(random, materials, size), place, about_z(random.uniform(0, 2 * np.pi)))


def _filmed(
    random: np.random.Generator,
    times: np.ndarray,
    parts: list[Part],
    target: np.ndarray,
    angles: tuple[float, float],
    speed: float,
) -> Scene:
    """The scene from a camera that looks at ``target`` [T, 3] from an azimuth and elevation. At speed 0 it is still."""
    field_of_view = random.uniform(28, 60)
    distance = min(1.8, random.uniform(0.2, 0.42) / np.tan(np.radians(field_of_view) / 2))
    azimuth = angles[0] + speed * random.normal(0, 0.25) * times
    away = about_z(azimuth).apply([np.cos(angles[1]), 0, np.sin(angles[1])])
    travels = random.choice([0, 1, random.random()])  # else it only turns
    eye = target.mean(0) + travels * (target - target.mean(0)) + distance * away
    eye += speed * random.uniform(0, 3) * wander(random, times, 12.0) * (1, 1, 0.3)
    z = unit(eye - target)
    x = unit(np.cross(UP, z))
    shake = Rotation.from_rotvec(speed * log_uniform(random, 0.02, 0.5) * wander(random, times, random.uniform(2, 8)))
    rotation = Rotation.from_matrix(np.stack([x, np.cross(z, x), z], -1)) * shake
    return Scene(parts, Part([], eye, rotation), field_of_view)
