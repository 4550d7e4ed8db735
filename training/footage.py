"""Real footage with model-labelled tracks. The labels come from DIS, which has no weights."""

import cv2
import numpy as np

from everypoint.base.numerics import bilinear
from everypoint.geometry import index_to_raster, inside_index, length
from training import sources
from training.live.augment import Video

SIZE = (256, 384)
LABELLED_SIZE = (384, 576)  # larger, so that the labels are more exact than a tracker of these videos
POINTS = 2500
MAX_CYCLE_PX = 0.9  # at which a track ends


def labelled(number: int) -> Video:
    """A piece of footage. Flows are chained from its middle frame for as long as they are cycle consistent.

    A track that has ended is not known to be occluded, although it is not ``visible``.
    """
    frames = sources.footage(number, LABELLED_SIZE)
    greys, dis = [cv2.cvtColor(frame, cv2.COLOR_RGB2GRAY) for frame in frames], cv2.DISOpticalFlow.create(1)
    dis.setFinestScale(1)
    middle = len(frames) // 2
    xy = np.zeros((len(frames), POINTS, 2), np.float32)
    valid = np.ones(xy.shape[:2], bool)
    xy[middle] = _textured_points(greys[middle], np.random.default_rng(number))
    for t in (*range(middle + 1, len(frames)), *reversed(range(middle))):
        before = t - 1 if t > middle else t + 1
        xy[t] = xy[before] + bilinear.read(dis.calc(greys[before], greys[t], None), xy[None, before])[0]
        back = xy[t] + bilinear.read(dis.calc(greys[t], greys[before], None), xy[None, t])[0]
        valid[t] = valid[before] & (length(back - xy[before]) < MAX_CYCLE_PX) & inside_index(xy[t], *LABELLED_SIZE)
    return Video(frames, index_to_raster(xy), valid).resized(SIZE)


def with_whole_tracks(video: Video, count: int, random: np.random.Generator) -> Video:
    """A labelled piece with up to ``count`` tracks that never end. Those that move unlike the camera are preferred."""
    xy = video.xy[:, video.visible.all(0)]
    if xy.shape[1] > count:
        steps = np.diff(xy, axis=0)
        weight = 0.05 + length(steps - np.median(steps, 1, keepdims=True)).mean(0).clip(max=1)
        xy = xy[:, random.choice(len(weight), count, replace=False, p=weight / weight.sum())]
    return Video(video.frames, xy, np.ones(xy.shape[:2], bool))


def _textured_points(grey: np.ndarray, random: np.random.Generator) -> np.ndarray:
    """Index points [POINTS, 2], mostly where the image has corners, because flows drift elsewhere."""
    weight = np.sqrt(cv2.cornerMinEigenVal(grey, 7).clip(0, 2e-3)).astype(float).ravel() + 1e-9
    y, x = np.divmod(random.choice(len(weight), POINTS, p=weight / weight.sum()), grey.shape[1])
    return np.column_stack([x, y]) + random.uniform(-0.5, 0.5, (POINTS, 2))
