"""The annotated videos on which PIPs++ is tested. :mod:`everypoint.data.video.datasets` has their protocols."""

import functools
import logging
from collections.abc import Callable, Iterator
from pathlib import Path
from typing import NamedTuple

import numpy as np

from everypoint.base.track_arrays import has_position
from everypoint.config.pips_training import PipsTestOptions
from everypoint.config.sections import FramesOptions
from everypoint.data.assets.datasets import dataset_path
from everypoint.data.video.datasets import crohd, point_odyssey
from everypoint.data.video.decoding.images import read_image, to_rgb8
from everypoint.data.video.decoding.stills import open_stills
from everypoint.data.video.sources.discover import Entry
from everypoint.data.video.sources.tapvid import index_of, load_item, pickles_of
from everypoint.errors import InputError
from everypoint.geometry import raster_to_index
from everypoint.pips_training.data.odyssey import sequence_folders
from everypoint.pips_training.data.sampling import clamp

MARGIN_PX = 32.0  # positions of PointOdyssey are clamped to this distance outside the frame

log = logging.getLogger(__name__)


class AnnotatedVideo(NamedTuple):
    """One video of a test set. Its frames are loaded one at a time."""

    name: str
    load: Callable[[int], np.ndarray]  # frame number -> uint8 [H, W, 3], RGB
    size: tuple[int, int]  # height, width of the frames
    trajs: np.ndarray  # float32 [T, N, 2], (x, y) in index pixels of these frames
    valids: np.ndarray  # bool [T, N], where the metrics count the position


def videos_of(name: str, options: PipsTestOptions) -> Iterator[AnnotatedVideo]:
    """The videos of the test set ``tapvid``, ``crohd`` or ``odyssey`` that have a track to score."""
    read = {"tapvid": _tapvid, "crohd": _crohd, "odyssey": _odyssey}[name]
    for video in read(getattr(options, name), options):
        if video.trajs.size:
            yield video
        else:
            log.warning("%s is skipped, because no track meets the conditions of the test", video.name)


def _tapvid(dataset: str, options: PipsTestOptions) -> Iterator[AnnotatedVideo]:
    """The points that are visible in frame 0. Only visible positions count.

    Stored positions are fractions of the frame, in raster coordinates by the data set's convention. ``compat``
    multiplies by (W - 1, H - 1) as the published test does, which is up to a pixel off at the right and at the bottom.
    """
    for path in pickles_of(dataset_path(dataset)):
        for key in index_of(path):
            item = load_item(path, key)
            load = open_stills(Entry(key, "tapvid", path, key), FramesOptions()).__getitem__
            height, width = load(0).shape[:2]
            seen = has_position(item.points, item.occluded).T
            shares = np.nan_to_num(item.points[seen[0]]).swapaxes(0, 1)  # occluded points may be nan
            xy = shares * (width - 1, height - 1) if options.compat else raster_to_index(shares * (width, height))
            yield AnnotatedVideo(key, load, (height, width), xy.astype(np.float32), seen[:, seen[0]])


def _crohd(root: str, options: PipsTestOptions) -> Iterator[AnnotatedVideo]:
    """The overlapping clips of all annotated videos. ``root`` is HT21 or the folder that contains it."""
    base = Path(root).expanduser()
    if not (files := sorted(base.glob("HT21/train/*/gt/gt.txt")) or sorted(base.glob("train/*/gt/gt.txt"))):
        why = "there is no HT21/train/*/gt/gt.txt"
        raise InputError(f"{root} contains no video of HT21", why, "name the folder that contains HT21")
    for file in files:
        folder, heads = file.parents[1], crohd.read_heads(file)
        height, width = _crohd_frame(folder, 0, 0).shape[:2]
        for clip in crohd.clip_ranges(len(heads.xy)) or [range(len(heads.xy))]:
            part = heads.in_frames(slice(clip.start, clip.stop))
            tracks = crohd.scored_tracks(part, (height, width), corrected=not options.compat)
            load = functools.partial(_crohd_frame, folder, clip.start)
            yield AnnotatedVideo(f"{folder.name}_{clip.start:06d}", load, (height, width), tracks.xy, tracks.valid)


def _crohd_frame(folder: Path, start: int, t: int) -> np.ndarray:
    return to_rgb8(read_image(folder / "img1" / f"{start + t + 1:06d}.jpg"))


def _odyssey(root: str, options: PipsTestOptions) -> Iterator[AnnotatedVideo]:
    """Every sequence of the split test at full length, with up to ``options.points`` tracks."""
    for folder in sequence_folders(Path(root).expanduser(), "test"):
        height, width = folder.rgb(0).shape[:2]
        labels = point_odyssey.read_labels(folder.path / "anno.npz").in_frames(slice(folder.count))
        tracks = point_odyssey.scored_tracks(labels, (height, width), options.points)
        xy = clamp(tracks.xy, (height, width), MARGIN_PX)
        yield AnnotatedVideo(folder.name, folder.rgb, (height, width), xy, tracks.valid)
