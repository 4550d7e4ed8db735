"""Measures against formulas, SciPy's filter, OpenCV's camera and repeated trials."""

import cv2
import numpy as np
import pandas as pd
import pytest
from numpy.testing import assert_allclose
from scipy.signal import savgol_filter

from everypoint.errors import ConfigError, InputError
from everypoint.results import load_tracks
from tests.unit.applications.measure.made import CORNERS, GRID, moved, tracks_of


@pytest.mark.slow_repeats
@pytest.mark.parametrize("window, order", [(9, 3), (5, 2), (11, 4)])
def test_each_stretch_between_gaps_and_cuts_is_smoothed_as_by_scipy(window, order):
    tracks = tracks_of(np.random.default_rng(0).normal(size=(50, 1, 2)), cuts=[35])
    tracks.visible[[15, 18]] = False
    found = tracks.measure(window=window, order=order).point("0")
    for part in (slice(15), slice(19, 35), slice(35, 50)):
        for derivative, name in enumerate(("x", "vx", "ax")):
            expected = savgol_filter(tracks.xy[part, 0, 0], window, order, derivative, 1 / 30)
            assert_allclose(found[name].value[part], expected, atol=1e-6)
    assert_allclose(found["x"].value[15:19], [np.nan, *tracks.xy[16:18, 0, 0], np.nan])
    assert np.isnan(found["speed"].value[15:19]).all()


@pytest.mark.slow_repeats
@pytest.mark.parametrize("stride, dropped", [(1, []), (3, []), (1, [4, 5, 17])])
def test_slow_motion_gives_g_also_with_dropped_frames_and_after_saving(stride, dropped, tmp_path):
    frames = np.delete(np.arange(0, 90, stride), dropped)
    fallen = 9.81 / 2 * (frames / 240) ** 2
    times = {"times": (frames / 30).tolist()} if dropped else {}
    tracks = tracks_of(fallen[:, None, None] * (0, 200) + 10, fps=30 / stride, stride=stride, **times)
    tracks.calibrate([(10, 10), (70, 90)], 0.5, capture_fps=240).save(tmp_path / "a.npz")
    found = load_tracks(tmp_path / "a.npz").measure().point("0")
    assert_allclose(found["ay"].value, -9.81, rtol=1e-3)
    assert_allclose(found["travelled"].value, fallen, atol=1e-5)
    assert_allclose(found["speed"].value, 9.81 * frames / 240, atol=1e-4)


@pytest.mark.parametrize("rectangle", [True, False])
def test_a_floor_seen_from_the_side_through_a_wide_lens(rectangle):
    floor = np.array([(0, 0), (2, 0), (2, 1), (0, 1)] if rectangle else [(0, 0), (2, 0), (1.7, 1.3), (-0.2, 0.9)])
    lengths = np.linalg.norm(floor[[0, 1, 2, 3, 0]] - floor[[1, 2, 3, 0, 2]], axis=1)[: 2 if rectangle else 5]
    lens = {"focal": (300, 310), "centre": (240, 180), "distortion": (-0.3, 0.09, 0.002, 0.001)}
    camera = np.array([[300.0, 0, 240], [0, 310, 180], [0, 0, 1]]), np.array(lens["distortion"])
    world = np.insert(np.vstack([floor, [(1, 0.2), (0.5, 0.2), (0.1, 0.6)]]), 2, 0, axis=1)
    pixels = cv2.projectPoints(world, np.array([0.6, 0.2, 0.1]), np.array([-1, -0.5, 1.7]), *camera)[0][:, 0] + 0.5
    tracks = tracks_of([pixels[4:]] * 2, "abc")
    tracks.visible[1, 0] = False
    found = tracks.calibrate(pixels[:4], lengths, lens=lens).measure()
    assert_allclose([found.point("c")[axis].value[0] for axis in "xy"], (0.1, 0.6), atol=1e-6)
    assert_allclose(found.distance("a", "b").value, [0.5, np.nan], atol=1e-6)
    assert_allclose(found.angle(*"abc").value, [135, np.nan], atol=1e-4)


@pytest.mark.slow
@pytest.mark.parametrize(
    "ids, what", [("c", "speed"), ("a", "ay"), ("ab", "distance"), ("abc", "angle"), ("c", "travelled")]
)
def test_uncertainty_is_the_spread_of_repeated_trials(ids, what):
    noise = np.random.default_rng(0).normal(size=(300, 7, 3, 2))
    noise *= 0.1 / np.linalg.norm(noise, axis=-1).mean()
    trials = [tracks_of(xy, "abc").calibrate(CORNERS, (3, 1)) for xy in moved(CORNERS[:3], 7) + noise]
    curves = [tracks.measure(window=3, order=2).of(*ids)[what] for tracks in trials]
    assert_allclose(np.std([curve.value for curve in curves], axis=0), curves[0].sd, rtol=0.15)


def test_the_file_is_the_table_and_names_stay_text(tmp_path):
    tracks = tracks_of(moved(GRID[:3]), ["=nan,1", "b", "c"]).calibrate([(0, 0), (10, 0)], 1, "cm")
    tracks.visible[:, 0], tracks.error[:, 2] = False, np.nan
    found = tracks.measure(distances=[("b", "c")])
    found.save(tmp_path / "a.csv")
    table = pd.read_csv(tmp_path / "a.csv")
    assert table["id"].unique().tolist() == ["'=nan,1", "b", "c", "b - c"]
    pd.testing.assert_frame_equal(table.drop(columns="id"), found.table().drop(columns="id"), rtol=0.05)
    assert_allclose(table["speed_cm_s"][12:24], found.speed("b").value, rtol=1e-5)
    assert table["speed_sd"].notna().tolist() == [False] * 12 + [True] * 12 + [False] * 24
    assert set(table["smoothing"]) == {"Savitzky-Golay of order 3 over 9 frames"}


@pytest.mark.parametrize(
    "points, lengths, why",
    [
        (CORNERS[[0, 0]], 1, "less than a pixel"),
        (CORNERS[[0, 2, 1, 3]], (1, 1), "a convex shape"),
        (CORNERS, 1, "two or five lengths"),
        (CORNERS, (1, 1, 1, 1, 3), "no shape"),
        (CORNERS[:2], 0, "greater than 0"),
    ],
)
def test_an_impossible_scale_is_explained(points, lengths, why):
    with pytest.raises(ConfigError, match=why):
        tracks_of([CORNERS]).calibrate(points, lengths)


def test_a_misspelt_point_gets_a_suggestion():
    with pytest.raises(InputError, match="did you mean 'nose'"):
        tracks_of([CORNERS[:1]], ["nose"]).measure().speed("Nose")
