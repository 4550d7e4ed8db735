"""Runs an exported camera's script in Blender, and prints where that camera shows the points in each frame."""

import json
import runpy
import sys

import bpy
from bpy_extras.object_utils import world_to_camera_view

if __name__ == "__main__":
    runpy.run_path(sys.argv[1])
    scene, found = bpy.context.scene, {}
    for number in range(scene.frame_start, scene.frame_end + 1):
        scene.frame_set(number)
        views = (
            world_to_camera_view(scene, scene.camera, of.co) for of in bpy.data.meshes["everypoint points"].vertices
        )
        found[number] = [[x * scene.render.resolution_x, (1 - y) * scene.render.resolution_y] for x, y, _ in views]
    sys.stdout.write(f"\n{json.dumps(found)}\n")
