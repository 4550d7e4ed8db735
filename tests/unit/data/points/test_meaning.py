"""A table means what its writer meant: our own tables read back, and marks of occlusion are honoured."""

import csv
import dataclasses
import io
import random
from pathlib import Path

import numpy as np
import pandas
import pytest

import everypoint
from everypoint.base.artifacts.video import VideoMeta
from everypoint.data.marks.mark import Mark
from everypoint.data.marks.reading import read_marks
from everypoint.data.points.queries_csv import Place, places_of
from everypoint.data.points.reading import read_labels
from everypoint.data.points.saving import write_tracks
from everypoint.data.video.annotations import load_annotations
from everypoint.data.video.sources.discover import only_entry
from everypoint.errors import ConfigError, InputError
from everypoint.pipeline.clip.label_arguments import read_points
from everypoint.pipeline.clip.objects import marked_objects
from tests.unit.applications.measure.made import tracks_of
from tests.unit.interfaces.viewer import made
from tests.unit.trackers.live.scenes import sliding

META = VideoMeta("clip", "clip", "", 25.0, 60, 48, 64, 48, 64)
EXACT_PX = 0.001  # tables have three decimals
NEGATIVE = [
    "occluded",
    "Occluded?",
    "is_occluded",
    "isOccluded",
    "OCCLUSION",
    "occluded (0/1)",
    "hidden",
    "not visible",
]
POSITIVE = ["visible", "Visibility", "is visible", "Visible [y/n]", "not_occluded"]
BOOLEANS = [("1", "0"), ("TRUE", "FALSE"), ("True", "False"), ("yes", "no"), ("WAHR", "FALSCH"), ("1.00", "0.00")]


def labels_in(text, meta=META):
    """The rows (t, x, visible) of the first point; x is None where the position is unknown."""
    places = next(iter(places_of(read_labels(Path("points.csv"), meta, text=text)).values()))
    return [(t, None if np.isnan(x) else x, visible) for t, x, _, visible, _ in places]


@pytest.mark.parametrize("kind", ["csv", "napari", "deeplabcut", pytest.param("sleap", marks=pytest.mark.slow)])
def test_every_export_reads_back_under_any_start_and_stride(kind, tmp_path):
    draw = np.random.default_rng(0)
    for start, stride in [(0, 1), (1, 1), *draw.integers(1, [20, 5], (6, 2)).tolist()]:
        visible = draw.random((8, 3)) < 0.7
        visible[0] = True
        tracks = tracks_of(draw.uniform(1, 47, (8, 3, 2)), "abc", size=(48, 64))
        meta = tracks.meta | {"video": "clip", "start": start, "stride": stride}
        tracks = dataclasses.replace(tracks, visible=visible, confidence=visible.astype(np.float32), meta=meta)
        tracks.export(kind, path := tmp_path / f"clip.{'slp' if kind == 'sleap' else 'csv'}")
        found = places_of(read_labels(path, dataclasses.replace(META, start=start, stride=stride, frames=8)))
        assert len(found) == 3
        for n, places in enumerate(found.values()):
            shown = np.array([place[:3] for place in places if place.visible])
            expected = np.column_stack([tracks.source_frames, tracks.xy[:, n]])[visible[:, n]]
            np.testing.assert_allclose(shown, expected, atol=EXACT_PX)


def test_exported_annotations_keep_their_frames(tmp_path):
    tracks = tracks_of(np.full((3, 2, 2), 24.0), "ab", size=(48, 64))
    dataclasses.replace(tracks, meta=tracks.meta | {"start": 4, "stride": 2}).export("tapvid", tmp_path / "a.npz")
    points, occluded = load_annotations(tmp_path / "a.npz")
    assert np.flatnonzero(np.isfinite(points[0, :, 0])).tolist() == [4, 6, 8]
    assert not occluded.any()


def test_a_row_of_tracks_csv_gives_its_own_track_again(tmp_path):
    clip = everypoint.open_clip(np.array(sliding(10, 0.5)), "draft", start=2, stride=2)
    first = clip.track([(0, 30, 20)], ["nose"])
    first.export("csv", tmp_path / "tracks.csv")
    row = pandas.read_csv(tmp_path / "tracks.csv").iloc[[2]]
    for columns in (row.columns, ["source_frame", "x", "y"]):
        np.testing.assert_allclose(clip.track(row[columns]).queries, [(2, *first.xy[2, 0])], atol=EXACT_PX)
    for unclear in (row.drop(columns="source_frame"), row[["t", "x", "y"]]):
        with pytest.raises(InputError, match="ambiguous.*source_frame"):
            clip.track(unclear)
    assert clip.track(row[["t", "x", "y", "id"]].assign(t=6)).queries[0, 0] == 2  # frame 6 of the video


def saved(rows, draw):
    """A table as some spreadsheet or script saves it."""
    separator, order = draw.choice(",;\t"), draw.sample(range(len(rows[0])), len(rows[0]))
    rows = [[draw.choice(["", " "]) + row[k] for k in order] for row in rows]
    if separator != "," and draw.random() < 0.5:
        rows = [[cell.replace(".", ",") for cell in row] for row in rows]
    blank = [""] * len(order)
    rows.insert(draw.randrange(len(rows) + 1), blank)
    title = [["Session 3", *blank[1:]]] * draw.randrange(2)
    style = {"quoting": draw.choice([csv.QUOTE_MINIMAL, csv.QUOTE_ALL]), "lineterminator": draw.choice(["\n", "\r\n"])}
    csv.writer(text := io.StringIO(), delimiter=separator, **style).writerows(title + rows)
    return text.getvalue().encode(draw.choice(["utf-8", "utf-8-sig", "utf-16", "cp1252"]))


def test_a_column_of_occlusion_is_honoured_however_it_is_saved(tmp_path):
    draw = random.Random(0)
    for _ in range(150):
        name, (yes, no) = draw.choice(NEGATIVE + POSITIVE), draw.choice(BOOLEANS)
        if name in POSITIVE:
            yes, no = no, yes
        elif draw.random() < 0.3:
            yes, no = draw.choice([yes, "x"]), ""
        hidden = [False, *(draw.random() < 0.5 for _ in range(5))]
        rows = [
            [str(3 * t), "nose", f"{10.5 + t}", "20", yes if is_hidden else no] for t, is_hidden in enumerate(hidden)
        ]
        (path := tmp_path / "points.csv").write_bytes(data := saved([["frame", "id", "x", "y", name], *rows], draw))
        expected = [Place(3 * t, 10.5 + t, 20, not is_hidden) for t, is_hidden in enumerate(hidden)]
        assert places_of(read_labels(path, META)) == {"nose": expected}, data


@pytest.mark.parametrize(
    ("columns", "cells", "expected"),
    [
        ("occluded,outside", ("0,0", "0,1"), [(5, None, False)]),
        ("visible,occluded", ("1,0", "1,1"), [(5, 12, False)]),
        ("status", ("visible", "Occluded"), [(5, 12, False)]),
        ("visibility", ("visible", "hidden"), [(5, 12, False)]),
        ("unsure", ("", "yes"), []),
        ("likelihood", ("0.9", "0.2"), []),
        ("confidence", ("90%", "20%"), []),
        ("platform,food_absent,ocular", ("hidden,1,1", "hidden,1,1"), [(5, 12, True)]),
    ],
)
def test_other_ways_to_mark_a_row(columns, cells, expected):
    assert labels_in(f"t,id,x,y,{columns}\n0,a,10,20,{cells[0]}\n5,a,12,20,{cells[1]}\n") == [(0, 10, True), *expected]


@pytest.mark.parametrize(
    ("column", "cell", "is_named"),
    [
        *[("score", "0", True), ("Score", "85", True), ("occluded_by", "hand", True), ("ocluded", "1", True)],
        *[("note", "hidden", False), ("quality", "unsure", False), ("covered", "1", False), ("lost2", "1", False)],
        *[("status", "grooming", False), ("status", "recovered", False), ("food_found", "0", False)],
    ],
)
def test_a_users_own_column_changes_no_label(column, cell, is_named, caplog):
    assert labels_in(f"t,id,x,y,{column}\n0,a,10,20,{cell}\n5,a,12,20,{cell}\n") == [(0, 10, True), (5, 12, True)]
    assert (f"the column {column!r} is ignored" in caplog.text) == is_named


@pytest.mark.parametrize("column", ["Confidence", "valid", "FOUND"])
def test_a_column_that_removes_a_label_is_named(column, caplog):
    assert (5, 12, True) not in labels_in(f"t,id,x,y,{column}\n0,a,10,20,1\n5,a,12,20,0\n")
    assert f"rows that the column {column!r} marks are no labels" in caplog.text


@pytest.mark.parametrize(
    ("text", "why"),
    [
        ("t,x,y,occluded\n0,10,20,0.4\n", "line 2 .*occluded is '0.4', but it must be 1 or 0"),
        ("t,x,y,visible\n0,10,20,x\n", "visible is 'x'"),
        *[
            (f"t,x,y,status\n0,10,20,{word}\n", f"status is '{word}', but it must be visible, occluded")
            for word in ("invisible", "covered", "obscured", "ocluded", "partly hidden", "out of view", "not seen")
        ],
        ("t,x,y,confidence\n0,10,20,85\n", "confidence is '85', but it must be from 0 to 1"),
        ("t,x,y,id,confidence\n0,10,20,a,0.3\n", "'a' in no frame.*confidence below 0.7"),
    ],
)
def test_unclear_marks_are_refused(text, why):
    with pytest.raises(InputError, match=why):
        labels_in(text)


def test_the_tables_of_other_programs_and_of_objects_may_mark_rows_too():
    assert labels_in("frame,particle,x,y,occluded\n0,1,10,20,0\n5,1,12,20,1\n") == [(0, 10.5, True), (5, None, False)]
    assert labels_in("Slice,name,X,Y,occluded\n1,a,10,20,0\n6,a,12,20,1\n") == [(0, 10.5, True), (5, None, False)]
    assert labels_in("t,id,x,y,occluded\n0,a,10,20,0\n5,a,NaN,NaN,1\n") == [(0, 10, True), (5, None, False)]
    marks = read_marks(Path("clip.objects.csv"), text="object,t,x,y,occluded\ndog,0,10,20,0\ndog,5,12,20,1\n")
    assert [mark.t for mark in marks] == [0]


def test_an_edit_of_a_marked_row_counts(tmp_path):
    video = made.make_video(tmp_path / "clip")
    (tmp_path / "clip.queries.csv").write_text("t,id,x,y,occluded\n0,a,10,20,0\n5,a,12,20,1\n7,a,14,20,1\n")
    places = [Place(0, 10, 20), Place(5, 30, 20), Place(7, 14, 20, False)]
    path = write_tracks(only_entry(video).queries, META, {"a": places})
    assert places_of(read_labels(path, META)) == {"a": places}
    assert path.read_text() == "t,id,x,y,occluded\n0,a,10,20,0\n5,a,30,20,0\n7,a,14,20,1\n"


def test_a_point_that_the_stride_skips_is_refused():
    table = {"t": [0, 7, 50], "x": [10] * 3, "y": [20] * 3, "id": ["nose", "tail", "later"]}
    with pytest.raises(InputError, match="'tail'.*frame 7, which a stride of 5 .*label it in frame 5"):
        read_points(table, dataclasses.replace(META, stride=5, frames=6), None)
    assert read_points(table, dataclasses.replace(META, stride=7, frames=6), None).ids == ["nose", "tail"]
    with pytest.raises(InputError, match="frame 7, which a stride of 5"):
        marked_objects([Mark("dog", 7, 10, 20)], None, dataclasses.replace(META, stride=5, frames=6), None)


def test_a_scale_or_lens_of_another_size_is_refused():
    tracks = tracks_of(np.full((12, 1, 2), 20.0), "a", size=(180, 320))
    with pytest.raises(ConfigError, match=r"scale .*\(1040, 640\) lies outside the frame of 320x180"):
        tracks.measure(scale={"points": [[240, 100], [1040, 640]], "lengths": [40]})
    for centre in ([640, 360], [80, 45]):
        lens = {"focal": [300, 300], "centre": centre, "distortion": [0.1]}
        with pytest.raises(ConfigError, match="lens .*far from the middle of the frame of 320x180"):
            tracks.measure(lens=lens)
    tracks.measure(lens=lens | {"size": [180, 320]})
    with pytest.raises(ConfigError, match="1280x720 pixels, not 320x180"):
        tracks.measure(lens=lens | {"size": [720, 1280]})
