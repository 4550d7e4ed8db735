"""Videos of puppets, cut from photographs, which turn, grow, shrink, bend, crease and swing their limbs."""

from collections.abc import Sequence

import cv2
import numpy as np

from training.layers import Chance, Layer, composed, rotations
from training.live.augment import Video
from training.sources import Cutout

MAX_TILT = 0.6  # by which the depth of a wall changes from the canvas's middle to its corner
LASTING_PERIOD_FRAMES = 25  # within which a puppet of a long video changes its appearance


def puppets(chance: Chance, cutouts: Sequence[Cutout]) -> Video:
    """Puppets between a wall and some poles or bushes, mostly before a moving camera."""
    pace, unrest = chance.between(0.4, 1.8), chance.between(0.15, 1.8) * chance.happens(0.8)
    pan, count = panning(chance, unrest), chance.random.integers(2, 7)
    front = [part for _ in range(count) for part in puppet(chance, cutouts, pace, chance.between(30, 330))]
    return composed(chance, wall(chance, pan, unrest), front + obstacles(chance, pan, unrest))


def crowd(chance: Chance, cutouts: Sequence[Cutout], pan: np.ndarray, heights: tuple[float, float]) -> Video:
    """People of ``heights`` between two limits who walk past each other, and turn. Some look alike."""
    random, people = chance.random, [of for of in cutouts if of.is_person]
    people, pace, front = [people[k] for k in random.integers(len(people), size=8)], chance.between(0.5, 1.6), []
    for height in np.sort([chance.between(*heights) for _ in range(random.integers(4, 10))]):
        steps = np.linspace(-0.5, 0.5, chance.frames)[:, None] * chance.frames * random.normal(0, (0.014, 0.002))
        path = pan + pace * height * chance.unit * steps
        front += puppet(chance, people, pace, height, path, is_upright=True)
    return composed(chance, wall(chance, pan, 0.2 * pan.any()), front)


def roaming(chance: Chance, cutouts: Sequence[Cutout]) -> Video:
    """A camera that slowly looks around, so that points leave the frame for long, and return in another perspective."""
    random, period = chance.random, chance.between(10, 20)
    pan = chance.unit * chance.noise(period, 2) * chance.between(110, 300) * (1, 0.6) + panning(chance, 0.15)
    pan -= pan.mean(0)
    picture = chance.picture(900 * chance.unit, 700 * chance.unit, "wall")
    back = Layer(chance, picture, chance.pose(chance.between(0.5, 1.6), period), chance.sides / 2 + pan, 0)
    back.tilt, front = _tilt(chance, 0.5 * chance.noise(period, 2)), []
    for parallax in np.sort(random.uniform(1.05, 1.6, random.integers(2, 7))):  # furniture
        picture = _cut_out(chance, cutouts, chance.unit * chance.between(80, 300))
        offsets = back.linear @ (random.normal(0, 0.45, 2) * chance.sides)
        front.append(Layer(chance, picture, back.linear, chance.sides / 2 + parallax * (pan + offsets), 0))
        front[-1].turn = 0.25 * chance.noise(period)
    for _ in range(random.integers(2)):
        front += puppet(chance, cutouts, 0.5, chance.between(40, 200), pan)
    return composed(chance, back, front)


def morphing(chance: Chance, cutouts: Sequence[Cutout]) -> Video:
    """A surface whose pattern gradually becomes another one, as in a time-lapse. Puppets may pass before it."""
    unrest = chance.between(0.05, 0.5)
    back = wall(chance, panning(chance, unrest), unrest)
    angles = np.linspace(0, chance.random.uniform(1.2, 2.4), chance.frames)
    back.becomes = chance.picture(*back.sides, "wall"), angles
    count = chance.random.integers(3)
    front = [part for _ in range(count) for part in puppet(chance, cutouts, 1, chance.between(40, 200))]
    return composed(chance, back, front)


def lasting(chance: Chance, cutouts: Sequence[Cutout]) -> Video:
    """Large puppets that stay in view for long, while they turn, bend, change their pattern and their light."""
    unrest, front = chance.between(0.1, 0.6), []
    for _ in range(chance.random.integers(2, 5)):
        for part in puppet(chance, cutouts, chance.between(1, 1.8), chance.between(120, 330)):
            part.turn = 0.9 * chance.noise(LASTING_PERIOD_FRAMES)
            part.becomes = chance.picture(*part.sides, "wall"), 0.5 * chance.noise(LASTING_PERIOD_FRAMES)
            part.crease(chance, chance.between(0.05, 0.3))
            front.append(part)
    return composed(chance, wall(chance, panning(chance, unrest), unrest), front)


def before(video: Video, chance: Chance, cutouts: Sequence[Cutout]) -> Video:
    """A video with up to three puppets in front of it."""
    pace, count = chance.between(0.6, 1.8), chance.random.integers(1, 4)
    front = [part for _ in range(count) for part in puppet(chance, cutouts, pace, chance.between(40, 220))]
    return composed(chance, video, front)


def panning(chance: Chance, unrest: float) -> np.ndarray:
    """The offsets [T, 2] by which a hand-held camera moves the background."""
    pan = chance.unit * unrest * (chance.noise(14, 2) * (110, 40) + chance.noise(0.8, 2) * chance.between(0.3, 3))
    return pan - pan.mean(0)


def wall(chance: Chance, pan: np.ndarray, unrest: float) -> Layer:
    """An endless background. Some are seen at a slant, and some glitter as water or leaves do."""
    picture = chance.picture(*chance.sides * (chance.random.uniform(1.25, 2), 1.25), "wall")
    layer = Layer(chance, picture, chance.pose(unrest / 2, 14), chance.sides / 2 + pan, 0.03 * unrest)
    if chance.happens(0.4):
        layer.tilt = _tilt(chance, chance.random.normal(0, 0.5, 2) + 0.2 * unrest * chance.noise(14, 2))
    if chance.happens(0.15):
        layer.crease(chance, chance.between(0.02, 0.12))
    return layer


def obstacles(chance: Chance, pan: np.ndarray, unrest: float) -> list[Layer]:
    """Up to two poles or bushes near the camera."""
    layers = []
    for _ in range(chance.random.integers(3)):
        width, height, kind = (220, 220, "foliage") if chance.happens(0.3) else (chance.between(5, 60), 450, "limb")
        picture = chance.picture(chance.unit * width, chance.unit * height, kind)
        path = chance.random.uniform(0.1, 0.9, 2) * chance.sides + pan * chance.random.uniform(1.2, 3)
        layers.append(Layer(chance, picture, chance.pose(unrest / 5, 14), path, 0))
    return layers


def puppet(
    chance: Chance,
    cutouts: Sequence[Cutout],
    pace: float,
    height: float,
    path: np.ndarray | float = 0.0,
    *,
    is_upright: bool = False,
) -> list[Layer]:
    """A body with up to four identical limbs, from back to front. It strays from the offsets ``path`` [T, 2]."""
    random, size, calm = chance.random, chance.unit * height, 0.3 if is_upright else 1
    stray = chance.noise(10, 2) * calm * chance.between(15, 120) + chance.noise(2, 2) * calm * chance.between(1, 10)
    path = path + chance.unit * pace * (stray - stray.mean(0)) + random.uniform(0.15, 0.85, 2) * chance.sides
    pose = chance.pose(calm * min(pace * chance.between(0.3, 1.8), 1.8), chance.between(4, 10))
    if is_upright or chance.happens(0.65):
        picture = _cut_out(chance, cutouts, size)
    else:
        picture = chance.picture(size * random.uniform(0.5, 1.1), size, "body")
    parts = [body := _living(chance, picture, pose, path, pace)]
    limb = chance.picture(size * chance.between(0.07, 0.22), size * random.uniform(0.4, 0.8), "limb")
    for _ in range(random.integers(3 if is_upright else 5) * (height > 40)):
        joint = body.placed(*body.sides[:, None] * random.uniform(-0.2, 0.2, (2, 1)))[:, 0]
        swing = pose @ rotations(random.normal(0, 1.2 * calm) + 0.6 * chance.noise(chance.between(2.5, 8) / pace))
        middle = joint + swing @ (0, 0.45 * len(limb))
        parts.insert(random.integers(len(parts) + 1), _living(chance, limb, swing, middle, pace))
    return parts


def _living(chance: Chance, picture: np.ndarray, pose: np.ndarray, path: np.ndarray, pace: float) -> Layer:
    """A layer that bends, and that may also turn about its long axis, crease, and change its pattern."""
    layer = Layer(chance, picture, pose, path, chance.between(0.03, 0.3))
    if chance.happens(0.6):
        layer.turn = pace * chance.between(0.15, 0.9) * chance.noise(chance.between(6, 14))
    if chance.happens(0.7):
        layer.crease(chance, chance.between(0.03, 0.22))
    if chance.happens(0.35):
        layer.becomes = chance.picture(*layer.sides, "wall"), 0.3 * chance.noise(chance.between(5, 14))
    return layer


def _cut_out(chance: Chance, cutouts: Sequence[Cutout], size: float) -> np.ndarray:
    """The picture of a real thing whose longer side has this size."""
    picture = cutouts[chance.random.integers(len(cutouts))].picture
    zoom = size / max(picture.shape[:2])
    sides = np.maximum(zoom * np.array(picture.shape[1::-1]), 4).astype(int)
    return cv2.resize(picture, sides, interpolation=cv2.INTER_AREA if zoom < 1 else cv2.INTER_CUBIC)


def _tilt(chance: Chance, slopes: np.ndarray) -> np.ndarray:
    """A layer's tilt for any slopes [T, 2], limited so that its horizon stays outside the canvas."""
    return MAX_TILT * np.tanh(slopes) / chance.sides
