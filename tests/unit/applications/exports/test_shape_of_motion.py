"""Tracks in the layout of Shape of Motion, read by the rule that its loader applies to TAPIR's logits."""

import cv2
import numpy as np
import pytest
from scipy.special import expit

from everypoint.__main__ import main
from everypoint.errors import InputError
from everypoint.results import Tracks

XY = np.random.default_rng(0).uniform(1, 30, (3, 4, 2)).astype(np.float32)
STARTS = np.array([2, 0, 2, 1])
VISIBLE = np.array([[1, 1, 0, 1], [1, 0, 0, 1], [1, 1, 1, 1]], bool)
CONFIDENCE = np.float32([[0.9, 1, 0, 0.3], [0.6, 0.1, 0.4, 1], [1, 0.8, 1, 0]])
QUERIES = np.column_stack([STARTS, XY[STARTS, range(4)]]).astype(np.float32)
TRACKS = Tracks(XY, VISIBLE, CONFIDENCE, QUERIES, np.array(list("abcd")), (32, 32), 25.0, {"start": 1})


def test_each_pair_of_frames_has_the_tracks_of_its_queries(tmp_path, caplog):
    TRACKS.export("shape-of-motion", tmp_path / "out")
    assert (len(list(tmp_path.glob("out/*.npy"))), caplog.text) == (9, "")
    for start, target in np.ndindex(3, 3):
        rows, own = np.load(tmp_path / f"out/{start + 1:05}_{target + 1:05}.npy"), start == STARTS
        assert rows.dtype == np.float32
        np.testing.assert_allclose(rows[:, :2], XY[target, own] - 0.5)
        visible, certain = 1 - expit(rows[:, 2:].T)
        assert np.array_equal(visible * certain > 0.5, VISIBLE[target, own] & (CONFIDENCE[target, own] > 0.5))
        assert np.array_equal((1 - visible) * certain > 0.5, ~VISIBLE[target, own])


def test_files_are_named_after_the_images_and_missing_query_frames_get_a_warning(tmp_path, caplog):
    (tmp_path / "walk").mkdir()
    for t in range(4):
        cv2.imwrite(tmp_path / f"walk/frame_{t + 7}.png", np.zeros((32, 32), np.uint8))
    TRACKS.starting_at(2).save(tmp_path / "tracks.npz")
    paths = [str(tmp_path / name) for name in ("tracks.npz", "out", "walk")]
    assert main(["export", *paths[:2], "--format", "shape-of-motion", "--video", paths[2]]) == 0
    assert {path.stem for path in tmp_path.glob("out/*.npy")} == {f"frame_10_frame_{t}" for t in (8, 9, 10)}
    TRACKS.starting_at(2).export("shape-of-motion", tmp_path / "out")
    assert "only 1 of the 3 frames have queries" in caplog.text
    (tmp_path / "walk/frame_10.png").unlink()
    with pytest.raises(InputError, match="it has only 3 frames"):
        TRACKS.export("shape-of-motion", tmp_path / "out", video=tmp_path / "walk")
