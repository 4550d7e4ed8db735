"""The plug-ins in a napari without a window."""

import cv2
import numpy as np
import pytest

from everypoint.data.scenes.presets import preset
from everypoint.data.scenes.render import render
from everypoint.data.scenes.truth import ground_truth
from tests.hosts.conftest import elsewhere

napari = pytest.importorskip("napari")
SCENE = preset("two_planes", (128, 192), 8)
TRUTH = ground_truth(SCENE, np.array([(3, 40.0, 20), (3, 96, 64), (3, 160, 110)]))[0][..., ::-1] - 0.5  # y, x
PARTS = ["bodypart1", "bodypart2", "bodypart3"]


@pytest.fixture
def viewer(qtbot):
    opened = napari.Viewer(show=False)
    yield opened
    opened.close()


def test_napari_deeplabcut_tracks_both_ways_and_saves_labels_in_its_project(viewer, qtbot, tmp_path, monkeypatch):
    from everypoint.data.video.writing.encode import write_mp4

    write_mp4(tmp_path / "clip.mp4", frames := render(SCENE), 25)
    config = tmp_path / elsewhere("in_deeplabcut.py", "create", tmp_path / "clip.mp4", "")["config"]
    folder = config.parent / "labeled-data/clip"
    for t, frame in enumerate(frames):
        cv2.imwrite(str(folder / f"img{t}.png"), frame[..., ::-1])
    viewer.window.add_plugin_dock_widget("napari-deeplabcut", "Keypoint controls")
    _, controls = viewer.window.add_plugin_dock_widget("napari-deeplabcut", "Tracking controls")
    viewer.open(str(folder), plugin="napari-deeplabcut")
    (labels,) = viewer.open(str(config), plugin="napari-deeplabcut")
    viewer.dims.set_current_step(0, 3)
    for yx in TRUTH[3]:
        labels.add(np.array([3, *yx]))
    assert labels.features["label"].tolist() == PARTS
    monkeypatch.setattr("napari_deeplabcut.tracking.ui.merger.TrackingMergeDialog.exec_", lambda _: 1)
    monkeypatch.setattr("napari_deeplabcut.tracking.ui.merger.TrackingMergeReviewDialog.confirm", lambda *_, **__: True)
    assert controls._tracking_method_combo.findText("everypoint live") >= 0
    controls._tracking_method_combo.setCurrentText("everypoint")
    assert controls._tracking_method_combo.currentText() == "everypoint"
    for track in (controls.track_forward_end, controls.track_backward_end):
        viewer.dims.set_current_step(0, 3)
        controls._keypoint_layer_combo.value = labels
        with qtbot.waitSignal(controls.trackedKeypointsAdded, timeout=200_000):
            track()
        qtbot.waitUntil(lambda: not controls.is_tracking and not controls.worker_started)
        controls._merge_tracked_button.click()
    labels.save(str(folder / "CollectedData_Ann.h5"), plugin="napari-deeplabcut")

    from napari_deeplabcut import get_hdf_reader

    ((rows, *_),) = get_hdf_reader(file := str(folder / "CollectedData_Ann.h5"))(file)
    np.testing.assert_allclose(rows[:, 1:].reshape(8, 3, 2), TRUTH, atol=0.3)
    found = elsewhere("in_deeplabcut.py", "labelled", config)
    np.testing.assert_allclose(
        np.transpose([[found[f"{part} {axis}"] for part in PARTS] for axis in "yx"]), TRUTH, atol=0.3
    )


def test_the_widget_tracks_corrects_hides_and_saves(viewer, qtbot, tmp_path):
    viewer.add_image(render(SCENE)[..., 1].astype(np.uint16) * 16, scale=(1, 2, 2))
    _, widget = viewer.window.add_plugin_dock_widget("everypoint", "Track points")
    assert "live" in widget.preset.choices

    def done():
        qtbot.waitUntil(lambda: widget._worker is None, timeout=200_000)
        assert widget.status.value.startswith("Done")
        return viewer.layers["tracked points"]

    widget.place.native.click()
    viewer.layers.selection.active.add(np.insert(TRUTH[3], 0, 3, axis=1))
    widget.start.native.click()
    layer = done()
    np.testing.assert_allclose(layer.data[:, 1:].reshape(8, 3, 2), TRUTH, atol=0.3)
    viewer.dims.set_current_step(0, 6)
    drag(layer, layer.data_to_world(layer.data[18]), np.array([0, 8, 0]))
    np.testing.assert_allclose(done().data[[18, 21], 1:], TRUTH[6:, 0] + (4, 0), atol=0.4)
    layer.selected_data = {19}
    layer.remove_selected()
    assert np.flatnonzero(~done().features["visible"]).tolist() == [19]
    widget.file.value = tmp_path / "a.csv"
    widget.keep.native.click()
    table = np.genfromtxt(tmp_path / "a.csv", delimiter=",", names=True)
    assert len(table) == 24
    not_numbers = {name for name in table.dtype.names if np.isnan(table[name]).any()}
    assert not_numbers == {"time_s", "source_time_s", "time_base"}  # an array has no frame rate; the last is text


def drag(layer, start, by):
    from napari.utils import interactions
    from napari.utils._test_utils import read_only_mouse_event

    for kind, share in (("press", 0), ("move", 0), ("move", 1), ("release", 1)):
        place = start + share * by
        event = read_only_mouse_event(
            type=f"mouse_{kind}",
            position=place,
            pos=place[1:] + (kind != "press"),
            dims_displayed=[1, 2],
            is_dragging=kind == "move",
        )
        getattr(interactions, f"mouse_{kind}_callbacks")(layer, event)
