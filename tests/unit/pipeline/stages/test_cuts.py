"""What the stage tracks does at a cut, and what it says."""

import cv2
import numpy as np
import pytest

from everypoint.base.artifacts.points import NO_CORRECTIONS, save_queries
from everypoint.base.artifacts.stored_tracks import load_tracks
from everypoint.base.artifacts.video import load_meta
from everypoint.config.presets import load_preset
from everypoint.data.video.sources.discover import discover
from everypoint.motion.files import save_model
from everypoint.pipeline.stages import frames, tracks
from tests.unit.motion.inputs.long_tracks import made


@pytest.mark.slow_repeats
@pytest.mark.parametrize("preset", ["draft", "motion-model"])
def test_only_tracks_that_cross_a_cut_are_said_to(preset, tmp_path, caplog):
    (folder := tmp_path / "videos" / "clip").mkdir(parents=True)
    for t, image in enumerate(made.images([made.BACKGROUND], 10)):
        cv2.imwrite(str(folder / f"{t}.png"), image if t < 5 else image[::-1] // 2 + np.uint8([0, 0, 120]))
    stored, output = str(tmp_path / "frames" / "frames.npy"), tmp_path / "tracks.npz"
    frames.run(entry=discover(folder.parent)[0], options={}, output=stored)
    ids = np.array(["a", "b"])
    save_queries(tmp_path / "queries.npz", np.float32([[0, 48, 32], [9, 48, 32]]), ids, ids, NO_CORRECTIONS)
    options = load_preset(preset).model_dump()
    files = {"queries": str(tmp_path / "queries.npz"), "output": str(output), "table": str(tmp_path / "tracks.csv")}
    if preset == "motion-model":
        model = made.trained(preset, 1)
        model.video, files["model"] = load_meta(tmp_path / "frames"), str(tmp_path / "model.pt")
        save_model(files["model"], model)
    tracks.run(frames=stored, options=options, preset=preset, seed=0, device="cpu", threads=1, **files)
    assert ("has a cut at frame 5; tracks cross it" in caplog.text) == (preset == "draft")
    if preset == "motion-model":
        assert not load_tracks(output).visible[np.repeat([[False, True], [True, False]], 5, 0)].any()
