"""What OmniMotion's users take from a model: its pseudo-depth, its error, its frames and its canonical volume."""

import json

import numpy as np
import pytest
import torch

import everypoint
from everypoint.config.reading.checking import deep_merge
from everypoint.errors import InputError
from everypoint.motion.inference.readout import Nearness
from tests.unit.supervision.long_tracks.made import images, small

pytestmark = pytest.mark.slow
STILL = images(frames=1)[:, :32, :48].repeat(3, 0) // 4 + np.uint8([180, 60, 0])  # an orange wall
OPTIONS = {
    "flow": {"kind": "dis"},
    "features": None,
    "optimize": {"steps": 40, "log_every": 20, "tensorboard": False, "field_learning_rate": 0.03},
    "model": {
        "nvp": {"hidden": 16, "affine": "none"},
        "field": {"hidden": 16, "samples": 8},
        "sampler": {"points": 16},
        "losses": {"colour": 1000},
    },
}


@pytest.fixture(scope="module")
def fitted(tmp_path_factory):
    folder = tmp_path_factory.mktemp("fit")
    return everypoint.fit(STILL, "omnimotion", "cpu", options=OPTIONS, folder=folder), folder


def test_the_depth_is_that_of_the_reports_pictures(fitted):
    np.testing.assert_allclose(fitted[0].depth(1), Nearness(fitted[0].network).depths(1), atol=1e-5)


def test_the_logged_error_is_that_of_the_tracks(tmp_path):
    options = deep_merge(OPTIONS, {"optimize": {"steps": 1, "field_learning_rate": 1e-4}})  # so rays stay translucent
    model = everypoint.fit(images(frames=1).repeat(3, 0), "omnimotion", "cpu", options=options, folder=tmp_path)
    logged = json.loads(next(tmp_path.rglob("train.jsonl")).read_text().splitlines()[-1])["error"]
    tracks = model.track(grid=16, refine=False)
    true = np.median(np.linalg.norm(tracks.xy[1:] - tracks.xy[0], axis=-1))
    assert logged == pytest.approx(true, abs=0.3)  # other points and frames; composited rays are over 1 px off


def test_a_fit_has_its_colours_and_its_file_only_on_request(fitted, tmp_path):
    model, folder = fitted
    picture = model.render(1)
    assert picture.shape == STILL[1].shape
    assert np.abs(picture - STILL[1].astype(int)).mean() < 60  # 45 after so few steps; a grey picture has 71
    model.save(tmp_path / "grey.pt")
    for path in (tmp_path / "grey.pt", next(folder.rglob("model.pt"))):
        with pytest.raises(InputError, match="has no colours: .*keep_colours"):
            everypoint.load_model(path).render(1)
    model.save(tmp_path / "coloured.pt", colours=True)
    assert np.array_equal(everypoint.load_model(tmp_path / "coloured.pt").render(1), picture)
    options = deep_merge(OPTIONS, {"model": {"field": {"keep_colours": True}}})
    everypoint.fit(STILL, "omnimotion", "cpu", options=options, folder=tmp_path / "kept")
    assert np.array_equal(everypoint.load_model(next(tmp_path.glob("kept/**/model.pt"))).render(1), picture)


def test_the_volume_has_the_canonical_points_of_pixels_with_the_fields_colours(fitted, tmp_path):
    model, _ = fitted
    model.export_volume(tmp_path / "volume.ply", cell=8)
    header, rows = (tmp_path / "volume.ply").read_text().split("end_header\n")
    cloud = np.loadtxt(rows.splitlines())
    assert f"element vertex {3 * 4 * 6}\n" in header
    with torch.no_grad():
        points = model.canonical(np.mgrid[4:32:8, 4:48:8].reshape(2, -1).T[:, ::-1], np.c_[:3]).reshape(-1, 3)
        np.testing.assert_allclose(cloud[:, :3], points, atol=1e-4)
        np.testing.assert_allclose(cloud[:, 3:], 255 * model.network.field(points)[0], atol=0.6)  # rounded to bytes


def test_each_temporal_window_has_its_colours(tmp_path):
    options = small("omnimotion-fast", 10, windows={"frames": 8}, features=None)
    model = everypoint.fit(images(), "omnimotion-fast", "cpu", options=options, max_side=48)
    model.save(tmp_path / "model.pt", colours=True)
    loaded = everypoint.load_model(tmp_path / "model.pt")
    for t in (0, 9):
        assert np.array_equal(loaded.render(t, cell=8), model.render(t, cell=8))
    with pytest.raises(InputError, match="its own canonical space"):
        model.export_volume(tmp_path / "volume.ply")
