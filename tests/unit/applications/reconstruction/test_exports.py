"""Exports of geometry, read back by the conventions that each program documents. tests/hosts uses their own readers."""

import json
import struct
from dataclasses import replace

import cv2
import numpy as np
import pytest
from scipy.spatial.transform import Rotation

import everypoint
from everypoint.applications.exports.levelling import levelling
from everypoint.applications.exports.pinhole import PinholeView
from everypoint.applications.reconstruction.camera import Camera
from everypoint.applications.report.scene import Scene
from everypoint.config.applications.measure import Lens
from everypoint.errors import InputError
from tests.unit.applications.reconstruction.room import SIZE, path, render


def rows_of(file):
    return [line.split() for line in file.read_text().splitlines()]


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


@pytest.mark.slow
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
    assert known[tracks.visible].mean() > 0.8
    np.testing.assert_array_equal(found["visibility"], tracks.visible & known)
    np.testing.assert_allclose(geometry.shots[0].camera.pixels(found["tracks_XYZ"])[known], tracks.xy[known], atol=1e-3)
    with pytest.raises(InputError, match="with geometry"):
        replace(tracks, xyz=None).export("tapvid3d", tmp_path / "other.npz")


@pytest.mark.slow
def test_colmap_s_binary_points_are_those_of_its_text(walk, tmp_path):
    walk[2].export("colmap", tmp_path)
    rows = rows_of(tmp_path / "sparse/0/points3D.txt")
    with (tmp_path / "sparse/0/points3D.bin").open("rb") as file:
        assert struct.unpack("<Q", file.read(8)) == (len(rows),)
        for row in rows:
            *header, count = struct.unpack("<QdddBBBdQ", file.read(51))
            np.testing.assert_allclose([*header, *np.frombuffer(file.read(8 * count), "<i4")], np.float64(row))
        assert not file.read()


@pytest.mark.slow_repeats
@pytest.mark.parametrize("k1", [-0.2, 0, 0.1])
def test_undistorted_images_are_those_of_a_central_pinhole(k1):
    camera = Camera((110, 121), (68.5, 42.5)).with_distortion((k1, k1**2, 0, 0))
    view = PinholeView(camera, SIZE)
    assert view.camera[1:] == ((64, 48), None)
    found, true = (
        view.resampled(render(path(1), camera).frames[0], cv2.INTER_CUBIC),
        render(path(1), view.camera).frames[0],
    )
    assert np.median(np.abs(found.astype(int) - true)) <= 2  # of interpolation; the texture's deviation is 50


def test_the_world_is_levelled_only_by_a_camera_that_pans():
    def cameras(pan, roll):
        true = Rotation.from_euler("YXZ", np.linspace((0, -30, 0), (pan, -10, roll), 20), degrees=True).as_matrix()
        return true, true[0].T @ true

    true, found = cameras(40, 0)
    np.testing.assert_allclose(levelling(found) @ found, true, atol=1e-9)
    for pan, roll in (2, 0), (0, 40):
        np.testing.assert_array_equal(levelling(cameras(pan, roll)[1]), np.eye(3))


def test_the_report_numbers_frames_like_the_exported_images(walk, tmp_path):
    (geometry := replace(walk[2], meta=walk[2].meta | {"start": 50, "stride": 2})).export("colmap", tmp_path)
    first, *_, last = sorted(int(file.stem) for file in (tmp_path / "images").iterdir())
    assert Scene(geometry).verdicts[0].startswith(f"Frames {first} to {last}: the camera moves")
