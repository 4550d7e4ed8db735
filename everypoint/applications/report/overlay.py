"""Draw tracks with fading trails over the frames of a video.

Visible points are discs with a dark rim, and occluded points are faint rings, all at sub-pixel positions. Their size
depends on the frame size and the number of points. Memory does not grow with the length of the video, and time is
linear in frames x points.
"""

from __future__ import annotations

import os
from collections.abc import Iterator
from dataclasses import dataclass

import cv2
import numpy as np

from everypoint import geometry
from everypoint.applications.measure.units import shown_size
from everypoint.applications.report.camera import Background
from everypoint.applications.report.colours import choose_points, dimmed, track_colours
from everypoint.applications.report.stamps import RIM, draw_discs, draw_rings
from everypoint.base.artifacts.atomic import release
from everypoint.base.artifacts.stored_tracks import DOUBTFUL, Tracks
from everypoint.base.numerics.compiled import compiled
from everypoint.config.sections import OverlayOptions
from everypoint.data.video.decoding.colours import BT709, Colours
from everypoint.data.video.writing.encode import write_as_played
from everypoint.data.video.writing.sound import Sound
from everypoint.errors import InputError

SHIFT = 4  # OpenCV draws lines in steps of 1/16 px
TRAIL_END = 0.1  # strength of a trail at its end, relative to its start
HISTORY = 96  # longest trail in the trails video, in frames
OCCLUDED_STRENGTH = 0.65
FRAMES_HELD = 64  # of a memory-mapped video


@dataclass(frozen=True)
class Style:
    """Sizes in pixels of the drawn frame."""

    radius: float
    rim: float
    line: int
    text: float


def overlay_size(height: int, width: int, max_side: int) -> tuple[int, int]:
    """Size (H, W) of an overlay: at most ``max_side``; small frames are doubled if they still fit.

    Both sides are even, which H.264 needs to play in every browser.
    """
    longer = max(height, width)
    scale = 2.0 if 2 * longer <= max_side else min(1.0, max_side / longer)
    return tuple(max(2, 2 * round(side * scale / 2)) for side in (height, width))


def style_for(size: tuple[int, int], points: int) -> Style:
    """Sizes of discs, lines and text for a frame of ``size`` (H, W). More points get smaller discs."""
    diagonal = float(np.hypot(*size))
    spacing = np.sqrt(size[0] * size[1] / max(points, 1))
    radius = float(np.clip(0.16 * spacing, 0.0027 * diagonal, 0.0056 * diagonal))
    return Style(max(radius, 1.8), max(0.3 * radius, 0.6), max(1, round(0.45 * radius)), max(0.3, diagonal / 2200))


def draw_overlay(
    frames: np.ndarray,
    tracks: Tracks,
    options: OverlayOptions,
    out_path: str | os.PathLike[str],
    *,
    trails: bool = False,
    sound: Sound | None = None,
    colours: Colours = BT709,
) -> None:
    """Write an H.264 video of ``frames`` uint8 [T, H, W, 3] RGB with ``tracks`` drawn over them.

    With ``trails``, the frames are dimmed, and long trails show the motion of the points. Unless
    ``options.stabilise`` is set, only these leave out the motion of the camera.
    Raises :class:`InputError` if tracks and frames do not match.
    """
    pictures = overlay_frames(frames, tracks, options, trails=trails)
    write_as_played(out_path, pictures, tracks.fps, tracks.meta, sound, colours=colours)


def overlay_frames(
    frames: np.ndarray, tracks: Tracks, options: OverlayOptions, *, trails: bool = False
) -> Iterator[np.ndarray]:
    """Yield the frames of :func:`draw_overlay`, uint8 [H', W', 3] RGB; see :func:`overlay_size`."""
    if len(frames) != len(tracks.xy):
        raise InputError(
            f"tracks of {len(tracks.xy)} frames cannot be drawn on a video of {len(frames)}",
            "they were made from other frames",
            "track this video again",
        )
    scene = _Scene(frames, tracks, options)
    length = min(len(frames), HISTORY) if trails else options.trail
    canvas = _TrailCanvas(scene.size, length)
    stabilised = length and (trails if options.stabilise is None else options.stabilise)
    background = Background(scene.xy, scene.size) if stabilised else None
    camera = background.path if background else np.zeros((len(frames), 2))
    for t, frame in enumerate(frames):
        if t % FRAMES_HELD == 0:
            release(frames)
        picture = scene.resized(frame)
        if background:
            background.see(t, picture)
        picture = dimmed(picture) if trails else picture
        if length:
            scene.extend(canvas, t, camera)
            picture = canvas.over(picture, camera[t])
        yield scene.label(scene.points(picture, t, scale=0.6 if trails else 1.0), t)


class _TrailCanvas:
    """A layer of trails (premultiplied RGBA) that fades over time and moves with the camera.

    The stored layer moves only by whole pixels, so that it never blurs. The rest is applied when it is shown.
    """

    def __init__(self, size: tuple[int, int], length: int) -> None:
        self.layer = np.zeros((*size, 4), np.float32)
        self.decay = TRAIL_END ** (1 / max(length, 1))
        self.origin = np.zeros(2, int)  # (x, y) of the layer's shift

    def add(self, drawn: np.ndarray, origin: np.ndarray) -> None:
        """Fade the layer by one frame, move it to ``origin`` and draw the new strokes (uint8 RGBA) over it."""
        if (origin != self.origin).any():
            self.layer = _shifted(self.layer, origin - self.origin, cv2.INTER_NEAREST)
            self.origin = origin
        _fade_and_add(self.layer.reshape(-1, 4), np.float32(self.decay), drawn.reshape(-1, 4))

    def over(self, picture: np.ndarray, camera: np.ndarray) -> np.ndarray:
        """Draw the trails over an image uint8 [H, W, 3] whose background has moved by ``camera`` (x, y)."""
        layer, rest = cv2.convertScaleAbs(self.layer), camera - self.origin
        if np.abs(rest).max() > 1e-3:
            layer = _shifted(layer, rest, cv2.INTER_LINEAR)
        clear = cv2.cvtColor(~cv2.extractChannel(layer, 3), cv2.COLOR_GRAY2RGB)
        return cv2.add(cv2.multiply(picture, clear, scale=1 / 255), cv2.cvtColor(layer, cv2.COLOR_RGBA2RGB))


@compiled
def _fade_and_add(layer: np.ndarray, decay: float, drawn: np.ndarray) -> None:
    """Both are rows of premultiplied RGBA."""
    for n in range(len(layer)):
        if drawn[n, 3] or layer[n, 3] > 0.01:
            keep = decay * (1 - drawn[n, 3] * (1 / 255))
            for c in range(4):
                layer[n, c] = keep * layer[n, c] + drawn[n, c]


def _shifted(layer: np.ndarray, by: np.ndarray, interpolation: int) -> np.ndarray:
    """Move the layer by (x, y) pixels and leave the new area empty."""
    matrix = np.array([[1, 0, by[0]], [0, 1, by[1]]], np.float64)
    return cv2.warpAffine(layer, matrix, layer.shape[1::-1], flags=interpolation)


class _Scene:
    """The chosen tracks in index coordinates of the output, with their colours and sizes."""

    def __init__(self, frames: np.ndarray, tracks: Tracks, options: OverlayOptions) -> None:
        self.size = overlay_size(*shown_size(frames.shape[1:3], tracks), options.longest_side)
        chosen = tracks.select(choose_points(tracks.queries, options.max_points))
        drawn, points = len(chosen.queries), len(tracks.queries)
        self.note = f"   {drawn} of {points} points" if drawn < points else ""
        raster = geometry.scale_raster(chosen.xy, tracks.frame_size, self.size)
        self.xy = geometry.raster_to_index(raster).astype(np.float64)  # [T, N, 2]
        self.visible = chosen.visible.astype(bool)
        self.doubted = chosen.confidence < DOUBTFUL
        self.colours = track_colours(chosen)  # uint8 [N, 3]
        self.lines = chosen.lines
        self.numbers = tracks.source_frames
        self.style = style_for(self.size, len(self.colours))

    def resized(self, frame: np.ndarray) -> np.ndarray:
        """A copy of a frame at the output size."""
        height, width = self.size
        frame = np.ascontiguousarray(frame)
        if frame.shape[:2] == self.size:
            return frame.copy()
        shrink = height < frame.shape[0] or width < frame.shape[1]
        return cv2.resize(frame, (width, height), interpolation=cv2.INTER_AREA if shrink else cv2.INTER_CUBIC)

    def points(self, picture: np.ndarray, t: int, scale: float = 1.0) -> np.ndarray:
        """Draw the points of frame t: occluded ones as faint rings, visible ones as discs, half dark if in doubt."""
        where = self.xy[t]
        margin = 4 * self.style.radius
        drawn = np.isfinite(where).all(axis=-1) & (where > -margin).all(axis=-1)
        drawn &= (where < np.array(self.size[::-1]) + margin).all(axis=-1)
        radius, rim = scale * self.style.radius, scale * self.style.rim
        hidden, seen = drawn & ~self.visible[t], drawn & self.visible[t]
        width = max(1.0, 0.4 * radius)
        for ends in self.lines[seen[self.lines].all(axis=1)]:
            first, last = np.round(where[ends] * 2**SHIFT).astype(int).tolist()
            cv2.line(picture, first, last, self.colours[ends[0]].tolist(), self.style.line, cv2.LINE_AA, SHIFT)
        draw_rings(picture, where[hidden], self.colours[hidden], max(radius, 2.2), width, OCCLUDED_STRENGTH)
        for doubted in (True, False):
            some = seen & (self.doubted[t] == doubted)
            draw_discs(picture, where[some], self.colours[some], radius, rim, half=doubted)
        return picture

    def extend(self, canvas: _TrailCanvas, t: int, camera: np.ndarray) -> None:
        """Add the segments from frame t - 1 to t to the trails, fainter where the point is occluded."""
        origin = np.round(camera[t]).astype(int)
        drawn = np.zeros((*self.size, 4), np.uint8)
        if t > 0:
            start = self.xy[t - 1] - camera[t - 1] + origin
            end = self.xy[t] - camera[t] + origin
            reach = np.array(self.size[::-1]) * 2
            usable = (np.isfinite(start) & np.isfinite(end) & (abs(start) < reach) & (abs(end) < reach)).all(axis=-1)
            both = self.visible[t - 1] & self.visible[t]
            for group, strength in ((usable & ~both, 0.3), (usable & both, 0.9)):
                lines = np.round(np.stack([start, end], axis=1)[group] * 2**SHIFT).astype(int).tolist()
                for (first, last), rgb in zip(lines, self.colours[group].tolist(), strict=True):
                    colour = [strength * value for value in (*rgb, 255)]
                    cv2.line(drawn, first, last, colour, self.style.line, cv2.LINE_AA, SHIFT)
        canvas.add(drawn, origin)

    def label(self, picture: np.ndarray, t: int) -> np.ndarray:
        """Write the frame's number in the source into the lower left corner, and how many points are drawn if not all.

        Frames that are too small stay as they are.
        """
        height, width = self.size
        if min(height, width) < 120:
            return picture
        x, y = round(0.012 * width) + 2, height - round(0.016 * height) - 2
        rim = [((x + right, y + down), RIM) for right in (-1, 1) for down in (-1, 1)]  # thicker letters would be wider
        for where, colour in [*rim, ((x, y), (235, 235, 235))]:
            font = cv2.FONT_HERSHEY_SIMPLEX
            cv2.putText(picture, f"{self.numbers[t]}{self.note}", where, font, self.style.text, colour, 1, cv2.LINE_AA)
        return picture
