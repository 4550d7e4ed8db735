"""Every kind of model learns from long tracks; the fast forms agree with the plain ones."""

import copy

import numpy as np
import pytest
import torch
import torch.nn.functional as F

from everypoint.config.presets import load_preset
from everypoint.motion.files import load_model, save_model
from everypoint.motion.inference.readout import depth_map, model_tracks
from everypoint.motion.on_tracks import surface as surfaces
from everypoint.motion.on_tracks.sampler import TrackSampler
from everypoint.motion.training.batches import SamplingRun
from tests.unit.motion.training.made import same_state
from tests.unit.supervision.long_tracks import made
from tests.unit.supervision.long_tracks.made import FRAMES, KINDS, SIZE

QUERIES = np.float32([[0, 27, 31], [9, 63, 30], [0, 56, 28], [4, 60, 5], [6, 10, 58]])  # the third gets occluded


@pytest.mark.slow
@pytest.mark.parametrize(
    "name, steps, error",
    [
        ("motion-model", 250, 0.5),
        ("cadex-fast", 300, 1.0),
        ("omnimotion-depth", 400, 1.5),
        ("omnimotion-fast", 700, 1.5),
    ],
)
def test_a_square_is_learned_with_what_it_occludes(name, steps, error):
    model, (xy, visible, _) = made.trained(name, steps), made.truth(QUERIES)
    found = model_tracks(model, QUERIES)
    assert np.median(np.linalg.norm(found.tracks - xy.swapaxes(0, 1), axis=-1), axis=0).max() < error  # of up to 36 px
    assert (found.visible == visible.T).mean() > 0.85
    assert not visible[2, 6]
    assert not found.visible[6, 2]
    depth = depth_map(model, 0, SIZE)
    assert depth[31, 27] < depth[31, 70]


@pytest.mark.slow
@pytest.mark.parametrize("name", KINDS)
def test_a_resumed_run_and_a_saved_model_are_the_same(name, tmp_path):
    whole, parts = made.trainer(name), made.trainer(name)
    for step in range(20):
        whole.step(step)
        if step == 13:
            parts.load_state(copy.deepcopy(whole.state()))
        if step > 13:
            parts.step(step)
    whole.write_depth_maps(), parts.write_depth_maps()
    assert same_state(whole.model.state_dict(), parts.model.state_dict())
    save_model(tmp_path / "model.pt", whole.model)
    np.testing.assert_equal(
        model_tracks(load_model(tmp_path / "model.pt"), QUERIES), model_tracks(whole.model, QUERIES)
    )


@pytest.mark.parametrize("name", KINDS)
@torch.no_grad()
def test_the_camera_is_known_at_once_and_a_round_trip_is_exact(name):
    model, i, j = made.trainer(name).model, torch.tensor([0, 9, 3]), torch.tensor([9, 2, 3])
    xy, depth = torch.tensor([[70.0, 5], [10, 58], [80, 50]]), torch.full((3,), sum(model.depth_range) / 2)
    moved = model.carry(xy, depth, i, j, model.frame_parameters()).xy - xy
    camera = np.outer(j - i, made.BACKGROUND[4:]) * (name != "motion-model")  # lattices learn it
    np.testing.assert_allclose(moved, camera, atol=1.0)  # networks start almost at rest
    for parameter in model.bijection.parameters():
        parameter += (0.01 if name == "motion-model" else 0.03) * torch.randn(
            parameter.shape, generator=torch.Generator().manual_seed(0)
        )
    there = model.carry(xy, depth, i, j, model.frame_parameters())
    assert (there.xy - xy - moved).abs().max() > 0.01
    np.testing.assert_allclose(model.carry(*there, j, i, model.frame_parameters()).xy, xy, atol=1e-3)  # float32 pixels


def test_a_prior_decides_the_first_depth():
    prior = np.broadcast_to(np.linspace(2, 9, 12, dtype=np.float32), (FRAMES, 8, 12))
    run = made.trainer("motion-model", prior=(prior, None))
    run.write_depth_maps()
    assert (np.diff(depth_map(run.model, 3, (4, 6)), axis=1) > 0).all()
    assert "depth_prior" in run.step(0)
    assert "depth_prior" not in made.trainer("motion-model", prior=(np.ones((FRAMES, 1, 1)), None)).step(0)


def test_the_surface_moves_the_cells_that_it_reads_as_dense_rmsprop_would():
    surface = surfaces.Surface(torch.rand(3, 8, 12), SIZE, torch.device("cpu"))
    xy, frame = torch.tensor([[20.0, 30], [20.5, 30], [70, 9]]), torch.tensor([1, 1, 2])
    corners, dense = surface.corners(xy, frame), surface.values.clone().requires_grad_()
    grid = ((xy + 0.5) / torch.tensor([48, 32]) - 1).view(3, 1, 1, 2)
    expected = F.grid_sample(surface.maps((16, 24))[frame, None], grid, align_corners=False).ravel()
    torch.testing.assert_close(surface.at(corners), expected)
    square = torch.zeros_like(dense)
    for step in (1, 2, 3):
        (surface.learning(corners) ** 2).sum().backward()
        surface.step(0.01)
        (grad,) = torch.autograd.grad(((dense[corners[0]].view(8, 3) * corners[1]).sum(0) ** 2).sum(), dense)
        square = 0.9 * square + 0.1 * grad**2
        dense.data -= 0.01 * grad / ((square / (1 - 0.9**step)).sqrt() + surfaces.NOISE)
    torch.testing.assert_close(surface.values, dense.detach())
    assert 8 <= (surface.values != surface.first).sum() <= 16


def test_gaps_grow_and_matches_are_those_of_the_tracks():
    tracks = made.exact_tracks()
    sampler = TrackSampler(tracks, 4000, SamplingRun(0, 90, 1.0, 0.02))
    for step, largest in ((0, 2), (9, 5), (30, FRAMES - 1)):
        batch = sampler.draw(step)
        assert set((batch.j - batch.i).tolist()) == set(range(-largest, largest + 1)) - {0}
        xy, visible, _ = made.truth(np.column_stack([batch.i, batch.xy_i]))
        np.testing.assert_allclose(xy[np.arange(4000), batch.j], batch.xy_j, atol=1e-3)
        assert (visible[np.arange(4000), batch.j] == ~batch.occluded.numpy()).mean() > 0.999
        assert not set(batch.rows.tolist()) & set(sampler.held_out.tolist())
    assert not sampler.gather(sampler.held_out).occluded.any()


@pytest.mark.parametrize("name", ["motion-model", "cadex-fast", "omnimotion-fast"])
def test_work_grows_linearly_with_the_frames(name):
    short, usual, long = (np.prod(load_preset(name).work(frames)) for frames in (8, 32, 320))
    assert short == usual == long / 10
