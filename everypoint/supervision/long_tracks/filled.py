"""Extends long tracks of key frames to all frames, by the flows from both sides."""

import math
from dataclasses import replace

import numpy as np

from everypoint.base.artifacts.long_tracks import LongTracks, joined
from everypoint.correspondences.flow.key_motion import KeyMotion
from everypoint.geometry import inside_index


def filled(tracks: LongTracks, motion: KeyMotion, appearance: np.ndarray) -> LongTracks:
    """The ``tracks`` of key frames in all frames of the video, which have the features ``appearance``.

    ``LongTracks`` needs one common length, but windows of equally many key frames differ in their duration. So all are
    cut to the shortest: a longer window is split into parts that overlap by at least half, and each of its tracks goes
    to one part. Slow stretches therefore have fewer tracks per frame.
    """
    times, firsts = motion.times(range(len(appearance))), np.unique(tracks.first)
    span, parts = int((times[firsts + tracks.span - 1] - times[firsts]).min()) + 1, []
    for first in firsts:
        own, keys = tracks.first == first, times[first : first + tracks.span]
        xy, visible = _in_all_frames(tracks.xy[own], tracks.visible[own], keys, motion)
        spare = xy.shape[1] - span
        count = 1 + math.ceil(2 * spare / span)
        for number, start in enumerate(np.linspace(0, spare, count).round().astype(int)):
            part = np.s_[number::count, start : start + span]
            begins = np.full(len(xy[part]), keys[0] + start)
            parts.append(LongTracks(xy[part], visible[part], begins, appearance, tracks.size))
    return replace(
        joined(parts),
        tracked_times=times,
        key_times=None if tracks.key_times is None else times[tracks.key_times],
        key_edges=tracks.key_edges,
        key_cells=tracks.key_cells,
    )


def _in_all_frames(
    key_xy: np.ndarray, key_visible: np.ndarray, keys: np.ndarray, motion: KeyMotion
) -> tuple[np.ndarray, np.ndarray]:
    """Tracks [N, K] of the key frames ``keys`` in all frames from the first of these to the last."""
    frames = range(keys[0], keys[-1] + 1)
    xy, visible = np.empty((len(key_xy), len(frames), 2), np.float32), np.empty((len(key_xy), len(frames)), bool)
    xy[:, keys - keys[0]], visible[:, keys - keys[0]] = key_xy, key_visible
    for interval in motion.intervals(frames):
        a, b = interval.first - keys[0], interval.last - keys[0]
        # A track is carried from a key frame that shows it. What the flows miss is spread over the interval.
        start = np.where(visible[:, [a]], xy[:, a], interval.carry(xy[:, b], interval.last, interval.first))
        missed = visible[:, [b]] * (xy[:, b] - interval.carry(start, interval.first, interval.last))
        for step, progress in enumerate(interval.progress[1:-1], 1):
            xy[:, a + step] = interval.carry(start, interval.first, interval.first + step) + progress * missed
            visible[:, a + step] = visible[:, a if progress < 0.5 else b] & inside_index(
                xy[:, a + step], *interval.size
            )
    return xy, visible
