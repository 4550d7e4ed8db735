"""What gives equal results: files and arrays, fresh and saved models, the viewer and Python, all modes of torch."""

from dataclasses import replace

import numpy as np
import pytest
import torch

import everypoint
from everypoint.applications.segmentation.prompts import Mark
from everypoint.config.sections import FramesOptions
from everypoint.data.points.queries_csv import Place
from everypoint.errors import ConfigError, InputError
from everypoint.interfaces.viewer.document.items import object_items
from everypoint.interfaces.viewer.opened import Marked, Opened
from everypoint.interfaces.viewer.python_code import python_text
from everypoint.interfaces.viewer.sent import SentFollow, news_data
from everypoint.interfaces.viewer.videos import find_videos
from tests.unit.applications.segmentation.made import ByColour, saved
from tests.unit.interfaces.viewer.made import in_a_thread, make_results
from tests.unit.pipeline.clip.made import BAR, BOX, CUT, FRAMES, video
from tests.unit.supervision.long_tracks.made import small

IMAGES, CARS = video()


@pytest.fixture
def folder(tmp_path, monkeypatch):
    monkeypatch.setattr("everypoint.applications.segmentation.sam2.Sam2", ByColour)
    return saved(tmp_path / "clip", IMAGES)


@pytest.mark.slow
@pytest.mark.parametrize("size", [{"max_side": 64}, {"resize": (48, 64)}])
def test_an_array_gives_the_files_of_its_video(folder, tmp_path, size):
    written = []
    for name, source in (("file", folder), ("array", IMAGES)):
        objects = everypoint.segment(source, [BOX], start=1, stride=2, max_frames=3, **size)
        assert isinstance(objects, everypoint.Objects)
        assert objects.matte(1, 2)[CARS[5]].mean() > 200
        objects.save(tmp_path / name)
        written.append([path.read_bytes() for path in sorted((tmp_path / name).rglob("*.png"))])
    assert len(written[0]) == 9
    assert written[0] == written[1]


def test_objects_belong_to_their_video_in_any_form(folder):
    objects = everypoint.segment(folder, [BOX], max_frames=2, **FRAMES)
    same = {"preset": "draft", "objects": objects, "start": 1, "max_frames": 2}
    assert everypoint.track(IMAGES, [(0, 20, 48)], **same).objects.tolist() == ["1"]
    with pytest.raises(InputError, match="not the objects of frames"):
        everypoint.track(IMAGES[:, :, ::-1], [(0, 20, 48)], **same)


def test_results_have_their_own_frames(tmp_path, caplog):
    results = make_results(tmp_path, "clip")
    (results / "config.yaml").write_text("{device: cuda, seed: 7}")
    assert everypoint.track(results / "clip", [(0, 9, 9)], preset="draft").meta["seed"] == 7
    assert everypoint.open_clip(results / "clip", "draft").footage.config.device == "auto"
    with pytest.raises(ConfigError, match="has the frames of its run"):
        everypoint.open_clip(results / "clip", start=2)
    (results / "run-options.json").write_text("[")
    assert everypoint.open_clip(results / "clip", "draft").footage.config.seed == 0
    assert "the default options are used" in caplog.text


@pytest.mark.slow
@pytest.mark.parametrize("windows", [{}, {"frames": 8}])
@pytest.mark.usefixtures("barely_enlarged")
def test_a_saved_model_keeps_its_options_also_after_a_fit_was_reused(tmp_path, windows):
    found = []
    for refine in (True, False):
        options = small("motion-model", 5, refine=refine, windows=windows)
        model = everypoint.fit(IMAGES, options=options, folder=tmp_path, resize=(60, 64), on_cut="ignore")
        model.save(path := tmp_path / "model.pt")
        before, after = model.track(grid=5), everypoint.track(IMAGES, grid=5, checkpoint=path)
        np.testing.assert_array_equal(after.xy, before.xy)
        np.testing.assert_array_equal(after.depth, before.depth)
        assert after.meta["cuts"] == []
        found.append(after.xy)
    assert not np.array_equal(*found)
    np.testing.assert_array_equal(everypoint.open_clip(IMAGES, checkpoint=path).dense(0).steps, model.dense(0).steps)


@pytest.mark.slow
@pytest.mark.parametrize("name", ["motion-model", "cadex-fast", "omnimotion-fast"])
def test_the_modes_of_the_caller_change_nothing_and_stay(name):
    def tracked():
        return everypoint.fit(IMAGES[:3], name, options=small(name, 4), max_side=64).track(grid=4).xy

    def modes():
        return torch.is_grad_enabled(), torch.is_inference_mode_enabled(), torch.is_autocast_enabled("cpu")

    expected = tracked()
    for mode in (torch.no_grad(), torch.inference_mode(), torch.autocast("cpu", torch.bfloat16)):
        with mode:
            before = modes()
            np.testing.assert_array_equal(tracked(), expected)
            assert modes() == before


@pytest.mark.slow
def test_the_viewer_agrees_with_python_on_a_video_without_results(folder, monkeypatch, request):
    """Holding moves every position of a point on an object here, so that no path can leave it out unnoticed."""

    def hold(objects, tracks):
        tracks = objects.label(tracks)
        return replace(tracks, xy=tracks.xy + (tracks.objects != "")[:, None])

    monkeypatch.setattr(everypoint.Objects, "hold", hold)
    opened = Opened(find_videos(folder, FramesOptions(**FRAMES))[0], 0, in_a_thread)
    request.addfinalizer(opened.close)
    opened.work.document.edit([("car", None, *object_items([Mark("car", 1, *BOX[1:3], True, *BOX[3:])]))])
    points = [Marked("a", [Place(0, 20.0, 48.0)]), Marked("b", [Place(0, 100, 80)])]
    shown = opened.track(points)
    assert (shown.meta["cuts"], shown.meta["picture"]) == ([CUT], [0, BAR, 128, 120 - BAR])
    assert not np.any(list(opened.objects.known())[CUT:])

    code = {}
    exec(python_text(opened, points), code)
    np.testing.assert_array_equal(list(opened.objects.known()), list(code["objects"]))
    *_, followed = code["clip"].follow(shown.queries, objects=code["objects"])
    for tracks in (code["tracks"], followed):
        np.testing.assert_array_equal(tracks.xy, shown.xy)
        assert tracks.objects.tolist() == shown.objects.tolist() == ["car", ""]
        assert tracks.meta == shown.meta

    monkeypatch.setattr("everypoint.interfaces.viewer.sent._piece_data", lambda piece, _: piece.rows.tracks)
    asked = SentFollow(t=0, points=[{"id": "a", "places": [points[0].places[0]._asdict()]}])
    np.testing.assert_array_equal(news_data(opened, asked)["points"][0]["pieces"][0], shown.xy[:, :1])
