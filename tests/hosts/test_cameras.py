"""Exported cameras in Blender and COLMAP, whose own projections decide what is right."""

import numpy as np
import pytest

import everypoint
from everypoint.applications.reconstruction.camera import Camera
from everypoint.config.applications.measure import Lens
from tests.hosts.conftest import EXACT, elsewhere
from tests.unit.applications.reconstruction.room import path, projected, render


def geometry_with(distortion):
    """Of a camera with oblong pixels, whose principal point is off the centre."""
    lens = Lens(focal=(110, 121), centre=(68, 42), distortion=distortion)
    frames = render(path(10), Camera(lens.focal, (68.5, 42.5), lens)).frames
    return everypoint.reconstruct(frames, lens=lens.model_dump(), on_cut="ignore", start=1)


def test_blender_s_camera_shows_the_points_where_ours_does(tmp_path):
    (geometry := geometry_with(())).export("blender-camera", tmp_path / "camera.py", first=1001)
    found, [shot] = elsewhere("in_blender_camera.py", tmp_path / "camera.py"), geometry.shots
    assert list(found) == [str(number) for number in range(1002, 1011)]
    for xy, pose in zip(found.values(), geometry.camera_to_world, strict=True):
        np.testing.assert_allclose(
            xy, projected(geometry.points[geometry.points_of(shot)], pose, shot.camera)[0], atol=EXACT
        )


@pytest.mark.parametrize("distortion", [(), (-0.2, 0.03, 0.002, 0)])
def test_colmap_reads_the_model_and_finds_our_errors(distortion, tmp_path):
    pycolmap = pytest.importorskip("pycolmap")
    geometry_with(distortion).export("colmap", tmp_path)
    model = pycolmap.Reconstruction(tmp_path / "sparse/0")
    written = model.compute_mean_reprojection_error()
    model.update_point_3d_errors()
    assert model.num_reg_images() == 9
    assert model.compute_mean_reprojection_error() == pytest.approx(written, abs=1e-4)
    assert written < 0.3
