"""Files beside a video belong to it however people spell their names, and never to another video."""

import pytest

from everypoint.data.video.sources.beside import Beside
from everypoint.data.video.sources.discover import discover, only_entry


@pytest.mark.slow_repeats
@pytest.mark.parametrize(
    ("video", "file", "kind"),
    [
        ("clip.mp4", "clip.queries.csv", "queries"),
        ("clip.mp4", "clip.mp4.queries.csv", "queries"),
        ("clip.mp4", "clip.queries.CSV", "queries"),
        ("clip.mp4", "clip.queries.txt", "queries"),  # Excel's "Unicode text"
        ("clip.mp4", "clip.queries.xlsx", "queries"),  # refused with the cure by its reader
        ("Clip.mp4", "clip.queries.csv", "queries"),
        ("U\u0308bung.mp4", "\u00dcbung.queries.csv", "queries"),
        ("\u00dcbung.mp4", "U\u0308bung.Mask.png", "mask"),
        ("clip.mp4", "clip.mask.jpg", "mask"),
        ("clip.mp4", "clip.Annotations.npz", "annotations"),
    ],
)
@pytest.mark.parametrize("alone", [True, False])
def test_spellings(tmp_path, video, file, kind, alone, caplog):
    for name in (video, file):
        (tmp_path / name).touch()
    (entry,) = discover(tmp_path / video if alone else tmp_path)
    assert getattr(entry, kind) == tmp_path / file
    assert caplog.text == ""


def test_a_file_belongs_to_the_video_of_exactly_its_name(tmp_path):
    names = ["clip.mp4", "Clip.mp4", "clip.queries.csv", "walk.v2", "walk.queries.csv"]
    beside = Beside(tmp_path, names)
    assert beside.of("clip", "clip.mp4") == {"queries": tmp_path / "clip.queries.csv"}
    assert beside.of("Clip", "Clip.mp4") == {}
    assert beside.of("walk.v2", "walk.v2") == {}  # a folder, whose name has no suffix


def test_of_several_the_plain_name_counts_and_the_other_is_named(tmp_path, caplog):
    names = ["clip.mp4", "clip.mp4.queries.csv", "clip.queries.csv", "clip.queries.xlsx"]
    assert Beside(tmp_path, names).of("clip", "clip.mp4") == {"queries": tmp_path / "clip.queries.csv"}
    assert caplog.messages == ["clip.mp4.queries.csv is not read, because there is clip.queries.csv"]


@pytest.mark.slow_repeats
@pytest.mark.parametrize(
    ("name", "named"),
    [
        ("clip_queries.csv", True),
        ("clip.queries (1).csv", True),  # downloaded twice
        ("Clip.query.csv", True),
        ("clip-points.xlsx", True),
        ("queries.csv", True),
        ("clip.csv", True),
        ("other.queries.csv", False),
        ("budget.csv", False),
        ("clipart.csv", False),
    ],
)
def test_tables_that_may_be_meant_are_named(tmp_path, caplog, name, named):
    for file in ("clip.mp4", name):
        (tmp_path / file).touch()
    assert only_entry(tmp_path / "clip.mp4").queries is None
    assert not caplog.text  # import and Python may be reading this very table
    assert discover(tmp_path / "clip.mp4")[0].queries is None
    says = f"{name} is not read; if it lists points to track, call it clip.queries.csv"
    assert caplog.messages == ([says] if named else [])


def test_in_a_folder_files_without_a_video_are_left_out_with_the_reason(tmp_path, caplog):
    for name in ("clip.mp4", "clip.queries.csv", "clip_queries.csv", "lost.mask.png", "notes.txt"):
        (tmp_path / name).touch()
    discover(tmp_path)
    meant, other = caplog.messages
    assert "is called clip.queries.csv" in meant
    assert meant.endswith(": clip_queries.csv, lost.mask.png")
    assert other == "skipped, because they are neither videos nor folders of images: notes.txt"


def test_a_folder_of_masks_in_another_case_is_not_taken_for_another_video(tmp_path):
    (tmp_path / "Clip.mask").mkdir()
    for name in ("clip.mp4", "Clip.queries.csv", "Clip.mask/0.png"):
        (tmp_path / name).touch()
    found = Beside(tmp_path).of("clip", "clip.mp4")
    assert found == {"queries": tmp_path / "Clip.queries.csv", "mask": tmp_path / "Clip.mask"}
