"""A shot as nerfstudio's ``transforms.json``: https://docs.nerf.studio/quickstart/data_conventions.html"""

import json

from everypoint.applications.exports.blender_camera import in_blender_axes
from everypoint.applications.exports.ply import ply_text
from everypoint.applications.reconstruction.result import Geometry, Shot

POINTS = "sparse_pc.ply"


def files_of(geometry: Geometry, shot: Shot, names: list[str]) -> dict[str, str]:
    """The text of each file besides the images and masks, by its path. ``names`` are those of the shot's images."""
    camera, (poses, points) = shot.camera, in_blender_axes(geometry, shot)
    numbers = *geometry.frame_size, *camera.focal, *camera.centre, *camera.distortion(5, "nerfstudio")
    inner = dict(zip(("h", "w", "fl_x", "fl_y", "cx", "cy", "k1", "k2", "p1", "p2", "k3"), numbers, strict=True))
    frames = [
        {"file_path": f"images/{name}", "mask_path": f"masks/{name}.png", "transform_matrix": pose}
        for name, pose in zip(names, poses.tolist(), strict=True)
    ]
    transforms = {"camera_model": "OPENCV", **inner, "ply_file_path": POINTS, "frames": frames}
    cloud = ply_text(points, geometry.colours[geometry.points_of(shot)])
    return {"transforms.json": json.dumps(transforms, indent=1), POINTS: cloud}
