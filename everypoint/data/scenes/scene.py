"""A scene: flat textured layers that move in space, seen by a moving pinhole camera.

For each layer and frame, a homography H maps (u, v, 1) on the layer to depth * (x, y, 1) in raster pixels. Its inverse
maps (x, y, 1) to (u, v, 1) / depth. Rendering and ground truth both use these matrices, so they agree exactly.
"""

from __future__ import annotations

import functools
from dataclasses import dataclass, field

import numpy as np

from everypoint.data.scenes.motion import STILL, Curve, Pose, rotation
from everypoint.data.scenes.shapes import Rectangle, Shape
from everypoint.data.scenes.textures import Texture
from everypoint.errors import InputError

NEAR = 0.05  # anything closer to the camera is invisible


@dataclass(frozen=True, eq=False)
class Layer:
    """A flat textured shape, part of an object.

    Attributes:
        name: name of the object. Layers with the same name form one object, such as the faces of a box.
        shape: the part of the plane that exists.
        texture: its colours.
        pose: motion of the object.
        place: [3, 3], with the plane's u axis, v axis and origin in the object's coordinates as columns.
    """

    name: str
    shape: Shape
    texture: Texture
    pose: Pose = STILL
    place: np.ndarray = field(default_factory=lambda: np.diag([1.0, 1.0, 0.0]))


@dataclass(frozen=True)
class Camera:
    """A pinhole camera.

    Attributes:
        pose: its motion. Without rotation it looks along +z.
        focal: focal length in frame heights, so that the view does not depend on the resolution.
    """

    pose: Pose = STILL
    focal: float = 1.2


FIXED = Camera()


@dataclass(frozen=True, eq=False)
class Scene:
    """Layers, a camera, and the size of the frames.

    Attributes:
        layers: in any order. Ground truth needs a layer at every query.
        camera: the camera.
        size: (H, W) of the frames.
        frames: number of frames, over which the motion is spread.
        noise: standard deviation of the camera noise, on a scale of 0..255. It differs in every frame.
    """

    layers: tuple[Layer, ...]
    camera: Camera = FIXED
    size: tuple[int, int] = (256, 256)
    frames: int = 24
    noise: float = 0.0

    def __post_init__(self) -> None:
        if self.frames < 1 or min(self.size) < 1 or not self.layers:
            raise InputError(
                f"a scene with {len(self.layers)} layers, {self.frames} frames and size {self.size} is impossible"
            )

    def progress(self, t: int) -> float:
        """How much of the motion is over in frame ``t``, 0 to 1."""
        return t / max(self.frames - 1, 1)

    @functools.cached_property
    def homographies(self) -> np.ndarray:
        """H of every layer and frame, float64 [T, L, 3, 3]: H (u, v, 1) = depth * (x, y, 1), raster."""
        return np.stack([[self._homography(layer, t) for layer in self.layers] for t in range(self.frames)])

    @functools.cached_property
    def inverses(self) -> np.ndarray:
        """Inverse of :attr:`homographies`, float64 [T, L, 3, 3]: (x, y, 1) -> (u, v, 1) / depth.

        Zero for a layer seen exactly from its edge, which makes it invisible.
        """
        singular = np.abs(np.linalg.det(self.homographies)) < 1e-12
        inverses = np.linalg.inv(np.where(singular[..., None, None], np.eye(3), self.homographies))
        return np.where(singular[..., None, None], 0.0, inverses)

    def _homography(self, layer: Layer, t: int) -> np.ndarray:
        s = self.progress(t)
        height, width = self.size
        eye, axes = self.camera.pose.at(s)
        origin, basis = layer.pose.at(s)
        world = basis @ layer.place  # columns: u axis, v axis, origin of the plane
        world[:, 2] += origin - eye
        focal = self.camera.focal * height
        intrinsics = np.array([[focal, 0, width / 2], [0, focal, height / 2], [0, 0, 1]])
        return intrinsics @ axes.T @ world


def surface_at(scene: Scene, t: int, xy: np.ndarray) -> tuple[np.ndarray, np.ndarray, np.ndarray]:
    """The visible surface at raster points ``xy`` float64 [N, 2] of frame ``t``.

    Returns the layer int64 [N] (-1: none), its (u, v) float64 [N, 2] and the inverse depth float64 [N] (0: none).
    """
    layer = np.full(len(xy), -1)
    uv, nearness = np.zeros((len(xy), 2)), np.zeros(len(xy))
    for index in range(len(scene.layers)):
        layer_uv, layer_nearness = hits(scene, t, index, xy)
        closer = layer_nearness > nearness
        layer[closer], uv[closer], nearness[closer] = index, layer_uv[closer], layer_nearness[closer]
    return layer, uv, nearness


def hits(scene: Scene, t: int, index: int, xy: np.ndarray) -> tuple[np.ndarray, np.ndarray]:
    """Where rays through raster points ``xy`` [N, 2] of frame ``t`` meet one layer, even if another layer hides it.

    Returns (u, v) float64 [N, 2] and the inverse depth float64 [N], which is 0 if the ray misses.
    """
    inverse = scene.inverses[t, index]
    scaled = xy @ inverse[:, :2].T + inverse[:, 2]  # [N, 3]: (u, v, 1) / depth
    nearness = scaled[:, 2]
    ahead = (nearness > 0) & (nearness < 1 / NEAR)
    uv = scaled[:, :2] / np.where(ahead, nearness, 1.0)[:, None]
    return uv, np.where(ahead & scene.layers[index].shape.inside(uv[:, 0], uv[:, 1]), nearness, 0.0)


def box(name: str, half: tuple[float, float, float], textures: tuple[Texture, ...], pose: Pose) -> tuple[Layer, ...]:
    """The six faces of a box around the pose's origin, with half sizes (x, y, z). Textures are used in turn."""
    hx, hy, hz = half
    quarter = np.pi / 2
    faces = [  # rotation of the front face, half sizes of the face, distance from the centre
        ((0, 0, 0), (hx, hy), hz),
        ((0, 2 * quarter, 0), (hx, hy), hz),
        ((0, quarter, 0), (hz, hy), hx),
        ((0, -quarter, 0), (hz, hy), hx),
        ((quarter, 0, 0), (hx, hz), hy),
        ((-quarter, 0, 0), (hx, hz), hy),
    ]
    layers = []
    for n, (angles, (hu, hv), distance) in enumerate(faces):
        turned = rotation(*angles)
        place = np.column_stack([turned[:, 0], turned[:, 1], -distance * turned[:, 2]])
        layers.append(Layer(name, Rectangle(hu, hv), textures[n % len(textures)], pose, place))
    return tuple(layers)


def at(x: float, y: float, z: float) -> Curve:
    """A constant position."""
    return Curve((x, y, z))
