"""A step of ``cadex`` against the losses and gradients that OmniTrackFast's own trainer has computed in float64."""

import numpy as np
import pytest
import torch

from everypoint.config.presets import load_preset
from everypoint.motion.cadex.method import CadexBijection
from everypoint.motion.cadex.training import Given
from everypoint.motion.fit import prepare
from everypoint.motion.training.batches import Batch
from tests.shared import shared
from tests.unit.motion.omnimotion.compare_omnimotion import off
from tests.unit.motion.training.made import table

pytestmark = pytest.mark.slow

FRAMES, SIZE = 40, (41, 61)
TERMS = {
    "flow": "loss_flow_dense",
    "flow_difference": "loss_flow_gradient",
    "depth": "loss_depth_dense",
    "depth_prior": "loss_depth_consist_dense",
    "depth_slope": "loss_depth_grad_dense",
    "long_range": "loss_flow_match",
    "long_depth": "loss_depth_match",
    "long_depth_prior": "loss_depth_consist_match",
    "long_depth_slope": "loss_depth_grad_match",
}
CLOSE = 1e-5  # our time grids interpolate with weights in float32


def arrays(name):
    with np.load(shared(f"vectors/cadex_step/cadex_{name}.npz")) as file:
        return {key: torch.from_numpy(value) for key, value in file.items()}


def beside_ours(model, theirs, prefix=""):
    """Each of our parameters with the authors' tensor in its layout."""
    yield model.depth.map, theirs[f"{prefix}depth"]
    for k, grid in enumerate(model.bijection.time.grids):
        yield grid, theirs[f"{prefix}time{k}"][0, :, 0].T
    for n, own in enumerate(model.bijection.conditioners):
        block = f"{prefix}b{n}."
        for k, plane in enumerate(own.planes):
            yield plane.table, theirs[f"{block}plane{k}"][0].transpose(1, 2).flatten(1).T
        yield from zip((own.spatial.weight, own.time.weight), theirs[f"{block}w0"].split([64, 48], 1), strict=True)
        others = own.spatial.bias, own.middle.weight, own.middle.bias, own.last.weight, own.last.bias
        yield from zip(others, (theirs[block + name] for name in ("b0", "w2", "b2", "w4", "b4")), strict=True)


@torch.no_grad()
def trainer_with(weights):
    """It takes all dense matches as one pair, because the authors' consecutive points run across pairs."""
    options = {"model": {"depth_scale": 1.0, "sampler": {"pairs": 1, "points": 192}}}
    matches = table({(19, 20): (np.ones((8, 2)), np.ones((8, 2)))}, FRAMES, SIZE)
    made = prepare(matches, load_preset("cadex", {"cadex": options}), "cpu", 0)
    model, (low, high) = made.model.double(), weights["bound"]
    made.prior, model.bijection.axes = weights["prior"].double(), weights["axes"].tolist()
    model.camera._centre = SIZE[1] / 2, SIZE[0] / 2
    model.box_centre.copy_((low + high) / 2)
    model.box_half.copy_((high - low) / 2)
    for ours, theirs in beside_ours(model, weights):
        ours.copy_(theirs)
    return made


def batch(step, kind):
    xy_i, xy_j, omega = (step[f"{kind}.{name}"].flatten(0, 1) for name in ("pts1", "pts2", "weights"))
    i, j = (step[f"{kind}.ids{k}"].repeat_interleave(step[f"{kind}.pts1"].shape[1]) for k in (1, 2))
    no = torch.zeros_like(i, dtype=torch.bool)
    return Batch(i, i, j, xy_i, xy_j, omega[:, 0], no, no)


@pytest.mark.parametrize(("step", "edge"), [(0, 14), (11_000, 14), (11_000, 0)])
def test_losses_and_gradients_are_those_of_the_authors(step, edge, monkeypatch):
    """With edge 0 some predictions leave the frame."""
    monkeypatch.setattr(CadexBijection, "guard", 1e-12)
    made, theirs = trainer_with(arrays("weights")), arrays(f"step{step}_edge{edge}")
    plan = made.plan(step)
    terms, _ = made.losses(Given(batch(theirs, "dense"), batch(theirs, "long")), plan)
    found = {name: float(term.detach()) / plan.weights[name] for name, term in terms.items()}
    assert found == pytest.approx({name: float(theirs[f"loss.{TERMS[name]}"]) for name in terms}, rel=CLOSE)
    loss = sum(terms.values())
    assert loss.item() == pytest.approx(float(theirs["loss.Loss"]), rel=CLOSE)
    loss.backward()
    made.clip()
    assert max(off(ours.grad, grad) for ours, grad in beside_ours(made.model, theirs, "grad.")) < CLOSE
