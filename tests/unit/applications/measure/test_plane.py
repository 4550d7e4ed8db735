"""Surfaces, and their exports as each program defines them."""

import re
import shutil
import subprocess

import cv2
import numpy as np
import pytest
from numpy.testing import assert_allclose

import everypoint
from everypoint.__main__ import main
from everypoint.data.video.writing.encode import write_mp4
from everypoint.errors import InputError
from tests.unit.applications.measure.made import CORNERS, GRID, moved, tracks_of


@pytest.mark.slow
def test_corners_stay_while_points_are_hidden_lost_and_replaced():
    rng, truth = np.random.default_rng(0), moved(CORNERS)
    tracks = tracks_of(moved(GRID) + rng.normal(0, 0.03, (12, 42, 2)))
    tracks.xy[:, :42:9] = tracks.xy[3, :42:9]  # they stick to something else
    tracks.visible[:5, ::2] = tracks.visible[9:, 1::2] = False
    tracks.xy[~tracks.visible] = 0
    assert np.linalg.norm(tracks.plane(truth[3], 3).corners - truth, axis=-1).max() < 0.3


@pytest.mark.slow_repeats
@pytest.mark.parametrize("count", [5, 6, 8])
def test_one_of_few_points_may_be_lost(count):
    tracks = tracks_of(moved(np.vstack([CORNERS, GRID[[14, 29, 3, 36]]])[:count]))
    tracks.xy[6:, 4] += 25
    assert_allclose(tracks.plane(CORNERS).corners, moved(CORNERS), atol=0.1)


def test_four_points_are_the_corners_and_one_may_be_hidden():
    tracks = tracks_of(moved(CORNERS[[2, 0, 3, 1]]))
    tracks.visible[5, 0] = tracks.visible[8] = False
    plane = tracks.plane()
    off = np.abs(plane.corners - moved(CORNERS)).max(axis=(1, 2))
    assert plane.support[[4, 5, 8]].tolist() == [4, 3, 0]
    assert off[5] < 1.5
    assert np.delete(off, [5, 8]).max() < 1e-6
    assert_allclose(plane.corners[8], plane.corners[7])
    with pytest.raises(InputError, match="visible in frame 8"):
        tracks.plane(frame=8)


@pytest.mark.parametrize("points", [GRID[:2], GRID[:6], GRID[[0, 1, 2, 20]], GRID])
@pytest.mark.slow
def test_rotation_and_scale_need_two_points_and_count_whole_turns(points):
    plane = tracks_of(moved(points, 100, tilt=0)).plane()
    assert_allclose(plane.rotation, -2 * np.arange(100), atol=1e-4)
    assert_allclose(plane.scale, 1 + np.arange(100) / 100, atol=1e-6)


def exported(tmp_path, kind, tilt):
    tracks_of(moved(GRID, tilt=tilt), start=4).save(tmp_path / "a.npz")
    options = ["--format", kind, "--frame", 2, "--corners", *moved(CORNERS, tilt=tilt)[2].ravel()]
    assert main(list(map(str, ["export", tmp_path / "a.npz", tmp_path / "out", *options]))) == 0
    return (tmp_path / "out").read_text()


def knob(text, name):
    line = re.search(f"^ {name} (.*)", text, re.MULTILINE)[1]
    if "curve" not in line:
        return np.array(line.strip("{}").split(), float)
    keys = np.array(re.findall(r"x(\d+) ([-\d.]+)", line), float).reshape(-1, 12, 2)
    assert (keys[..., 0] == np.arange(5, 17)).all()
    return keys[..., 1].T


def keyframes(text, name):
    rows = np.loadtxt(text.split(name + "\n")[1].split("\n\n")[0].splitlines()[1:])
    assert rows[:, 0].tolist() == [0, *range(4, 16)]
    return rows[1:, 1:3]


def test_pins_of_nuke_go_anticlockwise_from_the_lower_left(tmp_path):
    text = exported(tmp_path, "nuke-corner-pin", 3e-5)
    for pin, corner, start in zip("1234", (3, 2, 1, 0), [(0, 0), (480, 0), (480, 360), (0, 360)]):
        assert_allclose(knob(text, f"to{pin}"), moved(CORNERS)[:, corner] * (1, -1) + (0, 360), atol=1e-3)
        assert_allclose(knob(text, f"from{pin}"), start)


def test_pins_of_after_effects_go_row_by_row(tmp_path):
    text = exported(tmp_path, "after-effects-corner-pin", 3e-5)
    for pin, corner in zip("1234", (0, 1, 3, 2)):
        assert_allclose(keyframes(text, f"ADBE Corner Pin-000{pin}"), moved(CORNERS)[:, corner], atol=1e-3)


@pytest.mark.slow_repeats
@pytest.mark.parametrize("what", ["transform", "stabilise"])
def test_a_transform_of_nuke_turns_and_scales_around_its_centre(what, tmp_path):
    text, truth = exported(tmp_path, f"nuke-{what}", 0), moved(CORNERS, tilt=0) @ (1, -1j) + 360j
    centre, shift = (knob(text, name) @ (1, 1j) for name in ("center", "translate"))
    turn = knob(text, "scale") * np.exp(1j * np.radians(knob(text, "rotate")))
    assert_allclose((truth[2] - centre) * turn + centre + shift[:, None], truth, atol=1e-3)
    assert ("invert_matrix true" in text) == (what == "stabilise")


@pytest.mark.slow
@pytest.mark.parametrize("what, way", [("transform", 1), ("stabilise", -1)])
def test_a_layer_of_after_effects_turns_and_scales_around_its_anchor(what, way, tmp_path):
    text, truth = exported(tmp_path, f"after-effects-{what}", 0), moved(CORNERS, tilt=0) @ (1, 1j)
    anchor, place = (keyframes(text, name) @ [[1], [1j]] for name in ("Anchor Point", "Position"))
    turn = keyframes(text, "Scale")[:, :1] / 100 * np.exp(1j * np.radians(keyframes(text, "Rotation")))
    layer, screen = (truth[2], truth)[::way]
    assert_allclose((layer - anchor) * turn + place - screen, 0, atol=1e-3)


@pytest.mark.skipif(not shutil.which("tclsh"), reason="needs tclsh")
def test_the_tracker_of_nuke_is_a_table_in_tcl_whatever_points_are_called(tmp_path):
    tracks = tracks_of([[(1, 2), (10, 20.5)]] * 3, ["a", '} [b] "$c'])
    tracks.visible[1, 1] = False
    tracks.export("nuke-tracker", tmp_path / "a.nk", first=1000)
    nuke = r"""proc stack n {}; proc push n {}; proc Tracker4 knobs {
        lassign [dict get $knobs tracks] head columns rows
        puts "$head[llength $columns] [lmap row $rows {llength $row}]\n[join [lrange [lindex $rows 1] 0 3] \n]"
    }; source a.nk"""
    assert subprocess.run(
        ["tclsh"], input=nuke + "\n", cwd=tmp_path, capture_output=True, text=True
    ).stdout.splitlines() == [
        " 1 31 2 31 31 31",
        "curve K x1000 1 x1001 0 x1002 1",
        "_ _b_ __c",
        "curve x1000 10 x1002 10",
        "curve x1000 339.5 x1002 339.5",
    ]


@pytest.mark.parametrize("tilt", [0, 3e-5])
@pytest.mark.slow
def test_a_spot_stands_still_in_the_stabilised_video(tilt, tmp_path):
    pixels = np.dstack(np.indices((360, 480))[::-1]) + 0.5
    spots = [250 * np.exp(-((pixels - xy) ** 2).sum(-1) / 30) for xy in moved(CORNERS, tilt=tilt)[:, 2]]
    write_mp4(tmp_path / "a.mp4", [cv2.merge([spot.astype(np.uint8)] * 3) for spot in spots], 30, crf=0)
    tracks = tracks_of(moved(GRID, tilt=tilt)[::2], fps=15, stride=2)
    tracks.export("stabilised-video", tmp_path / "b.mp4", video=tmp_path / "a.mp4", perspective=tilt > 0)
    clip = everypoint.open_clip(tmp_path / "b.mp4", "draft")
    found = [np.average(pixels, (0, 1), frame[..., 0] ** 2.0) for frame in clip.frames]
    assert_allclose(found, [CORNERS[2]] * 6, atol=0.07)
    assert clip.meta.fps == 15
    with pytest.raises(InputError, match="not the video of these tracks"):
        tracks.export("stabilised-video", tmp_path / "c.mp4", video=tmp_path / "b.mp4")
