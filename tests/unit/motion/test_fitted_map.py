"""A finished model as a differentiable map, against its own tracks and against finite differences."""

import pytest
import torch

import everypoint
from everypoint.base.numerics.bounds import VideoBounds
from everypoint.config.reading.checking import deep_merge
from everypoint.errors import InputError
from everypoint.motion.fitted_map import FittedMap
from everypoint.motion.inference.readout import model_tracks
from tests.unit.motion.training.test_no_sync import trainer_of
from tests.unit.supervision.long_tracks.made import KINDS, images, small

pytestmark = pytest.mark.slow
FRAMES = 6
POINTS = torch.rand(60, 2, generator=torch.Generator().manual_seed(0)) * torch.tensor([90, 58]) + 3


def assert_has_gradients(mapping, points, network):
    """Central differences are exact only between the kinks of depth maps and rectifiers, hence a share of points."""
    points, step = points.clone().requires_grad_(), torch.tensor([0.003, 0.0015])
    mapping(points).sum().backward()
    with torch.no_grad():
        expected = (mapping(points + step) - mapping(points - step)).sum(-1) / 2
        assert torch.isclose(points.grad @ step, expected, rtol=0.01).float().mean() > 0.85
        learning = [one for one in network.bijection.parameters() if one.grad is not None]
        parameter = max(learning, key=lambda one: one.grad.norm())
        change = 0.005 * parameter.grad / parameter.grad.square().sum()  # should add 0.005 px to the sum
        parameter += change
        above = mapping(points)
        parameter -= 2 * change
        assert (above - mapping(points)).sum().item() == pytest.approx(0.01, rel=0.05)


@pytest.mark.parametrize("name", KINDS)
def test_an_enlarged_clip_maps_in_its_own_pixels(name):
    options = small(name, 20, long_tracks={"every_frame": True})
    model = everypoint.fit(images(frames=FRAMES), name, "cpu", options=options, resize=(40, 48))
    assert model.network.frame_size == (160, 192)
    tracks = model.track(torch.column_stack([torch.full((60,), 2), POINTS]).numpy(), refine=False)
    frames = torch.arange(FRAMES)[:, None]
    mapped = model.map(POINTS, 2, frames)
    assert (mapped - torch.tensor(tracks.xy)).abs().max() < 0.01
    assert (model.from_canonical(model.canonical(POINTS, 2), frames) - mapped).abs().max() < 0.01
    assert_has_gradients(lambda xy: model.map(xy, 2, 5), POINTS, model.network)


@pytest.mark.parametrize("name", ["omnimotion", "omnimotion-depth", "cadex"])
def test_a_model_of_matches_maps_as_it_tracks(name):
    network, points = trainer_of(name).model, POINTS / 3
    fitted = FittedMap(network, VideoBounds("clip", network.frames, network.frame_size))
    tracks = model_tracks(network, torch.column_stack([torch.zeros(60), points - 0.5]).numpy()).tracks
    mapped = fitted.map(points, 0, 3, None, choose_depth=True)
    assert (mapped - 0.5 - torch.tensor(tracks[3])).abs().max() < 0.01
    canonical = fitted.canonical(points, 0, None, choose_depth=True)
    assert (fitted.from_canonical(canonical, 3, None) - mapped).abs().max() < 0.01
    assert_has_gradients(lambda xy: fitted.map(xy, 0, 3, None, choose_depth=True), points, network)


def test_temporal_windows_and_wrong_arguments():
    options = deep_merge(small("omnimotion-fast", 4), {"windows": {"frames": 8}, "model": {"nvp": {"encoding": "sin"}}})
    model = everypoint.fit(images(), "omnimotion-fast", "cpu", options=options, plugins={"sin": torch.sin}, max_side=48)
    tracks = model.track(torch.column_stack([torch.full((60,), 8), POINTS]).numpy(), refine=False)
    mapped = model.map(POINTS, 8, 9)
    assert (mapped - torch.tensor(tracks.xy[9])).abs().max() < 0.01
    assert (model.from_canonical(model.canonical(POINTS, 8, window=1), 9, window=1) - mapped).abs().max() < 0.01
    assert model.map([40, 30], 0, 1).shape == (2,)
    assert model.map(POINTS[:0], 0, 1).shape == (0, 2)
    with pytest.raises(InputError, match="its own canonical space"):
        model.canonical(POINTS, 0)
    for j, message in [
        (9, "not in one temporal window"),
        (-1, "no frame -1"),
        (1.5, "no frame"),
        ([1, 2], "broadcast"),
    ]:
        with pytest.raises(InputError, match=message):
            model.map(POINTS, 0, j)
