"""BADJA's files and PCK-T."""

import json

import cv2
import numpy as np
import pytest

from everypoint.__main__ import main
from everypoint.data.video.sources.badja import read_joints
from everypoint.data.video.sources.discover import discover
from everypoint.errors import InputError
from everypoint.evaluate.joints import joint_scores
from tests.shared import shared
from tests.unit.correspondences.flow.scenes import shifted_texture


def write_badja(root):
    """A horse of 64x40 that moves 1 px per frame and covers a tenth of it, labelled in frames 1, 3 and 5."""
    rows = []
    mask = np.zeros((40, 64, 3), np.uint8)
    mask[:16, :16] = (0, 0, 128)
    mask[20:] = (0, 128, 0)  # the rider
    for t, frame in enumerate(shifted_texture(7, (40, 64), (1, 0))):
        image, drawn = (f"DAVIS/{kind}/Full-Resolution/horse/{t:05d}.png" for kind in ("JPEGImages", "Annotations"))
        for name, pixels in ((image, frame), (drawn, mask)):
            (root / name).parent.mkdir(parents=True, exist_ok=True)
            cv2.imwrite(str(root / name), pixels)
        labels = {"joints": [[20, 5 + n + t] for n in range(37)], "visibility": [n < 23 for n in range(37)]}
        rows.append({"image_path": image, "segmentation_path": drawn} | labels)
    path = root / "joint_annotations" / "horse.json"
    path.parent.mkdir()
    path.write_text(json.dumps(rows[1::2]))
    return path


def test_the_tolerance_is_a_fifth_of_the_root_of_the_animals_area(tmp_path):
    joints = read_joints(write_badja(tmp_path))
    assert joints.queries((40, 64))[0].tolist() == [1, 14.5, 20.5]
    xy = joints.xy.copy()
    xy[3, :, 0] += 25.5 / 512  # 0.2 * sqrt(512 * 320 / 10) is 25.6
    xy[5, :, 1] += 25.7 / 320
    scores = joint_scores(joints, xy, np.tile(np.arange(20) == 0, (7, 1)))
    assert scores == {"pck_t": 0.5, "pck_t_visible": 1 / 22, "pck_3px": 0, "queries": 20}


def test_another_tracker_is_scored_from_the_written_queries(tmp_path, capsys):
    truth = str(write_badja(tmp_path))
    assert main(["queries", truth, str(tmp_path), "--size", "40x64"]) == 0
    asked = dict(np.load(tmp_path / "horse.queries.npz"))
    tracks = asked["queries"][:, 1:] + (np.arange(7) - 1)[:, None, None] * np.array([1, 0])
    np.savez(tmp_path / "mine.npz", tracks=tracks[:, ::-1], queries=asked["queries"][::-1], frame_size=(40, 64))
    capsys.readouterr()
    assert main(["evaluate", str(tmp_path / "mine.npz"), truth, "--json"]) == 0
    assert json.loads(capsys.readouterr().out)["mean"]["badja"]["pck_3px"] == 1
    assert main(["evaluate", str(tmp_path / "mine.npz"), truth, "--columns", "yx"]) == 1


def test_clips_without_frames_are_skipped(tmp_path, caplog):
    path = write_badja(tmp_path)
    path.with_name("tiger.json").write_text(path.read_text().replace("DAVIS", "extra_videos"))
    assert [(entry.name, entry.annotations) for entry in discover(None, tmp_path)] == [("horse", path)]
    assert "tiger" in caplog.text
    path.unlink()
    with pytest.raises(InputError, match="unpack DAVIS"):
        discover(None, tmp_path)


@pytest.mark.parametrize("text", ["", "[]", "3", '{"a": 1}', '[{"image_path": "a"}]'])
def test_other_files_are_refused(tmp_path, text):
    (tmp_path / "a.json").write_text(text)
    with pytest.raises(InputError, match="does not contain BADJA's joints"):
        read_joints(tmp_path / "a.json")


@pytest.mark.slow
def test_the_authors_file_gives_the_shared_joints(tmp_path):
    text = shared("data/badja/dog-agility.json").read_text()
    known = np.load(shared("data/badja/dog-agility.joints.npz"))
    image = cv2.imencode(".png", np.zeros((1080, 1920), np.uint8))[1].tobytes()
    files = {row[key]: image for row in json.loads(text) for key in ("image_path", "segmentation_path")}
    for name, content in (files | {"joint_annotations/dog.json": text.encode()}).items():
        (tmp_path / name).parent.mkdir(parents=True, exist_ok=True)
        (tmp_path / name).write_bytes(content)
    joints = read_joints(tmp_path / "joint_annotations/dog.json")
    np.testing.assert_allclose(joints.xy[joints.visible] * (854, 480), known["xy"][known["visible"]], atol=0.3)
