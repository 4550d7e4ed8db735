"""Groups in the table of points, and labels in a project of DeepLabCut."""

import cv2
import numpy as np
import pandas as pd
import pytest
import yaml

from everypoint.base.artifacts.points import Role
from everypoint.base.artifacts.video import VideoMeta
from everypoint.data.points.queries_csv import Place
from everypoint.data.points.roles import roles_in
from everypoint.data.points.saving import write_tracks
from everypoint.data.points.table import Sheet
from everypoint.errors import InputError
from tests.unit.applications.measure.made import tracks_of
from tests.unit.interfaces.viewer import made

META = VideoMeta("clip", "", "", 25.0, 12, 48, 64, 48, 64)
ROLES = {"a/nose": Role("a"), "a/tail": Role("a", ("a/nose",), "#ff8800"), "b/tail": Role("b")}
XY = np.arange(12)[:, None, None] + np.array([(5.5, 6.5), (20.5, 7.5), (30.5, 9.5)])
MICE = tracks_of(XY, ROLES, size=(48, 64)).with_roles(ROLES)


def test_roles_as_a_spreadsheet_saves_them_and_as_we_do(tmp_path):
    file = tmp_path / "a.csv"
    rows = "0;1;2;a/nose;a;;brown\n0;1;2;a/tail;; nose ;#FF8800\n1;1;2;a/tail;a;;\n0;1;2;b/tail;b;;\n"
    file.write_text("t;x;y;ID;Individual;Line to;Color\n" + rows, "utf-16")
    assert roles_in(Sheet(file).points()) == ROLES
    for path in (file, tmp_path / "new.csv"):
        write_tracks(path, META, dict.fromkeys(ROLES, (Place(3, 4, 5),)), ROLES)
        assert roles_in(Sheet(path).points()) == ROLES
    assert "brown" in file.read_text("utf-16")
    write_tracks(file, META, {"b/tail": [Place(3, 4, 5)]}, {"b/tail": Role()})
    assert roles_in(Sheet(file).points()).keys() == {"a/nose", "a/tail"}


def test_one_id_in_two_groups_stays_one_track_with_a_warning(tmp_path, caplog):
    (tmp_path / "a.csv").write_text("t,x,y,id,group\n0,1,2,nose,a\n1,1,2,nose,b\n")
    assert roles_in(Sheet(tmp_path / "a.csv").points()) == {"nose": Role("a")}
    assert "write the id 'b/nose'" in caplog.text


@pytest.mark.slow
def test_several_animals_have_the_same_columns(tmp_path):
    MICE.export("deeplabcut", tmp_path / "a.h5")
    row = pd.read_hdf(tmp_path / "a.h5")["everypoint"].iloc[2]
    np.testing.assert_equal(row["b"].tolist(), [np.nan, np.nan, 0, 32, 11, 1])


@pytest.fixture
def label(tmp_path):
    video = made.make_video(tmp_path / "clip")

    def run(tracks, **options):
        tracks.export("deeplabcut-labels", tmp_path, video=video, **options)
        return pd.read_hdf(tmp_path / "labeled-data/clip/CollectedData_Ann.h5")["Ann"].droplevel([0, 1])

    return run


@pytest.mark.slow
def test_a_new_project_takes_names_lines_and_the_video(label, tmp_path):
    (tmp_path / "config.yaml").write_text("# mine\nscorer: Ann\nbodyparts: [bodypart1, objectA]\nnumframes2pick: 3\n")
    mouse = MICE.group("a")
    mouse.visible[0, 0], mouse.confidence[11, 1] = False, 0.3
    table = label(mouse)
    assert table.index.tolist() == ["img00.png", "img05.png", "img10.png"]
    np.testing.assert_equal(table.to_numpy()[:2], [[np.nan, np.nan, 20, 7], [10, 11, 25, 12]])
    assert (cv2.imread(str(tmp_path / "labeled-data/clip/img05.png"))[..., ::-1] == made.frames()[5]).all()
    config = yaml.safe_load(text := (tmp_path / "config.yaml").read_text())
    assert (config["bodyparts"], config["skeleton"]) == (["nose", "tail"], [["tail", "nose"]])
    assert list(config["video_sets"]) == [str(tmp_path / "clip")]
    assert text.startswith("# mine")


def test_extracted_frames_are_labelled_and_labels_by_hand_stay(label, tmp_path):
    (tmp_path / "config.yaml").write_text("scorer: Ann\nbodyparts: [tail, nose]\n")
    (folder := tmp_path / "labeled-data/clip").mkdir(parents=True)
    for t, width in ((2, 64), (3, 64), (4, 30)):  # the last one is cropped
        cv2.imwrite(str(folder / f"img000{t}.png"), made.frames()[t, :, :width])
    head = "scorer,Ann,Ann\nbodyparts,nose,nose\ncoords,x,y\n"
    (folder / "CollectedData_Ann.csv").write_text(head + "labeled-data\\clip\\img0002.png,1.25,2\n")
    table = label(MICE.group("a"), limit=1)
    np.testing.assert_equal(table.to_numpy(), [[np.nan, np.nan, 1.25, 2], [23, 10, 8, 9]])
    assert label(MICE.group("a"), limit=1).index.tolist() == ["img0002.png", "img0003.png", "img0011.png"]
    (folder / "CollectedData_Ann.csv").unlink()
    with pytest.raises(InputError, match="is missing"):
        label(MICE.group("a"))


@pytest.mark.parametrize(
    "config, tracks, why",
    [
        ("scorer: ../x", MICE, "not a DeepLabCut project"),
        ("scorer: Ann\nbodyparts: [nose, tail]", MICE, "export one group"),
        ("scorer: Ann\nbodyparts: [Nose, tail]", MICE.group("a"), "did you mean 'Nose'"),
    ],
)
def test_labels_that_do_not_fit_change_nothing(label, config, tracks, why, tmp_path):
    (tmp_path / "config.yaml").write_text(config)
    with pytest.raises(InputError, match=why):
        label(tracks)
    assert (tmp_path / "config.yaml").read_text() == config
    assert not (tmp_path / "labeled-data").exists()
