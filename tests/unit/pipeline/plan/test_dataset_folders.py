"""Plans and shards of the field's data sets."""

import tracemalloc
from pathlib import Path

import numpy as np
import pytest

from everypoint.data.video.datasets.registry import dataset_clips, reader_of, scored_labels
from everypoint.errors import InputError
from everypoint.pipeline.plan.make import make_plan
from everypoint.pipeline.plan.resources.needs import Needs
from tests.fakes import dataset_folders as folders
from tests.fakes.dataset_folders import panning


@pytest.fixture(autouse=True)
def in_tmp_path(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)


def plan_of(**keys):
    return make_plan({"dataset": "set", "videos": None, "methods": ["chain"], **keys}, "c.yaml")


@pytest.mark.parametrize(
    ("frames", "size"), [({}, (512, 896)), ({"resize": [32, 48]}, (32, 48)), ({"max_side": None}, (96, 128))]
)
def test_the_protocols_size_applies_unless_the_user_chooses_one(frames, size):
    folders.point_odyssey(Path("set"), panning())
    assert plan_of(frames=frames).videos.size("dance") == (12, *size)


def test_a_data_set_without_labels_is_refused_with_what_was_looked_for():
    (folders.crohd(Path("set"), panning()) / "HT21/train/HT21-01/gt/gt.txt").unlink()
    with pytest.raises(InputError, match=r"no ground truth.*NAME.annotations.npz.*anno.npz.*gt/gt.txt.*as videos"):
        plan_of()


def test_a_data_set_that_is_passed_as_videos_gets_a_hint(caplog):
    plan_of(dataset=None, videos=str(folders.point_odyssey(Path("set"), panning())))
    assert "has the layout of PointOdyssey, but its labels are not read" in caplog.text


@pytest.mark.slow
def test_many_labels_are_read_within_the_memory_that_is_requested():
    """A tenth of a real sequence's 2,000 frames of 20,000 tracks."""
    scene = panning(tracks=20_000)
    long = {
        name: np.tile(getattr(scene, name)[:1], (200, 1, 1)[: 3 if name == "xy" else 2])
        for name in ("xy", "visible", "valid")
    }
    (entry,) = dataset_clips(folders.point_odyssey(Path("set"), scene._replace(**long)))
    tracemalloc.start()
    labels = scored_labels(reader := reader_of(entry), entry, range(200), scene.size)
    peak = tracemalloc.get_traced_memory()[1]
    tracemalloc.stop()
    assert labels.count == 256
    assert peak < 2 * entry.annotations.stat().st_size
    requested = Needs(plan := plan_of()).cost(plan.step("dance", "queries")).megabytes
    assert peak / 1e6 < reader.megabytes(entry.annotations) < requested
