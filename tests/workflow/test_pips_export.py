"""A rendered data set in PointOdyssey's layout, the export rules on it, and the reader of what they wrote."""

import json

import numpy as np
import pytest

from everypoint.__main__ import main
from everypoint.config.pips_training import ExportOptions
from everypoint.pips_training.data.clips import ClipDataset
from tests.workflow.conftest import sha256

pytest.importorskip("albumentations", reason="the extra `all` is not installed")

EXPORT = {"frames": 6, "points": 12, "size": [80, 112], "resize": [104, 136], "strides": [1, 2], "step": 4, "shards": 2}
NAME = "aa_6_12_80x112"
TARGET = ("--cores", "2", "export")
RULES = ["clips", "clips", "export", "index"]


@pytest.fixture(scope="module")
def source(tmp_path_factory):
    root = tmp_path_factory.mktemp("odyssey")
    arguments = ["--sequences", "2", "--frames", "12", "--size", "96x128", "--points", "160"]
    assert main(["render-odyssey", str(root), *arguments]) == 0
    return root


@pytest.mark.slow
def test_from_a_data_set_to_clips(training, source):
    folder = training(export={"root": str(source), **EXPORT})
    run = folder.finished(*TARGET)
    assert run.rules == RULES
    clips = folder.folder / "pod_export" / NAME
    counts = json.loads((clips / "export.json").read_text())
    assert counts["total"] == 6  # of each of two sequences: starts 0 and 4 by 1, start 0 by 2
    assert counts["clips"] + sum(counts["failed"].values()) == 6
    assert counts["clips"] >= 3
    logs = "\n".join(path.read_text() for path in (clips / "logs").glob("*.log"))
    assert f"{counts['clips']} of 6 windows gave a clip" in logs

    dataset = ClipDataset(ExportOptions(root=str(clips), frames=6, points=10, size=(80, 112)), 0)
    assert len(dataset) == counts["clips"]
    for index in range(len(dataset)):
        clip = dataset.sample(index)
        assert clip.rgb.shape == (6, 3, 80, 112)
        assert clip.rgb.std() > 5
        assert clip.valids[0].all()
        assert clip.visibs[0].all()
        assert np.isfinite(clip.trajs).all()

    assert folder.finished(*TARGET).jobs == []
    before = {path: sha256(path) for path in clips.glob("0*/*")}
    removed = sorted(before)[:3]
    for path in (*removed, *(clips / "shards").iterdir(), clips / "export.json"):
        path.unlink()
    folder.finished(*TARGET)
    assert {path: sha256(path) for path in clips.glob("0*/*")} == before


def test_without_a_root_the_export_says_what_to_name(training):
    run = training().run()
    assert run.code == 1
    assert "export.root is not set" in run.output
