"""Turns a shot's world so that it is level, where its cameras show which way is up."""

import numpy as np

from everypoint.applications.reconstruction.result import Geometry, Shot

MIN_PAN_DEGREES = 4.0  # RMS around the mean direction
MAX_ROLL_PER_PAN = 0.15  # of their RMS angles
MIN_UPRIGHT = 0.5  # the cosine between the vertical and the cameras' y; a camera that rolls has 0


def levelled(geometry: Geometry, shot: Shot) -> tuple[np.ndarray, np.ndarray]:
    """A shot's poses [T, 4, 4] and points [n, 3] in a world whose y points down."""
    poses, turn = geometry.camera_to_world[shot.frames], np.eye(4)
    turn[:3, :3] = levelling(poses[:, :3, :3])
    return turn @ poses, geometry.points[geometry.points_of(shot)] @ turn[:3, :3].T


def levelling(rotations: np.ndarray) -> np.ndarray:
    """The rotation [3, 3] that levels the world of cameras [T, 3, 3]; the identity if they do not show the vertical.

    People keep the horizon straight, so the x axes of a camera that pans span the horizontal plane.
    """
    right = rotations[:, :, 0]
    variances, axes = np.linalg.eigh(right.T @ right / len(right))
    roll, pan, _ = np.sqrt(variances.clip(0))
    upright = rotations[:, :, 1].mean(0) @ axes[:, 0]
    if pan < np.radians(MIN_PAN_DEGREES) or roll > MAX_ROLL_PER_PAN * pan or abs(upright) < MIN_UPRIGHT:
        return np.eye(3)
    down = np.sign(upright) * axes[:, 0]
    ahead = np.cross(right[0], down)
    ahead /= np.linalg.norm(ahead)
    return np.stack([np.cross(down, ahead), down, ahead])
