"""Writes NAME.mp4 and its exact tracks: ``python -m benchmarks.common.robots.render FOLDER NAME``."""

import contextlib
import sys
from pathlib import Path

import imageio_ffmpeg
import mujoco
import numpy as np

from benchmarks.common.robots.episodes import Episode, simulate

SIDE_PX, FPS = 256, 20
BACKGROUND, ROBOT, OBJECT = range(3)  # the values of the array "kind"
POINTS = {BACKGROUND: 30, ROBOT: 20, OBJECT: 40}
RAYS = 20_000  # from which the points are drawn
OCCLUDER_MARGIN_M = 0.002


class Replay:
    """An episode as its camera sees it, one frame at a time."""

    def __init__(self, episode: Episode) -> None:
        self.episode, self.model = episode, episode.model
        self.model.geom_group[self.model.geom_rgba[:, 3] < 1] = 5  # hides transparent markers
        self.model.vis.quality.shadowsize = 1024
        self.data, self.options = mujoco.MjData(self.model), mujoco.MjvOption()
        self.options.geomgroup = np.isin(range(6), episode.drawn_groups).astype(np.uint8)
        self.options.sitegroup = np.zeros(6)
        self.camera = self.data.camera(episode.camera)
        self.focal = SIDE_PX / 2 / np.tan(np.radians(self.model.camera(episode.camera).fovy[0]) / 2)
        self.seek(0)

    def seek(self, frame: int) -> None:
        """Put all bodies where they are in a frame."""
        self.data.qpos = self.episode.poses[frame]
        mujoco.mj_forward(self.model, self.data)

    def image(self, renderer: mujoco.Renderer) -> np.ndarray:
        """The frame in RGB, without reflections."""
        renderer.update_scene(self.data, self.episode.camera, self.options)
        renderer.scene.flags[mujoco.mjtRndFlag.mjRND_REFLECTION] = 0
        return np.ascontiguousarray(renderer.render())

    def surface_points(self, random: np.random.Generator) -> tuple[np.ndarray, ...]:
        """The kinds [N] and bodies [N] of random visible points, and their positions [N, 3] in these bodies."""
        found: dict[int, list] = {kind: [] for kind in POINTS}
        for x, y in random.uniform(1, SIDE_PX - 1, (RAYS, 2)):
            ray = self.camera.xmat.reshape(3, 3) @ [x - SIDE_PX / 2, SIDE_PX / 2 - y, -self.focal]
            reach, body = self._cast(ray)
            kind = self._kind(body)
            if reach > 0 and len(found[kind]) < POINTS[kind]:
                offset = self.camera.xpos + reach * ray - self.data.xpos[body]
                found[kind].append((kind, body, offset @ self.data.xmat[body].reshape(3, 3)))
        rows = [row for of_kind in found.values() for row in of_kind]
        return tuple(np.array(column) for column in zip(*rows, strict=True))

    def project(self, bodies: np.ndarray, points: np.ndarray) -> tuple[np.ndarray, np.ndarray]:
        """The positions [N, 2] of surface points, from 0 to 1 inside the frame, and whether they are occluded."""
        rotated = np.einsum("nij,nj->ni", self.data.xmat[bodies].reshape(-1, 3, 3), points)
        rays = rotated + self.data.xpos[bodies] - self.camera.xpos
        in_camera = rays @ self.camera.xmat.reshape(3, 3)  # it looks along -z, and y is up
        xy = 0.5 + self.focal / SIDE_PX * in_camera[:, :2] * [1, -1] / -in_camera[:, 2:]
        covered = [0 < self._cast(ray)[0] < 1 - OCCLUDER_MARGIN_M / np.linalg.norm(ray) for ray in rays]
        return xy, covered | (np.abs(xy - 0.5) > 0.5).any(1) | (in_camera[:, 2] > 0)

    def _cast(self, ray: np.ndarray) -> tuple[float, int]:
        """The distance to the first surface in lengths of the ray (-1 without one), and its body."""
        geom = np.array([-1], np.int32)
        reach = mujoco.mj_ray(self.model, self.data, self.camera.xpos, ray, self.options.geomgroup, 1, -1, geom)
        return reach, self.model.geom_bodyid[geom[0]]

    def _kind(self, body: int) -> int:
        if self.model.body_weldid[body] == 0:
            return BACKGROUND
        return ROBOT if self.model.body(body).name.startswith(self.episode.robot_prefixes) else OBJECT


def annotations(replay: Replay, seed: int) -> dict[str, np.ndarray]:
    """The arrays of NAME.annotations.npz, for points of the first frame."""
    replay.seek(0)
    kinds, bodies, points = replay.surface_points(np.random.default_rng(seed))
    projections = []
    for frame in range(len(replay.episode.poses)):
        replay.seek(frame)
        projections.append(replay.project(bodies, points))
    xy, occluded = (np.stack(of, 1) for of in zip(*projections, strict=True))
    return {"points": xy.astype(np.float32), "occluded": occluded, "kind": kinds, "body": bodies}


def write_video(replay: Replay, path: Path) -> None:
    """Render all frames into a nearly lossless video."""
    encoding = {"quality": None, "pix_fmt_out": "yuv444p", "output_params": ["-crf", "8"]}
    writer = imageio_ffmpeg.write_frames(str(path), (SIDE_PX, SIDE_PX), fps=FPS, **encoding)
    with contextlib.closing(writer), mujoco.Renderer(replay.model, SIDE_PX, SIDE_PX) as renderer:
        writer.send(None)
        for frame in range(len(replay.episode.poses)):
            replay.seek(frame)
            writer.send(replay.image(renderer))


def main(folder: str, name: str) -> None:
    """Simulate and write the clip SCENE-SEED."""
    scene, seed = name.rsplit("-", 1)
    replay = Replay(simulate(scene, int(seed)))
    write_video(replay, Path(folder, f"{name}.mp4"))
    np.savez_compressed(Path(folder, f"{name}.annotations.npz"), **annotations(replay, int(seed)))


if __name__ == "__main__":
    main(*sys.argv[1:])
