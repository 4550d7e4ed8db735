"""Variations of a video with known tracks: frame rates, dropped frames, light, zooms, small fast things and cuts."""

from collections.abc import Sequence
from typing import NamedTuple

import cv2
import numpy as np

from everypoint.data.video.decoding.pixels import resize_frame
from everypoint.geometry import index_to_raster, inside_index, inside_mask, raster_to_index, scale_raster
from training.simulation.parts import log_uniform, wander


class Video(NamedTuple):
    """Frames with the tracks of N points, in raster pixels."""

    frames: np.ndarray  # uint8 [T, H, W, 3]
    xy: np.ndarray  # [T, N, 2]
    visible: np.ndarray  # bool [T, N]

    @property
    def size(self) -> tuple[int, int]:
        """Height and width."""
        return self.frames.shape[1], self.frames.shape[2]

    def at(self, times: np.ndarray) -> Video:
        """The video of some frames."""
        return Video(*(of[times] for of in self))

    def resized(self, size: tuple[int, int]) -> Video:
        """The video with frames of another size."""
        frames = np.stack([resize_frame(frame, size) for frame in self.frames])
        return Video(frames, scale_raster(self.xy, self.size, size), self.visible)


def retimed(video: Video, stride: int, random: np.random.Generator) -> Video:
    """Every n-th frame, forwards or backwards. In some videos, frames are also dropped or repeated."""
    times = np.arange(len(video.frames))[:: random.choice([stride, -stride])]
    if random.random() < 0.25:
        times = np.repeat(times, [1, *random.choice(3, len(times) - 1, p=[0.25, 0.68, 0.07])])
    return video.at(times)


def mirrored(video: Video, random: np.random.Generator) -> Video:
    """The video at times flipped, transposed, or with its colours exchanged or in grey."""
    frames, xy = list(video.frames), video.xy
    if random.random() < 0.5:
        frames, xy = [cv2.flip(frame, 1) for frame in frames], xy * (-1, 1) + (video.size[1], 0)
    if random.random() < 0.3:
        frames, xy = [cv2.transpose(frame) for frame in frames], xy[..., ::-1]
    if random.random() < 0.4:
        mix = random.permutation(np.eye(3)) if random.random() < 0.8 else np.full((3, 3), 1 / 3)
        frames = [cv2.transform(frame, mix) for frame in frames]
    return Video(np.stack(frames), xy, video.visible)


def relit(video: Video, random: np.random.Generator) -> Video:
    """The video of a camera whose exposure changes early on, at once or within a few frames, and adds noise."""
    times = np.arange(len(video.frames))
    progress = ((times - random.integers(len(times) // 2)) / random.integers(1, 6)).clip(0, 1)[:, None, None, None]
    gain, noise = np.exp(random.uniform(-0.45, 0.45)), random.uniform(0, 10) * (random.random() < 0.5)
    frames = video.frames * gain**progress + noise * progress * random.standard_normal(video.frames.shape, np.float32)
    return video._replace(frames=frames.clip(0, 255).round().astype(np.uint8))


def similarity(source: Sequence[float], target: Sequence[float], degrees: float, zoom: float) -> np.ndarray:
    """The matrix [2, 3] that turns and zooms about the point ``source``, and moves that to ``target``."""
    matrix = cv2.getRotationMatrix2D((float(source[0]), float(source[1])), degrees, zoom)
    matrix[:, 2] += np.subtract(target, source)
    return matrix


def warped(video: Video, matrices: np.ndarray, size: tuple[int, int]) -> Video:
    """The video of ``size`` after affine maps [T, 2, 3] of its index points."""
    frames = [
        cv2.warpAffine(frame, matrix, size[::-1], borderMode=cv2.BORDER_REPLICATE)
        for frame, matrix in zip(video.frames, matrices, strict=True)
    ]
    xy = raster_to_index(video.xy) @ matrices[..., :2].swapaxes(1, 2) + matrices[:, None, :, 2]
    return Video(np.stack(frames), index_to_raster(xy), video.visible & inside_index(xy, *size))


def zoomed(video: Video, random: np.random.Generator) -> Video:
    """The video through a camera that zooms, pans and rolls, so that points leave the frame and return."""
    course = np.tanh(wander(random, np.arange(len(video.frames)), random.uniform(10, 30), 4))
    middle, zooms = np.array(video.size[::-1]) / 2, random.uniform(1.1, 1.5) ** (1.2 + course[:, 0])
    matrices = [
        similarity(middle * (1 + (1 - 1 / zoom) * np.array(pan)), middle, 8 * roll, zoom)
        for zoom, (_, roll, *pan) in zip(zooms, course, strict=True)
    ]
    return warped(video, np.array(matrices), video.size)


def with_sprite(video: Video, photo: np.ndarray, random: np.random.Generator, *, small: bool) -> Video:
    """The video with a flat thing that moves in front of it: a small one with two tracks, or a long occluder."""
    times, sides = np.arange(len(video.frames)), np.array(video.size[::-1])
    unit = np.sqrt(sides.prod()) / 256
    extent = np.full(2, log_uniform(random, 6, 30)) if small else (log_uniform(random, 5, 60), random.uniform(60, 300))
    speed, period = unit * log_uniform(random, 2, 14), random.uniform(4, 16)
    path = sides * random.uniform(0.25, 0.75, 2) + 0.6 * speed * period * wander(random, times, period, 2)
    degrees = random.uniform(0, 360) + random.normal(0, 5 if small else 1) * times * (random.random() < 0.6)
    sprite = _sprite(photo, random, *np.ceil(unit * np.array(extent)).astype(int) + 2)
    middle = (np.array(sprite.shape[1::-1]) - 1) / 2
    points = middle * (1 + random.uniform(-0.45, 0.45, (2 * small, 2)))
    frames, visible, xy = video.frames.copy(), video.visible.copy(), np.empty((len(times), len(points), 2))
    for t in times:
        matrix = similarity(middle, path[t], degrees[t], 1)
        layer = cv2.warpAffine(sprite, matrix, video.size[::-1])
        opacity = layer[..., 3] / np.float32(255)
        frames[t] = cv2.blendLinear(cv2.cvtColor(layer, cv2.COLOR_RGBA2RGB), frames[t], opacity, 1 - opacity)
        visible[t] &= ~inside_mask(video.xy[t], opacity > 0.5, video.size)
        xy[t] = points @ matrix[:, :2].T + matrix[:, 2]
    tracks = np.concatenate([video.xy, index_to_raster(xy)], 1)
    return Video(frames, tracks, np.concatenate([visible, inside_index(xy, *video.size)], 1))


def _sprite(photo: np.ndarray, random: np.random.Generator, width: int, height: int) -> np.ndarray:
    """An ellipse uint8 [height, width, 4] that is plain, or shows a tinted part of a photo."""
    top, left = (random.integers(side // 2) for side in photo.shape[:2])
    part = resize_frame(photo[top : top + 2 * height, left : left + 2 * width], (height, width))
    colour = random.uniform(0, 255, 3) if random.random() < 0.5 else part.mean((0, 1))
    colours = colour + (part - part.mean((0, 1))) * random.choice([0, 1, 1, 2])
    radius = np.hypot(np.linspace(-1, 1, height)[:, None], np.linspace(-1, 1, width))
    return np.dstack([colours, 255 * (1 - radius) * min(width, height) / 2]).clip(0, 255).astype(np.uint8)


def with_mount(video: Video, count: int, random: np.random.Generator) -> Video:
    """The video behind a plain thing that is fixed to the camera, such as a gripper.

    It has a straight or curved edge towards one of eight sides, and a finger. ``count`` further tracks rest on it.
    """
    yx, angle = np.indices(video.size).transpose(1, 2, 0) / video.size - 0.5, random.integers(8) * np.pi / 4
    outwards, across = yx @ (np.cos(angle), np.sin(angle)), yx @ (-np.sin(angle), np.cos(angle))
    edge, in_finger = random.uniform(0.2, 0.4), np.abs(across - random.uniform(-0.4, 0.4)) < random.uniform(0, 0.1)
    mask = outwards > edge + random.choice([0, 0.5]) * across**2 - random.uniform(0, 0.2) * in_finger
    colours = (random.uniform(25, 200) + random.normal(0, 12, 3)) * (1 + yx[mask] @ random.normal(0, 0.2, (2, 1)))
    lights = np.exp(log_uniform(random, 0.003, 0.1) * wander(random, np.arange(len(video.frames)), 12, 1))
    frames = video.frames.copy()
    frames[:, mask] = (lights[..., None] * colours).clip(0, 255)
    is_covered = np.array([inside_mask(xy, mask, video.size) for xy in video.xy])
    xy = np.tile(index_to_raster(random.choice(np.argwhere(mask.T), count)), (len(frames), 1, 1))
    visible = np.hstack([video.visible & ~is_covered, np.ones(xy.shape[:2], bool)])
    return Video(frames, np.hstack([video.xy, xy]), visible)


def with_insert(video: Video, other: Video, random: np.random.Generator) -> Video:
    """The video with a few frames replaced by those of another one."""
    first = random.integers(1, len(video.frames))
    times = np.arange(first, min(first + random.integers(1, 8), len(video.frames)))
    frames, visible = video.frames.copy(), video.visible.copy()
    frames[times], visible[times] = other.at(times - first).resized(video.size).frames, False
    return Video(frames, video.xy, visible)
