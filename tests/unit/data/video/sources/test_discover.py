"""What counts as a video, what it is called, and what is refused."""

import logging
import os
import pickle
import re

import numpy as np
import pytest

from everypoint.data.video.sources.discover import discover
from everypoint.data.video.sources.names import slug
from everypoint.data.video.sources.tapvid import index_of
from everypoint.errors import InputError


def touch(path, data=b"x"):
    path.parent.mkdir(parents=True, exist_ok=True)
    path.write_bytes(data)
    return path


def names(entries):
    return [entry.name for entry in entries]


def test_mixed_folder_in_natural_order(tmp_path, caplog):
    for name in ("b10.mp4", "b9.MOV", "c.webm", "d.avi", "e.mkv", "f.Gif", ".hidden.mp4", "notes.txt", "g.mp4.part"):
        touch(tmp_path / name)
    for name in (
        "walk/2.jpg",
        "walk/10.jpg",
        "dance/color/0.PNG",
        "dance/mask/0.png",
        "empty/readme.md",
        ".cache/1.jpg",
    ):
        touch(tmp_path / name)
    with caplog.at_level(logging.WARNING):
        entries = discover(tmp_path)
    assert names(entries) == ["b9", "b10", "c", "d", "dance", "e", "f", "walk"]
    kinds = {entry.name: entry.kind for entry in entries}
    assert kinds["walk"] == kinds["dance"] == "images"
    assert kinds["b9"] == "video"
    dance = entries[names(entries).index("dance")]
    assert dance.path == tmp_path / "dance" / "color"
    assert dance.mask == tmp_path / "dance" / "mask"
    assert "notes.txt" in caplog.text
    assert "empty" in caplog.text
    assert "hidden" not in caplog.text


def test_sidecars_are_attached_and_orphans_are_said(tmp_path, caplog):
    for name in ("a.mp4", "a.annotations.npz", "a.queries.csv", "a.mask.png", "lost.queries.csv", "seq/1.jpg"):
        touch(tmp_path / name)
    touch(tmp_path / "seq.queries.csv")
    touch(tmp_path / "seq.mask" / "1.png")
    with caplog.at_level(logging.WARNING):
        a, seq = discover(tmp_path)
    assert (a.annotations, a.queries, a.mask) == tuple(
        tmp_path / name for name in ("a.annotations.npz", "a.queries.csv", "a.mask.png")
    )
    assert (seq.queries, seq.mask) == (tmp_path / "seq.queries.csv", tmp_path / "seq.mask")
    assert "lost.queries.csv" in caplog.text
    assert "a.mask.png" not in caplog.text


@pytest.mark.parametrize("layout", ["flat", "color", "color and mask and work"])
def test_one_sequence_given_by_itself(tmp_path, layout):
    folder = tmp_path / "walk"
    touch(folder / ("1.jpg" if layout == "flat" else "color/1.jpg"))
    if layout.endswith("work"):
        touch(folder / "mask" / "1.png")
        touch(folder / "count_maps" / "1.png")
    touch(tmp_path / "walk.queries.csv")
    (entry,) = discover(folder)
    assert (entry.name, entry.kind, entry.path.name) == ("walk", "images", "walk" if layout == "flat" else "color")
    assert entry.queries == tmp_path / "walk.queries.csv"
    assert (entry.mask is None) == (not layout.endswith("work"))


def test_a_processed_sequence_given_by_itself_is_one_video(tmp_path):
    """What preprocessing leaves beside ``color`` are pictures too, in other folders."""
    for name in ("color/1.jpg", "raft_masks/1.jpg_2.jpg.png", "count_maps/1.png", "full_mask/1_2.png"):
        touch(tmp_path / "walk" / name)
    (entry,) = discover(tmp_path / "walk")
    assert (entry.name, entry.path) == ("walk", tmp_path / "walk/color")
    (entry,) = discover(tmp_path)
    assert (entry.name, entry.path) == ("walk", tmp_path / "walk/color")


def test_one_file_given_by_itself(tmp_path):
    touch(tmp_path / "a.mp4")
    touch(tmp_path / "b.mp4")
    touch(tmp_path / "a.mask.png")
    (entry,) = discover(tmp_path / "a.mp4")
    assert (entry.name, entry.kind, entry.mask) == ("a", "video", tmp_path / "a.mask.png")


@pytest.mark.parametrize(
    ("make", "says"),
    [
        (lambda root: root / "nowhere", "does not exist"),
        (lambda root: root / "nowhere.MP4", "nowhere.MP4; check its path"),
        (lambda root: root, "contains no videos"),
        (lambda root: touch(root / "x.txt").parent, "x.txt"),
        (lambda root: touch(root / "x.txt"), "not a video file"),
        (lambda root: None, "there are no videos to track"),
    ],
)
def test_nothing_to_do_is_one_sentence(tmp_path, make, says):
    with pytest.raises(InputError) as error:
        discover(make(tmp_path), None)
    assert says in str(error.value)
    assert "\n" not in str(error.value)


# ------------------------------------------------------------------------------------------------ names

HOSTILE = [
    "$(touch x).mp4",
    '"; touch x;.mp4',
    "-i.mp4",
    "line\nbreak.mp4",
    "<img src=x onerror=alert(1)>.mp4",
    "Ünïcödé 映像.mp4",
    "x" * 251 + ".mp4",
    "...mp4.mp4",
    "a'b`c|d&e;f.mp4",
    "映像.mp4",
]


@pytest.mark.slow_repeats
@pytest.mark.parametrize("name", HOSTILE)
def test_hostile_names_become_safe_ones(tmp_path, name):
    if name.startswith("."):
        name = "-" + name
    touch(tmp_path / name)
    (entry,) = discover(tmp_path)
    assert re.fullmatch(r"[A-Za-z0-9_][A-Za-z0-9._-]{0,63}", entry.name)
    assert re.search(r"-[0-9a-f]{6}$", entry.name)
    assert entry.path == tmp_path / name
    assert discover(tmp_path) == [entry]


def test_undecodable_bytes_in_a_name(tmp_path):
    touch(tmp_path / os.fsdecode(b"caf\xe9.mp4"))
    touch(tmp_path / os.fsdecode(b"\xff.txt"))
    (entry,) = discover(tmp_path)
    assert entry.name.startswith("caf-")


def test_names_collide_neither_by_suffix_nor_by_case(tmp_path):
    for name in ("a.mp4", "a.mov", "A.mkv", "b c.mp4", "b-c.mp4", "plain.mp4", "report.html.mp4", "x.mp4"):
        touch(tmp_path / name)
    found = names(discover(tmp_path))
    assert len({name.casefold() for name in found}) == len(found) == 8
    assert {"plain", "x"} <= set(found)
    assert "report.html" not in found
    assert "a" not in found


def test_a_name_that_pretends_to_be_anothers(tmp_path):
    touch(tmp_path / "b c.mp4")
    (taken,) = names(discover(tmp_path))
    touch(tmp_path / f"{taken}.mp4")
    found = names(discover(tmp_path))
    assert len(set(found)) == 2


def test_slug_keeps_what_is_safe():
    assert slug("A-b_c.9") == "A-b_c.9"
    assert slug("-.-x") == "x"
    assert slug("") == slug("..") == "video"
    assert len(slug("y" * 300)) == 64


# ------------------------------------------------------------------------------------------------ links


def test_links_to_videos_frames_and_their_files_are_followed(tmp_path, caplog):
    outside = touch(tmp_path / "outside" / "a.mp4").parent
    for t in range(3):
        touch(outside / "images" / f"{t}.jpg")
    root = touch(tmp_path / "videos" / "real.mp4").parent
    (root / "SEQ").mkdir()
    (root / "out.mp4").symlink_to(outside / "a.mp4")
    (root / "dots.mp4").symlink_to("../outside/a.mp4")
    (root / "pictures").symlink_to(outside / "images")
    (root / "SEQ" / "color").symlink_to(outside / "images")
    (root / "out.queries.csv").symlink_to(touch(outside / "a.queries.csv"))
    (root / "inside.mp4").symlink_to("real.mp4")
    entries = {entry.name: entry for entry in discover(root)}
    assert sorted(entries) == ["SEQ", "dots", "inside", "out", "pictures", "real"]
    assert (entries["SEQ"].path, entries["out"].queries) == (root / "SEQ/color", root / "out.queries.csv")
    assert not caplog.text


def test_links_that_lead_nowhere_are_named(tmp_path, caplog):
    touch(tmp_path / "walk" / "1.jpg")
    for link, target in {"gone.mp4": "none.mp4", "loop.mp4": "loop.mp4", "loop.png": "loop.png"}.items():
        (tmp_path / link).symlink_to(target)
    (tmp_path / "walk.queries.csv").symlink_to("none.csv")
    assert [(entry.name, entry.queries) for entry in discover(tmp_path)] == [("walk", None)]
    assert "links that lead nowhere: gone.mp4, loop.mp4, loop.png, walk.queries.csv" in caplog.text


@pytest.mark.parametrize("inside", [["a.mp4", "a.jpg"], [f"cam{n}_{t}.png" for n in (0, 1) for t in range(6)]])
def test_a_linked_folder_is_not_searched_since_points_would_be_saved_in_it(tmp_path, inside):
    for name in inside:
        touch(tmp_path / "outside" / name)
    (tmp_path / "videos").mkdir()
    (tmp_path / "videos" / "day").symlink_to(tmp_path / "outside")
    with pytest.raises(InputError, match="link the videos themselves.*: day"):
        discover(tmp_path / "videos")


def test_hundreds_of_entries(tmp_path):
    for index in range(300):
        os.close(os.open(tmp_path / f"v{index}.mp4", os.O_CREAT | os.O_WRONLY))
    entries = discover(tmp_path)
    assert names(entries) == [f"v{index}" for index in range(300)]


# ------------------------------------------------------------------------------------------------ TAP-Vid files


def item(frames=3):
    return {
        "video": np.zeros((frames, 4, 4, 3), np.uint8),
        "points": np.zeros((2, frames, 2), np.float32),
        "occluded": np.zeros((2, frames), bool),
    }


def write_pickle(path, value):
    return touch(path, pickle.dumps(value))


def test_entries_of_a_dict_and_of_a_list(tmp_path):
    davis = write_pickle(tmp_path / "davis.pkl", {"goat": item(), "a b": item()})
    entries = discover(None, davis)
    assert [(entry.kind, entry.key, entry.path) for entry in entries] == [
        ("tapvid", "goat", davis),
        ("tapvid", "a b", davis),
    ]
    assert entries[0].name == "goat"
    assert entries[1].name.startswith("a-b-")
    stacking = write_pickle(tmp_path / "stacking.pkl", [item(), item()])
    assert [(entry.name, entry.key) for entry in discover(None, stacking)] == [
        ("stacking-000", "0"),
        ("stacking-001", "1"),
    ]


def test_shards_of_a_folder(tmp_path):
    write_pickle(tmp_path / "0001_of_0002.pkl", [item()])
    write_pickle(tmp_path / "0000_of_0002.pkl", [item(), item()])
    write_pickle(tmp_path / "other.pkl", [item()])
    found = names(discover(None, tmp_path))
    assert found == ["0000_of_0002-000", "0000_of_0002-001", "0001_of_0002-000"]


def test_videos_and_data_set_together(tmp_path):
    touch(tmp_path / "videos" / "goat.mp4")
    entries = discover(tmp_path / "videos", write_pickle(tmp_path / "davis.pkl", {"goat": item(), "dog": item()}))
    assert [entry.kind for entry in entries] == ["video", "tapvid", "tapvid"]
    assert len({entry.name for entry in entries}) == 3
    assert entries[2].name == "dog"


@pytest.mark.slow_repeats
@pytest.mark.parametrize("value", [{}, [], 3, {1: 2}, "text"])
def test_other_pickles_are_refused(tmp_path, value):
    with pytest.raises(InputError, match="not a TAP-Vid file"):
        discover(None, write_pickle(tmp_path / "x.pkl", value))


@pytest.mark.parametrize(("name", "says"), [("nowhere.pkl", "does not exist"), ("", "contains no")])
def test_missing_data_sets(tmp_path, name, says):
    with pytest.raises(InputError, match=says):
        discover(None, tmp_path / name)


def test_the_index_is_remembered_until_the_file_changes(tmp_path, monkeypatch):
    path = write_pickle(tmp_path / "d.pkl", {"one": item()})
    cache = tmp_path / "cache"
    assert index_of(path, cache) == ["one"]
    with monkeypatch.context() as patch:
        patch.setattr(
            "everypoint.data.video.sources.tapvid.index_arrays_pickle", lambda path: pytest.fail("opened again")
        )
        assert index_of(path, cache) == ["one"]
        assert names(discover(None, path, cache)) == ["one"]
    write_pickle(path, {"two": item(), "three": item()})
    assert index_of(path, cache) == ["two", "three"]
    next(cache.iterdir()).write_text("{broken")
    assert index_of(path, cache) == ["two", "three"]
