"""A room of textured walls that is ray-traced exactly, and tracks of random points with their true cameras."""

import functools
from typing import NamedTuple

import cv2
import numpy as np
from scipy.spatial.transform import Rotation

from everypoint.applications.reconstruction.camera import Camera
from everypoint.applications.reconstruction.corners import CornerTracks

SIZE, FOCAL = (96, 128), 110.0
CAMERA = Camera((FOCAL, FOCAL), (SIZE[1] / 2, SIZE[0] / 2))
LOW, HIGH = np.array([-1.6, -1.2, -3.0]), np.array([1.6, 1.0, 4.0])  # the corners of the room, in metres
PILLAR = 1.8, (-0.1, 0.25)  # the z of a board from floor to ceiling, and its range of x


def path(frames, *, turns=1.0, moves=1.0):
    """Poses [T, 4, 4], camera to world, that start at the identity and turn and move along curves."""
    s = np.linspace(0, 1, frames)[:, None]
    poses = np.tile(np.eye(4), (frames, 1, 1))
    angles = turns * np.hstack([0.08 * np.sin(4 * s), -0.25 * s, 0.06 * np.sin(3 * s)])
    poses[:, :3, :3] = Rotation.from_rotvec(angles).as_matrix()
    poses[:, :3, 3] = moves * np.hstack([0.7 * s, 0.12 * np.sin(3 * s), 0.4 * s**2])
    return poses


def path_error(found, true):
    """The RMS distance of positions that share their first camera, at the best scale, relative to the true path."""
    scale = np.vdot(found, true) / np.vdot(found, found)
    return np.linalg.norm(scale * found - true) / np.linalg.norm(true)


def projected(points, pose, camera=CAMERA):
    """The raster positions and depths of world points [..., 3]."""
    seen = (points - pose[:3, 3]) @ pose[:3, :3]
    return camera.pixels(seen), seen[..., 2]


def random_tracks(poses, *, points=120, movers=0, noise=0.1, focals=None, spread=0.6, depths=(2, 8), seed=0):
    """Tracks in px from the centre of a frame with a focal length of 400. The first ``movers`` move by themselves."""
    random, frames = np.random.default_rng(seed), len(poses)
    z = random.uniform(*depths, (points, 1))
    world = np.hstack([random.uniform(-spread, spread, (points, 2)), np.ones((points, 1))]) * z
    velocity = random.normal(0, 0.03, (points, 3)) * (np.arange(points) < movers)[:, None]
    seen = np.stack([(world + t * velocity - pose[:3, 3]) @ pose[:3, :3] for t, pose in enumerate(poses)], 1)
    xy = seen[..., :2] / seen[..., 2:] * (400.0 if focals is None else focals[:, None])
    ids, times = np.indices((points, frames))
    begins = np.where(np.arange(points) % 3, 0, random.integers(0, frames - 3, points))
    kept = times >= begins[:, None]
    return CornerTracks.from_observations(
        ids[kept], times[kept], (xy + random.normal(0, noise, xy.shape))[kept], frames
    )


@functools.cache
def _texture():
    noise = np.random.default_rng(0).normal(0, 1, (256, 256, 3)).astype(np.float32)
    return (128 + 50 * (blurred := cv2.GaussianBlur(noise, (0, 0), 1.6)) / blurred.std()).clip(0, 255)


def traced(pose, xy, camera=CAMERA):
    """The world points [..., 3] that a camera sees at raster positions, and whether they lie on the pillar."""
    rays, origin = camera.rays(xy) @ pose[:3, :3].T, pose[:3, 3]
    with np.errstate(divide="ignore"):
        depth = ((np.where(rays >= 0, HIGH, LOW) - origin) / rays).min(-1)
    to_pillar = (PILLAR[0] - origin[2]) / rays[..., 2]
    x = origin[0] + to_pillar * rays[..., 0]
    on_pillar = (x > PILLAR[1][0]) & (x < PILLAR[1][1]) & (to_pillar < depth)
    return origin + np.where(on_pillar, to_pillar, depth)[..., None] * rays, on_pillar


class Video(NamedTuple):
    frames: np.ndarray
    depth: np.ndarray
    card: np.ndarray  # bool [T, H, W]


def render(poses, camera=CAMERA, card=None):
    """Frames of the room. ``card`` [T, 2] is the upper left corner of a textured square of 24 px in front of it."""
    xy = np.mgrid[: SIZE[0], : SIZE[1]][::-1].transpose(1, 2, 0) + 0.5
    frames, depths, cards = [], [], []
    for t, pose in enumerate(poses):
        points, on_pillar = traced(pose, xy, camera)
        on_card = np.zeros(SIZE, bool) if card is None else ((xy > card[t]) & (xy < card[t] + 24)).all(-1)
        uv = (points @ np.array([[24, 5], [-5, 24], [9, 13]])) * np.where(on_pillar, 2, 1)[..., None]
        uv = np.where(on_card[..., None], xy - (0 if card is None else card[t]) + 100, uv).astype(np.float32)
        frames.append(cv2.remap(_texture(), uv, None, cv2.INTER_CUBIC, None, cv2.BORDER_REFLECT).clip(0, 255))
        depths.append(np.where(on_card, 1.0, projected(points, pose, camera)[1]))
        cards.append(on_card)
    return Video(np.uint8(frames), np.array(depths), np.array(cards))


def depth_error(found, true):
    """The median relative error of the known depths, at the best scale."""
    ratios = (found / true)[np.isfinite(found)]
    return np.median(np.abs(ratios / np.median(ratios) - 1))
