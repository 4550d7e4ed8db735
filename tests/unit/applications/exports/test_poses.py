"""Files for napari, DeepLabCut and SLEAP, read back as those programs read them."""

import dataclasses
import json

import h5py
import numpy as np
import pandas as pd
import pytest

from everypoint.applications.exports.poses import save_deeplabcut, save_napari, save_sleap
from everypoint.base.artifacts.stored_tracks import Tracks
from everypoint.errors import InputError
from tests.unit.applications.report.made import tracks_of

PRECISION = 1e-3  # px, what a table of three decimals may lose
NAMES = ["nose", "tail, tip", "é"]
START, STRIDE = 2, 3


@pytest.fixture
def tracks() -> Tracks:
    """Nine frames of three tracks with gaps, made from every third frame of a video from frame 2 on."""
    draws = np.random.default_rng(0)
    visible = draws.random((9, 3)) < 0.7
    made = tracks_of(draws.uniform(0, 900, (9, 3, 2)), (1080, 1920), visible)
    made.xy[0, 0], made.visible[0, 0] = 0.5, True  # the first pixel's centre, which is (0, 0) in all three programs
    meta = {"start": START, "stride": STRIDE, "video": "clip"}
    confidence = draws.uniform(0.5, 1, (9, 3)).astype(np.float32)
    return dataclasses.replace(made, query_ids=np.array(NAMES), meta=meta, confidence=confidence)


def whole_video(tracks: Tracks) -> np.ndarray:
    """What every program should see: x, y and score [27, 3, 3] of every frame of the video, NaN where not tracked."""
    expected = np.full((START + STRIDE * 8 + 1, 3, 3), np.nan)
    for k in range(9):
        expected[START + STRIDE * k] = np.column_stack([tracks.xy[k] - 0.5, tracks.confidence[k]])
    return expected


def hidden(tracks: Tracks) -> np.ndarray:
    """Frames of the video in which a track is known to be hidden, bool [27, 3]."""
    found = np.zeros((START + STRIDE * 8 + 1, 3), bool)
    found[START::STRIDE] = ~tracks.visible
    return found


def test_napari(tracks, tmp_path):
    """Its tracks layer takes rows (track, t, y, x), sorted by track and time."""
    save_napari(tmp_path / "tracks.csv", tracks)
    data = np.loadtxt(tmp_path / "tracks.csv", delimiter=",", skiprows=1)
    assert data.tolist() == sorted(data.tolist(), key=lambda row: row[:2])
    found = np.full((27, 3, 2), np.nan)
    found[data[:, 1].astype(int), data[:, 0].astype(int)] = data[:, :1:-1]
    expected = np.where(hidden(tracks)[..., None], np.nan, whole_video(tracks)[..., :2])
    np.testing.assert_allclose(found, expected, atol=PRECISION)
    assert data[0].tolist() == [0, START, 0, 0]


def test_deeplabcut(tracks, tmp_path):
    """A table whose columns have three levels, as its own functions and those of others read it."""
    save_deeplabcut(tmp_path / "tracks.csv", tracks)
    table = pd.read_csv(tmp_path / "tracks.csv", header=[0, 1, 2], index_col=0)
    assert table.columns.names == ["scorer", "bodyparts", "coords"]
    assert list(dict.fromkeys(table.columns.get_level_values("bodyparts"))) == NAMES
    assert table.index.tolist() == list(range(27))
    found = table.to_numpy().reshape(27, 3, 3)
    expected = whole_video(tracks)
    expected[hidden(tracks) | np.isnan(expected[..., 2]), 2] = 0
    np.testing.assert_allclose(found, expected, atol=PRECISION)


@pytest.mark.slow
def test_sleap_by_its_own_reader(tracks, tmp_path):
    sleap_io = pytest.importorskip("sleap_io", reason="install sleap-io to read files for SLEAP as SLEAP does")
    save_sleap(tmp_path / "tracks.slp", tracks)
    labels = sleap_io.load_slp(str(tmp_path / "tracks.slp"))
    assert labels.skeleton.node_names == NAMES
    assert labels.video.filename == "clip.mp4"
    found = labels.numpy(return_confidence=True)[:, 0]
    expected = whole_video(tracks)
    expected[hidden(tracks)] = [np.nan, np.nan, 0]
    np.testing.assert_allclose(found, expected, atol=1e-4)  # float32


def test_sleap_by_the_description_of_its_format(tracks, tmp_path):
    """Frames list instances, and these list points; names are in the metadata."""
    save_sleap(tmp_path / "tracks.slp", tracks)
    with h5py.File(tmp_path / "tracks.slp") as file:
        assert file["metadata"].attrs["format_id"] >= 1.1  # since then the first pixel's centre is (0, 0)
        header = json.loads(file["metadata"].attrs["json"])
        nodes = [header["nodes"][node["id"]]["name"] for node in header["skeletons"][0]["nodes"]]
        assert nodes == NAMES
        found = np.full((27, 3, 3), np.nan)
        for frame in file["frames"][:]:
            (instance,) = file["instances"][frame["instance_id_start"] : frame["instance_id_end"]]
            assert instance["frame_id"] == frame["frame_id"]
            points = file["pred_points"][instance["point_id_start"] : instance["point_id_end"]]
            found[frame["frame_idx"]] = np.column_stack([points["x"], points["y"], points["score"]])
    expected = whole_video(tracks)
    expected[hidden(tracks)] = [np.nan, np.nan, 0]
    np.testing.assert_allclose(found, expected, atol=1e-4)


def test_too_many_tracks_for_sleap(tmp_path):
    many = tracks_of(np.zeros((2, 3000, 2)), (8, 8))
    with pytest.raises(InputError, match="SLEAP cannot store 3000 tracks"):
        save_sleap(tmp_path / "tracks.slp", many)
    assert list(tmp_path.iterdir()) == []
