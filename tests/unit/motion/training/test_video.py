"""What losses read of the video."""

import numpy as np
import pytest
import torch

import everypoint
from everypoint.base.artifacts.video import VideoMeta
from everypoint.config.extensions.functions import passing
from everypoint.config.presets import load_preset
from everypoint.errors import ConfigError, InputError
from everypoint.geometry import sample_resized
from everypoint.motion.training.video import ARRAY, TrainingVideo, read_array
from everypoint.plugins import Training
from tests.fakes.cuda import fake_cuda
from tests.stages import steps_of
from tests.unit.supervision.long_tracks.made import images, small

META = VideoMeta("clip", "", "", 10.0, 3, 20, 30, 40, 60, start=1, stride=2)
MAPS = np.random.default_rng(0).random((3, 5, 7, 2), np.float32)


def test_values_and_gradients_are_those_of_grid_sample():
    video = TrainingVideo("clip", META, {ARRAY + "a": MAPS, ARRAY + "b": MAPS[..., 0]}, torch.device("cpu"))
    xy = (70 * torch.rand(50, 2, generator=torch.Generator().manual_seed(0)) - 5).requires_grad_()
    found = video.array("a", xy, torch.arange(3)[:, None])
    expected = torch.stack([sample_resized(torch.tensor(of).permute(2, 0, 1), xy - 0.5, (40, 60)) for of in MAPS])
    torch.testing.assert_close(found, expected)
    torch.testing.assert_close(*(torch.autograd.grad(of.sum(), xy) for of in (found, expected)))
    torch.testing.assert_close(video.array("b", xy, 99), found[2, :, 0])
    with pytest.raises(ConfigError, match=r"@Training\(depth=True\)"):
        video.depth(xy, 0)


def test_reading_does_not_wait_for_a_gpu():
    with fake_cuda() as waits:
        video = TrainingVideo("clip", META, {ARRAY + "a": MAPS}, torch.device("cuda"))
        assert video.array("a", torch.ones(4, 2, device="cuda"), 1).is_cuda
    assert not waits


@pytest.mark.parametrize("dtype", ["u1", "u2", ">f4", "f8", "i8"])
def test_an_array_counts_the_frames_of_the_source(dtype, tmp_path):
    np.save(tmp_path / "a.npy", np.asfortranarray(np.indices((7, 2, 3))[0], dtype))
    video = TrainingVideo("clip", META, {ARRAY + "a": read_array(tmp_path / "a.npy", META)}, torch.device("cpu"))
    assert video.array("a", torch.ones(2), torch.arange(3)).tolist() == video.source_frames.tolist() == [1, 3, 5]


@pytest.mark.parametrize(
    ("array", "cause"),
    [(MAPS, "only 3 frames"), (np.ones((9, 9)), "shape"), (np.full((9, 1, 1), np.nan), "NaN"), ({}, "numpy.save")],
)
def test_a_wrong_array_is_refused_with_its_cause(array, cause, tmp_path):
    np.save(tmp_path / "a.npy", array)
    with pytest.raises(InputError, match=cause):
        read_array(tmp_path / "a.npy", META)


def test_declarations_become_inputs_and_mistakes_are_found_while_planning():
    def job(options=None, **changes):
        changes["optimize"] = {"extra_losses": {"mine": 1}, "plugin_options": options or {}}
        with passing({"mine": Training(features=True, depth=True)(lambda batch, power=1: batch)}):
            return next(
                of
                for of in steps_of("omnimotion", load_preset("omnimotion", {"omnimotion": changes}))
                if of.stage.name == "optimize"
            )

    assert job(depth={"kind": "constant"}).inputs().keys() == {"frames", "matches", "features", "depth"}
    with pytest.raises(ConfigError, match="mine reads depth"):
        job()
    with pytest.raises(ConfigError, match=r"mine cannot be called.*powr"):
        job({"mine": {"powr": 2}})
    with pytest.raises(ConfigError, match="did you mean 'mine'"):
        job({"mien": {"power": 2}})


@pytest.mark.slow
def test_each_temporal_window_sees_its_own_frames(tmp_path):
    frames, seen = images(frames=26), set()
    np.save(tmp_path / "frames.numbers.npy", np.arange(26).reshape(-1, 1, 1))

    @Training(arrays=["numbers"], depth=True)
    def loss(batch):
        video, pixel = batch.video, torch.tensor([7.5, 3.5])
        numbers = video.source_frames[batch.i]
        assert torch.equal(video.array("numbers", batch.xy_i, batch.i), numbers)
        assert np.allclose(255 * video.colours(pixel, batch.i).numpy(), frames[numbers.numpy(), 3, 7], atol=0.01)
        assert (video.depth(pixel, 0) * video.depth_mask(pixel, 0)) > 0
        seen.add((video.name, int(video.source_frames[0])))
        return video.colours(batch.predicted, batch.j)

    optimize = {"extra_losses": {"mine": 1}, "array_folder": str(tmp_path)}
    more = {"depth": {"kind": "constant"}, "windows": {"frames": 16}}
    options = small("cadex-fast", 2, optimize=optimize, **more)
    model = everypoint.fit(frames, "cadex-fast", options=options, plugins={"mine": loss}, start=2)
    assert len(seen) > 1
    assert seen == {("frames", 2 + window.start) for window in model.windows}
