"""Labels for DeepLabCut go onto images of the tracked video, and never over a person's."""

import dataclasses

import cv2
import numpy as np
import pandas as pd
import pytest
import yaml

from everypoint.applications.exports.labelled_images import shows
from everypoint.base.artifacts.folder import sha256_of
from everypoint.errors import InputError
from tests.unit.applications.measure.made import tracks_of
from tests.unit.data.video.clips import encode

XY = np.arange(6)[:, None, None] + np.array([(5.5, 6.5), (20.5, 7.5)])
MOUSE = tracks_of(XY, ["nose", "tail"], size=(96, 128))


def arena(row):
    """Six frames of the same floor, on which a small animal walks along a row."""
    floor = cv2.GaussianBlur(np.random.default_rng(0).integers(90, 250, (96, 128, 3), np.uint8), (0, 0), 2)
    return np.array([cv2.circle(floor.copy(), (20 + 9 * t, row), 3, (40, 40, 40), -1) for t in range(6)])


@pytest.fixture
def days(tmp_path):
    """Two videos of one name, and a project that lists the first."""
    for folder in ("day1", "day2", "project/labeled-data/cam"):
        (tmp_path / folder).mkdir(parents=True)
    videos = [encode(tmp_path / f"day{n}/cam.mkv", arena(30 * n)) for n in (1, 2)]
    config = {"scorer": "Ann", "bodyparts": ["nose", "tail"], "numframes2pick": 2, "video_sets": {str(videos[0]): {}}}
    (tmp_path / "project/config.yaml").write_text(yaml.safe_dump(config))
    return videos


def export(tracks, video, folder="cam", **options):
    project = video.parents[1] / "project"
    tracks.export("deeplabcut-labels", project, video=video, **options)
    return pd.read_hdf(project / f"labeled-data/{folder}/CollectedData_Ann.h5")["Ann"].droplevel([0, 1])


@pytest.mark.parametrize("evidence", ["the listed video", "extracted images", "an earlier export"])
@pytest.mark.slow
def test_another_video_of_the_same_name_gets_a_folder_of_its_own(days, tmp_path, evidence):
    first, project = tmp_path / "project/labeled-data/cam", tmp_path / "project"
    if evidence == "extracted images":
        cv2.imwrite(str(first / "img2.png"), arena(30)[2, ..., ::-1])
    if evidence == "an earlier export":
        export(MOUSE, days[0])
    if evidence != "the listed video":
        days[0].unlink()
    before = {file.name: file.read_bytes() for file in first.iterdir()}
    table = export(MOUSE, days[1], "cam-day2")
    assert {file.name: file.read_bytes() for file in first.iterdir()} == before
    for name in table.index:
        assert (cv2.imread(str(first.with_name("cam-day2") / name))[..., ::-1] == arena(60)[int(name[3])]).all()
    assert str(project / "videos/cam-day2.mkv") in yaml.safe_load((project / "config.yaml").read_text())["video_sets"]
    assert (project / "videos/cam-day2.mkv").read_bytes() == days[1].read_bytes()
    assert len(export(MOUSE, days[1], "cam-day2")) == 4  # the next export finds it again


@pytest.mark.slow
def test_an_image_of_another_frame_gets_no_labels(days, tmp_path, caplog):
    for name, t in (("img2.png", 2), ("img4.png", 3)):
        cv2.imwrite(str(tmp_path / "project/labeled-data/cam" / name), arena(30)[t, ..., ::-1])
    assert export(MOUSE, days[0], limit=1).index.tolist() == ["img2.png"]
    assert "img4.png does not show the tracked frame" in caplog.text


def test_another_decoder_gives_the_same_frame():
    frame = arena(30)[2]
    lossy = cv2.imdecode(cv2.imencode(".jpg", frame, [cv2.IMWRITE_JPEG_QUALITY, 60])[1], cv2.IMREAD_COLOR)
    assert shows(cv2.add(lossy, (5, 2, 6, 0)), frame)


@pytest.mark.parametrize("kind, out", [("deeplabcut-labels", "project"), ("stabilised-video", "still.mp4")])
def test_a_video_that_was_not_tracked_is_refused(days, tmp_path, kind, out):
    tracks = dataclasses.replace(MOUSE, meta={"video": "cam", "source_hash": sha256_of(days[1])})
    with pytest.raises(InputError, match="is not the video of these tracks: it is another video"):
        tracks.export(kind, tmp_path / out, video=days[0])
    assert not list(tmp_path.rglob("*.png")) + list(tmp_path.glob("*.mp4"))
    tracks.export(kind, tmp_path / out, video=days[1])


@pytest.mark.slow
def test_a_correction_replaces_our_labels_but_never_a_persons(days, tmp_path):
    export(MOUSE, days[0], limit=6)
    file = tmp_path / "project/labeled-data/cam/CollectedData_Ann.csv"
    table = pd.read_csv(file, header=[0, 1, 2], index_col=[0, 1, 2])
    table.iloc[1, 0], table.iloc[2, 2:] = 50.0, np.nan  # a person moves a nose, deletes a tail and a whole frame
    table.drop(table.index[3]).to_csv(file)
    for shift in (10, 20):
        corrected = tracks_of(XY + shift, ["nose", "tail"], size=(96, 128))
        corrected.visible[4, 0] = False
        expected = (XY + shift - 0.5).reshape(6, 4)
        expected[1, :2], expected[2, 2:], expected[4, :2] = (50, 7), np.nan, np.nan
        np.testing.assert_equal(export(corrected, days[0]).to_numpy(), np.delete(expected, 3, axis=0))
    with pytest.raises(InputError, match="nothing to label"):
        export(corrected, days[0])
