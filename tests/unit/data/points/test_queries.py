"""The file of queries and corrections beside a video: read, changed, and read again."""

import dataclasses
import logging

import numpy as np
import pytest

from everypoint.data.points.queries_csv import Place, queries_file, queries_of
from everypoint.data.points.reading import read_labels
from everypoint.data.points.saving import write_tracks
from everypoint.data.points.table import MOST_MB
from everypoint.data.video.sources.discover import Entry, discover, only_entry
from everypoint.errors import InputError
from tests.unit.data.video.clips import encode, pattern
from tests.unit.data.video.test_sidecars import META, sequence
from tests.unit.interfaces.viewer import made

__all__ = ["sequence"]  # a fixture


def read_queries_csv(entry, meta):
    return queries_of(read_labels(entry.queries, meta, entry), meta)


def with_queries(entry, folder, text):
    path = folder / "walk.queries.csv"
    path.write_bytes(text if isinstance(text, bytes) else text.encode())
    return dataclasses.replace(entry, queries=path)


def test_queries_become_indices_of_used_frames(tmp_path, sequence, caplog):
    entry = with_queries(sequence, tmp_path, "t,x,y,id\n2,1.5,2.25,nose\n8,32,24,ear\n3,1,1,unused\n\n5.0, 0 ,0,eye\n")
    with caplog.at_level(logging.WARNING):
        queries, ids, _ = read_queries_csv(entry, META)
    np.testing.assert_array_equal(queries, np.array([[0, 1.5, 2.25], [2, 32, 24], [1, 0, 0]], np.float32))
    assert queries.dtype == np.float32
    assert ids == ["nose", "ear", "eye"]
    assert "1 of 4 rows" in caplog.text


@pytest.mark.slow_repeats
@pytest.mark.parametrize(
    "text",
    [
        "\ufefft,x,y,id\r\n2,1,2,a\r\n",
        "id,y,x,t,label\na,2,1,2,something else\n",
        'T, X, Y, ID\n"2","1","2","a"\n',
        "t,x,y,id\n2,1,2,a",
    ],
)
def test_usual_ways_to_write_a_table(tmp_path, sequence, text):
    queries, ids, _ = read_queries_csv(with_queries(sequence, tmp_path, text), META)
    np.testing.assert_array_equal(queries, [[0, 1, 2]])
    assert ids == ["a"]


CLEAN = "t,x,y,id\n2,30.5,20.25,nose\n5,3,4,\u00d6hr\n"


@pytest.mark.parametrize(
    "data",
    [
        CLEAN.replace(",", ";").replace(".", ",").encode(),  # a spreadsheet where the comma is the decimal sign
        CLEAN.replace(",", "\t").replace(".", ",").encode("utf-16"),  # Excel's "Unicode text"
        CLEAN.replace(",", "\t").encode("utf-16-le"),
        CLEAN.replace("30.5", '"30,5"').replace("20.25", '"20,25"').encode(),
        CLEAN.encode("windows-1252"),  # Excel's plain CSV
        CLEAN.replace("t,x,y,id", "Frame,X (px),Y [px],Track ID").encode(),
        CLEAN.replace("id", "name").encode(),
        f"sep=,\n{CLEAN}".encode(),
        CLEAN.replace("id\n", "id\nframe,px,px,\n").encode(),
        f"Points of the left mouse,,,\n,,,\n{CLEAN}".encode(),
        CLEAN.replace("nose\n", "nose,,\n\n,,,,,\n").encode(),  # more columns, without values
        CLEAN.replace("\u00d6", "O\u0308").replace("\n", "\r").encode(),
        CLEAN.replace("30.5", "\uff13\uff10\uff0e\uff15").encode(),  # full-width digits
    ],
)
def test_tables_of_spreadsheets_are_read_as_the_clean_one(tmp_path, sequence, data):
    queries, ids, _ = read_queries_csv(with_queries(sequence, tmp_path, data), META)
    assert queries.tolist() == [[0, 30.5, 20.25], [1, 3, 4]]
    assert ids == ["nose", "\u00d6hr"]


@pytest.mark.slow_repeats
@pytest.mark.parametrize(
    ("text", "says"),
    [
        ("t,x,y,id\n2,3,4,Nose\n5,3,4,nose\n", "'Nose' and 'nose' are two tracks"),
        ("t,x,y,label\n2,3,4,nose\n", "no column id"),
        ("t,x,y,id\n2,3,4,\xd6hr\n".encode("cp1252"), "is not Unicode"),
    ],
)
def test_what_may_be_meant_otherwise_is_said(tmp_path, sequence, caplog, text, says):
    read_queries_csv(with_queries(sequence, tmp_path, text), META)
    assert says in caplog.text


def test_a_workbook_beside_a_video_is_refused_with_the_name_to_use(tmp_path, sequence):
    entry = dataclasses.replace(sequence, queries=tmp_path / "walk.queries.xlsx")
    with pytest.raises(InputError, match="is a workbook; save it as 'CSV UTF-8' under the name walk.queries.csv"):
        read_queries_csv(entry, META)


def test_a_table_beyond_the_limit_is_refused_unread(tmp_path, sequence, monkeypatch):
    entry = with_queries(sequence, tmp_path, CLEAN)
    with entry.queries.open("r+b") as file:
        file.truncate(MOST_MB * 10**6 + 1)  # takes no space on the disk
    monkeypatch.setattr("everypoint.data.points.table.bytes_of", None)
    with pytest.raises(InputError, match="walk.queries.csv is too large: a table may have up to 200 MB"):
        read_queries_csv(entry, META)


@pytest.mark.slow
def test_random_tables_are_read_as_by_a_slow_loop(tmp_path, sequence):
    """The queries and corrections of many rows in any order, against the definition in docs/conventions.md."""
    rng = np.random.default_rng(0)
    for _ in range(20):
        keys = [(int(t), f"p{n}") for t in range(10) for n in range(6)]
        rows = [(t, *rng.integers(2, 20, 2), name, int(rng.random() < 0.7)) for t, name in rng.permutation(keys)[:40]]
        rows = [row for row in rows if any(other[3] == row[3] and other[4] for other in rows)]
        text = "t,x,y,id,visible\n" + "".join(",".join(map(str, row)) + "\n" for row in rows)
        tracks: dict[str, list] = {}
        for t, x, y, name, seen in rows:
            tracks.setdefault(name, [])
            if int(t) in (2, 5, 8):
                tracks[name].append([(int(t) - 2) // 3, x, y, seen])
        tracks = {name: places for name, places in tracks.items() if any(place[3] for place in places)}
        first = {name: next(k for k, place in enumerate(places) if place[3]) for name, places in tracks.items()}
        queries, ids, corrections = read_queries_csv(with_queries(sequence, tmp_path, text), META)
        assert ids == list(tracks)
        assert queries.tolist() == [places[first[name]][:3] for name, places in tracks.items()]
        others = [
            [column, *place]
            for column, (name, places) in enumerate(tracks.items())
            for k, place in enumerate(places)
            if k != first[name]
        ]
        found = np.column_stack([corrections.column, corrections.places, corrections.visible])
        assert found.tolist() == others


def test_rows_without_an_id_are_named_by_their_line(tmp_path, sequence):
    _, ids, _ = read_queries_csv(with_queries(sequence, tmp_path, "t,x,y\n2,1,2\n5,1,2\n"), META)
    assert ids == ["2", "3"]


@pytest.mark.parametrize(
    ("text", "says"),
    [
        ("", "no header"),
        ("a,b,c\n1,2,3\n", "no header"),
        ("frame,x,why\n1,2,3\n", "line 1 lacks the column y"),
        ("t,x,y,id\n", "contains no queries"),
        ("t,x,y,id\n2,1,2,a\n2,one,2,b\n", "line 3 .*: x is 'one', which is not a number"),
        ("t,x,y,id\n2,nan,2,b\n", "line 2 .*not a number"),
        ("t,x,y,id\n2,1,inf,b\n", "line 2 .*not a number"),
        ("t,x,y,id\n2,1\n", "line 2 .*2 cells, but the header has 4"),
        ("t,x,y,id\n2.5,1,2,a\n", "line 2 .*t is 2.5, but it must be a frame number"),
        ("t,x,y,id\n-1,1,2,a\n", "line 2 .*must be a frame number"),
        ("t,x,y,id\n10,1,2,a\n", "line 2 .*t is 10, but the last frame of the video is 9"),
        ("t,x,y,id\n2,32.5,2,a\n", "line 2 .*\\(32.5, 2\\) lies outside the frame of 32x24"),
        ("t,x,y,id\n2,1,-0.1,a\n", "line 2 .*outside"),
        ("t,x,y,id\n2,1,2,a\n2,1,3,a\n", "line 3 .*'a' has another row for frame 2"),
        ("t,x,y,id,visible\n2,1,2,a,maybe\n", "line 2 .*visible is 'maybe', but it must be 1 or 0"),
        ("t,x,y,id,visible\n2,1,,a,0\n5,1,2,a,1\n", "line 2 .*y is '', which is not a number"),
        ("t,x,y,id,visible\n2,,,a,0\n", "shows the track 'a' in no frame"),
        (b"t,x,y,id\n2,1,2,\x81\x8d\n", "not text in UTF-8"),
        (b"PK\x03\x04\0\0", "it is a workbook or an archive.*save it as 'CSV UTF-8'"),
        ("t,x,y,id\n2,30,5,20,25,a\n", "line 2 .*6 cells, but the header has 4.*30.5 instead of 30,5"),
        ("t,x,y,id\n2,3.5,2.5,mouse, left\n", "line 2 .*5 cells.*quotation marks"),
        (
            "t,x,y,id\n2,3,2,a\n10,3,2,b\n",
            "line 3 .*t is 10.*last frame of the video is 9; if frames are counted from 1",
        ),
        ("t,x,y,id\n0,3,2,a\n10,3,2,b\n", r"line 3 .*t is 10.*last frame of the video is 9\.$"),
        ("t,x,y\n2,0.5,0.25\n5,1,0\n", "x and y seem to go from 0 to 1; multiply x by 32 and y by 24"),
        ('t,x,y,id\n2,3,4,a\n5,3,4,"b\n8,3,4,c\n', "line 3 .*a quotation mark is opened and not closed"),
        ("t;x;y\n2;1,234;4\n", "line 2 .*'1,234' may mean 1234 or 1.234"),
        ("t;x;y\n2;1,5;4\n5;1.5;4\n", "line 2 .*'1,5' has a comma, but line 3 has a point"),
        ("t,x,y,id\n2,1,2," + "a" * 200_000 + "\n", "line 2 .*limit"),
    ],
)
def test_wrong_rows_are_named(tmp_path, sequence, text, says):
    with pytest.raises(InputError, match=says) as caught:
        read_queries_csv(with_queries(sequence, tmp_path, text), META)
    assert "\n" not in str(caught.value)
    assert "walk.queries.csv" in str(caught.value)


@pytest.mark.slow
def test_the_last_frame_of_a_video_file_is_checked_with_a_margin(tmp_path):
    entry = Entry("v", "video", encode(tmp_path / "v.mkv", pattern(20)))
    meta = dataclasses.replace(META, frames=3, start=0, stride=1)
    assert read_queries_csv(with_queries(entry, tmp_path, "t,x,y,id\n0,1,1,a\n19,1,1,b\n"), meta)[1] == ["a"]
    with pytest.raises(InputError, match="t is 40, but the last frame"):
        read_queries_csv(with_queries(entry, tmp_path, "t,x,y,id\n40,1,1,a\n"), meta)


# ------------------------------------------------------------------------------------------------ corrections


def test_further_rows_of_a_track_are_corrections(tmp_path, sequence):
    """The first visible row at a used frame is the query; the frame 3 is not in use."""
    text = "t,x,y,id,visible\n3,9,9,a,1\n5,,,a,0\n2,1,2,b,\n8,3,4,a,true\n2,5,6,a,1\n"
    queries, ids, corrections = read_queries_csv(with_queries(sequence, tmp_path, text), META)
    assert queries.tolist() == [[2, 3, 4], [0, 1, 2]]
    assert ids == ["a", "b"]
    assert corrections.column.tolist() == [0, 0]
    np.testing.assert_array_equal(corrections.places, np.float32([[1, np.nan, np.nan], [0, 5, 6]]))
    assert corrections.visible.tolist() == [False, True]


def test_written_tracks_keep_other_rows_and_columns(tmp_path, sequence):
    text = 'label,t,x,y\n=1+1,2,1,2\n"two, three",5,3,4\nunused,3,7,8\n'
    entry = with_queries(sequence, tmp_path, text)
    write_tracks(entry.queries, META, {"3": [Place(5, 3.3, 4), Place(8, visible=False)], "new": [Place(2, 0.1, 24)]})
    assert entry.queries.read_text().splitlines() == [
        "label,t,x,y,id,visible",
        "=1+1,2,1,2,,",
        '"two, three",5,3.3,4,,',
        ",8,,,3,0",
        "unused,3,7,8,4,",
        ",2,0.1,24,new,",
    ]
    queries, ids, corrections = read_queries_csv(entry, META)
    assert ids == ["2", "3", "new"]
    np.testing.assert_array_equal(queries, np.float32([[0, 1, 2], [1, 3.3, 4], [0, 0.1, 24]]))
    assert corrections.column.tolist() == [1]


def test_what_is_written_again_is_undone(tmp_path, sequence):
    path = queries_file(sequence)
    first, second = [Place(0, 1, 2)], [Place(0, 1, 2), Place(2, 5, 6)]
    write_tracks(path, META, {"a": first, "b": first})
    before = path.read_text()
    write_tracks(path, META, {"a": second})
    assert path.read_text() != before
    write_tracks(path, META, {"a": first})
    assert path.read_text() == before
    write_tracks(path, META, {"a": [], "b": []})
    assert not path.exists()


def test_the_first_place_written_is_the_query(tmp_path, sequence):
    entry = with_queries(sequence, tmp_path, "t,x,y,id\n2,1,2,a\n5,3,4,a\n")
    write_tracks(entry.queries, META, {"a": [Place(8, 5, 6), Place(2, 1, 2)]})
    assert read_queries_csv(entry, META)[0].tolist() == [[2, 5, 6]]


def test_a_track_hidden_everywhere_is_not_written(tmp_path):
    with pytest.raises(InputError, match="occluded in all frames"):
        write_tracks(tmp_path / "a.queries.csv", META, {"a": [Place(1, visible=False)]})
    assert list(tmp_path.iterdir()) == []


def test_tracks_that_are_not_shown_keep_their_ids(tmp_path, sequence):
    """As those of other shots. A new point with such an id would be written into their track."""
    entry = with_queries(sequence, tmp_path, "t,x,y,id\n0,2,3,a\n2,5,6,b\n")
    assert read_queries_csv(entry, META)[1] == ["b"]
    assert list(read_labels(entry.queries, META, entry).rows.ids) == ["a", "b"]


def test_a_place_outside_the_frame_is_not_written(tmp_path):
    with pytest.raises(InputError, match="'a' cannot be saved: .* lies outside the frame"):
        write_tracks(tmp_path / "a.queries.csv", META, {"a": [Place(1, 2, 3), Place(2, -1, 3)]})


@pytest.mark.parametrize("alone", [True, False])
def test_queries_lie_beside_a_link_not_beside_the_file_that_it_leads_to(tmp_path, sequence, alone):
    (tmp_path / "videos").mkdir()
    link = tmp_path / "videos" / "shot"
    link.symlink_to(tmp_path / "walk" if alone else "inside")
    (tmp_path / "walk").rename(tmp_path / "videos" / "inside") if not alone else None
    place = link if alone else tmp_path / "videos"
    (entry,) = (entry for entry in discover(place) if entry.name == "shot")
    write_tracks(queries_file(entry), META, {"a": [Place(0, 1, 2)]})
    assert (tmp_path / "videos" / "shot.queries.csv").exists()
    assert next(entry for entry in discover(place) if entry.name == "shot").queries is not None


def test_saving_keeps_the_link_to_a_table_and_its_mode(tmp_path, sequence):
    (tmp_path / "videos").mkdir()
    (table := tmp_path / "walk.queries.csv").write_text("t,x,y,id\n0,3,4,a\n")
    for name in ("walk", table.name):
        (tmp_path / "videos" / name).symlink_to(tmp_path / name)
    (entry,) = discover(tmp_path / "videos")
    table.chmod(0o660)
    write_tracks(queries_file(entry), META, {"b": [Place(0, 1, 2)]})
    assert (entry.queries.is_symlink(), table.stat().st_mode & 0o777) == (True, 0o660)
    assert table.read_text() == "t,x,y,id\n0,3,4,a\n0,1,2,b\n"


def test_saving_creates_no_file_behind_a_link_that_leads_nowhere(tmp_path):
    (link := tmp_path / "walk.queries.csv").symlink_to(tmp_path / "elsewhere")
    write_tracks(link, META, {"b": [Place(0, 1, 2)]})
    assert [path.name for path in tmp_path.iterdir()] == [link.name]


def test_a_new_file_is_found_by_the_next_run(tmp_path, sequence):
    encode(tmp_path / "v.x.mkv", pattern(3))
    (tmp_path / "nested" / "color").mkdir(parents=True)
    (tmp_path / "walk" / "f0.png").rename(tmp_path / "nested" / "color" / "0.png")
    for entry in discover(tmp_path):
        assert entry.queries is None
        write_tracks(queries_file(entry), META, {"a": [Place(0, 1, 2)]})
    assert [entry.queries for entry in discover(tmp_path)] == [
        tmp_path / f"{name}.queries.csv" for name in ("nested", "v.x", "walk")
    ]


def test_a_spreadsheets_table_keeps_its_form_when_tracks_are_written(tmp_path, sequence):
    text = "Mice\nframe;x;y;name\n2;30,5;20;\u00d6hr\n"
    entry = with_queries(sequence, tmp_path, text.encode("cp1252"))
    write_tracks(entry.queries, META, {"new": [Place(5, 3.25, 4)]})
    saved = entry.queries.read_bytes()
    assert saved.decode("cp1252") == text + "5;3,25;4;new\n"
    beside = write_tracks(entry.queries, META, {"\u9f3b": [Place(5, 5, 5)]})  # which Windows-1252 cannot write
    assert entry.queries.read_bytes() == saved
    assert beside.read_text("utf-8-sig") == text + "5;3,25;4;new\n5;5;5;\u9f3b\n"
    assert queries_file(entry) == beside


@pytest.mark.parametrize(
    ("text", "places", "expected"),
    [
        ("t,x,y,id,confidence\n0,1,2,a,.9\n1,3,4,a,.5\n", [Place(1, 5, 4)], "0,1,2,a,.9\n1,5,4,a,1\n"),
        ("t,x,y,id,absent\n0,1,2,a,No\n1,0,0,a,Yes\n", [Place(1, 5, 4, False)], "0,1,2,a,No,\n1,5,4,a,No,0\n"),
        ("t,x,y,id,status\n0,1,2,a,grooming\n", [Place(1, visible=False)], "0,1,2,a,grooming\n1,,,a,occluded\n"),
        ("t,x,y,id,visible\n1,,,a,0\n0,1,2,a,1\n", [Place(1, 5, 4)], "0,1,2,a,1\n1,5,4,a,1\n"),
        ("source_frame,x,y,id,confidence\n0,1,2,a,.1\n", [Place(1, 5, 4)], "0,1,2,a,1\n1,5,4,a,1\n"),
        ("t;x;y;id\n0;1,0;2;a;;\n\n", [Place(1, 1.125, 4)], "0;1,0;2;a;;\n1;1,1250;4;a\n\n"),
    ],
    ids=["unsure", "absent", "status", "before the query", "picked from tracks", "decimal comma"],
)
def test_a_correction_is_written_in_the_tables_own_terms(tmp_path, text, places, expected):
    (path := tmp_path / "a.csv").write_text(text)
    assert write_tracks(path, META, {"a": [Place(0, 1, 2), *places]}) == path
    assert path.read_text().partition("\n")[2] == expected


def test_an_edit_that_would_change_how_other_rows_are_read_is_saved_beside(tmp_path):
    entry = only_entry(made.make_video(tmp_path / "clip"))
    (path := tmp_path / "clip.queries.csv").write_text("frame,x,y,id\n1,3,4,a\n12,5,6,a\n")  # all frames, so from 1
    assert write_tracks(path, META, {"b": [Place(4, 7, 8)]}, entry=entry) == path
    beside = write_tracks(path, META, {"a": [Place(0, 3, 4)]}, entry=entry)
    assert path.read_text() == "frame,x,y,id\n1,3,4,a\n12,5,6,a\n5,7,8,b\n"
    assert beside.read_text() == "t,x,y,id,visible\n0,3,4,a,1\n4,7,8,b,1\n"
