"""Write a Python script that adds a shot's camera and points to a scene of Blender."""

import logging

import numpy as np

from everypoint.applications.exports.crop import warn_of_crop
from everypoint.applications.exports.levelling import levelled
from everypoint.applications.reconstruction.result import Geometry, Shot
from everypoint.base.artifacts.rates import steady_rate
from everypoint.base.artifacts.stored_tracks import source_frames

SENSOR_MM = 36.0
Z_UP = np.array([[1, 0, 0, 0], [0, 0, 1, 0], [0, -1, 0, 0], [0, 0, 0, 1.0]])  # the first camera then looks along y
LOOKS_BACK = np.diag([1, -1, -1, 1.0])  # from OpenCV's camera axes to those of OpenGL

_SCRIPT = '''"""A solved camera for Blender. Run this in the text editor. It sets the scene's size and rate."""

import bpy
from mathutils import Matrix

POSES = [  # frame, camera to world
{poses}]
POINTS = [
{points}]

scene = bpy.context.scene
scene.render.resolution_x, scene.render.resolution_y = {width}, {height}
scene.render.pixel_aspect_x, scene.render.pixel_aspect_y = {aspect_x:.8g}, {aspect_y:.8g}
scene.render.fps, scene.render.fps_base = {fps}, {fps_base:.8g}
scene.frame_start, scene.frame_end = round(POSES[0][0]), round(POSES[-1][0])

lens = bpy.data.cameras.new("everypoint")
lens.sensor_fit, lens.sensor_width, lens.lens = "HORIZONTAL", {sensor}, {focal_mm:.8g}
lens.shift_x, lens.shift_y, lens.clip_start = {shift_x:.8g}, {shift_y:.8g}, 0.01
camera = bpy.data.objects.new("everypoint camera", lens)
scene.collection.objects.link(camera)
scene.camera, camera.rotation_mode = camera, "QUATERNION"
for frame, pose in POSES:
    camera.location, rotation, _ = Matrix(pose).decompose()
    rotation.make_compatible(camera.rotation_quaternion)
    camera.rotation_quaternion = rotation
    camera.keyframe_insert("location", frame=frame)
    camera.keyframe_insert("rotation_quaternion", frame=frame)

if POINTS:
    cloud = bpy.data.meshes.new("everypoint points")
    cloud.from_pydata(POINTS, [], [])
    scene.collection.objects.link(bpy.data.objects.new("everypoint points", cloud))
'''

logger = logging.getLogger(__name__)


def in_blender_axes(geometry: Geometry, shot: Shot) -> tuple[np.ndarray, np.ndarray]:
    """A shot's poses [T, 4, 4] and points [n, 3], with z up in the world, and cameras that look along their -z."""
    poses, points = levelled(geometry, shot)
    return Z_UP @ poses @ LOOKS_BACK, points @ Z_UP[:3, :3].T


def camera_script(geometry: Geometry, shot: Shot, first: int) -> str:
    """The script for a shot. ``first`` is the frame of the scene in which the video starts."""
    (fx, fy), (cx, cy), lens = shot.camera
    if lens and any(lens.distortion):
        logger.warning("Blender's camera has no distortion, so it fits the undistorted video")
    warn_of_crop(geometry.meta, geometry.frame_size)
    height, width = geometry.frame_size
    poses, points = in_blender_axes(geometry, shot)
    rate, numbers = _timing(geometry)
    keys = zip((first + numbers[shot.frames]).round(3).tolist(), poses.round(8).tolist(), strict=True)
    return _SCRIPT.format(
        poses="".join(f"    {key},\n" for key in keys),
        points="".join(f"    {point},\n" for point in points.round(6).tolist()),
        width=width,
        height=height,
        aspect_x=max(fy / fx, 1),
        aspect_y=max(fx / fy, 1),
        fps=max(round(rate), 1),
        fps_base=max(round(rate), 1) / rate,
        sensor=SENSOR_MM,
        focal_mm=SENSOR_MM * fx / width,
        shift_x=0.5 - cx / width,
        shift_y=(cy - height / 2) * fx / fy / width,
    )


def _timing(geometry: Geometry) -> tuple[float, np.ndarray]:
    """The rate at which the video plays, and the number [T] of each frame then, from 0.

    Frames with times of their own, as at a variable rate, get fractional numbers. A ``playback_fps`` means that the
    video does not play at the speed at which it was taken, so that those times do not apply.
    """
    meta = geometry.meta
    if "times" in meta and "playback_fps" not in meta:
        rate = steady_rate(np.divide(meta["times"], meta["stride"]).tolist())
        return rate, rate * (meta["start_time"] + np.array(meta["times"]))
    return meta.get("playback_fps", meta["fps"] * meta["stride"]), source_frames(meta, len(geometry.depth))
