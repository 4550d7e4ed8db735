"""Labels that are easily misread: cropped, of another video or image, in another unit, or joined in another way."""

import dataclasses
import pickle
from pathlib import Path

import cv2
import numpy as np
import pytest

from everypoint.__main__ import main
from everypoint.base.artifacts.points import Role
from everypoint.data.points.queries_csv import Place, places_of
from everypoint.data.points.reading import read_labels
from everypoint.data.points.saving import write_tracks
from everypoint.data.video.sources.discover import only_entry
from everypoint.errors import InputError
from tests.unit.data.points.test_formats import CALIBRATED, LABELLED, META, project, read, sleap_io, video  # noqa: F401
from tests.unit.data.video.clips import encode, pattern

# ruff: noqa: F811 (fixtures)


def written(path, text):
    path.parent.mkdir(parents=True, exist_ok=True)
    path.write_text(text)
    return path


# ------------------------------------------------------------------------------------------------- DeepLabCut

RESULTS = "scorer,DLC_net,DLC_net,DLC_net\nbodyparts,nose,nose,nose\ncoords,x,y,likelihood\n3,5,6,0.9\n"
REFINED = "scorer,kim,kim,kim\nbodyparts,nose,nose,nose\ncoords,x,y,likelihood\n"
REFINED += "labeled-data/clip/img2.png,5,6,\nlabeled-data/clip/img9.png,7,8,0.2\n"
CROPPING = "cropping: true\nx1: 10\nx2: 40\ny1: 4\ny2: 44\n"
VIDEO_SETS = "video_sets:\n  C:\\a\\other.avi: {crop: '1, 31, 1, 41'}\n  C:\\a\\clip.avi: {crop: '10, 40, 4, 44'}\n"


def test_a_persons_labels_count_whatever_their_likelihood(read, tmp_path):
    both = {"nose": [(2, 5.5, 6.5), (9, 7.5, 8.5)]}
    assert read(written(tmp_path / "CollectedData_kim.csv", REFINED)) == read(REFINED) == both
    machine = written(tmp_path / "machinelabels-iter0.csv", REFINED)
    assert read(machine) == read(REFINED.replace("kim", "DLC_net")) == {"nose": [(2, 5.5, 6.5)]}


def test_a_scorer_may_be_called_scorer(read):
    assert read(LABELLED.replace("ann", "Scorer")) == read(LABELLED)


@pytest.mark.slow_repeats
@pytest.mark.parametrize("protocol", [2, 5])
@pytest.mark.parametrize("ending", ["", "_el_filtered"])
def test_the_crop_of_results_comes_from_their_metadata(read, tmp_path, protocol, ending):
    written(tmp_path / "config.yaml", CROPPING.replace("10", "20"))  # changed since
    data = {
        "config": Path("of a class that is never loaded"),
        "cropping": True,
        "cropping_parameters": [10, 300, 4, 44],
    }
    table = written(tmp_path / f"videos/clipDLC_net_50{ending}.csv", RESULTS)
    table.with_name("clipDLC_net_50_meta.pickle").write_bytes(pickle.dumps({"data": data}, protocol))
    assert read(table) == {"nose": [(3, 15.5, 10.5)]}


@pytest.mark.slow_repeats
@pytest.mark.parametrize(
    "config, scorer, x",
    [(CROPPING, "DLC_net", 15.5), (CROPPING.replace("true", "false"), "DLC_net", 5.5), (CROPPING, "everypoint", 5.5)],
)
def test_the_crop_of_results_without_metadata_comes_from_the_project(read, tmp_path, caplog, config, scorer, x):
    written(tmp_path / "config.yaml", config)
    (table := written(tmp_path / "videos/a.csv", RESULTS.replace("DLC_net", scorer))).with_name(
        "a_meta.pickle"
    ).write_bytes(b"\x80\x04damaged")
    assert read(table)["nose"][0][1] == x
    assert ("crop" in caplog.text) == (x != 5.5)


@pytest.mark.slow_repeats
@pytest.mark.parametrize("config", [CROPPING, VIDEO_SETS])
@pytest.mark.parametrize("size, x, y", [((40, 30), 30.5, 34.5), ((48, 64), 20.5, 30.5), (None, 30.5, 34.5)])
def test_labels_of_cropped_images_are_moved_into_the_frame(read, tmp_path, config, size, x, y):
    written(tmp_path / "config.yaml", config)
    table = written(tmp_path / "labeled-data/clip/CollectedData_ann.csv", LABELLED)
    if size:
        cv2.imwrite(str(table.with_name("img002.png")), np.zeros(size, np.uint8))
    assert read(table)["tail"] == [(2, x, y)]


@pytest.mark.parametrize(
    "name, text", [("CollectedData_ann.csv", LABELLED.replace("clip", "other")), ("otherDLC_net_50.csv", RESULTS)]
)
def test_a_table_of_another_video_is_refused(read, tmp_path, name, text):
    with pytest.raises(InputError, match="has no labels of clip: they are of other; if the video was renamed"):
        read(written(tmp_path / name, text))
    assert read(written(tmp_path / name.replace("other", "Clip"), text.replace("other", "Clip")))
    assert read_labels(tmp_path / name, META)  # frames in memory have no name


@pytest.mark.slow_repeats
@pytest.mark.parametrize("text", [LABELLED, RESULTS])
@pytest.mark.parametrize("config, warned", [(None, True), ("methods: [quick]", True), ("cropping: false", False)])
def test_a_table_away_from_its_project_is_read_with_a_warning(read, tmp_path, caplog, text, config, warned):
    if config:
        written(tmp_path / "config.yaml", config)
    read(written(tmp_path / "videos/a.csv", text))
    assert caplog.text.count("read as uncropped") == warned


def test_triangulated_results_are_refused(read):
    with pytest.raises(InputError, match="3-D"):
        read(RESULTS.replace("likelihood", "z"))


# ------------------------------------------------------------------------------------------------------ SLEAP


def labels_of(video, *frames):
    """Frames (t, instances (track, x, whether the tail is visible)) of a nose at (x, 5) and a tail at (x, 9)."""
    skeleton, tracks = sleap_io.Skeleton(["nose", "tail"], [("nose", "tail")]), {}
    video, made = sleap_io.Video(video, open_backend=isinstance(video, list)), []
    for t, instances in frames:
        made.append(sleap_io.LabeledFrame(video, t))
        for name, x, visible in instances:
            track = tracks.setdefault(name, sleap_io.Track(name))
            one = sleap_io.Instance.from_numpy(np.array([[x, 5.0], [x, 9.0]]), skeleton, track=track)
            one.points["visible"][1] = visible
            made[-1].instances.append(one)
    return sleap_io.Labels(made)


@pytest.mark.slow
def test_labels_of_images_are_matched_by_name(read, tmp_path, video):
    names = sorted(map(str, video.iterdir()))
    sleap_io.save_slp(labels_of(names[:4:-2], (1, [("a", 3, True)])), str(file := tmp_path / "a.slp"))
    assert read(file)["nose"] == [(9, 3.5, 5.5)]
    Path(names[9]).unlink()
    with pytest.raises(InputError, match="9.png, which is not a frame"):
        read(file)


@pytest.mark.slow
def test_a_project_of_another_video_counts_only_under_this_videos_name(read, tmp_path, caplog):
    with pytest.raises(InputError, match="has no labels of clip: they are of other.mp4"):
        read(project(tmp_path / "a.slp", ("other.mp4", 1, "", 3, False)))
    assert read((tmp_path / "a.slp").rename(tmp_path / "clip.queries.slp")) == {"nose": [(1, 3.5, 5.5)]}
    assert "other.mp4" in caplog.text
    assert read(project(tmp_path / "b.slp", (f"{tmp_path.name}-clip.mp4", 1, "", 3, False)))  # as we export it


@pytest.mark.parametrize("form", ["frames", "instances", "points", "matlab", "standard"])
def test_exports_of_sleap_io_keep_the_animals_apart(read, tmp_path, form):
    frames = (1, [("a", 1, True), ("b", 30, True)]), (2, [("b", 31, True), ("a", 2, True)])
    for name in ("clip", "other"):
        labels = labels_of(f"/data/{name}.mp4", *frames)
        if form in ("frames", "instances", "points"):
            labels.videos.append(sleap_io.Video("b.mp4", open_backend=False))  # a single one is not named
            sleap_io.save_csv(labels, str(tmp_path / f"{name}-a.csv"), format=form)
        else:
            sleap_io.save_analysis_h5(labels, str(tmp_path / f"{name}-a.h5"), preset=form)
    ours, other = sorted(tmp_path.glob("*-a.*"))
    assert (read(ours)["a/nose"], read(ours)["b/tail"]) == (
        [(1, 1.5, 5.5), (2, 2.5, 5.5)],
        [(1, 30.5, 9.5), (2, 31.5, 9.5)],
    )
    with pytest.raises(InputError, match="they are of /data/other.mp4"):
        read(other)


@pytest.mark.parametrize("parked", [40, 400])
def test_a_node_that_is_not_visible_is_occluded_without_a_position(tmp_path, parked):
    labels = labels_of("clip.mp4", (1, [("a", 3, True)]), (4, [("a", 4, False)]))
    labels[1][0].points["xy"][1] = parked
    sleap_io.save_slp(labels, str(tmp_path / "a.slp"))
    np.testing.assert_equal(places_of(read_labels(tmp_path / "a.slp", META))["tail"][1], (4, np.nan, np.nan, False, 4))


# ------------------------------------------------------------------------------------- a column names the video


def test_only_the_rows_of_this_video_count(read, video):
    text = "video,t,x,y,id\nother.mp4,1,9,9,a\nday/Clip.mp4,1,3,4,a\n,2,5,6,a\n"
    assert read(text) == {"a": [(1, 3, 4), (2, 5, 6)]}
    file = write_tracks(only_entry(video).queries, META, {"b": [Place(3, 4, 5)]}, entry=only_entry(video))
    assert read(file) == {"a": [(1, 3, 4), (2, 5, 6)], "b": [(3, 4, 5)]}
    assert file.read_text() == text + "day/Clip.mp4,3,4,5,b\n"
    with pytest.raises(InputError, match="has no labels of clip"):
        read("File name,t,x,y\nclip.v2.mp4,1,9,9\n")
    assert read("file,video_idx,t,x,y,id\n7.png,0,1,3,4,a\n") == {"a": [(1, 3, 4)]}


def test_measurements_of_imagej_in_other_images_are_left_out(read):
    rows = " ,Label,Area,X,Y,Slice\n1,other.tif:a:1,0,9,9,1\n2,clip.tif:a:2,0,3,4,2\n"
    assert read(rows) == {"a": [(1, 3.5, 4.5)]}


# ------------------------------------------------------------------------------------------------------ units


@pytest.mark.slow_repeats
@pytest.mark.parametrize(
    "resolution, unit, pixel",
    [(96, "INCH", 1 / 96), (72, "INCH", 1), (40, "CENTIMETER", 1 / 40), (5e3, "CENTIMETER", 2)],
)
def test_imagej_measures_in_the_resolution_of_a_tiff(tmp_path, resolution, unit, pixel):
    tifffile = pytest.importorskip("tifffile")
    tags = {"resolution": (resolution, resolution), "resolutionunit": unit}
    tifffile.imwrite(tmp_path / "a.tif", np.zeros((5, 48, 64), np.uint8), metadata=None, **tags)
    for scale in (pixel, 1):  # people also remove the scale
        file = written(tmp_path / "a.csv", f" ,Area,X,Y,Slice\n1,0,{50 * scale},{40 * scale},1\n")
        rows = read_labels(file, META, only_entry(tmp_path / "a.tif")).rows
        assert (rows.x[0], rows.y[0]) == pytest.approx((50.5, 40.5)) or (scale, pixel) == (1, 2)


def test_points_in_the_corner_are_in_another_unit(read, caplog):
    with pytest.raises(InputError, match="first pixel"):
        read(" ,Area,X,Y,Slice\n1,0,0.167,0.133,1\n")
    read(" ,Area,X,Y,Slice\n1,0,1.042,0.729,1\n")
    assert "upper left corner" in caplog.text


@pytest.mark.parametrize(
    "text",
    [
        "mass_A\nt\tx\ty\n0,000\t12,5\t3,25\n",
        "ball\nt,x,y,frame\n0.0E0,1.25E1,3.25E0,0\n4.0E-2,1.3E1,3.0E0,1\n",
        "t (s),x (m),y (m),step,frame\n0.04,12.5,3.25,0,1\n",
    ],
)
def test_tables_of_tracker_are_refused(read, text):
    with pytest.raises(InputError, match="Tracker.*metres"):
        read(text, CALIBRATED)


@pytest.mark.slow_repeats
@pytest.mark.parametrize("columns, values", [("Perim.", "12.5"), ("Min,Max", "3,200"), ("StdDev", "4.5")])
def test_centroids_are_known_without_their_area(read, caplog, columns, values):
    assert read(f" ,{columns},X,Y,Slice\n1,{values},10.5,20.25,1\n") == {"point-1": [(0, 10.5, 20.25)]}
    assert not caplog.text
    read(" ,X,Y,Slice\n1,10.5,20.25,1\n")
    assert "half a pixel" in caplog.text


# ----------------------------------------------------------------------------------------------- trajectories

MTRACKJ = "Nr\tTID\tPID\tx [{0}]\ty [{0}]\tt [sec]\tI [val]\tD2P [{0}]\n1\t7\t1\t{1}\t{2}\t0\t9\tNA\n"
MTRACKJ += "2\t7\t2\t{3}\t{4}\t{5}\t9\t2\n"
SLICES = " ,Track n°,Slice n°,X,Y\n1,7,1,4,8\n2,7,3,30,30\n3,7,3,6,12\n"


@pytest.mark.slow_repeats
@pytest.mark.parametrize(
    "text",
    [
        "frame,y,x,mass,size,ecc,signal,raw_mass,ep,frame,particle\n0,8,4,1,1,0,1,1,0,0,7.0\n2,12,6,1,1,0,1,1,0,2,7\n",
        " ,Trajectory,Frame,x,y,z,m0,NPscore\n1,7,0,4,8,0,4.2,9.3\n2,7,2,6,12,0,4.2,0.6\n",
        MTRACKJ.format("pixel", 4, 8, 6, 12, 2).replace("t [sec]", "frame"),
        MTRACKJ.format("micron", 2, 2, 3, 3, 0.08),
        SLICES,
    ],
)
def test_a_trajectory_is_one_point(read, text):
    assert read(text, CALIBRATED) == {"track-7": [(0, 4.5, 8.5), (2, 6.5, 12.5)]}


def test_times_of_mtrackj_follow_the_interval_of_a_stack(read):
    timed = dataclasses.replace(META, fps=0.5, playback_fps=25.0)
    assert read(MTRACKJ.format("pixel", 4, 8, 6, 12, 6), timed)["track-7"][1][0] == 3
    with pytest.raises(InputError, match="its t is in sec"):
        read(MTRACKJ.format("pixel", 4, 8, 6, 12, 0.3))


@pytest.mark.parametrize("meta", [META, dataclasses.replace(META, fps=5.0, assumed_rate=True)])
def test_mtrackj_counts_one_second_per_frame_if_no_other_interval_fits(read, meta):
    assert read(MTRACKJ.format("pixel", 4, 8, 6, 12, 1), meta)["track-7"][1][0] == 1


@pytest.mark.parametrize(("fps", "last", "other"), [(5.0, 1, "0.2 sec"), (25.0, 2, "2 sec")])
def test_whole_seconds_of_mtrackj_that_fit_two_intervals_are_refused(read, fps, last, other):
    with pytest.raises(InputError, match=f"may last 1 sec, .* or {other}.*rename that column to frame"):
        read(MTRACKJ.format("pixel", 4, 8, 6, 12, last), dataclasses.replace(META, fps=fps))


def test_times_of_mtrackj_do_not_follow_an_assumed_rate(read):
    with pytest.raises(InputError, match="add a column frame"):
        read(MTRACKJ.format("pixel", 4, 8, 6, 12, 0.2), dataclasses.replace(META, assumed_rate=True))


def test_a_counter_that_is_clicked_twice_in_one_slice_stays_one_point(read, caplog):
    rows = "".join(f"{n},{n + 4},8,{t},0\n" for n, t in enumerate((1, 2, 2, 3), 1))
    assert read(" ,X,Y,Slice,Counter\n" + rows) == {"counter-0": [(0, 5.5, 8.5), (1, 7.5, 8.5), (2, 8.5, 8.5)]}
    assert "the last one counts" in caplog.text


def test_our_table_with_a_column_particle_stays_ours(read):
    assert read("frame,x,y,particle,id\n0,4,8,7,a\n") == {"a": [(0, 4, 8)]}


# ------------------------------------------------------------------------------------- other endings, and names

SPOT = '<Spot ID="{0}" name="ID{0}" VISIBILITY="1" POSITION_X="{1}" POSITION_Y="{2}" FRAME="{3}"/>'
TRACK = '<Track name="{}" TRACK_ID="{}"><Edge SPOT_SOURCE_ID="{}" SPOT_TARGET_ID="{}"/></Track>'
SESSION = f"""<TrackMate><Model spatialunits="µm"><AllSpots><SpotsInFrame>
{"".join(SPOT.format(*spot) for spot in [(1, 2, 2, 0), (2, 3, 3, 2), (3, 9, 9, 0), (4, 9, 9, 1)])}
</SpotsInFrame></AllSpots><AllTracks>{TRACK.format("Track_0", 0, 1, 2)}{TRACK.format("filtered", 1, 3, 4)}</AllTracks>
<FilteredTracks><TrackID TRACK_ID="0"/></FilteredTracks></Model></TrackMate>"""
EXPORTED = """<Tracks spaceUnits="pixel"><particle>
<detection t="0" x="4" y="8"/><detection t="2" x="6" y="12"/></particle></Tracks>"""


@pytest.mark.parametrize("text", [SESSION, EXPORTED])
def test_xml_of_trackmate(read, tmp_path, text):
    (file := tmp_path / "a.xml").write_bytes(text.encode())
    assert read(file, CALIBRATED) == {"Track_0": [(0, 4.5, 8.5), (2, 6.5, 12.5)]}


@pytest.mark.parametrize("text", [SESSION[:90], SESSION.replace('FRAME="2"', 'FRAME="-2"'), "<annotations/>"])
def test_other_xml_is_refused(read, tmp_path, text):
    with pytest.raises(InputError, match="damaged or not a file of TrackMate"):
        read(written(tmp_path / "a.xml", text), CALIBRATED)


def test_an_xls_is_read_if_it_is_text_and_saved_as_csv(read, tmp_path, video):
    file = written(tmp_path / "clip.queries.xls", "t\tx\ty\tid\n1\t3\t4\ta\n")
    write_tracks(file, META, {"b": [Place(3, 4, 5)]}, entry=only_entry(video))
    assert read(tmp_path / "clip.queries.csv") == {"a": [(1, 3, 4)], "b": [(3, 4, 5)]}
    file.write_bytes(b"\xd0\xcf\x11\xe0\0\0")
    with pytest.raises(InputError, match="it is a workbook"):
        read(file)


@pytest.mark.slow_repeats
@pytest.mark.parametrize("name", ["=1+2", "-x", "@a", "'=1", "'tis"])
def test_names_stay_text_in_a_spreadsheet_and_read_back_the_same(tmp_path, name):
    file, roles = tmp_path / "a.csv", {name: Role(name), "b": Role("", (name,))}
    for x in (3, 4):
        write_tracks(file, META, {name: [Place(0, x, 4)], "b": [Place(0, 5, 6)]}, roles)
    assert not [cell for cell in file.read_text().split(",") if cell.startswith(("=", "-", "@"))]
    assert (read_labels(file, META).rows.ids, read_labels(file, META).roles) == ([name, "b"], roles)


@pytest.mark.slow
def test_import_reads_xml_and_does_not_call_its_file_unread(tmp_path, caplog, capsys):
    clip = encode(tmp_path / "clip.mkv", pattern(4))
    for file in (written(tmp_path / "clipDLC_net.csv", RESULTS), written(tmp_path / "a.xml", EXPORTED)):
        assert main(["import", str(file), "--video", str(clip), "--no-run"]) == 0
    assert "not read" not in caplog.text + capsys.readouterr().err
