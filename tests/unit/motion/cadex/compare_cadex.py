"""Our CaDeX++ step and the published one, with equal weights, batch and depths: how far losses and gradients differ.

Where the published step follows ours, so that losses can be equal: spacings and slopes have our guard (1e-3), the
camera's centre is the middle of the frame, depth terms leave out points that are known to be hidden, and consecutive
points are of one pair. Compare in float64: in float32 the published tails lose 1e-3 of the scene's half-width.
"""

from typing import Any

import numpy as np
import torch
from torch import Tensor

from everypoint.base.artifacts.matches import Matches
from everypoint.config.presets import load_preset
from everypoint.motion.cadex.method import CadexModel
from everypoint.motion.cadex.training import CADEX_STEPS, CadexTrainer
from everypoint.motion.fit import prepare
from everypoint.motion.training.batches import Batch
from tests.unit.motion.cadex.published_cadex_step import Given, PublishedModel, PublishedStep
from tests.unit.motion.omnimotion.compare_omnimotion import off
from tests.unit.motion.training.made import terms_of


def trainer_of(variant: str, matches: Matches, device: str, sampler: dict[str, Any]) -> CadexTrainer:
    """The trainer of a preset on a depth prior between 2 and 6."""
    changes = {"model": {"sampler": sampler}}
    chosen = load_preset(variant, {variant: changes})
    random = np.random.default_rng(0)
    prior = random.uniform(2, 6, (matches.frames, *(max(side // 4, 1) for side in matches.size)))
    trainer = prepare(matches, chosen, device, 0, None, (prior, np.ones(prior.shape, bool)))
    set_apart(trainer.model)
    return trainer


@torch.no_grad()
def set_apart(model: CadexModel) -> None:
    """Weights as a trained model has them, depths off their prior: no term is zero."""
    generator = torch.Generator().manual_seed(1)
    for conditioner in model.bijection.conditioners:
        conditioner.last.weight *= 10
        for plane in conditioner.planes:
            plane.table.copy_(0.3 * torch.randn(plane.table.shape, generator=generator))
    for grid in model.bijection.time.grids:
        grid.copy_(0.3 * torch.randn(grid.shape, generator=generator))
    model.depth.map *= (1 + 0.1 * torch.randn(model.depth.map.shape, generator=generator)).to(model.depth.map.device)


def literal_of(trainer: CadexTrainer) -> PublishedModel:
    """The literal model with our weights, depths and prior."""
    ours, height, width = trainer.model, *trainer.model.frame_size
    box, kind = (ours.box_centre, ours.box_half), ours.depth.map.dtype
    literal = PublishedModel(
        trainer.prior, ours.frame_size, ours.bijection.order.tolist(), box, ours.bijection.guard,
        ((width - 1) / 2, (height - 1) / 2),
    ).to(ours.depth.map.device, kind)  # fmt: skip
    with torch.no_grad():
        for literal_value, value in _parameters(literal, ours):
            literal_value.copy_(value)
    return literal


def _parameters(literal: PublishedModel, ours: CadexModel) -> list[tuple[Tensor, Tensor]]:
    """The literal model's parameters beside ours in its layout (views, so that gradients may be compared)."""
    found = [(literal.depth, ours.depth.map)]
    found += [(a[0, :, 0], b.t()) for a, b in zip(literal.grids, ours.bijection.time.grids, strict=True)]
    for block, own in zip(literal.blocks, ours.bijection.conditioners, strict=True):
        for plane, table in zip((block.coarse, block.fine), own.planes, strict=True):
            found.append((plane[0], table.table.t().reshape(plane.shape[1:])))
        first, second, last = (block.net[k] for k in (0, 2, 4))
        found.append((first.weight, torch.cat([own.spatial.weight, own.time.weight], 1)))
        found.append((first.bias, own.spatial.bias))
        for layer, mine in ((second, own.middle), (last, own.last)):
            found += [(layer.weight, mine.weight), (layer.bias, mine.bias)]
    return found


def given_of(batch: Batch, pairs: int) -> Given:
    """Our batch as the literal step takes it; ``pairs`` 0: every match is a pair of its own."""
    pairs = pairs or len(batch.rows)
    i, j, *rest = (
        values.reshape(pairs, -1, *values.shape[1:])
        for values in (batch.i, batch.j, batch.xy_i, batch.xy_j, batch.omega, ~batch.occluded)
    )
    return Given(i[:, 0], j[:, 0], *rest)


def in_float64(trainer: CadexTrainer) -> None:
    """Let the model, its prior and all that a step hands it be float64."""
    trainer.model.double()
    trainer.prior = trainer.prior.double()
    for name in ("_batch", "draw_long"):
        drawn = getattr(trainer.sampler, name)
        setattr(trainer.sampler, name, lambda *given, drawn=drawn: _double(drawn(*given)))


def _double(batch: Batch | None) -> Batch | None:
    if batch is None:
        return None
    return batch._replace(**{name: getattr(batch, name).double() for name in ("xy_i", "xy_j", "omega")})


def batches(trainer: CadexTrainer, step: int) -> tuple[Batch, Batch | None, Given, Given | None]:
    """Our batches of a step, and the same as the literal step takes them."""
    batch, long = trainer.sampler.draw(step), trainer.sampler.draw_long(step)
    return batch, long, given_of(batch, trainer.sampler.options.pairs), None if long is None else given_of(long, 0)


def literal_step_of(variant: str, model: PublishedModel) -> PublishedStep:
    """The literal step of a preset, with consecutive points of one pair."""
    return PublishedStep(model, match=variant == "cadex", across_pairs=False)


def disagreement(trainer: CadexTrainer, literal: PublishedStep, step: int) -> tuple[dict[str, float], list[float]]:
    """Relative differences of the weighted terms and their sum, and of all gradients."""
    _, _, given, given_long = batches(trainer, step)
    ours, _ = terms_of(trainer, step)
    theirs = literal.terms(given, given_long, step / trainer.options.steps * CADEX_STEPS)
    if ours.keys() != theirs.keys():
        raise AssertionError(f"the steps have different terms: {sorted(ours)} and {sorted(theirs)}")
    ours, theirs = ({**terms, "total": sum(terms.values())} for terms in (ours, theirs))
    losses = {name: off(ours[name].detach(), theirs[name].detach()) for name in ours}
    for model, terms in ((trainer.model, ours), (literal.model, theirs)):
        model.zero_grad()
        terms["total"].backward()
    gradients = []
    with torch.no_grad():  # a model whose values are its gradients, laid out by the same rules
        for model in (trainer.model, literal.model):
            for parameter in model.parameters():
                parameter.data = parameter.grad
        for theirs_, ours_ in _parameters(literal.model, trainer.model):
            gradients.append(off(ours_, theirs_))
    return losses, gradients
