"""DINOv2's weights are optional. When they arrive, the tracks and models that lacked them are made again."""

import shutil

import pytest

import everypoint
from tests.shared import cached
from tests.unit.applications.segmentation.made import saved
from tests.unit.correspondences.features.test_resnet import random_resnet
from tests.unit.supervision.long_tracks.made import small
from tests.unit.trackers.walker import FOOT, HEAD, walker
from tests.workflow.conftest import Workflow

pytestmark = pytest.mark.slow
MODEL = "motion-model"


class Machine:
    """A workflow in which a point gets lost behind a head, with a cache of weights that is empty at first."""

    def __init__(self, folder, preset, options):
        self._weights = cached("dinov2-vits14")
        options = options | {
            "features": {"kind": "resnet", "weights": random_resnet(folder)[1]},
            "semantic": {"cells": 100},
        }
        self.workflow = Workflow(folder, methods=[preset], overrides={preset: options})
        self.tracks = self.workflow.tracks("clip", preset)
        self._copy = folder / "assets" / "dinov2-vits14" / self._weights.name
        self._copy.parent.mkdir(parents=True)
        saved(self.workflow.videos / "clip", walker(8, pan=5))
        rows = f"0,{FOOT[0]},{FOOT[1]}\n0,{HEAD[0] + 24},{HEAD[1]}\n"
        (self.workflow.videos / "clip.queries.csv").write_text(f"t,x,y\n{rows}")

    def run(self, *, with_weights):
        self._copy.unlink(missing_ok=True)
        if with_weights:
            shutil.copy(self._weights, self._copy)
        folder = self.workflow.folder
        caches = {"EVERYPOINT_ASSETS": str(folder / "assets"), "HF_HUB_CACHE": str(folder / "hub")}
        target = str(self.tracks.relative_to(folder))
        return self.workflow.finished("--", target, environment=caches | {"EVERYPOINT_OFFLINE": "1"})

    def lacks(self):
        """The parts that the tracks record as being without weights."""
        return {key for key, value in everypoint.load_tracks(self.tracks).meta.items() if value == "not searched"}


def test_quick_tracks_again(tmp_path):
    machine = Machine(tmp_path, "quick", {"flow": {"quality": "ultrafast"}})
    machine.run(with_weights=False)
    assert machine.lacks() == {"semantic"}
    assert machine.run(with_weights=False).rules == []
    assert machine.run(with_weights=True).rules == ["tracks"]
    assert machine.lacks() == set()


def test_a_model_is_fitted_again_and_stays_when_they_are_gone(tmp_path):
    machine = Machine(tmp_path, MODEL, small(MODEL, 10))
    machine.run(with_weights=False)
    again = machine.run(with_weights=True)
    assert (again.rules, machine.lacks()) == (["long_tracks", "optimize", "tracks"], set())
    assert "DINOv2's weights were missing then" in again.output
    assert machine.run(with_weights=False).rules == []
