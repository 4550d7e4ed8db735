"""Adds small things to a video: blurred and spinning ones in flight, and identical ones that cross, hide and queue."""

from typing import NamedTuple

import cv2
import numpy as np
from scipy.ndimage import gaussian_filter1d

from everypoint.geometry import inside_index, inside_mask, length, raster_to_index
from training import discs
from training.layers import smeared
from training.live.augment import Video
from training.simulation.parts import log_uniform

FRAMES = discs.FRAMES
MAX_SPEED_PX = 60.0  # per frame
HIT_CHANCE = 0.05  # per frame of a flight


class Thing(NamedTuple):
    """An ellipse that is cut from a square ``skin``."""

    skin: np.ndarray  # float32 [side, side, 3]
    radii: np.ndarray  # [2], px
    path: np.ndarray  # [T, 2], raster
    angles: np.ndarray  # [T]
    zooms: np.ndarray  # [T]
    shutter: float  # share of the time between two frames that it is exposed
    shadow: np.ndarray | None = None  # [2], the offset of its shadow
    lights: np.ndarray = np.ones(FRAMES)  # [T], factors of its colours
    opacities: np.ndarray = np.ones(FRAMES)  # [T]


def flying(video: Video, random: np.random.Generator) -> list[Thing]:
    """A thing of 5 to 25 px that is thrown, slowed down and hit again. It may rest at first."""
    sides, times = np.array(video.size[::-1]), np.linspace(0, 1, FRAMES)
    speed = min(log_uniform(random, 8, MAX_SPEED_PX), sides.min() / 6)
    drag, gravity = random.uniform(0.86, 1), np.array([0, speed * random.uniform(0, 0.07)])
    path, velocity = [random.uniform(0.1, 0.9, 2) * sides], speed * _heading(random)
    path *= int(random.integers(2, 14)) if random.random() < 0.25 else 1
    while len(path) < FRAMES:
        velocity = speed * _heading(random) if random.random() < HIT_CHANCE else drag * velocity + gravity
        velocity *= np.where(np.abs((path[-1] + velocity) / sides - 0.5) > 0.47, -0.8, 1)  # it bounces at the edges
        path.append(path[-1] + velocity)
    radius, places = log_uniform(random, 2.5, 12.5), np.array(path)
    moving = np.cumsum(length(np.diff(places, axis=0, prepend=places[:1])) > 0)
    angles, zooms = random.normal(0, 0.5) * moving, np.exp(random.normal(0, 0.25) * times[moving])
    radii, shadow = radius * np.array([1, random.uniform(0.6, 1)]), random.uniform(1, 5) * radius * _heading(random)
    thing = Thing(_skin(video, places, radius, random), radii, places, angles, zooms, random.uniform(0, 0.6))
    return [thing._replace(shadow=shadow) if random.random() < 0.3 else thing]


def changing(thing: Thing, random: np.random.Generator) -> Thing:
    """A thing that grows, darkens and fades on its way, as a real one does with its distance and the light."""
    zoom, light, fading = gaussian_filter1d(random.normal(0, 3, (3, FRAMES)), 3)
    opacities = (0.8 + 0.3 * fading).clip(0.35, 1)
    return thing._replace(zooms=thing.zooms * np.exp(0.2 * zoom), lights=np.exp(0.2 * light), opacities=opacities)


def sharp(video: Video, random: np.random.Generator) -> list[Thing]:
    """A disc with one of the motions of the easy scenes."""
    sides, motion = np.array(video.size[::-1]), random.choice(discs.MOTIONS)
    radius, speed = log_uniform(random, 2, sides.min() / 10), log_uniform(random, 1.5, 15)
    path = discs.easy_path(motion, speed, sides / 3, random) + random.uniform(0.15, 0.85, 2) * sides
    angles = (motion == "roll") * path[:, 0] * min(1 / radius, discs.MAX_SPIN_RAD / speed)
    return [Thing(_skin(video, path, radius, random), np.full(2, radius), path, angles, np.ones(FRAMES), 0)]


def identical(video: Video, random: np.random.Generator) -> list[Thing]:
    """Three to five equal discs. They follow each other, or one passes the others, which rest or cross its path."""
    times, radius = np.arange(FRAMES)[:, None], log_uniform(random, 2.5, 11)
    heading, speed = _heading(random), log_uniform(random, 1.5, 10)
    first = random.uniform(0.3, 0.7, 2) * video.size[::-1] + (times - FRAMES / 2) * speed * heading
    spacing, follows = max(random.uniform(3, 6) * radius, 3 * speed), random.random() < 0.35
    paths = [first]
    for number in range(1, random.integers(3, 6)):
        meeting, beside = random.integers(5, FRAMES), random.uniform(2, 5) * radius * _heading(random)
        other = first[meeting] + beside + (times - meeting) * speed * _heading(random) * random.integers(2)
        paths.append(first - number * spacing * heading if follows else other)
    skin = _skin(video, first, radius, random)
    return [Thing(skin, np.full(2, radius), path, np.zeros(FRAMES), np.ones(FRAMES), 0) for path in paths]


def crossing(video: Video, random: np.random.Generator) -> list[Thing]:
    """Two equal discs in straight flight, which overlap where their paths cross."""
    times, radius = np.arange(FRAMES)[:, None] - random.uniform(7, FRAMES - 7), log_uniform(random, 3, 12)
    meeting, speed = random.uniform(0.3, 0.7, 2) * video.size[::-1], log_uniform(random, 2, 12)
    steps = [speed * random.uniform(0.8, 1.2) * _heading(random) for _ in range(2)]
    paths = [meeting + random.normal(0, 0.3 * radius, 2) + times * step for step in steps]
    skin = _skin(video, paths[0], radius, random)
    return [Thing(skin, np.full(2, radius), path, np.zeros(FRAMES), np.ones(FRAMES), 0) for path in paths]


def with_things(video: Video, things: list[Thing], random: np.random.Generator) -> Video:
    """The video of ``FRAMES`` frames with things in front of it. Their tracks come after its own."""
    frames, xy, visible = video.frames.copy(), video.xy, video.visible
    for thing in things:
        for t, frame in enumerate(frames):
            _draw(frame, thing, t)
        is_textured = thing.skin.std((0, 1)).mean() > 10  # otherwise nothing shows that it turns
        bearing = is_textured * thing.angles + random.uniform(0, 2 * np.pi)
        radii = thing.radii.min() * thing.zooms[:, None]
        point = thing.path + random.uniform(0, 0.4) * radii * np.column_stack([np.cos(bearing), np.sin(bearing)])
        is_free = length(xy - thing.path[:, None]) > radii
        visible = np.column_stack([visible & is_free, inside_index(raster_to_index(point), *video.size)])
        xy = np.hstack([xy, point[:, None]])
    return Video(frames, xy, visible)


def with_screen(video: Video, random: np.random.Generator) -> Video:
    """The video behind a resting bar."""
    mask, frames = _band(video.size, random), video.frames.copy()
    frames[:, mask] = discs.texture(video.size, random).clip(0, 255)[mask]
    return Video(frames, video.xy, video.visible & ~np.array([inside_mask(xy, mask, video.size) for xy in video.xy]))


def with_shadow(video: Video, random: np.random.Generator) -> Video:
    """The video with a band of shadow, which hides nothing."""
    shade = cv2.GaussianBlur(_band(video.size, random).astype(np.float32), (0, 0), 3)[..., None]
    return video._replace(frames=(video.frames * (1 - random.uniform(0.15, 0.5) * shade)).astype(np.uint8))


def still(image: np.ndarray, points: int, random: np.random.Generator) -> Video:
    """A video of one image, with some resting points."""
    xy = np.tile(random.random((points, 2)) * image.shape[1::-1], (FRAMES, 1, 1))
    return Video(np.array([image.clip(0, 255).astype(np.uint8)] * FRAMES), xy, np.ones((FRAMES, points), bool))


def _heading(random: np.random.Generator) -> np.ndarray:
    angle = random.uniform(0, 2 * np.pi)
    return np.array([np.cos(angle), np.sin(angle)])


def _band(size: tuple[int, int], random: np.random.Generator) -> np.ndarray:
    across = (np.indices(size).transpose(1, 2, 0) - random.uniform(0.3, 0.7, 2) * size) @ _heading(random)
    return np.abs(across) < min(size) * log_uniform(random, 0.03, 0.22)


def _skin(video: Video, path: np.ndarray, radius: float, random: np.random.Generator) -> np.ndarray:
    """A random square texture for a disc: plain, textured or bright. It may use the colours along its path."""
    x, y = path.clip(0, np.subtract(video.size[::-1], 1)).astype(int).T
    surface, side = random.choice(["plain", "textured", "bright"]), 2 * int(radius) + 6
    if surface == "bright":
        return np.float32(170) + 0.4 * discs.texture((side, side), random)
    return discs.skin(surface, side, video.frames[0, y, x], random)


def _draw(frame: np.ndarray, thing: Thing, t: int) -> None:
    """Paint a thing with its motion blur and its shadow."""
    half_step = thing.shutter * (thing.path[t] - thing.path[abs(t - 1)]) / 2
    reach = thing.radii.max() * thing.zooms[t] + np.abs(half_step).max() + 3
    shadows = [] if thing.shadow is None else [(thing.path[t] + thing.shadow, 0, 0.3)]
    for centre, light, opacity in [*shadows, (thing.path[t], thing.lights[t], thing.opacities[t])]:
        box = np.array([centre - reach, centre + reach]).clip(0, frame.shape[1::-1]).astype(int)
        (left, top), (right, bottom) = box
        if min(right - left, bottom - top) < 2:
            continue
        y, x = (np.mgrid[top:bottom, left:right] + 0.5 - centre[::-1, None, None]) / thing.zooms[t]
        cos, sin = np.cos(thing.angles[t]), np.sin(thing.angles[t])
        turned = np.stack([cos * x + sin * y, cos * y - sin * x], -1).astype(np.float32)
        colours = light * cv2.remap(thing.skin, turned + len(thing.skin) / 2, None, cv2.INTER_LINEAR)
        alpha = opacity * ((1 - length(turned / thing.radii)) * thing.radii.min() + 0.5).clip(0, 1)[..., None]
        layer, part = smeared(np.dstack([alpha * colours, alpha]), half_step), frame[top:bottom, left:right]
        part[:] = (layer[..., :3] + (1 - layer[..., 3:]) * part).clip(0, 255).round()
