"""The commands of docs/labels.md, and the same tracks in Python and in the viewer."""

import shlex

import numpy as np
import pytest
import sleap_io

import everypoint
from everypoint.data.points.queries_csv import Place
from everypoint.interfaces.viewer.document.items import point_of
from everypoint.interfaces.viewer.opened import Opened
from everypoint.interfaces.viewer.videos import find_videos
from everypoint.trackers.appearance import network
from tests.plugins import page_blocks, run_script
from tests.shared import cached
from tests.unit.interfaces.viewer.made import in_a_thread
from tests.workflow.conftest import Workflow, add_mp4, frames_of, truth_of

pytestmark = pytest.mark.slow

PAGE, FRAMES, LABELLED = "labels.md", 12, (0, 3, 6, 9, 11)
OPTIONS = {"appearance": {"steps": 5}, "flow": {"quality": "ultrafast"}, "semantic": None}


def assert_equal(found, expected):
    order = [found.query_ids.tolist().index(name) for name in expected.query_ids]
    for name in ("xy", "visible", "confidence"):
        np.testing.assert_array_equal(getattr(found, name)[:, order], getattr(expected, name))


def test_from_five_labelled_frames_to_an_export(tmp_path, monkeypatch):
    cached("resnet18")
    monkeypatch.chdir(tmp_path)
    work, frames = Workflow(tmp_path), frames_of("two_planes", FRAMES)
    (tmp_path / "workflow_config.yaml").write_text(f"overrides: {{quick: {OPTIONS}}}".replace("None", "null"))
    add_mp4(tmp_path, "flies", frames)
    points, occluded = truth_of("two_planes", FRAMES)
    xy = points[~occluded.any(1)][:3] * frames.shape[2:0:-1]
    skeleton, video = sleap_io.Skeleton(["head", "thorax", "leg"]), sleap_io.Video("flies.mp4", open_backend=False)
    labelled = [sleap_io.LabeledFrame(video, t, [sleap_io.Instance.from_numpy(xy[:, t], skeleton)]) for t in LABELLED]
    sleap_io.save_slp(sleap_io.Labels(labelled), "labels.slp")

    for command in page_blocks("sh", PAGE):
        done = work.command(*shlex.split(command)[1:])
        assert done.returncode == 0, f"{done.stderr}\n{work.logs()}"
    expected = everypoint.load_tracks(work.tracks("flies", "quick"))
    np.testing.assert_allclose(expected.xy[LABELLED, :], xy[:, LABELLED].swapaxes(0, 1) + 0.5, atol=1e-3)
    assert len(sleap_io.load_slp("flies.tracked.slp", open_videos=False)) == FRAMES
    proposed = run_script(page_blocks("python", PAGE)[0], tmp_path)[0].strip("[]\n")
    assert proposed
    assert f"<b>{proposed}</b>" in (work.results / "report.html").read_text()

    assert_equal(everypoint.track("flies.mp4", "flies.queries.csv", options=OPTIONS), expected)
    viewer = Opened(find_videos(work.results)[0], 0, in_a_thread)
    head, *others = map(point_of, viewer.work.document.of_kind("point").values())
    with monkeypatch.context() as without_a_fit:  # the stage's result serves
        without_a_fit.delattr(network, "fit")
        assert_equal(everypoint.track(work.results / "flies", "flies.queries.csv"), expected)
        assert_equal(viewer.track(others), expected.select(np.flatnonzero(expected.query_ids != head.id)))

    edited = viewer.track([head._replace(places=[*head.places, Place(5, 20.25, 30.5)]), *others])
    table, cells = tmp_path / "flies.queries.csv", {"t": "5", "x": "20.25", "y": "30.5", "id": head.id, "visible": "1"}
    rows = table.read_text().splitlines()
    table.write_text("\n".join([*rows, ",".join(cells.get(name, "") for name in rows[0].split(","))]))
    assert work.command("run", "flies.mp4").returncode == 0
    assert_equal(edited, again := everypoint.load_tracks(work.tracks("flies", "quick")))
    assert not np.array_equal(again.confidence[:, 1:], expected.confidence[:, 1:])  # the other points have learned too
    viewer.close()
