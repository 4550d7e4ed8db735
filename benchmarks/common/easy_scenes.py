"""Seeded scenes that any tracker should master: one thing that nothing hides, before a still camera."""

from collections.abc import Sequence
from pathlib import Path
from typing import NamedTuple

import cv2
import numpy as np

import everypoint
from everypoint.geometry import queries_to_index, tracks_to_original
from everypoint.trackers.rigid.matching import rigid_matches
from training.discs import FRAMES, MAX_SPIN_RAD, MOTIONS, easy_path, skin, texture
from training.simulation.spoiling import compressed

SIZES = {(128, 128): 0.6, (192, 256): 0.25, (480, 640): 0.07, (720, 1280): 0.04, (1080, 1920): 0.04}  # and their shares
WITHIN_PX = 3.0


class EasyScene(NamedTuple):
    """A video with the exact track of one point."""

    description: str
    frames: np.ndarray  # uint8 [T, H, W, 3]
    truth: np.ndarray  # [T, 2], raster
    query: tuple[int, float, float]

    def score(self, xy: np.ndarray, visible: np.ndarray) -> float:
        """The percentage of the frames in which a track [T, 2] is visible and within ``WITHIN_PX``."""
        return 100 * float(np.mean(visible & (np.linalg.norm(xy - self.truth, axis=1) < WITHIN_PX)))


def easy_scene(seed: int, number: int, photos: Sequence[Path] = (), size: tuple[int, int] | None = None) -> EasyScene:
    """One scene of a sweep. A third of the backgrounds are ``photos``, if there are any."""
    random = np.random.default_rng([seed, number])
    drawn_size = list(SIZES)[random.choice(len(SIZES), p=list(SIZES.values()))]
    size = size or drawn_size
    motion, surface = MOTIONS[number % len(MOTIONS)], random.choice(["plain", "textured"])
    ground = random.choice(["plain", "rendered", "photographed" if photos else "rendered"])
    radius, speed = 5 * 6 ** random.random(), random.uniform(2, 15)
    noise, crf = random.uniform(0, 4), random.choice([0, 18, 23, 28])
    path = easy_path(motion, speed, np.array(size[::-1]) / 2 - radius - 3, random) + np.array(size[::-1]) / 2
    background = _background(ground, size, photos, random)
    behind = background[path[:, 1].astype(int), path[:, 0].astype(int)]
    thing = skin(surface, 2 * int(radius) + 6, behind, random)
    spins = motion == "roll" and surface == "textured"
    angles = spins * (path[:, 0] - path[0, 0]) * min(1 / radius, MAX_SPIN_RAD / speed)
    grain = noise * random.standard_normal((size[0] + 64, size[1] + 64, 3), np.float32)
    frames = np.empty((FRAMES, *size, 3), np.uint8)
    for t, (y, x) in enumerate(random.integers(0, 64, (FRAMES, 2))):
        image = _pasted(background, thing, radius, path[t], angles[t])
        frames[t] = cv2.add(image, grain[y : y + size[0], x : x + size[1]], dtype=cv2.CV_8U)
    if crf:  # H.264 needs sides that are multiples of 16
        padded = np.pad(frames, ((0, 0), (0, -size[0] % 16), (0, -size[1] % 16), (0, 0)), "edge")
        frames = np.ascontiguousarray(compressed(padded, crf)[:, : size[0], : size[1]])
    bearing = angles + random.uniform(0, 2 * np.pi)  # people do not click the very centre
    truth = path + random.uniform(0, 0.4 * radius) * np.column_stack([np.cos(bearing), np.sin(bearing)])
    t = int(random.choice([0, random.integers(FRAMES)]))
    fastest = np.linalg.norm(np.diff(path, axis=0), axis=1).max()
    description = (
        f"{motion} at {fastest:.0f} px per frame, {surface}, {2 * radius:.0f} px, {ground} background, "
        f"{size[1]}x{size[0]}, noise {noise:.1f}, CRF {crf or 'none'}"
    )
    return EasyScene(description, frames, truth, (t, *truth[t]))


def rigid_track(scene: EasyScene) -> tuple[np.ndarray, np.ndarray]:
    """The positions [T, 2] and visibility [T] by the rigid templates, beside a track that never moves."""
    clip = everypoint.open_clip(scene.frames, "draft", on_cut="ignore")
    size, original = clip.meta.size, clip.meta.original_size
    queries = queries_to_index(np.float32([scene.query]), original, size)
    resting = np.tile(queries[:, 1:], (FRAMES, 1, 1))
    xy = rigid_matches(clip.frames, queries, resting, np.ones((FRAMES, 1), bool))[0].xy
    return tracks_to_original(np.where(np.isnan(xy), resting, xy), size, original)[:, 0], np.ones(FRAMES, bool)


def _background(kind: str, size: tuple[int, int], photos: Sequence[Path], random: np.random.Generator) -> np.ndarray:
    if kind == "plain":
        return np.full((*size, 3), random.uniform(20, 235, 3), np.float32)
    if kind == "rendered":
        return texture(size, random)
    photo = cv2.imdecode(np.fromfile(photos[random.integers(len(photos))], np.uint8), cv2.IMREAD_COLOR_RGB)
    return cv2.resize(photo, size[::-1], interpolation=cv2.INTER_AREA).astype(np.float32)


def _pasted(background: np.ndarray, thing: np.ndarray, radius: float, xy: np.ndarray, angle: float) -> np.ndarray:
    """The background with a disc of the thing around the raster point ``xy``, turned by an angle."""
    (left, top), (right, bottom) = (xy - radius - 1).astype(int), (xy + radius + 2).astype(int)
    y, x = np.mgrid[top:bottom, left:right] + 0.5 - xy[::-1, None, None]
    turned = np.stack([np.cos(angle) * x + np.sin(angle) * y, np.cos(angle) * y - np.sin(angle) * x], -1)
    colours = cv2.remap(thing, np.float32(turned + len(thing) / 2), None, cv2.INTER_LINEAR)
    cover, image = (radius + 0.5 - np.hypot(x, y)).clip(0, 1)[..., None], background.copy()
    image[top:bottom, left:right] += cover * (colours - image[top:bottom, left:right])
    return image
