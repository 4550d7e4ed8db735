"""Blender's tracker without a window, for peers.py. It runs in a Python that has the package bpy.

    python benchmarks/speed/blender.py FRAMES QUERIES.npy RESULT.npz KEYFRAME

FRAMES is a folder with numbered images and nothing else. QUERIES are float [N, 3]: t from 0 on, and x and y in raster
pixels divided by the frame's width and height. RESULT holds ``xy`` [T, N, 2] in the same unit, nan where Blender has
given up, and ``seconds`` of the processor.

The settings are those of a new clip in Blender: a pattern of 21 px that only moves is sought within 71 px. The last
argument is Blender's option *Match*: the pattern comes from the query's frame (KEYFRAME) or from the frame before
(PREV_FRAME).

``bpy.ops.clip.track_markers`` needs a Movie Clip Editor. The start-up file contains windows with areas even where
nothing is drawn, so one of these becomes that editor.
"""

from __future__ import annotations

import sys
import time
from pathlib import Path

import bpy  # type: ignore[import-not-found]
import numpy as np


def follow(clip: bpy.types.MovieClip, queries: np.ndarray) -> tuple[np.ndarray, float]:
    """Places [T, N, 2] of the queries in all frames, and the processor seconds that this took."""
    window = bpy.context.window_manager.windows[0]
    area = window.screen.areas[0]
    area.type = "CLIP_EDITOR"
    editor = area.spaces.active
    editor.clip = clip
    bpy.context.scene.frame_start, bpy.context.scene.frame_end = 1, clip.frame_duration
    for old in clip.tracking.tracks:
        old.select = False
    found, seconds = np.full((clip.frame_duration, len(queries), 2), np.nan), 0.0
    for t in np.unique(queries[:, 0]).astype(int):
        rows = np.flatnonzero(queries[:, 0] == t)
        tracks = [clip.tracking.tracks.new(frame=int(t) + 1) for _ in rows]  # Blender counts frames from 1
        for track, (x, y) in zip(tracks, queries[rows, 1:], strict=True):
            track.markers[0].co = x, 1 - y
            track.select = True
        with bpy.context.temp_override(window=window, area=area):
            for backwards in (False, True):
                editor.clip_user.frame_current = int(t) + 1
                began = time.process_time()
                bpy.ops.clip.track_markers(backwards=backwards, sequence=True)
                seconds += time.process_time() - began
        for row, track in zip(rows, tracks, strict=True):
            track.select = False
            for marker in track.markers:
                if not marker.mute and 1 <= marker.frame <= len(found):
                    found[marker.frame - 1, row] = marker.co[0], 1 - marker.co[1]
    return found, seconds


def main() -> None:
    """Follow the points twice: the first time reads the frames, the second time counts."""
    frames, queries, result, match = sys.argv[1:]
    clip = bpy.data.movieclips.load(str(min(Path(frames).iterdir())))
    clip.tracking.settings.default_pattern_match = match
    asked = np.load(queries)
    follow(clip, asked)
    xy, seconds = follow(clip, asked)
    np.savez(result, xy=xy, seconds=seconds)


if __name__ == "__main__":
    main()
