"""Lists of clips, as people save them, choose the same clips under stable names."""

from pathlib import Path

import pandas
import pytest

from everypoint import list_clips
from everypoint.config.load import parse_config
from everypoint.data.video.sources.listing import Listing
from everypoint.errors import EverypointError
from everypoint.pipeline.plan.lists.naming import source_text
from everypoint.pipeline.plan.lists.selection import select
from everypoint.pipeline.plan.make import make_plan

TABLE = "path,name,start,end,queries\ndata/a.mp4,,,,\ndata/día 2/b.mp4,grasp,10,30,q.csv\n"


@pytest.fixture(autouse=True)
def files(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    for name in ("data/a.mp4", "data/c.mp4", "data/c.mask.png", "data/día 2/b.mp4", "more/a.mp4", "q.csv", "lists/x"):
        Path(name).parent.mkdir(exist_ok=True)
        Path(name).write_text("x")


def chosen(videos, known=None):
    clips = select(parse_config({"videos": videos}), known or {})
    return [(clip.name, clip.path.as_posix(), *clip.listing[:2], clip.queries) for clip in clips]


def listed(text, encoding="utf-8", name="list.csv"):
    Path(name).write_bytes(text.encode(encoding))
    return chosen(name)


@pytest.mark.parametrize(
    ("text", "encoding"),
    [
        (TABLE, "utf-8-sig"),
        (TABLE.replace("\ndata/d", "\n# second day\ndata/d"), "utf-8"),
        (TABLE.replace(",", ";").replace("\n", "\r\n").replace("/", "\\"), "windows-1252"),
        (TABLE.replace(",", "\t"), "utf-16"),
        ("sep=,\nVideo,,,,\n,,,,\n" + TABLE.replace("\ndata/d", "\n,,,,\n\ndata/d"), "utf-8"),
        (TABLE.replace("path,name,start,end", "File Name, Clip name, Start Frame, END"), "utf-8"),
        (TABLE.replace("start,end", "first frame,last frame").replace("10,30", "10.0,29.0"), "utf-8"),
        (TABLE.replace(",", ";").replace("10;30", "10;30,00"), "utf-8"),
        (',path,label,name,start,end,queries\n0,"data/a.mp4",3,,,,\n1,data/día 2/b.mp4,4,grasp,10,30,q.csv', "utf-8"),
    ],
)
def test_tables(text, encoding):
    expected = [("a", "data/a.mp4", None, None, None), ("grasp", "data/día 2/b.mp4", 10, 30, Path("q.csv"))]
    assert listed(text, encoding) == expected


@pytest.mark.parametrize(
    "text",
    [
        "data/a.mp4\ndata/c.mp4",
        '# training\r\n\r\n"data\\a.mp4"\r\n  ./data/c.mp4  \r\n',
        "My clips;;\ndata/a.mp4;;\n;;\ndata/c.mp4;;\n",
        "data/a.mp4 17\ndata/c.mp4 3\n",
        "17,data/a.mp4\n3,data/c.mp4\n",
        "video\ndata/a.mp4\ndata/c.mp4\ndata/a.mp4\n",
    ],
)
@pytest.mark.parametrize("name", ["train.txt", "lists/train.txt"])
def test_plain_lists_equal_arguments(text, name):
    assert listed(text, name=name) == chosen(["data/a.mp4", "data/c.mp4"])
    assert [clip[0] for clip in chosen(name)] == ["a", "c"]


def test_paths_start_at_the_folder_of_the_list():
    assert listed("a.mp4\n", name="more/list.txt")[0][1] == "more/a.mp4"


@pytest.mark.parametrize(
    ("text", "sentence"),
    [
        ("data/a.mp4\ndata/typo.mp4\n", r"typo.mp4 \(line 2 of list.csv\) does not exist"),
        ("path,start_frame\ndata/a.mp4,1.5\n", "line 2 of list.csv is wrong: start_frame is '1.5'"),
        ("path;start\ndata/a.mp4;1.000\n", "'1.000' may be seconds or thousands"),
        ("path;start_ms\ndata/a.mp4;1.500\n", "digits alone"),
        ("path,start,end\ndata/a.mp4,5,5\n", "fewer than two"),
        ("path,name\ndata,x\n", "contains 3 videos"),
        ("Datei;start\ndata/a.mp4;3\n", "has no column path"),
        ("t,x,y,id\n0,1,2,nose\n", "everypoint import"),
        ("path\n", "lists no clips"),
        ("\n", "lists no clips"),
    ],
)
def test_mistakes_are_named(text, sentence):
    with pytest.raises(EverypointError, match=sentence):
        listed(text)


def test_a_clip_with_results_keeps_its_name_when_others_come():
    rows = ["data/a.mp4", {"path": "data/a.mp4", "start": 4}]
    known = {name: source_text(Path(path)) for name, path, *_ in chosen(rows)}
    assert list(known) == ["a", "a-f4-end"]
    assert [clip[0] for clip in chosen([*rows, "more"])] == ["data-a", "data-a-f4-end", "more-a"]
    assert [clip[0] for clip in chosen([*rows, "more"], known)] == ["a", "a-f4-end", "more-a"]


def test_so_does_a_file_whose_name_looks_like_a_range():
    Path("data/a-f10-50.mp4").write_text("x")
    known = {"a-f10-50": source_text(Path("data/a-f10-50.mp4"))}
    assert chosen(["data/a-f10-50.mp4", "more"], known)[0][0] == "a-f10-50"


def test_a_run_without_shards_gets_ranges_and_the_files_beside_a_clip():
    keys = {"videos": ["data/c.mp4", {"path": "data/a.mp4", "start": 10, "end": 15, "name": "cut"}]}
    videos = make_plan(keys | {"frames": {"stride": 2}}, "x").videos
    assert videos.entries["c"].mask == Path("data/c.mask.png")
    assert (videos.frames_of("cut").start, videos.frames_of("cut").max_frames) == (10, 3)  # 10, 12 and 14
    assert videos.frames_of("c").max_frames is None


@pytest.mark.parametrize(
    ("videos", "sentence"), [(3, "should be text"), ([], "empty"), ([{"file": "a"}], "path: field")]
)
def test_a_wrong_key_gets_one_sentence(videos, sentence):
    with pytest.raises(EverypointError, match=sentence):
        parse_config({"videos": videos})


def listings(text, name="list.csv", **options):
    if text:
        Path(name).write_text(text, "utf-8")
    return [clip.entry.listing for clip in list_clips(name, **options)]


@pytest.mark.parametrize(
    ("header", "cells", "options"),
    [
        ("start,end", "1.5,63", {}),
        ("start,end", "0:01.5,00:01:03", {}),
        ("Start (s),End (s)", '"1,5",63', {}),
        ("time_start,time_end", "1.500,63", {}),
        ("start_timestamp,stop_timestamp", "00:00:01.50,00:01:03.00", {}),
        ("start_s,end_s", "1.5E+00,6.3E+01", {}),
        ("start_frame,start_ms,end_ms", "9,1500,63000", {"unit": "seconds"}),
        ("startMs,endMs", "1500,63000", {}),
        ("start_sec,duration", "1.5,61.5", {}),
        ("a,b", "1500,63000", {"start": "a", "end": "b", "unit": "milliseconds"}),
        ("start_frame,stop_frame,start_time,stop_time", "90,3780,1.5,63", {"unit": "seconds"}),
    ],
)
def test_times(header, cells, options):
    assert listings(f"path,{header}\ndata/a.mp4,{cells}\n", **options)[0][:4] == (None, None, 1.5, 63)


@pytest.mark.parametrize("gap", ["", "data/c.mp4,,\n"])
def test_whole_decimal_numbers_need_a_unit(gap):
    text = f"path,start,end\ndata/a.mp4,1.0,3.0\n{gap}"
    with pytest.raises(EverypointError, match="'1.0' may be seconds.*set lists.unit"):
        listings(text)
    assert listings(text, unit="seconds")[0][:4] == (None, None, 1, 3)
    assert listings(text, unit="frames")[0][:4] == (1, 3, None, None)


@pytest.mark.slow_repeats
@pytest.mark.parametrize(
    "header", ["onset,offset", "From,To", "t0,t1", "clip_start,clip_end", "start,length", "in,out"]
)
def test_a_range_that_is_not_read_is_refused(header):
    text, (start, end) = f"path,{header}\ndata/a.mp4,1,5\n", header.split(",")
    with pytest.raises(EverypointError, match=f"{end} is not read as a range.*lists.start"):
        listings(text)
    assert listings(text, start=start, end=end)[0][:2] == (1, 5)
    assert not listings(text, unit="ignore")[0].is_range


@pytest.mark.parametrize(
    ("header", "cells", "expected"),
    [
        ("start,end,fps", "10,30,29.97", (10, 30, None, None)),
        ("start_frame,end_frame,duration", "10,30,0.8", (10, 30, None, None)),
        ("start_s,end_s,fps", "10.0,30.0,25", (None, None, 10, 30)),
        ("start,end,fps", "10.0,30.5,25", (None, None, 10, 30.5)),
    ],
)
def test_other_fractions_and_gaps_do_not_change_the_unit(header, cells, expected):
    assert listings(f"path,{header}\ndata/a.mp4,{cells}\ndata/c.mp4,,,\n")[0][:4] == expected


def test_a_folder_in_the_first_line_is_no_title(caplog):
    assert [clip[1] for clip in listed("data/día 2\ndata/a.mp4\n")] == ["data/día 2/b.mp4", "data/a.mp4"]
    assert "title" not in caplog.text


def test_a_missing_video_in_the_first_line_is_no_title():
    with pytest.raises(EverypointError, match="typo.mp4 .*does not exist"):
        listed("data/typo.mp4\ndata/a.mp4\n")


@pytest.mark.parametrize(("path", "count"), [("data/a.mp4", 1), ("data", 3)])
def test_names_of_episodes_and_cameras_are_labels_outside_a_container(path, count):
    assert listings(f"path,demo,cam\n{path},3,left\n") == [Listing(columns={"demo": 3, "cam": "left"})] * count


def test_a_cell_with_ranges_is_refused():
    with pytest.raises(EverypointError, match="clips is not read as a range.*one row per range"):
        listings('path,clips\ndata/a.mp4,"[[0.5, 1.5], [2, 3]]"\n')


@pytest.mark.slow_repeats
@pytest.mark.parametrize(
    ("header", "cells"),
    [
        ("from,to", "kitchen,hall"),
        ("start_date,end_date", "2024-05-03,2024-05-04"),
        ("segment,timestamp,offset", "3,17,2"),
        ("size", '"[640, 480]"'),
    ],
)
def test_labels_that_resemble_a_range_are_left_alone(header, cells):
    (listing,) = listings(f"path,{header}\ndata/a.mp4,{cells}\n")
    assert (listing.is_range, list(listing.columns)) == (False, header.split(","))


@pytest.mark.slow_repeats
@pytest.mark.parametrize("row", ["data/a.mp4,2,6", "data/a.mp4 2 6", "data/a.mp4;0:05-0:10", "data/a.mp4\t1,5\t3\trun"])
def test_a_list_without_a_header_cannot_have_ranges(row):
    with pytest.raises(EverypointError, match="has no header.*line 2 may be a range"):
        listings(f"data/c.mp4\n{row}\n")
    assert len(listings("", unit="ignore")) == 2


def test_all_formats_give_the_same_clips():
    rows = pandas.DataFrame({"id": ["a", "c"], "key": ["-x/1", "007"], "start": [2, None], "end": [9, 7], "class": 3})
    rows.to_csv("a.csv")
    rows.to_json("a.jsonl", orient="records", lines=True)
    rows.to_parquet("a.parquet")
    rows.to_json("array.jsonl", orient="records")
    rows.to_json("indented.jsonl", orient="records", indent=2)
    for name in ("a.csv", "a.jsonl", "a.parquet", "array.jsonl", "indented.jsonl"):
        assert listings("", name, path="data/{id}.mp4") == [
            Listing(2, 9, columns={"id": "a", "key": "-x/1", "class": 3}),
            Listing(None, 7, columns={"id": "c", "key": "007", "class": 3}),
        ]
        assert list_clips(name, path="data/{id}.mp4", name="{key}")[0].columns["given_name"] == "-x/1"
        with pytest.raises(EverypointError, match="set lists.path to a template such as 'videos/{id}.mp4'"):
            list_clips(name)


@pytest.mark.parametrize("text", ['["data/a.mp4"]', "[]", '{\n"path": "data/a.mp4"\n}'])
def test_json_without_a_row_is_not_blamed_on_a_column(text):
    with pytest.raises(EverypointError, match="none of its rows is a JSON object"):
        listed(text, name="a.jsonl")


def test_the_files_of_kinetics_are_cut_already():
    Path("-x_000003_000013.mp4").touch()
    template = "{youtube_id}_{time_start:06d}_{time_end:06d}.mp4"
    assert not listings("youtube_id,time_start,time_end\n-x,3,13\n", path=template)[0].is_range


def test_a_wrong_row_fails_only_its_clip():
    wrong = {"data/c.mp4,X,,": "same name", "data/c.mp4,,x,4": "start is 'x'", "data/c.mp4,,5,2": "fewer than two"}
    wrong |= {",,1,4": "no path", "data/c.mp4,,1": "3 cells", "lists,,,": "no videos", "q.csv,,,": "not a video"}
    first, *others = listings("\n".join(["path,name,start,end", "data/a.mp4,x,1,4", *wrong]))
    assert first == Listing(1, 4)
    for line, (listing, cause) in enumerate(zip(others, wrong.values(), strict=True), 3):
        assert listing.problem.startswith(f"line {line} of list.csv is wrong")
        assert cause in listing.problem


def test_folders_with_labels():
    assert listings("data/día 2 8 3\n", "train.txt")[0].columns == {"column_1": "8", "column_2": "3"}


@pytest.mark.parametrize("header", ["start_frame,end_time", "start_time,end_frame"])
def test_a_range_in_two_units_fails_its_row(header):
    assert "the same unit" in listings(f"path,{header}\ndata/a.mp4,2,30\ndata/c.mp4,,\n")[0].problem


@pytest.mark.slow_repeats
@pytest.mark.parametrize("column", ["stops", "send", "tot", "Starts"])
def test_an_ordinary_word_is_no_range(column):
    assert listings(f"path,{column}\ndata/a.mp4,2\n") == [Listing(columns={column: 2})]


def recordings(text):
    """The name, the files and the range of each clip in a list of the files a1, a2, b1 and b2."""
    for name in ("a1", "a2", "b1", "b2"):
        Path(f"{name}.mp4").write_text("x")
    Path("list.csv").write_text(text)
    entries = select(parse_config({"videos": "list.csv"}), {})
    return [(entry.name, [file.stem for file in entry.files], *entry.listing[:2]) for entry in entries]


def test_rows_with_different_names_are_different_recordings():
    found = recordings("path,name,join\na1.mp4,anna,yes\na2.mp4,anna,yes\nb1.mp4,bert,yes\nb2.mp4,bert,yes\n")
    assert found == [("anna", ["a1", "a2"], None, None), ("bert", ["b1", "b2"], None, None)]
    found = recordings("path,join,name,start,end\na*.mp4,monday,bout1,0,6\na*.mp4,monday,bout2,8,16\n")
    assert found == [("bout1", ["a1", "a2"], 0, 6), ("bout2", ["a1", "a2"], 8, 16)]
    assert [files for _, files, *_ in recordings("path,join\na1.mp4,no\na2.mp4,No\n")] == [["a1"], ["a2"]]


@pytest.mark.parametrize(
    ("text", "why"),
    [
        ("path,name,join\na1.mp4,part1,monday\na2.mp4,part2,monday\n", "join monday have different names"),
        ("path,join,start,end\na*.mp4,monday,0,6\na*.mp4,monday,8,16\n", "each further range its own name and join"),
    ],
)
def test_ambiguous_recordings_are_refused(text, why):
    with pytest.raises(EverypointError, match=why):
        recordings(text)


def test_videos_that_get_a_grid_beside_labelled_ones_are_named(caplog):
    make_plan({"videos": ["data/a.mp4", "data/c.mp4"]}, "x")
    assert "grid" not in caplog.text
    Path("data/a.queries.csv").write_text("t,x,y\n0,1,1\n")
    make_plan({"videos": ["data/a.mp4", "data/c.mp4"]}, "x")
    assert "have none and get a grid of points: c." in caplog.text
