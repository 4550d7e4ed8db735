"""Surfaces in Blender, and several animals in DeepLabCut and movement."""

import cv2
import numpy as np
import pytest

from everypoint.base.artifacts.points import Role
from everypoint.data.video.writing.encode import write_mp4
from tests.hosts.conftest import SIZE, elsewhere, spot
from tests.unit.applications.measure.made import CORNERS, GRID, moved, tracks_of

ROLES = {"a/nose": Role("a"), "a/tail": Role("a", ("a/nose",)), "b/tail": Role("b")}
MICE = tracks_of(moved(CORNERS[:3]) / 6, ROLES, size=SIZE).with_roles(ROLES)


@pytest.fixture
def clip(tmp_path):
    pixels = np.dstack(np.indices(SIZE)[::-1]) + 0.5
    spots = [250 * np.exp(-((pixels - xy) ** 2).sum(-1) / 18) for xy in moved(CORNERS, tilt=0)[:, 2] / 6]
    write_mp4(tmp_path / "clip.mp4", [cv2.merge([one.astype(np.uint8)] * 3) for one in spots], 30, crf=0)
    return tmp_path / "clip.mp4"


@pytest.mark.parametrize("what, tilt, first", [("corner-pin", 3e-5, 1), ("transform", 0, 1001)])
def test_blender_has_a_plane_track_on_the_corners(what, tilt, first, clip, tmp_path):
    corners = moved(CORNERS, tilt=tilt)[2:] / 6
    tracks = tracks_of(moved(GRID, tilt=tilt)[2:] / 6, size=SIZE, start=2)
    tracks.export(f"blender-{what}", tmp_path / "a.py", corners=corners[0], first=first)
    found = elsewhere("in_blender.py", clip, tmp_path / "a.py", tmp_path)
    np.testing.assert_allclose([found[str(first + t)][4:] for t in range(2, 12)], corners[:, ::-1], atol=1e-3)


def test_blender_holds_the_clip_still(clip, tmp_path):
    tracks_of(moved(GRID, tilt=0) / 6, size=SIZE).export("blender-stabilise", tmp_path / "a.py", frame=3)
    shown = [
        spot(cv2.imread(f"{tmp_path}/{t}.png")) for t in elsewhere("in_blender.py", clip, tmp_path / "a.py", tmp_path)
    ]
    np.testing.assert_allclose(
        shown, [moved(CORNERS, tilt=0)[3, 2] / 6] * 12, atol=0.01 * 16
    )  # per degree: docs/export.md


@pytest.mark.parametrize("several, column, n", [("", "tail y", 1), ("yes", "b tail y", 2)])
def test_deeplabcut_makes_a_training_set_of_the_labels(several, column, n, clip):
    config = elsewhere("in_deeplabcut.py", "create", clip, several)["config"]
    (MICE if several else MICE.group("a")).export("deeplabcut-labels", config, video=clip.rename(clip.with_stem("new")))
    np.testing.assert_allclose(elsewhere("in_deeplabcut.py", "labelled", config)[column], MICE.xy[:, n, 1] - 0.5)


def test_movement_knows_the_individuals(tmp_path):
    poses = pytest.importorskip("movement.io.load_poses")
    MICE.export("deeplabcut", tmp_path / "a.csv")
    found = poses.from_dlc_file(tmp_path / "a.csv", fps=30).position.sel(individual="b", keypoint="tail")
    np.testing.assert_allclose(found, MICE.xy[:, 2] - 0.5, atol=1e-3)
