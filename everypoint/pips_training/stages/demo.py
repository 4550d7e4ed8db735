"""The demo of PIPs++: track a grid of points through each clip of a video and draw the tracks."""

from __future__ import annotations

import argparse
import math
import time
from pathlib import Path

import numpy as np

from everypoint.applications.report.overlay import draw_overlay
from everypoint.base.artifacts.stored_tracks import Tracks
from everypoint.config.sections import FramesOptions, OverlayOptions
from everypoint.data.assets.fetch import locate
from everypoint.data.video.decoding.decode import read_frames
from everypoint.data.video.sources.discover import Entry
from everypoint.errors import InputError
from everypoint.geometry import index_to_raster, inside_index
from everypoint.pipeline.jobs.device import prepare
from everypoint.trackers.trained.pips.driver import Features, Plan, follow
from everypoint.trackers.trained.pips.network import PipsInference, load_network

MARGIN = 8.0  # pixels between the grid and the frame's border


def demo(arguments: argparse.Namespace, size: tuple[int, int], output: Path) -> str:
    """Write ``output``, the video with the tracks. Returns a sentence with the time of the inference.

    ``arguments`` are those of ``everypoint demo-pips``. The network's input and the output both have ``size`` (H, W).
    The moves of the last quarter of the iterations are halved.
    """
    video, length = arguments.video, arguments.frames
    if output.exists() and output.samefile(video):
        raise InputError(f"{output} would be replaced by its own tracks", cure="name another file to write")
    place = prepare(arguments.device, arguments.threads)
    inference = PipsInference(load_network(locate(arguments.weights)), place)
    entry = Entry(video.stem, "images" if video.is_dir() else "video", video)
    options = FramesOptions(max_side=None, stride=arguments.stride, resize=size, on_cut="ignore")
    frames, meta = read_frames(entry, options)
    features = Features(inference, lambda number: frames[number], size, keep=0)
    start, plan = grid(arguments.points, size), Plan(length, arguments.iterations, beautify=True)
    numbers, began = list(range(len(frames))), time.perf_counter()
    clips = [follow(features, numbers[first : first + length], start, plan) for first in numbers[::length]]
    seconds = time.perf_counter() - began
    draw_overlay(frames, _tracks(clips, size, meta.fps / meta.stride), OverlayOptions(), output)
    return f"inference time: {seconds:.2f} seconds ({len(frames) / seconds:.1f} fps)"


def grid(points: int, size: tuple[int, int]) -> np.ndarray:
    """A square grid of about ``points`` points, float32 [n * n, 2] (x, y), 8 px inside a frame (H, W)."""
    side = max(1, round(math.sqrt(points)))
    share = np.arange(side) / (side - 1) if side > 1 else np.array([0.5])
    y, x = np.meshgrid(MARGIN + share * (size[0] - 2 * MARGIN), MARGIN + share * (size[1] - 2 * MARGIN), indexing="ij")
    return np.stack([x.ravel(), y.ravel()], -1).astype(np.float32)


def _tracks(clips: list[np.ndarray], size: tuple[int, int], fps: float) -> Tracks:
    """Join the tracks [S, N, 2] of successive clips. Each clip has its own points, which are NaN in all others."""
    length, points = clips[0].shape[:2]
    xy = np.full((sum(map(len, clips)), len(clips) * points, 2), np.nan, np.float32)
    for number, clip in enumerate(clips):
        xy[number * length : (number + 1) * length, number * points : (number + 1) * points] = clip
    starts = np.concatenate([np.insert(index_to_raster(clip[0]), 0, k * length, 1) for k, clip in enumerate(clips)])
    visible, ids = inside_index(xy, *size), np.arange(len(starts)).astype(str)
    return Tracks(index_to_raster(xy), visible, visible.astype(np.float32), starts, ids, size, fps)
