"""Small folders in the layouts of the field's data sets, as their authors' loaders read them.

Each writer takes the folder of the data set and a :class:`Scene`, and returns that folder.
"""

import gzip
import json
from typing import NamedTuple

import cv2
import numpy as np


class Scene(NamedTuple):
    size: tuple[int, int]
    xy: np.ndarray  # float32 [T, N, 2]
    visible: np.ndarray  # bool [T, N], also outside the frame
    valid: np.ndarray  # bool [T, N]
    images: list[np.ndarray]  # one per frame, or one for all

    @property
    def inside(self):
        return ((self.xy >= 0) & (self.xy <= self.size[::-1])).all(-1)


def wandering(size, frames, tracks):
    """Points that swing widely, so that some leave the frame and return, with occlusions and invalid labels."""
    random, sides = np.random.default_rng(0), np.array(size[::-1])
    swing = np.sin(np.linspace(0, 1, frames)[:, None, None] * random.uniform(2, 9, (tracks, 2)))
    xy = (random.uniform(0.05, 0.95, (tracks, 2)) + swing * random.uniform(-0.3, 0.3, (tracks, 2)) ** 3 * 12) * sides
    visible = np.cumsum(random.random((frames, tracks)) < 0.06, axis=0) % 2 == 0
    valid = random.random((frames, tracks)) > 0.05
    return Scene(size, xy.astype(np.float32), visible, valid, [np.full((*size, 3), 128, np.uint8)])


def panning(size=(96, 128), frames=12, tracks=20):
    """A textured wall that moves left by two pixels per frame."""
    random, (height, width) = np.random.default_rng(0), size
    noise = cv2.GaussianBlur(random.normal(size=(height, width + 2 * frames, 3)).astype(np.float32), (0, 0), 2)
    wall = np.clip(128 + 45 * noise / noise.std(), 0, 255).astype(np.uint8)
    xy = random.uniform([2 * frames + 8, 8], [width - 8, height - 8], (tracks, 2)) - np.arange(frames)[
        :, None, None
    ] * [2, 0]
    seen = np.ones((frames, tracks), bool)
    return Scene(size, xy.astype(np.float32), seen, seen, [wall[:, 2 * t : 2 * t + width] for t in range(frames)])


def noisy(xy, visible, size):
    """A prediction with errors from a fraction of a pixel to a lost track, and with a tenth of its flags wrong."""
    random = np.random.default_rng(1)
    spread = np.geomspace(0.001, 0.08, xy.shape[1])[:, None] * size[::-1]
    error = random.normal(size=xy.shape) * spread * np.linspace(0, 1.5, len(xy))[:, None, None]
    return (xy + error).astype(np.float32), visible ^ (random.random(visible.shape) < 0.1)


def write_images(folder, pattern, scene, first=0):
    folder.mkdir(parents=True)
    encoded = [cv2.imencode(pattern[-4:], image)[1].tobytes() for image in scene.images]
    for t in range(len(scene.xy)):
        (folder / pattern.format(first + t)).write_bytes(encoded[t % len(encoded)])


def point_odyssey(root, scene, name="dance"):
    folder = root / "test" / name
    write_images(folder / "rgbs", "rgb_{:05d}.jpg", scene)
    write_images(folder / "normals", "normal_{:05d}.jpg", scene)
    masks = {"visibs": scene.visible & scene.inside & scene.valid, "valids": scene.valid}
    np.savez(folder / "anno.npz", trajs_2d=scene.xy, trajs_3d=np.array(None, object), **masks)
    return root


def crohd(root, scene, name="HT21-01"):
    """An invalid label has no row. The boxes have 20 x 24 pixels."""
    folder = root / "HT21" / "train" / name
    write_images(folder / "img1", "{:06d}.jpg", scene, first=1)
    (folder / "gt").mkdir()
    corners = scene.xy - np.float32([10, 12])
    rows = [
        f"{t + 1},{n + 1},{corners[t, n, 0]:.3f},{corners[t, n, 1]:.3f},20,24,1,1,{scene.visible[t, n]:.1f}\n"
        for t, n in np.argwhere(scene.valid & scene.inside)
    ]
    (folder / "gt" / "gt.txt").write_text("".join(rows), encoding="utf-8")
    return root


def kubric(root, scene, name="0000"):
    """CoTracker3_Kubric, whose ``visibility`` is true where a point is occluded."""
    folder = root / name
    write_images(folder / "frames", "{:03d}.png", scene)
    coords, occluded = scene.xy.swapaxes(0, 1), ~scene.visible.T
    np.save(folder / f"{name}.npy", {"coords": coords, "visibility": occluded, "camera": {"focal_length": 35.0}})
    np.save(folder / f"{name}_trajs_2d.npy", coords)
    np.save(folder / f"{name}_visibility.npy", occluded)
    return root


def dynamic_replica(root, scene, name="0cde48-3_obj"):
    import torch

    split, rows = root / "valid", []
    for camera in ("left", "right"):
        own = f"{name}_source_{camera}"
        write_images(split / own / "images", own + "-{:04d}.png", scene)
        write_images(split / own / "depths", own + "_{:04d}.geometric.png", scene)
    own = f"{name}_source_left"
    (split / own / "trajectories").mkdir()
    for t, xy in enumerate(scene.xy):
        arrays = {
            "traj_2d": np.column_stack([xy, np.ones(len(xy), np.float32)]),
            "verts_inds_vis": scene.visible[t],
            "img": scene.images[t % len(scene.images)],
        }
        path = f"{own}/trajectories/{t:06d}.pth"
        torch.save({key: torch.tensor(array) for key, array in arrays.items()}, split / path)
        image = {"path": f"{own}/images/{own}-{t:04d}.png", "size": scene.size}
        frame = {"sequence_name": name, "frame_number": t, "frame_timestamp": t / 30, "camera_name": "left"}
        rows.append(frame | {"image": image, "trajectories": {"path": path}})
    (split / "frame_annotations_valid.jgz").write_bytes(gzip.compress(json.dumps(rows).encode()))
    return root


def ego_points(root, scene, name="P01_01_start_15883_end_16103"):
    """Every fifth frame has labels. All points are visible in the first one, and only visible ones have a position."""
    folder = root / "ego_points" / name
    write_images(folder / "rgbs", "frame_{:010d}.jpg", scene, first=1)
    labelled = scene.valid & (np.arange(len(scene.xy)) % 5 == 0)[:, None]
    visible = labelled & scene.visible & scene.inside
    labelled[0] = visible[0] = True
    masks = {"valids": visible, "visibs": visible, "vis_valids": labelled, "out_of_view": labelled & ~scene.inside}
    masks["occluded"] = labelled & scene.inside & ~visible
    xy = np.where(visible[..., None], scene.xy, 0)
    np.savez(folder / "annot.npz", trajs_2d=xy, **{key: mask.astype(float) for key, mask in masks.items()})
    return root


WRITERS = {
    "pointodyssey": point_odyssey,
    "crohd": crohd,
    "kubric": kubric,
    "dynamic-replica": dynamic_replica,
    "egopoints": ego_points,
}
