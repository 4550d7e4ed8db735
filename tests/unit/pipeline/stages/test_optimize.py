"""Stage optimize: the same model whatever the number of threads that torch had."""

import pytest
import torch

from everypoint.base.artifacts.folder import sha256_of
from everypoint.base.artifacts.matches import save_matches
from everypoint.base.host.threads import thread_limit
from everypoint.pipeline.stages import optimize
from tests.stages import call
from tests.unit.motion.training.made import camera_matches
from tests.unit.motion.training.test_run import small_preset, video


@pytest.fixture(autouse=True)
def same_threads_afterwards():
    before = torch.get_num_threads()
    yield
    torch.set_num_threads(before)


@pytest.mark.slow
def test_the_model_does_not_depend_on_the_number_of_threads(tmp_path):
    matches = camera_matches(frames=6, gaps=(1, 2), square=(2.0, 0.0))
    save_matches(tmp_path / "matches.npz", matches)
    frames = video(tmp_path / "frames", 6, matches.size)
    preset = small_preset(steps=6, sampler={"pairs": 16, "points": 256})
    models = []
    for threads in (1, 2):
        output = tmp_path / str(threads) / "model.pt"
        torch.set_num_threads(threads)
        with thread_limit(threads):
            call(
                optimize,
                matches=str(tmp_path / "matches.npz"),
                frames=str(frames / "frames.npy"),
                options=preset,
                seed=0,
                output=str(output),
                device="cpu",
            )
        models.append(sha256_of(output))
    assert len(set(models)) == 1
