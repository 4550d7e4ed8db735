"""Folders as people have them: videos at any depth, several cameras in one, images named by their times."""

import json
import os

import cv2
import numpy as np
import pytest

from everypoint.config.sections import FramesOptions
from everypoint.data.points.queries_csv import queries_file
from everypoint.data.video.decoding.decode import read_frames
from everypoint.data.video.paths import image_files
from everypoint.data.video.sources.discover import discover, only_entry
from everypoint.data.video.sources.series import labels_of, series_of, suspected_series
from everypoint.errors import InputError
from everypoint.pipeline.plan.make import make_plan

AS_IS = FramesOptions(on_cut="ignore")


def files(root, *names):
    """Empty files, and images whose grey level is their place in the list."""
    for level, name in enumerate(names):
        (path := root / name).parent.mkdir(parents=True, exist_ok=True)
        image = cv2.imencode(path.suffix, np.full((8, 8), level, np.uint8))[1] if path.suffix == ".png" else b""
        path.write_bytes(bytes(image))
    return root


def found(root, **named):
    return {entry.name: entry.path.relative_to(root).as_posix() for entry in discover(root, **named)}


def levels(entry):
    return read_frames(entry, AS_IS)[0][:, 0, 0, 0].tolist()


# ------------------------------------------------------------------------------------------------- sub-folders


def test_videos_at_any_depth_are_named_by_their_path_and_stills_beside_them_are_no_video(tmp_path, caplog):
    stills = "mouse2/background.jpg", "mouse2/snapshot.jpg"
    frames = (f"mouse3/day1/side/{t}.png" for t in range(3))
    files(tmp_path, "cam.mp4", "mouse1/day1/cam.mp4", "mouse1/day1/cam.queries.csv", "mouse2/cam.mp4", *stills, *frames)
    assert found(tmp_path) == {
        "cam": "cam.mp4",
        "mouse1-day1-cam": "mouse1/day1/cam.mp4",
        "mouse2-cam": "mouse2/cam.mp4",
        "mouse3-day1-side": "mouse3/day1/side",
    }
    assert discover(tmp_path)[1].queries == tmp_path / "mouse1/day1/cam.queries.csv"
    assert "mouse2/background.jpg" in caplog.text


def test_numbered_images_stay_a_video_beside_a_file_and_what_lies_below_them_is_none(tmp_path):
    files(tmp_path, "walk/preview.mp4", *(f"walk/{below}{t}.png" for t in range(3) for below in ("", "depth/")))
    assert found(tmp_path) == {"walk": "walk", "walk-preview": "walk/preview.mp4"}


def test_a_named_folder_of_images_stays_a_video_with_others_below_it(tmp_path):
    root = files(tmp_path / "walk", "0.png", "1.png", "2.png", "old/a/b.mp4")
    assert found(root) == {"walk": ".", "old-a-b": "old/a/b.mp4"}
    assert only_entry(root).path == root


def test_results_environments_and_rings_of_links_are_not_searched(tmp_path):
    others = "earlier/sources.json", "earlier/a/overlay.mp4", "out/a/overlay.mp4", "env/pyvenv.cfg", "env/lib/x.gif"
    files(tmp_path, "day/a.mp4", *others)
    (tmp_path / "day/up").symlink_to(tmp_path)
    assert list(found(tmp_path, results=tmp_path / "out")) == ["day-a"]


def test_a_sub_folder_of_unread_formats_is_named_with_that_reason(tmp_path):
    with pytest.raises(InputError, match=r"their format is not read.*: mouse1"):
        discover(files(tmp_path, "mouse1/day1/cam.cine"))


def test_paths_that_give_the_same_name_are_told_apart(tmp_path):
    assert len(found(files(tmp_path, "a/b-c.mp4", "a-b/c.mp4", f"{'x' * 70}/1.mp4", f"{'x' * 70}/2.mp4"))) == 4


def test_results_of_a_sub_folder_that_was_tracked_alone_keep_their_name(tmp_path):
    videos, results = files(tmp_path / "videos", "m1/cam.mp4", "m2/cam.mp4"), files(tmp_path / "out", "sources.json")
    place = os.path.realpath(videos / "m2/cam.mp4")
    (results / "sources.json").write_text(json.dumps({"cam": [place, "", place]}))
    assert found(videos, results=results) == {"m1-cam": "m1/cam.mp4", "cam": "m2/cam.mp4"}


# ------------------------------------------------------------------------------------------------------ series


@pytest.mark.parametrize(
    ("pattern", "kinds", "labels"),
    [
        ("specimen_{t:04d}_{k}", "01", "0 1"),
        ("well_t{t:03d}_c{k}", "012", "c0 c1 c2"),
        ("t{t}xy1c{k}", "12", "xy1c1 xy1c2"),
        ("cam{k}_{t:04d}", "01", "cam0 cam1"),
        ("Camera {k} 2024-03-01 12-00-{t:02d}", "12", "1 2"),
        ("{k}_{t}", ["left", "right"], "left right"),
        ("img_{t}_{k}", ["DAPI", "GFP"], "DAPI GFP"),
        ("c{k}_z{t}", "01", "c0 c1"),
    ],
)
def test_series_side_by_side(pattern, kinds, labels):
    series = series_of([pattern.format(t=t, k=k) for t in range(12) for k in kinds])
    assert list(series.values()) == [list(range(n, 12 * len(kinds), len(kinds))) for n in range(len(kinds))]
    assert labels_of(list(series)) == labels.split()


@pytest.mark.slow_repeats
@pytest.mark.parametrize(
    "stems",
    [
        [f"cam{t}" for t in range(12)],
        [f"12_{m:02d}_{s:02d}" for m in range(3) for s in range(60)],
        [f"12h{m:02d}m{s:02d}s" for m in range(3) for s in range(60)],
        [f"clip_{s}_{frame:02d}" for s in range(10) for frame in range(25)],
        [f"clip_{s}_{frame}" for s in range(12) for frame in range(10)],  # too many last digits for cameras
        [f"steps{s}_{frame:02d}" for s in range(10) for frame in range(12)],  # s1 would be a stage position
        [f"frame_{t}_{t * 33}ms" for t in range(12)],
        [f"t_{t / 2}" for t in range(12)],
        [f"{'ab'[t // 6]}_{t}" for t in range(12)],  # the second goes on where the first ends
        ["background", *(f"frame_{t}" for t in range(12))],
    ],
)
def test_one_video(stems):
    assert (series_of(stems), suspected_series(stems)) == ({}, 0)


def test_two_cameras_become_two_videos_with_points_of_their_own(tmp_path, caplog):
    files(tmp_path, *(f"rig/s_{t}_{k}.png" for t in range(3) for k in range(2)), "rig/target.png", "rig.queries.csv")
    first, second = discover(tmp_path)
    assert (first.name, levels(first), second.name, levels(second)) == ("rig-0", [0, 2, 4], "rig-1", [1, 3, 5])
    assert "form 2 series" in caplog.text
    assert "rig/target.png" in caplog.text
    assert (first.queries, second.queries) == (tmp_path / "rig.queries.csv", None)
    queries_file(second).touch()
    assert discover(tmp_path)[1].queries == only_entry(second.path).queries == queries_file(second)
    with pytest.raises(InputError, match=r" 2 videos.*s_0_0\.png"):
        only_entry(tmp_path / "rig")


def test_any_changed_image_of_a_series_changes_its_identity(tmp_path):
    files(tmp_path, *(f"rig/s_{t}_{k}.png" for t in range(3) for k in range(2)))
    before = make_plan({"videos": str(tmp_path)}, "test").videos.source_content("rig-1")
    files(tmp_path, "rig/s_2_1.png")
    assert make_plan({"videos": str(tmp_path)}, "test").videos.source_content("rig-1") != before


def test_names_that_may_or_may_not_be_series_are_refused(tmp_path):
    entry = only_entry(files(tmp_path, *(f"part{k}_{t}.png" for k in (1, 2) for t in range(6))))
    with pytest.raises(InputError, match=r"may form 2 series.*frames\.clock to none"):
        levels(entry)
    assert levels(entry.with_clock("none")) == list(range(12))


# ----------------------------------------------------------------------------------------------- decimal times


@pytest.mark.slow_repeats
@pytest.mark.parametrize(
    "stems",
    [
        "t_0.0 t_0.25 t_0.5 t_0.75 t_1.0 t_1.25",
        "0 0.125 0.25 1 1.5 10",
        "t=-0.5s t=-0.25s t=0s t=0.25s t=0.5s",
        "t_0,25 t_0,5 t_0,75",
        "v1.2_t0.25 v1.2_t0.5 v1.2_t0.75",
        "take1.8 take1.9 take1.10 take1.11",  # these count
        "2024.1.5 2024.1.12 2024.2.1",
    ],
)
def test_images_follow_the_values_of_their_numbers(tmp_path, stems):
    files(tmp_path, *(f"{stem}.png" for stem in stems.split()))
    assert [file.stem for file in image_files(tmp_path)] == stems.split()


def test_a_missing_time_leaves_a_gap(tmp_path):
    files(tmp_path, *(f"a/t_{t}.png" for t in (0.25, 0.5, 0.75, 1.25)))
    meta = read_frames(only_entry(tmp_path / "a"), AS_IS)[1]
    assert np.multiply(meta.timestamps, meta.fps).tolist() == [0, 1, 2, 4]


@pytest.mark.slow_repeats
@pytest.mark.parametrize("cameras", [[range(12)] * 3, [range(12), [0, 2, 3, 6, 8, 11], [1, 2, 5, 9]]])
@pytest.mark.parametrize("name", ["{}_{:05}", "{:02}-{:06}", "{}_{:03}", "{:02}_{:04}", "rig{}_{:05}"])
def test_cameras_with_a_leading_number_are_never_joined(tmp_path, name, cameras):
    files(tmp_path, *(f"rig/{name.format(camera, t)}.png" for camera, own in enumerate(cameras) for t in own))
    if name in ("{}_{:05}", "{:02}-{:06}"):
        assert [len(levels(entry)) for entry in discover(tmp_path)] == list(map(len, cameras))
    else:
        with pytest.raises(InputError, match="may form 3 series"):
            levels(only_entry(tmp_path))
