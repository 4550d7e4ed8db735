"""Write a Python script that adds tracks or a surface to Blender's clip editor."""

import dataclasses

import numpy as np

from everypoint.applications.exports.crop import crop_of
from everypoint.applications.measure.plane import Plane
from everypoint.applications.measure.units import pixel_aspect
from everypoint.base.artifacts.rates import as_played
from everypoint.base.artifacts.stored_tracks import Tracks

_SCRIPT = '''"""Point tracks for Blender. Open the video in a Movie Clip editor, then run this in the text editor.

The tracks were made on frames of {width} x {height} pixels. Markers are disabled where a point is occluded.
"""

import math

import bpy

FIRST = {first}  # the frame of the scene in which the clip starts
SHOWN = {shown}  # if the frame rate varies: from which second to which a frame is shown

TRACKS = [  # name, [(frame, x, y, hidden), ...]; x and y are fractions of the frame, y upward
{tracks}]


def clip_in_use():
    """The clip of an open Movie Clip editor, or else the first clip in the file."""
    screen = getattr(bpy.context, "screen", None)
    for area in screen.areas if screen else ():
        if area.type == "CLIP_EDITOR" and area.spaces.active.clip:
            return area.spaces.active.clip
    if not bpy.data.movieclips:
        raise RuntimeError("open the video in a Movie Clip editor first")
    return bpy.data.movieclips[0]


def numbers(clip, frame):
    """Blender's numbers of a frame of the file: it reads a video by time, at a rate of its own choice."""
    if not SHOWN or clip.source != "MOVIE":
        return [frame]
    return range(*(1 + math.ceil(second * clip.fps - 0.01) for second in SHOWN[frame]))


def add(clip, name, markers):
    """Add one track with its markers."""
    markers = [(number, *rest) for frame, *rest in markers for number in numbers(clip, frame)] or markers
    track = clip.tracking.tracks.new(name=name, frame=markers[0][0])
    for frame, x, y, hidden in markers:
        marker = track.markers.insert_frame(frame, co=(x, y))
        marker.mute = hidden
    return track


clip = clip_in_use()
if FIRST != 1:
    clip.frame_start = FIRST
{uncrop}added = [add(clip, name, markers) for name, markers in TRACKS]
'''
_UNCROP = """if tuple(clip.size) == ({stored_width}, {stored_height}):  # Blender ignores the crop that the video states
    for _, markers in TRACKS:
        markers[:] = [
            (frame, ({left} + x * {width}) / {stored_width}, ({bottom} + y * {height}) / {stored_height}, hidden)
            for frame, x, y, hidden in markers
        ]
"""

_OPERATE = '''

def operate(operator):
    """Apply an operator to the new tracks. It needs a Movie Clip editor, so an area becomes one for a moment."""
    for track in clip.tracking.tracks:
        track.select = track in added
    window = bpy.context.window_manager.windows[0]
    area = max(window.screen.areas, key=lambda area: (area.type == "CLIP_EDITOR", area.type != "TEXT_EDITOR"))
    kind, area.type = area.type, "CLIP_EDITOR"
    area.spaces.active.clip = clip
    with bpy.context.temp_override(window=window, area=area):
        operator()
    area.type = kind


'''
_PLANE = """operate(bpy.ops.clip.create_plane_track)
plane = clip.tracking.plane_tracks[-1]
plane.use_auto_keying = True
frames = {marker.frame for marker in added[0].markers}
for frame in sorted(frames):
    plane.markers.insert_frame(frame).corners = [track.markers.find_frame(frame).co[:] for track in added]
for frame in {marker.frame for marker in plane.markers} - frames:
    plane.markers.delete_frame(frame)
"""
_STABILISE = """still = clip.tracking.stabilization
still.use_2d_stabilization = still.use_stabilize_rotation = still.use_stabilize_scale = True
still.anchor_frame = min(numbers(clip, {frame}), default=1)
operate(bpy.ops.clip.stabilize_2d_add)
operate(bpy.ops.clip.stabilize_2d_rotation_add)
"""


def markers_of(tracks: Tracks, first: int = 1) -> str:
    """All tracks as a Python script for Blender, with y upward and markers muted where a point is occluded.

    Markers count the frames of the clip from 1. ``first`` is the frame of the scene in which the clip starts.
    """
    tracks = as_played(tracks)
    numbers, visible = 1 + tracks.source_frames, tracks.seen
    height, width = tracks.frame_size
    finite = np.isfinite(tracks.xy).all(axis=-1)
    entries = []
    for column, name in enumerate(tracks.query_ids):
        rows = np.flatnonzero(finite[:, column])
        x, y = tracks.xy[rows, column].astype(np.float64).T
        columns = (numbers[rows], x / width, 1 - y / height, ~visible[rows, column])
        markers = zip(*(values.tolist() for values in columns), strict=True)
        lines = "".join(f"        ({frame}, {x:.8f}, {y:.8f}, {hidden}),\n" for frame, x, y, hidden in markers)
        entries.append(f"    ({str(name)!a}, [\n{lines}    ]),\n")  # the name as a safe literal
    shown = {}
    if times := tracks.meta.get("times"):
        begin, lasts = tracks.start_time + np.array(times), np.diff(times) / int(tracks.meta.get("stride", 1))
        spans = np.column_stack([begin, begin + np.append(lasts, lasts[-1])]).round(6)
        shown = dict(zip(numbers.tolist(), spans.tolist(), strict=True))
    script = _SCRIPT.format(
        height=height, width=width, tracks="".join(entries), first=int(first), shown=shown, uncrop=_uncrop(tracks)
    )
    return script + (
        f"clip.tracking.camera.pixel_aspect = {aspect:g}\n" if (aspect := pixel_aspect(tracks)) != 1 else ""
    )


def _uncrop(tracks: Tracks) -> str:
    """The lines that move the markers into the stored frame, if that is what Blender shows of a video with a crop."""
    if not any(crop := crop_of(tracks.meta)):
        return ""
    sides = map(int, (*tracks.frame_size, *crop.around(tracks.frame_size), crop.left, crop.bottom))
    names = "height", "width", "stored_height", "stored_width", "left", "bottom"
    return _UNCROP.format(**dict(zip(names, sides, strict=True)))


def corner_pin(plane: Plane, first: int) -> str:
    """A script that adds a plane track on the corners."""
    return _corners(plane, plane.corners, first) + _PLANE


def transform(plane: Plane, first: int, stabilise: bool = False) -> str:
    """A script that adds a plane track without perspective, or sets up the clip's 2D stabilisation."""
    then = _STABILISE.format(frame=1 + plane.tracks.source_frames[plane.frame]) if stabilise else _PLANE
    return _corners(plane, plane.rigid_corners, first) + then


def _corners(plane: Plane, corners: np.ndarray, first: int) -> str:
    names = np.array(["lower left", "lower right", "upper right", "upper left"])
    four, seen = plane.tracks.select(np.zeros(4, int)), np.ones(corners.shape[:2], bool)
    return markers_of(dataclasses.replace(four, xy=corners[:, ::-1], visible=seen, query_ids=names), first) + _OPERATE
