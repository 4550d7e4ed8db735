"""A tracker whose tracks do not follow the video is named before a model learns from them."""

import dataclasses
import json
import os

import numpy as np
import pytest

import everypoint
from everypoint.base.artifacts.runs import events
from everypoint.base.artifacts.runs.notes import notes_of, write_source_notes
from everypoint.base.artifacts.video import write_video
from everypoint.config.presets import load_preset
from everypoint.errors import InputError
from everypoint.pipeline.stages import source_tracks, sparse
from everypoint.supervision.sources.cotracker import CotrackerSource
from everypoint.trackers.trained.point_tracks import PointTracks
from tests.stages import call
from tests.unit.correspondences.flow.test_agreement import moving_texture
from tests.unit.supervision.depth.videos import frames_and_meta

FRAMES, XY = moving_texture()
STILL = XY[:1].repeat(len(XY), 0)
WARNING = "the tracks of the source cotracker do not follow the video: 0 % of"


@pytest.fixture
def run(tmp_path, monkeypatch):
    """Runs stages with a CoTracker that returns given tracks; returns what the terminal and the report will show."""
    meta = dataclasses.replace(frames_and_meta(len(FRAMES), FRAMES.shape[1:3])[1], timestamps=[0.0] * len(FRAMES))
    write_video(tmp_path / "frames", lambda keep: [keep(frame) for frame in FRAMES] and meta)
    common = {"frames": str(tmp_path / "frames/frames.npy"), "seed": 0, "device": "cpu", "threads": 1}

    def run(stage, xy, visible=1):
        scores = np.full(xy.shape[:2], visible, np.float32)
        queries, errors = np.insert(xy[0], 0, 0, axis=1), np.full((2, *scores.shape), 0 if visible else np.inf)
        group = queries, PointTracks(xy.astype(np.float32), scores, scores), *errors
        monkeypatch.setattr(CotrackerSource, "_round_trips", lambda *_: [group])
        monkeypatch.setattr(CotrackerSource, "describe", lambda _: {})
        options = load_preset("omnimotion", {"omnimotion": {"sparse": {"cotracker": {}, "per_pair": 200}}})
        module = sparse if stage == "sparse" else source_tracks
        call(module, **common, options=options, source="cotracker", output=tmp_path / stage / "key/result.npz")
        return notes_of(tmp_path)

    return run


@pytest.mark.parametrize("stage", ["sparse", "source_tracks"])
def test_tracks_that_stand_still_are_named_and_true_ones_are_not(run, stage, tmp_path, monkeypatch):
    monkeypatch.setenv(events.VARIABLE, str(tmp_path / "events"))
    (note,) = run(stage, STILL)
    assert note.startswith(WARNING)
    assert note.endswith("check sparse.cotracker.weights, sparse.cotracker.visibility.")
    assert json.loads((tmp_path / "events").read_text())["text"] == f"clip: {note}"
    assert run(stage, XY) == []


def test_a_tracker_that_sees_nothing_is_blamed_instead_of_the_video(run):
    assert run("sparse", XY, visible=0)[0].startswith("the source cotracker shows no point in two frames")
    with pytest.raises(InputError, match=r"come from cotracker alone.*cotracker\.weights, sparse\.cotracker\.visib"):
        everypoint.fit(FRAMES, options={"flow": None, "features": None, "sparse": {"cotracker": {}}})


def test_a_later_configuration_withdraws_the_warning_about_the_same_source(tmp_path):
    write_source_notes(tmp_path / "source_tracks/old", {"cotracker": ["wrong"], "tracks": ["swapped"]})
    for path in tmp_path.glob("source_tracks/old/*"):
        os.utime(path, (0, 0))
    write_source_notes(tmp_path / "source_tracks/new", {"cotracker": []})
    assert notes_of(tmp_path) == ["swapped"]
