"""A scene as a model of MuJoCo, which renders it and tells by rays what each pixel shows."""

import os

import numpy as np

from training.simulation.parts import TEXELS, Material, Part
from training.simulation.scenes import Scene

os.environ.setdefault("MUJOCO_GL", "osmesa")  # renders without a display; MuJoCo reads this when it is imported
import mujoco

OCCLUDER_METRES = 0.002  # by which a surface must lie in front of a point to hide it


class World:
    """The ``scene`` at its ``count`` times, in images of ``size`` (H, W). Positions are raster pixels."""

    def __init__(self, scene: Scene, count: int, size: tuple[int, int], random: np.random.Generator) -> None:
        parts = [scene.camera, *scene.parts]
        self.model = _compiled(parts, scene.field_of_view, size, random)
        self.data, self._size = mujoco.MjData(self.model), size
        self._positions = np.stack([np.broadcast_to(part.position, (count, 3)) for part in parts], 1)
        quaternions = [part.rotation.as_quat(scalar_first=True) for part in parts]
        self._quaternions = np.stack([np.broadcast_to(of, (count, 4)) for of in quaternions], 1)
        self._focal = size[0] / 2 / np.tan(np.radians(scene.field_of_view) / 2)
        changes = np.ptp(self._positions, axis=0).sum(1) + np.ptp(self._quaternions, axis=0).sum(1)
        self.moves = np.r_[False, changes > 1e-6]  # for each body; the first is MuJoCo's world

    def show(self, number: int) -> None:
        """Put all parts where they are at one of the times."""
        self.data.mocap_pos, self.data.mocap_quat = self._positions[number], self._quaternions[number]
        mujoco.mj_kinematics(self.model, self.data)
        mujoco.mj_camlight(self.model, self.data)

    def surface_points(self, xy: np.ndarray) -> tuple[np.ndarray, np.ndarray]:
        """The bodies [N] that pixels [N, 2] show, or 0 for the sky, and the points [N, 3] in those bodies' axes."""
        across, down = ((xy - np.divide(self._size[::-1], 2)) / self._focal).T
        rays = np.column_stack([across, -down, -np.ones(len(xy))]) @ self.data.cam_xmat[0].reshape(3, 3).T
        reach, bodies = self._cast(rays)
        relative = self.data.cam_xpos[0] + reach[:, None] * rays - self.data.xpos[bodies]
        return bodies, np.vecmat(relative, self.data.xmat[bodies].reshape(-1, 3, 3))

    def project(self, bodies: np.ndarray, points: np.ndarray) -> tuple[np.ndarray, np.ndarray]:
        """The pixels [N, 2] of :meth:`surface_points`, and whether they are visible [N]."""
        places = np.matvec(self.data.xmat[bodies].reshape(-1, 3, 3), points) + self.data.xpos[bodies]
        rays = places - self.data.cam_xpos[0]
        x, y, z = (rays @ self.data.cam_xmat[0].reshape(3, 3)).T
        sides = np.array(self._size[::-1])
        xy = sides / 2 + self._focal * np.column_stack([x, -y]) / np.maximum(-z, 1e-3)[:, None]
        reach = self._cast(rays)[0]
        covered = (reach > 0) & (reach < 1 - OCCLUDER_METRES / np.linalg.norm(rays, axis=1))
        return xy, ~covered & (z < 0) & ((xy >= 0) & (xy <= sides)).all(1)

    def _cast(self, rays: np.ndarray) -> tuple[np.ndarray, np.ndarray]:
        """The multiples [N] of rays [N, 3] from the camera at which they hit a body, and its number; -1 and 0: none."""
        reach, shapes = np.empty(len(rays)), np.empty((len(rays), 1), np.int32)
        for n, ray in enumerate(rays):
            reach[n] = mujoco.mj_ray(self.model, self.data, self.data.cam_xpos[0], ray, None, True, -1, shapes[n])
        return reach, np.where(reach < 0, 0, self.model.geom_bodyid[shapes[:, 0]])


def _compiled(
    parts: list[Part], field_of_view: float, size: tuple[int, int], random: np.random.Generator
) -> mujoco.MjModel:
    """A model with one freely placed body per part. The first one carries the camera."""
    spec = mujoco.MjSpec()
    spec.stat.extent, spec.stat.center = 1.5, [0, 0, 0]
    spec.visual.map.znear, spec.visual.map.zfar = 0.003, 12
    spec.visual.global_.offheight, spec.visual.global_.offwidth = size
    quality = spec.visual.quality
    quality.shadowsize, quality.numslices, quality.numstacks, quality.numquads = 1024, 16, 10, 1
    spec.visual.headlight.ambient = [random.uniform(0.3, 0.45)] * 3
    spec.visual.headlight.diffuse = [random.uniform(0.1, 0.35)] * 3
    towards = np.r_[random.normal(0, 0.6, 2), -1]
    sun = spec.worldbody.add_light(pos=-2 * towards, dir=towards, diffuse=[random.uniform(0.2, 0.5)] * 3)
    sun.type, sun.castshadow = mujoco.mjtLightType.mjLIGHT_DIRECTIONAL, random.random() < 0.65
    names: dict[Material, str] = {}
    for number, part in enumerate(parts):
        body = spec.worldbody.add_body(mocap=True)
        if number == 0:
            body.add_camera(fovy=field_of_view)
        for shape in part.shapes:
            if shape.material not in names:
                names[shape.material] = _add_material(spec, shape.material, f"material {len(names)}")
            kind = getattr(mujoco.mjtGeom, f"mjGEOM_{shape.kind.upper()}")
            geom = body.add_geom(type=kind, size=shape.size, pos=shape.offset, material=names[shape.material])
            if shape.vertices is not None:
                geom.meshname = spec.add_mesh(name=f"mesh {number}", uservert=shape.vertices.ravel()).name
    return spec.compile()


def _add_material(spec: mujoco.MjSpec, material: Material, name: str) -> str:
    added = spec.add_material(name=name, rgba=[*material.colour, 1], specular=material.specular)
    if material.image is not None:
        texture = spec.add_texture(name=name, type=mujoco.mjtTexture.mjTEXTURE_CUBE, width=TEXELS, height=TEXELS)
        texture.data = material.image.tobytes()
        added.textures[mujoco.mjtTextureRole.mjTEXROLE_RGB] = name
    return name
