"""A click in the results of a run with geometry gives the track that Python gives."""

import contextlib

import numpy as np
import pytest

import everypoint
from everypoint.base.artifacts.runs.run_options import save_run_options
from everypoint.config.load import parse_config
from everypoint.data.points.queries_csv import Place
from everypoint.interfaces.viewer.document.items import Marked
from everypoint.interfaces.viewer.opened import Opened
from everypoint.interfaces.viewer.videos import find_videos
from everypoint.pipeline.clip.clip import Clip
from tests.unit.applications.reconstruction.room import path, render
from tests.unit.base.artifacts.made import save_video
from tests.unit.interfaces.viewer.made import in_a_thread


@pytest.mark.slow
def test_a_click_follows_the_cameras(tmp_path, monkeypatch):
    monkeypatch.setattr("everypoint.interfaces.viewer.tracking.improving.Clip", Clip)
    clip, folder, point = everypoint.open_clip(render(path(10)).frames, "draft"), tmp_path / "room", (0, 40.0, 30.0)
    save_video(folder / "frames", clip.frames, clip.meta)
    clip.reconstruct().save(folder / "geometry")
    save_run_options(
        tmp_path, parse_config({"geometry": {"enabled": True}, "overrides": {"quick": {"features": None}}})
    )
    with contextlib.closing(Opened(find_videos(folder)[0], 0, in_a_thread)) as viewer:
        clicked = viewer.track([Marked("a", [Place(*point)])]).xy
    assert np.array_equal(clicked, everypoint.track(folder, [point]).xy)
    assert not np.array_equal(clicked, everypoint.track(folder, [point], geometry=False).xy)
