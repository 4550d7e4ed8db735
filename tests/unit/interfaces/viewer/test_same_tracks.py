"""The screen, the export and the Python code give the same tracks, also in a range and on an object."""

import base64
import io
import threading
from concurrent.futures import ThreadPoolExecutor

import numpy as np
import pandas as pd
import pytest

from everypoint import api
from everypoint.base.track_arrays import cut
from everypoint.interfaces.viewer.tools import objects
from everypoint.interfaces.viewer.tracking import improving
from everypoint.trackers.preview import Piece, rated_of
from tests.unit.applications.segmentation.made import ByColour, saved, scene
from tests.unit.interfaces.viewer import made
from tests.unit.interfaces.viewer.test_server import client, idle, on_screen, put, state_of

pytestmark = pytest.mark.slow
OCCLUDED, ASTRAY = slice(3, 9), 25  # frames, and px by which the tracker is off in them
POINT = {"id": "door", "places": [{"t": 0, "x": 8.123456, "y": 18.0, "visible": True}]}
CAR = {"kind": "object", "name": "car", "marks": [{"t": 0, "x": 8, "y": 18}]}


class FrameByFrame:
    """An answer that makes only the frames final that are asked for, one per step."""

    def __init__(self, tracks, steps):
        self._rows, self._steps, self._left = rated_of(tracks), steps, set(range(made.FRAMES))

    def distance(self, look, within):
        return 0 if self._left & set(within) else None

    def extend(self, look, within):
        self._steps.allowed.wait()
        self._left.remove(t := min(self._left & set(within)))
        self._steps.append(t)
        return [Piece(np.array([0]), t, cut(self._rows, range(t, t + 1), [0]))]


class Steps(list):
    """The frames that have been tracked. The tracker waits for ``allowed``."""

    def __init__(self):
        self.allowed = threading.Event()
        self.allowed.set()


@pytest.fixture
def steps(monkeypatch):
    steps = Steps()

    class Straying(made.Moving):
        """Loses points for some frames. If it knows objects, its tracks lie 1 px lower."""

        def _tracked(self, request, objects, geometry):
            tracks = super()._tracked(request, None, geometry)
            tracks.visible[OCCLUDED] = False
            tracks.xy[OCCLUDED, :, 1] += ASTRAY
            tracks.xy[1:, :, 1] += objects is not None
            return tracks

        def answer_in_parts(self, *arguments):
            return FrameByFrame(self._tracked(*arguments), steps)

    for module in (improving, api):
        monkeypatch.setattr(module, "Clip", Straying)
    monkeypatch.setattr("everypoint.pipeline.clip.clip.torch_device", lambda _: "cpu")
    monkeypatch.setattr("everypoint.applications.segmentation.sam2.Sam2", ByColour)
    monkeypatch.setattr(objects, "PAUSE", 0)
    yield steps
    steps.allowed.set()


@pytest.fixture
def browser(steps, tmp_path):
    """Of a car that moves to the right by 2 px per frame."""
    return client(saved(tmp_path / "clip", scene(range(4, 28, 2))[0]))


def exported(browser, kind="csv", **within):
    answer = browser.post("videos/0/export", json={"kind": kind, "preset": None, "points": [POINT], **within})
    return pd.read_csv(io.BytesIO(answer.raise_for_status().content))


@pytest.mark.parametrize(
    ("first", "last", "tracked"), [(1, 10, (1, 10)), (5, 6, (2, 9)), (0, 4, (0, 9)), (9, 11, (9, 11))]
)
def test_all_three_agree_where_an_occluded_point_stays_with_its_object(browser, steps, first, last, tracked):
    put(browser, CAR, clicked=0)
    idle(browser, "objects")
    within = {"first": first, "last": last}
    shown = on_screen(browser, POINT, **within)[first : last + 1]
    assert (min(steps), max(steps)) == tracked  # as far as the occlusion reaches
    np.testing.assert_allclose(shown[:, 1], 18 + (np.arange(first, last + 1) > 0), atol=0.5)
    table, code = exported(browser, **within), {}
    assert table.source_frame.tolist() == list(range(first, last + 1))
    exec(browser.post("videos/0/python", json={"points": [POINT], **within}).text, code)
    for xy in (table[["x", "y"]], code["tracks"].xy[:, 0]):
        np.testing.assert_allclose(xy, shown, atol=0.003)  # the page gets steps of 1/21845 of the frame
    assert first or code["tracks"].xy[0, 0, 0] == np.float32(POINT["places"][0]["x"])


def test_points_are_tracked_again_with_the_objects_on_screen(browser):
    assert on_screen(browser, POINT)[11, 1] == pytest.approx(18, abs=0.003)
    put(browser, CAR, clicked=0)
    idle(browser, "objects")
    assert on_screen(browser, POINT)[11, 1] == pytest.approx(19, abs=0.003)
    state_of(browser, command="undo")
    idle(browser, "objects")
    assert on_screen(browser, POINT)[11, 1] == pytest.approx(18, abs=0.003)


def test_an_export_waits_for_the_final_tracks_of_its_range_and_can_be_stopped(browser, steps):
    def waiting_export():
        future = thread.submit(exported, browser, first=4, last=6)
        while not (tasks := [task for task in state_of(browser)["tasks"] if task["title"] == "Exporting tracks"]):
            assert not future.done()
        return future, tasks[0]["id"]

    steps.allowed.clear()
    with ThreadPoolExecutor(1) as thread:
        future, task = waiting_export()
        browser.post(f"videos/0/tasks/{task}/stop")
        assert "409" in str(future.exception())
        future, _ = waiting_export()
        steps.allowed.set()
        assert future.result().y.tolist() == [18 + ASTRAY] * 3  # which no draft has
    assert steps == [4, 5, 6]


def test_curves_are_those_of_the_exported_measures(browser):
    within = {"first": 9, "last": 11}
    on_screen(browser, POINT, **within)
    asked = {"points": [POINT], "curves": [{"ids": ["door"], "what": "x"}], **within}
    (curve,) = browser.post("videos/0/study", json=asked).json()["curves"]
    shown = np.frombuffer(base64.b64decode(curve["value"]), "<f4")
    assert np.isnan(shown[:9]).all()
    np.testing.assert_allclose(shown[9:], exported(browser, "measures", **within).x_px, atol=0.003)


@pytest.mark.parametrize("kind", ["nuke-corner-pin", "stabilised-video", "deeplabcut", "blender"])
def test_other_formats_take_a_range_without_the_query_and_the_reference_frame(browser, kind):
    sent = {"kind": kind, "preset": None, "points": [POINT], "first": 10, "last": 11}
    answer = browser.post("videos/0/export", json=sent | {"plane": {"ids": ["door"], "frame": 9, "corners": None}})
    assert answer.is_success, answer.text
    assert answer.headers["X-File-Name"].startswith("clip-10-11" if kind in ("deeplabcut", "blender") else "clip-9-11")


def test_the_code_loads_the_tracks_that_another_preset_has_made(steps, tmp_path):
    results = made.make_results(tmp_path / "results", "clip", made.make_video(tmp_path / "clip"))
    (tmp_path / "clip.queries.csv").write_text("t,x,y,id\n0,20,10,nose\n0,50,10,ear\n")
    made.track_saved(results, {"chain": 5})
    ear = {"id": "ear", "places": [{"t": 0, "x": 50, "y": 10, "visible": True}], "source": ["chain", "ear"]}
    code = {}
    exec(client(results).post("videos/0/python", json={"points": [ear], "last": 1}).text, code)
    assert code["tracks"].xy.tolist() == [[[50, 15]]] * 2
