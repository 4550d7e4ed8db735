"""What moves in a scene: robots' arms with their loads, doors, cables, animals, vehicles and flying things.

Each function takes the times [T] in frames, and returns rigid parts. A speed is in metres per frame.
"""

import itertools

import numpy as np
from scipy.spatial.transform import Rotation

from training.simulation.parts import Materials, Part, Shape, about_z, link, thing, unit, wander, with_pauses

UP = np.array([0.0, 0.0, 1.0])
REACH = 0.25  # from the middle of a table, within which things are put
ARM_LINK = 0.5


def pick_and_place(
    random: np.random.Generator, times: np.ndarray, speed: float, loads: list[Part]
) -> tuple[Part, list[Part]]:
    """The pose of a hand that lifts or pushes one resting load after another, and the loads as it moves them."""
    places = [load.position for load in loads]
    stops = [np.r_[random.uniform(-REACH, REACH, 2), random.uniform(0.1, 0.3), 0, 0, random.uniform(-1, 1)]]
    knots, carries = [0.0], []

    def go(position: np.ndarray, rotation: np.ndarray, pause: float = 0.0) -> None:
        stop = np.r_[position, rotation]
        way = np.linalg.norm(stop[:3] - stops[-1][:3]) + 0.1 * np.linalg.norm(stop[3:] - stops[-1][3:])
        knots.append(knots[-1] + 0.5 + pause + way / speed * random.uniform(0.8, 1.4))
        stops.append(stop)

    while knots[-1] <= times.max():
        number, lift = random.integers(len(loads)), UP * random.uniform(0.05, 0.25) * (random.random() < 0.8)
        start, turned = places[number], stops[-1][3:] + UP * random.normal(0, 0.5)
        places[number] = np.r_[random.uniform(-REACH, REACH, 2), start[2]]
        go(start + 0.1 * UP, turned)
        go(start, turned, random.uniform(0, 2))
        grasped = knots[-1]
        go(start + lift, turned)
        turned = turned + UP * random.normal(0, 0.9)
        go(places[number] + lift, turned + random.normal(0, 0.3, 3) * lift.any())
        go(places[number], turned, random.uniform(0, 2))
        carries.append((number, grasped, knots[-1]))
        go(places[number] + 0.12 * UP, turned)

    def hand_at(at: np.ndarray) -> tuple[np.ndarray, Rotation]:
        whole, share = np.divmod(np.interp(at, knots, range(len(knots))), 1)
        eased = whole + share**2 * (3 - 2 * share)
        pose = np.column_stack([np.interp(eased, range(len(knots)), column) for column in np.transpose(stops)])
        return pose[:, :3], Rotation.from_euler("xyz", pose[:, 3:])

    moved = list(loads)
    for number, grasped, released in carries:
        (here, turn), (first, first_turn) = hand_at(times.clip(grasped, released)), hand_at(np.array([grasped]))
        change, load = turn * first_turn[0].inv(), moved[number]
        moved[number] = Part(load.shapes, here + change.apply(load.position - first[0]), change * load.rotation)
    return Part([], *hand_at(times)), moved


def arm(random: np.random.Generator, materials: Materials, hand: Part, base: np.ndarray) -> list[Part]:
    """A gripper at the poses of ``hand``, and the two links that lead to it from a ``base`` [3]."""
    shell, dark, radius = materials.draw(2), materials.draw(2), random.uniform(0.025, 0.055)
    gap, finger = random.uniform(0.025, 0.05), (random.uniform(0.004, 0.012), 0.012, 0.04)
    gripper = [Shape("box", finger, dark, (side * gap, 0, 0.03)) for side in (-1, 1)]
    palm = (gap + random.uniform(0.01, 0.05), 0.03, 0.025)
    gripper.append(Shape(random.choice(["box", "ellipsoid"]), palm, materials.draw(3), (0, 0, 0.085)))
    gripper.append(Shape("cylinder", (0.8 * radius, 0.06, 0), shell, (0, 0, 0.16)))
    gripper.append(Shape("cylinder", (0.85 * radius, 0.006, 0), dark, (0, 0, random.uniform(0.12, 0.2))))
    wrist, shoulder = hand.position + hand.rotation.apply(0.23 * UP), base + 0.3 * UP
    ahead = wrist - shoulder
    axis, half = unit(np.cross(ahead, UP)), np.linalg.norm(ahead, axis=-1, keepdims=True) / 2
    elbow = shoulder + ahead / 2 + unit(np.cross(axis, ahead)) * np.sqrt((ARM_LINK**2 - half**2).clip(0))
    limb = [
        Shape("capsule", (radius, ARM_LINK / 2, 0), shell),
        Shape("cylinder", (1.15 * radius, 0.02, 0), dark, (0, 0, random.uniform(0.05, 0.22))),
    ]
    post = Part([Shape("cylinder", (1.3 * radius, 0.3, 0), shell)], base, Rotation.identity())
    return [hand._replace(shapes=gripper), link(shoulder, elbow, axis, limb), link(elbow, wrist, axis, limb), post]


def door(
    random: np.random.Generator, materials: Materials, times: np.ndarray, speed: float, azimuth: float | None = None
) -> list[Part]:
    """A cupboard whose front swings open or slides out. It faces the ``azimuth``, or any direction."""
    sides = random.uniform(0.06, 0.16, 3)
    facing = about_z(random.uniform(0, 2 * np.pi) if azimuth is None else azimuth)
    centre, material = np.r_[random.uniform(-REACH, REACH, 2), sides[2]], materials.draw(2)
    opened = np.abs(np.sin(with_pauses(random, times) * speed * 3))
    front = Shape("box", (0.008, *sides[1:]), material, (0, sides[1], 0))
    handle = Shape("capsule", (0.008, 0.03, 0), materials.draw(), (0.03, 1.6 * sides[1], 0))
    hinge = centre + facing.apply([sides[0] + 0.01, -sides[1], 0])
    if random.random() < 0.5:
        moving = Part([front, handle], hinge + 0 * opened[:, None], facing * about_z(-1.6 * opened))
    else:
        moving = Part([front, handle], hinge + facing.apply([0.2, 0, 0]) * opened[:, None], facing)
    return [Part([Shape("box", sides, material)], centre, facing), moving]


def rope(
    random: np.random.Generator, materials: Materials, clock: np.ndarray, start: np.ndarray, length: float
) -> list[Part]:
    """A bending cable, neck or tail that begins at ``start`` [T, 3]. It sways once in about six units of ``clock``."""
    pieces, radius = 8, length * random.uniform(0.012, 0.09)
    shapes = [Shape("capsule", (radius, length / pieces / 2, 0), materials.draw(6))]
    direction, bend = random.normal(size=3) + wander(random, clock, 6.0) / 2, wander(random, clock, 6.0) / 2
    steps = [unit(direction + bend * np.sin(piece / 2)) * length / pieces for piece in range(pieces)]
    axis = np.cross(direction[0], random.normal(size=3))
    return [link(*ends, axis, shapes) for ends in itertools.pairwise(np.cumsum([start, *steps], axis=0))]


def course(random: np.random.Generator, times: np.ndarray, speed: float) -> tuple[np.ndarray, Rotation, np.ndarray]:
    """The positions [T, 3] on the ground, headings and distances [T] of something that passes the scene's middle."""
    distance = speed * with_pauses(random, times)
    heading = random.uniform(0, 2 * np.pi) + random.uniform(0, 0.7) * wander(random, distance, 0.6, 1)[:, 0]
    path = np.cumsum(about_z(heading).apply([1, 0, 0]) * np.diff(distance, prepend=0)[:, None], axis=0)
    return path - path[random.integers(len(path))] + np.r_[random.normal(0, 0.2, 2), 0], about_z(heading), distance


def animal(random: np.random.Generator, materials: Materials, times: np.ndarray, speed: float) -> list[Part]:
    """A walker on two or four jointed legs. Its first part is its body."""
    (ground, heading, distance), size = course(random, times, speed), random.uniform(0.08, 0.2)
    coat, upright, phase = materials.draw(2), random.random() < 0.4, distance / size * random.uniform(1.5, 3)
    sides = size * (np.array([0.3, 0.42, 0.7]) if upright else np.array([1, 0.4, 0.45])) * random.uniform(0.8, 1.2, 3)
    bone, thickness = size * random.uniform(0.4, 0.65), size * random.uniform(0.05, 0.16)
    centre = ground + np.outer(2 * bone + sides[2] / 2 + 0.05 * size * np.sin(2 * phase), UP)
    facing = heading * Rotation.from_rotvec(random.uniform(0, 0.25) * wander(random, times, 8.0))
    parts = [Part([Shape("ellipsoid", sides, coat)], centre, facing)]
    nod = facing * Rotation.from_rotvec(0.35 * wander(random, times, 6.0))
    head = Shape("ellipsoid", size * random.uniform(0.2, 0.35, 3), materials.draw(4), (0, 0, 0.25 * size))
    parts.append(Part([head], centre + facing.apply(sides * ((0, 0, 0.9) if upright else (0.9, 0, 0.4))), nod))
    limb = [Shape("capsule", (thickness, bone / 2, 0), coat if random.random() < 0.5 else materials.draw(4))]
    for end, side in itertools.product((-1, 1), repeat=2):
        joint = centre + facing.apply(sides * ((0, side, 0.6 * end) if upright else (0.6 * end, 0.6 * side, -0.5)))
        swing = phase + np.pi * (end == side)
        for angle in (0.5 * np.sin(swing), 0.5 * np.sin(swing) + 0.4 * np.cos(swing) - 0.4):
            below = joint + heading.apply(bone * np.column_stack([np.sin(angle), 0 * angle, -np.cos(angle)]))
            parts.append(link(joint, below, heading.apply([0, 1, 0]), limb))
            joint = below
    tail = centre + facing.apply(sides * (-0.9, 0, 0.2))
    return parts + ([] if upright else rope(random, materials, times, tail, size))


def vehicle(random: np.random.Generator, materials: Materials, times: np.ndarray, speed: float) -> list[Part]:
    """A cart on four turning wheels. Its first part is its body."""
    (ground, heading, distance), size = course(random, times, speed), random.uniform(0.1, 0.25)
    radius, sides = size * random.uniform(0.15, 0.35), size * np.array([1, 0.45, random.uniform(0.15, 0.4)])
    cabin = Shape("ellipsoid", sides * (0.6, 0.9, 1.5), materials.draw(2), (0, 0, sides[2]))
    parts = [Part([Shape("box", sides, materials.draw(2)), cabin], ground + (radius + sides[2]) * UP, heading)]
    wheel = [Shape("cylinder", (radius, radius / 4, 0), materials.draw(4))]
    spin = heading * Rotation.from_euler("x", -np.pi / 2) * about_z(distance / radius)
    for end, side in itertools.product((-0.65, 0.65), (-1, 1)):
        parts.append(Part(wheel, ground + heading.apply([end * size, side * sides[1], radius]), spin))
    return parts


def flyer(random: np.random.Generator, materials: Materials, times: np.ndarray, speed: float) -> list[Part]:
    """A thing that drifts and tumbles above the ground."""
    distance = speed * with_pauses(random, times)
    position = wander(random, distance, 0.5) * (0.25, 0.25, 0.05) + (0, 0, 0.22)
    tumble = Rotation.from_rotvec(random.uniform(0, 1) * wander(random, distance, 0.6))
    return [Part(thing(random, materials, random.uniform(0.03, 0.12)), position, tumble * Rotation.random(rng=random))]
