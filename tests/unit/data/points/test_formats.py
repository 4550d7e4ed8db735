"""Labels of other programs, units and frame numbers: each file gives the places that its program means."""

import dataclasses

import cv2
import numpy as np
import pytest

import everypoint
from everypoint.__main__ import main
from everypoint.base.artifacts.points import Role
from everypoint.base.artifacts.video import VideoMeta
from everypoint.data.points.formats import sleap
from everypoint.data.points.queries_csv import Place, places_of, queries_file, queries_of
from everypoint.data.points.reading import read_labels
from everypoint.data.points.saving import write_tracks
from everypoint.data.points.units import names_a_length
from everypoint.data.video.sources.discover import only_entry
from everypoint.errors import InputError
from tests.shared import shared
from tests.unit.applications.measure.made import tracks_of
from tests.unit.data.video.clips import encode, pattern
from tests.unit.interfaces.viewer import made

sleap_io = pytest.importorskip("sleap_io")

META = VideoMeta("clip", "clip", "", 25.0, 12, 48, 64, 48, 64)
CALIBRATED = dataclasses.replace(META, pixel_size=[0.5, 0.25], unit="um")
ROLES = {"a/nose": Role("a", ("a/tail",)), "a/tail": Role("a"), "b/nose": Role("b", ("b/tail",)), "b/tail": Role("b")}
XY = np.random.default_rng(0).uniform(1, 47, (12, 4, 2))
MICE = tracks_of(XY, ROLES, size=(48, 64)).with_roles(ROLES)
EXACT = 0.01  # px; tables have three decimals


@pytest.fixture
def video(tmp_path):
    return made.make_video(tmp_path / "clip")


@pytest.fixture
def read(video):
    """The places (t, x, y) by id, of a file or of a table's text."""

    def places(file, meta=META):
        if isinstance(file, (str, bytes)):
            text, file = file, video.with_name("clip.queries.csv")
            file.write_bytes(text.encode() if isinstance(text, str) else text)
        found = places_of(read_labels(file, meta, only_entry(video)))
        return {name: [(t, round(x, 3), round(y, 3)) for t, x, y, seen, _ in of if seen] for name, of in found.items()}

    return places


def assert_mice(labels, frames=range(12), roles=ROLES):
    found = places_of(labels)
    assert list(found) == list(ROLES)
    for n, places in enumerate(found.values()):
        assert [place.t for place in places] == list(frames)
        assert np.abs(np.array(places, float)[:, 1:3] - XY[list(frames), n]).max() < EXACT
    assert labels.roles == roles


# ------------------------------------------------------------------------------------------------ round trips


@pytest.mark.slow
def test_through_sleap_with_individuals_and_skeleton(tmp_path):
    MICE.export("sleap", tmp_path / "ours.slp")
    theirs = sleap_io.load_slp(str(tmp_path / "ours.slp"))
    assert ([track.name for track in theirs.tracks], theirs.skeleton.edge_names) == (["a", "b"], [("nose", "tail")])
    assert np.abs(theirs.numpy().reshape(12, 4, 2) + 0.5 - XY).max() < EXACT
    sleap_io.save_slp(theirs, str(tmp_path / "theirs.slp"))
    sleap_io.save_csv(theirs, str(tmp_path / "theirs.csv"), format="sleap")
    assert_mice(read_labels(tmp_path / "theirs.slp", META))
    assert_mice(read_labels(tmp_path / "theirs.csv", META), roles={name: Role(name[0]) for name in ROLES})


def test_through_the_results_of_deeplabcut(tmp_path):
    MICE.export("deeplabcut", tmp_path / "a.csv")
    assert_mice(read_labels(tmp_path / "a.csv", META), roles={name: Role(name[0]) for name in ROLES})
    MICE.export("deeplabcut", tmp_path / "b.h5")
    with pytest.raises(InputError, match="save it as CSV"):
        read_labels(tmp_path / "b.h5", META)


def test_through_a_project_of_deeplabcut(tmp_path, video):
    (tmp_path / "config.yaml").write_text("scorer: Ann\nmultianimalproject: true\n")
    MICE.export("deeplabcut-labels", tmp_path, video=video, limit=12)
    for path in (tmp_path, tmp_path / "config.yaml", tmp_path / "labeled-data/clip/CollectedData_Ann.h5"):
        assert_mice(read_labels(path, META, only_entry(video)))


@pytest.mark.parametrize("program", ["imagej", "trackmate"])
def test_through_calibrated_tables(tmp_path, program):
    units = (XY - 0.5) * CALIBRATED.pixel_size
    head, row = {
        "imagej": (" ,X,Y,Frame,Counter\n", "1,{x:.3f},{y:.3f},{slice},{n}\n"),
        "trackmate": (SPOTS.format(unit="micron"), "ID{t}{n},{t}{n},{n},1,{x},{y},0,0,{t},2,1\n"),
    }[program]
    rows = [row.format(t=t, slice=t + 1, n=n, x=x, y=y) for t in range(12) for n, (x, y) in enumerate(units[t])]
    (tmp_path / "a.csv").write_text(head + "".join(rows))
    found = np.array(list(places_of(read_labels(tmp_path / "a.csv", CALIBRATED)).values()), float)[..., :4].swapaxes(
        0, 1
    )
    assert (range(12) == found[..., 0].T).all()
    assert np.abs(found[..., 1:3] - XY).max() < EXACT


@pytest.mark.slow
def test_the_flies_are_where_their_truth_is():
    truth = np.load(shared("data/footage/flies.truth.npz"))
    meta = VideoMeta("flies", "", "", 25.0, 30, 1024, 1024, 1024, 1024, stride=50)
    labels = read_labels(shared("data/footage/flies.slp"), meta)
    names = [name.replace("fly0", "female").replace("fly1", "male") for name in truth["names"]]
    column = np.array([names.index(name) for name in labels.rows.ids])
    xy = truth["xy"][labels.rows.t, column[labels.rows.track]]
    assert np.abs(xy - np.column_stack([labels.rows.x, labels.rows.y])).max() < EXACT
    assert len(xy) == np.isfinite(truth["xy"][..., 0]).sum()
    assert labels.roles["male/head"] == Role("male", ("male/eyeL", "male/eyeR"))


# ------------------------------------------------------------------------------------------------- DeepLabCut

LABELLED = "scorer,,,ann,ann,ann,ann\nbodyparts,,,nose,nose,tail,tail\ncoords,,,x,y,x,y\n"
LABELLED += "labeled-data,clip,img007.png,3.25,4,,\nlabeled-data,clip,img002.png,1.5,2,20,30\n"


@pytest.mark.parametrize(
    "data",
    [
        LABELLED,
        LABELLED.replace(",,,", ",").replace(",clip,", "\\clip\\"),  # before version 2.2, on Windows
        LABELLED.replace(",", ";").replace(".5", ",5").replace(".25", ",250").encode("utf-16"),
        "My mice\n\n" + LABELLED.replace("scorer", "Scorer").replace(",,\n", ",NaN,NaN\n"),
        LABELLED + "labeled-data,other,img003.png,9,9,9,9\n",
        LABELLED.replace("img", ""),  # the video's own images
    ],
)
def test_collected_data(read, data):
    assert read(data) == {"nose": [(2, 2, 2.5), (7, 3.75, 4.5)], "tail": [(2, 20.5, 30.5)]}


def test_the_third_column_of_lightning_pose(video):
    text = "scorer,a,a,a\nbodyparts,paw,paw,paw\ncoords,x,y,visible\n"
    rows = enumerate(["3,4,2", "5,6,1", "0,0,0", ",,1", "7,8,"])
    text += "".join(f"labeled-data/clip/img{t}.png,{cells}\n" for t, cells in rows)
    found = places_of(read_labels(video.with_name("a.csv"), META, text=text))["paw"]
    assert [(place.t, place.visible, place.until) for place in found] == [
        (0, True, None),
        (1, False, 1),
        (3, False, 3),
        (4, True, None),
    ]
    with pytest.raises(InputError, match="line 4 .*visible is 3"):
        read_labels(video.with_name("a.csv"), META, text=text.replace("3,4,2", "3,4,3"))


def test_unlikely_predictions_are_no_labels(read):
    text = "scorer,net,net,net\nbodyparts,nose,nose,nose\ncoords,x,y,likelihood\n0,1,1,0.1\n1,2,2,0.9\n"
    assert read(text) == {"nose": [(1, 2.5, 2.5)]}


def test_labels_of_cropped_images_are_refused(read, tmp_path):
    (tmp_path / "labeled-data/clip").mkdir(parents=True)
    (tmp_path / "labeled-data/clip/CollectedData_ann.csv").write_text(LABELLED)
    cv2.imwrite(str(tmp_path / "labeled-data/clip/img002.png"), made.frames()[2, :40, :30])
    with pytest.raises(InputError, match="images have 30x40 pixels, so they were cropped"):
        read(tmp_path)


@pytest.mark.parametrize(
    "text, why",
    [
        (LABELLED.replace("img007", "img012"), "labels in frame 12.*the last frame of the video is 11"),
        (LABELLED.replace("img007", "img002"), "two labels of 'nose' in one frame"),
        (LABELLED.replace("img007", "start"), "line 4 .*no frame number"),
        (LABELLED.replace("3.25", "left"), "line 4 .*'left' is not a number"),
        (LABELLED.replace("3.25", "325").replace("20,", "200,"), "2 of 3 labels lie outside the frame of 64x48"),
        (LABELLED.replace("clip,img002", "a,img002").replace("clip", "b"), "has no labels of clip"),
        (LABELLED[: LABELLED.index("labeled")], "contains no labels"),
    ],
)
def test_labels_that_do_not_fit(read, text, why):
    with pytest.raises(InputError, match=why):
        read(text)


# ------------------------------------------------------------------------------------------------------ SLEAP


def project(path, *instances):
    """Instances (video, frame, track, x, predicted) of a nose at (x, 5), saved by SLEAP's library."""
    skeleton, videos, tracks, frames = sleap_io.Skeleton(["nose"]), {}, {"": None}, {}
    for name, t, track, x, predicted in instances:
        video = videos.setdefault(name, sleap_io.Video(name, open_backend=False))
        kind = sleap_io.PredictedInstance if predicted else sleap_io.Instance
        one = kind.from_numpy(np.array([[x, 5.0]]), skeleton, track=tracks.setdefault(track, sleap_io.Track(track)))
        frames.setdefault((name, t), sleap_io.LabeledFrame(video, t)).instances.append(one)
    sleap_io.save_slp(sleap_io.Labels(list(frames.values())), str(path))
    return path


def test_a_persons_labels_of_this_video_count(read, tmp_path):
    ours, other = f"D:\\{tmp_path.name}\\clip.avi", "D:\\before\\clip.avi"
    instances = [(other, 1, "", 9, False), (ours, 2, "", 3, False), (ours, 2, "", 4, True), (ours, 5, "", 8, True)]
    assert read(project(tmp_path / "a.slp", *instances)) == {"nose": [(2, 3.5, 5.5)]}
    with pytest.raises(InputError, match="does not show which labels belong to clip: its videos are a.mp4, b.mp4"):
        read(project(tmp_path / "b.slp", ("a.mp4", 1, "", 9, False), ("b.mp4", 1, "", 9, False)))


def test_animals_without_tracks_are_not_joined_by_a_guess(read, tmp_path, caplog):
    file = project(tmp_path / "a.slp", *(("clip.mp4", t, "", x, False) for t, x in [(1, 3), (1, 30), (6, 31), (6, 4)]))
    assert read(file) == {"animal-1/nose": [(1, 3.5, 5.5)], "animal-2/nose": [(1, 30.5, 5.5)]}
    assert "2 of 4 instances are left out" in caplog.text


def test_the_analysis_table_prefers_rows_without_a_score(read):
    text = "track,frame_idx,instance.score,nose.x,nose.y,nose.score\nt0,0,,50,40,\nt0,1,0.9,51,40,0.9\n"
    assert read(text) == {"nose": [(0, 50.5, 40.5)]}


def test_a_table_of_points_may_lack_rows(read):
    text = "frame_idx,node,x,y,score\n0,nose,1,2,\n0,tail,3,4,\n5,nose,5,6,\n"
    assert read(text) == {"nose": [(0, 1.5, 2.5), (5, 5.5, 6.5)], "tail": [(0, 3.5, 4.5)]}


def test_damaged_and_too_large_files(read, tmp_path, monkeypatch):
    file = project(tmp_path / "a.slp", ("v.mp4", 1, "", 3, False), ("v.mp4", 2, "", 3, False))
    monkeypatch.setattr(sleap, "MOST_POINTS", 1)
    with pytest.raises(InputError, match="a.slp is too large"):
        read(file)
    file.write_bytes(file.read_bytes()[:900])
    with pytest.raises(InputError, match="a.slp cannot be read: it is damaged"):
        read(file)


def test_an_slp_beside_its_video_counts_unless_it_has_only_predictions(tmp_path, video):
    MICE.export("sleap", tmp_path / "clip.slp")
    assert only_entry(video).queries is None
    file = project(tmp_path / "clip.slp", ("v.mp4", 1, "", 3, False))
    assert only_entry(video).queries == file
    before = file.read_bytes()
    write_tracks(file, META, {"ear": [Place(3, 4, 5)]}, entry=only_entry(video))
    assert (tmp_path / "clip.queries.csv").read_text() == "t,x,y,id,visible\n1,3.5,5.5,nose,1\n3,4,5,ear,1\n"
    assert (only_entry(video).queries.name, file.read_bytes()) == ("clip.queries.csv", before)


# ------------------------------------------------------------------------------------------ ImageJ, TrackMate

# ImageJ 1.53t wrote these of the pixels (10, 20) and (30.25, 8.5) in its first frame, and (12, 21) in a later one.
STACK = " ,Area,Mean,Min,Max,X,Y,Slice,Counter,Count\n1,0,0,0,0,10.000,20.000,1,0,3\n2,0,0,0,0,30.250,8.500,1,1,1\n"
STACK += "3,0,0,0,0,12.000,21.000,2,0,3\n"
HYPERSTACK = " ,Label,Area,Mean,Min,Max,X,Y,Ch,Frame,Counter,Count\n1,cells.tif:3,0.000,0,0,0,5.000,5.000,1,1,0,3\n"
HYPERSTACK += "2,cells.tif:3,0.000,0,0,0,15.125,2.125,1,1,1,1\n3,cells.tif:3,0.000,0,0,0,6.000,5.250,1,2,0,3\n"
AREA = " ,Label,Area,Mean,Min,Max,X,Y,XM,YM,Slice\n1,cells.tif:nose:3,1,0,0,0,10.500,20.500,10.500,20.500,3\n"
COUNTED = {"counter-0": [(0, 10.5, 20.5), (1, 12.5, 21.5)], "counter-1": [(0, 30.75, 9)]}
SPOTS = """LABEL,ID,TRACK_ID,QUALITY,POSITION_X,POSITION_Y,POSITION_Z,POSITION_T,FRAME,RADIUS,VISIBILITY
Label,Spot ID,Track ID,Quality,X,Y,Z,T,Frame,Radius,Visibility
Label,Spot ID,Track ID,Quality,X,Y,Z,T,Frame,R,Visibility
,,,(quality),({unit}),({unit}),({unit}),(sec),,({unit}),
"""


def test_results_of_imagej(read):
    assert read(STACK) == read(STACK.replace(",", "\t")) == read(HYPERSTACK, CALIBRATED) == COUNTED
    assert read(AREA) == {"nose": [(2, 10.5, 20.5)]}
    assert read(STACK, CALIBRATED) == COUNTED  # in micrometres they would lie outside


def test_rows_of_imagej_that_nothing_joins_are_points_of_their_own(read, caplog):
    assert read(" ,X,Y,Slice\n1,1,2,1\n2,3,4,1\n3,5,6,2\n") == {
        "point-1": [(0, 1.5, 2.5)],
        "point-2": [(0, 3.5, 4.5)],
        "point-3": [(1, 5.5, 6.5)],
    }
    assert "each is tracked by itself" in caplog.text


def test_manual_tracking_is_in_pixels_also_on_a_calibrated_video(read):
    text = " ,Track n°,Slice n°,X,Y,Distance,Velocity,Pixel Value\n1,1,1,5,6,-1,-1,9\n2,1,2,7,8,1.4,0.7,9\n"
    assert read(text.encode("cp1252"), CALIBRATED) == {"track-1": [(0, 5.5, 6.5), (1, 7.5, 8.5)]}


@pytest.mark.slow_repeats
@pytest.mark.parametrize("head", [",Frame,X,Y\n0,", "Area,Frame,X,Y,Name\n", "n,t,X,Y,Slice\n"])
def test_our_tables_that_look_like_imagejs_keep_their_meaning(read, head):
    row = "3,4,5" if head.endswith(",") else "7,3,4,5,2"
    assert read(head + row) == {"2": [(3, 4, 5)]}


def test_spots_of_trackmate_by_another_reader(read, tmp_path):
    rows = "ID3,3,0,1,7.5,8,0,6.0,2,2,1\nID1,1,0,1,5,6.25,0,0.0,0,2,1\nID9,9,,1,1,1,0,0.0,0,2,1\n"
    (file := tmp_path / "clip_spots.csv").write_text(SPOTS.format(unit="pixel") + rows)
    theirs = sleap_io.load_trackmate(str(file)).centroids
    expected = sorted((one.x + 0.5, one.y + 0.5) for one in theirs if one.track)
    assert read(file) == {"Track_0": [(0, *expected[0]), (2, *expected[1])]}


def test_each_branch_of_a_dividing_cell_is_a_point(read):
    rows = [f"ID{x},{x},4,1,{x},5,0,0,{t},2,1\n" for t, x in [(0, 10), (1, 11), (2, 8), (2, 14), (3, 7), (3, 15)]]
    assert read(SPOTS.format(unit="pixel") + "".join(rows)) == {
        "Track_4": [(0, 10.5, 5.5), (1, 11.5, 5.5)],
        "Track_4.1": [(2, 8.5, 5.5)],
        "Track_4.2": [(2, 14.5, 5.5)],
    }


# --------------------------------------------------------------------------------------- units, frames from 1

IN_UNITS = [
    ("id,t,x,y\n,(frame),(mm),(mm)\na,3,0.01,0.002\n", "mm"),
    ("id,t,x,y,area\n,,µm,µm,µm^2\na,3,10,2,1\n", "μm"),
    ("id;t;X [nm];Y [nm]\na;3;10000;2000\n", "nm"),
    ("id,t,x_um,y_um\na,3,10,2\n", "um"),
    ("id,T (s),Frame,x in microns,y in microns\na,0.12,3,10,2\n", "microns"),
    (SPOTS.format(unit="micron") + "a,1,0,1,9.75,1.875,0,9.0,3,2,1\n", "micron"),
]


@pytest.mark.parametrize("text, unit", IN_UNITS)
def test_units_are_converted_or_refused_by_name(read, video, text, unit):
    assert read(text, CALIBRATED) == {"a": [(3, 20, 8)]}
    assert names_a_length(video.with_name("clip.queries.csv"))
    with pytest.raises(InputError, match=f"clip.queries.csv cannot be used: its x and y are in {unit}, .* in pixels"):
        read(text)


def test_a_line_of_known_length_is_a_scale(read, tmp_path):
    (tmp_path / "clip.measure.yaml").write_text("scale: {points: [[10, 5], [40, 45]], lengths: [2.5], unit: cm}")
    assert read("id,t,x (mm),y (mm)\na,0,25,20\n") == {"a": [(0, 50, 40)]}


@pytest.mark.parametrize(
    "text, why",
    [
        ("t,x,y\n(s),,\n2,3,4\n", "its t is in s; add a column frame"),
        ("t,x (deg),y (deg)\n2,3,4\n", "in deg, which is not a known unit of length"),
        ("id,t,x_um,x_sd,y_um,y_sd\na,2,3,1,4,1\n", "it has measures in um"),
        ("id,t,x_px,x_sd,y_px,y_sd\na,2,3,1,4,1\n", "it has measures in px"),
        ("t,frame,x,y\n1,img3.png,20,8\n", "frame is 'img3.png', which is not a number"),
        ("frame (from 1),x,y\n0,3,4\n", "line 2 .*counts frames from 1"),
    ],
)
def test_what_cannot_be_converted(read, text, why):
    with pytest.raises(InputError, match=why):
        read(text, CALIBRATED)


def test_pixels_and_frames_come_before_other_units(read):
    assert read("id,t,frame,x,y,x (mm),y (mm)\na,1,3,20,8,1,1\n") == {"a": [(3, 20, 8)]}
    assert read("id,t,frame,x,y\n,(frame no.),,(in pixels),(px)\na,1,3,20,8\n") == {"a": [(3, 20, 8)]}


def test_frames_from_1(read, caplog):
    assert read("id,frame (from 1),x,y\na,1,3,4\na,5,3,4\n") == {"a": [(0, 3, 4), (4, 3, 4)]}
    assert read("id,t,x,y\na,1,3,4\n") == read("id,frame (from 0),x,y\na,1,3,4\n") == {"a": [(1, 3, 4)]}
    assert not caplog.text
    assert read("id,frame,x,y\na,1,3,4\na,12,3,4\n") == {"a": [(0, 3, 4), (11, 3, 4)]}  # the video has 12 frames
    assert read("id,frame,x,y\na,1,3,4\n") == {"a": [(1, 3, 4)]}
    assert "taken as the second frame" in caplog.text


@pytest.mark.slow_repeats
@pytest.mark.parametrize("text", [LABELLED, STACK, IN_UNITS[0][0], "track,t,y,x\na,1,3,4\n"])
def test_saving_a_point_moves_no_other_and_keeps_the_original(read, video, text):
    before = read(text, CALIBRATED)
    entry = only_entry(video)
    file = write_tracks(entry.queries, CALIBRATED, {"new": [Place(3, 4, 5)]}, entry=entry)
    assert file == only_entry(video).queries == queries_file(entry) == video.with_name("clip.queries.edited.csv")
    assert read(file, CALIBRATED) == before | {"new": [(3, 4, 5)]}
    assert entry.queries.read_text() == text


def test_a_colour_that_is_none_is_named(read, caplog):
    read("t,x,y,id,colour\n0,3,4,a,reddish\n")
    assert "the colour 'reddish' is not used" in caplog.text


# ------------------------------------------------------------------------------------------ Python, commands


def test_labels_in_python_become_queries_and_corrections(tmp_path, video):
    MICE.export("sleap", tmp_path / "a.slp")
    tracks = everypoint.track(video, tmp_path / "a.slp", preset="draft", start=1, stride=5)
    assert np.abs(tracks.xy - XY[1::5]).max() < EXACT
    assert tracks.roles == ROLES
    assert len(queries_of(read_labels(tmp_path / "a.slp", META), META)[2].column) == 4 * 11


def test_commands_lead_from_an_slp_to_its_video(tmp_path, capsys, monkeypatch):
    from everypoint.interfaces.viewer.videos import find_videos

    monkeypatch.chdir(tmp_path)
    file = project(tmp_path / "labels.v001.slp", ("C:\\mice\\v.mkv", 1, "", 3, False))
    for command in (["view", file.name], ["import", file.name], ["export", file.name, "a.csv", "--format", "csv"]):
        assert main(command) == 1
        assert "everypoint import labels.v001.slp --video VIDEO" in capsys.readouterr().err
    encode(tmp_path / "v.mkv", pattern(3))
    (shown,) = find_videos(file)
    assert (shown.entry.path.name, shown.entry.queries) == ("v.mkv", file)
    assert main(["import", file.name, "--no-run"]) == 0
    assert (tmp_path / "v.queries.csv").read_text() == "t,x,y,id,visible\n1,3.5,5.5,nose,1\n"
