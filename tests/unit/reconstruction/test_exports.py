"""Exports of geometry, read back by the conventions that each program documents. tests/hosts uses their own readers."""

import json
from dataclasses import replace

import cv2
import numpy as np
import pytest
from scipy.spatial.transform import Rotation

import everypoint
from everypoint.config.measure import Lens
from everypoint.errors import InputError


def rows_of(path):
    return [line.split() for line in path.read_text().splitlines()]


def test_colmap_s_points_project_onto_their_observations(walk, tmp_path):
    _, video, geometry = walk
    geometry.export("colmap", tmp_path)
    [(_, model, width, height, *inner)], images, points = (
        rows_of(tmp_path / f"sparse/0/{name}.txt") for name in ("cameras", "images", "points3D")
    )
    assert (model, width, height, len(images)) == ("PINHOLE", "128", "96", 2 * len(video.frames))
    errors = []
    for number, *values in points:
        for image, index in np.array(values[7:], int).reshape(-1, 2):
            header, seen = images[2 * image - 2 : 2 * image]
            assert (header[0], seen[3 * index + 2]) == (str(image), number)
            w, x, y, z, *shift = map(float, header[1:8])
            point = Rotation.from_quat([x, y, z, w]).apply(np.float64(values[:3])) + shift
            pixel = point[:2] / point[2] * np.float64(inner[:2]) + np.float64(inner[2:])
            errors.append(np.linalg.norm(pixel - np.float64(seen[3 * index : 3 * index + 2])))
    assert len(errors) > 1000
    assert np.median(errors) < 0.3
    image, mask = (cv2.imread(str(tmp_path / name)) for name in ("images/000005.jpg", "masks/000005.jpg.png"))
    assert np.abs(image[..., ::-1].astype(int) - video.frames[5]).mean() < 12  # JPEG halves the colours' resolution
    assert (mask[video.card[5]] == 0).mean() > 0.8 > 0.2 > (mask[~video.card[5]] == 0).mean()


def test_nerfstudio_s_cameras_look_along_minus_z_at_the_points(walk, tmp_path):
    (geometry := walk[2]).export("nerfstudio", tmp_path)
    meta = json.loads((tmp_path / "transforms.json").read_text())
    cloud = np.float64(rows_of(tmp_path / meta["ply_file_path"])[10:])[:, :3]
    rows, frame = geometry.points_of(geometry.shots[0]), meta["frames"][8]
    shown = np.isin(rows, geometry.tracks.seen_in(8, 9))
    pose = np.array(frame["transform_matrix"])
    x, y, z = ((cloud[shown] - pose[:3, 3]) @ pose[:3, :3]).T
    pixels = np.column_stack([meta["cx"] - meta["fl_x"] * x / z, meta["cy"] + meta["fl_y"] * y / z])
    assert (z < 0).all()
    assert pose[2, 1] > 0.9  # the camera's up is the world's z
    assert np.median(np.linalg.norm(pixels - geometry.tracks.at(rows[shown], 8), axis=1)) < 0.3
    assert all((tmp_path / frame[key]).is_file() for key in ("file_path", "mask_path"))


def test_an_export_replaces_only_an_earlier_export(walk, tmp_path):
    for kind in ("colmap", "nerfstudio"):
        walk[2].export(kind, tmp_path)
    assert not (tmp_path / "sparse").exists()
    (tmp_path / "images/mine.png").touch()
    with pytest.raises(InputError, match=r"it contains images/mine\.png"):
        walk[2].export("colmap", tmp_path)


def test_what_a_format_cannot_hold_is_refused(walk, tmp_path):
    geometry = walk[2]
    [shot], wide = geometry.shots, Lens(focal=(99, 99), centre=(60, 40), distortion=(0, 0, 0, 0, 0, 0.1, 0, 0))
    with pytest.raises(InputError, match="needs a camera that moves: frames 0 to 13: the camera only turns"):
        replace(geometry, shots=(shot._replace(verdict="turns"),)).export("colmap", tmp_path)
    with pytest.raises(InputError, match="nerfstudio cannot describe this lens"):
        replace(geometry, shots=(shot._replace(camera=shot.camera._replace(lens=wide)),)).export("nerfstudio", tmp_path)
    with pytest.raises(InputError, match="needs the original frames"):
        replace(geometry, frames=None).export("colmap", tmp_path)
    with pytest.raises(InputError, match="no frame 99"):
        geometry.export("blender-camera", tmp_path / "camera.py", frame=99)
    assert not list(tmp_path.iterdir())


def test_tapvid3d_s_positions_project_onto_the_tracks(walk, tmp_path):
    _, video, geometry = walk
    tracks = everypoint.track(video.frames, grid=6, preset="draft", on_cut="ignore", geometry=geometry)
    tracks.save(tmp_path / "tracks.npz")
    everypoint.load_tracks(tmp_path / "tracks.npz").export("tapvid3d", tmp_path / "clip.npz")
    found = np.load(tmp_path / "clip.npz")
    known = np.isfinite(found["tracks_XYZ"][..., 0])
    assert known[found["visibility"]].mean() > 0.8
    np.testing.assert_allclose(geometry.shots[0].camera.pixels(found["tracks_XYZ"])[known], tracks.xy[known], atol=1e-3)
    with pytest.raises(InputError, match="with geometry"):
        replace(tracks, xyz=None).export("tapvid3d", tmp_path / "other.npz")
