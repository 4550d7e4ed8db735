"""A click in the results of a run with geometry gives the track that Python gives."""

import contextlib

import numpy as np
import pytest

import everypoint
from everypoint.artifacts.run_options import save_run_options
from everypoint.clip.clip import Clip
from everypoint.config.load import parse_config
from everypoint.points.queries_csv import Place
from everypoint.viewer.document.items import Marked
from everypoint.viewer.opened import Opened
from everypoint.viewer.videos import find_videos
from tests.unit.artifacts.made import save_video
from tests.unit.reconstruction.room import path, render
from tests.unit.viewer.made import in_a_thread


@pytest.mark.slow
def test_a_click_follows_the_cameras(tmp_path, monkeypatch):
    monkeypatch.setattr("everypoint.viewer.improving.Clip", Clip)
    clip, folder, point = everypoint.open_clip(render(path(10)).frames, "draft"), tmp_path / "room", (0, 40.0, 30.0)
    save_video(folder / "frames", clip.frames, clip.meta)
    clip.reconstruct().save(folder / "geometry")
    save_run_options(tmp_path, parse_config({"geometry": {"enabled": True}, "overrides": {"quick": {"points": None}}}))
    with contextlib.closing(Opened(find_videos(folder)[0], 0, in_a_thread)) as viewer:
        clicked = viewer.track([Marked("a", [Place(*point)])]).xy
    assert np.array_equal(clicked, everypoint.track(folder, [point]).xy)
    assert not np.array_equal(clicked, everypoint.track(folder, [point], geometry=False).xy)
