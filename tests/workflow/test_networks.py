"""Results move between machines with and without a GPU. The networks then are a job of their own, or not."""

import pytest

from tests.unit.correspondences.features.test_resnet import random_resnet
from tests.unit.supervision.long_tracks.made import small
from tests.workflow.conftest import add_scene, sha256

GPU, NONE = {"EVERYPOINT_DEVICES": "0"}, {"EVERYPOINT_DEVICES": ""}  # torch finds none, and uses the CPU


@pytest.mark.slow
def test_the_tracks_are_the_same_and_no_model_is_fitted_again(workspace, tmp_path):
    options = small("motion-model", 5) | {"features": {"weights": random_resnet(tmp_path)[1]}}
    hashes = set()
    for first, then in ((GPU, NONE), (NONE, GPU)):
        folder = workspace(methods=["motion-model"], overrides={"motion-model": options})
        add_scene(folder.videos, "clip", frames=4, truth=False)
        assert ("networks" in folder.finished(environment=first).rules) == (first is GPU)
        assert not list(folder.results.glob("clip/networks/*"))
        hashes.add(sha256(folder.tracks("clip", "motion-model")))
        assert folder.finished("-n", environment=then).jobs == []
        folder.tracks("clip", "motion-model").unlink()
        (folder.results / "clip/frames/frames.npy").unlink()
        assert not {"networks", "long_tracks", "optimize"} & set(folder.finished("-n", environment=GPU).rules)
    assert len(hashes) == 1
