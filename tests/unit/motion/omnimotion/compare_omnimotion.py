"""Our OmniMotion step and the published one, with equal weights and batch: how far losses and gradients differ."""

import re
from collections.abc import Mapping

import torch
from torch import Tensor

from everypoint.motion.omnimotion import schedules as omnimotion_schedules
from everypoint.motion.omnimotion.method import NvpBijection, OmniMotionModel
from everypoint.motion.omnimotion.training import FieldTrainer, frame_colours
from everypoint.motion.training.batches import Batch
from tests.unit.motion.omnimotion.published_step import Given, PublishedModel, PublishedStep
from tests.unit.motion.training.made import terms_of

AGREE = 1e-4  # largest relative difference of a loss in float32


def off(ours: Tensor, theirs: Tensor) -> float:
    """Relative difference of two scalars, or of two tensors by their norms."""
    return float((ours - theirs).norm() / theirs.norm().clamp(min=1e-30))


@torch.no_grad()
def set_apart(bijection: NvpBijection) -> None:
    """Let the frames differ as much as those of a video: at the initial weights a point hardly moves between them."""
    for conditioner in bijection.conditioners:
        conditioner.first.weight[:, : conditioner.code_features] *= 10
        conditioner.last.weight *= 4


NAMES = (  # of our parameters -> of the literal model's
    (r"^bijection\.code_net\.", "code."),
    (r"^field\.net\.", "field."),
    (r"(\.filters\.\d+)\.(weight|bias)$", r"\1.linear.\2"),
    (r"^bijection\.conditioners\.(\d+)\.point\.", r"couplings.\1.point.0."),
    (r"^bijection\.conditioners\.(\d+)\.project\.", r"couplings.\1.project."),
    (r"^bijection\.conditioners\.(\d+)\.", r"couplings.\1.net."),
    (r"^bijection\.affine\.", "affine.net."),
)


def literal_name(name: str, depth: dict[str, int]) -> str:
    """The literal model's name of our parameter; ``depth``: hidden layers of the networks that it numbers."""
    for pattern, replacement in NAMES:
        name = re.sub(pattern, replacement, name)
    head, found, rest = name.partition(".net.")
    if not found:
        return name
    layer, end = rest.rsplit(".", 1)
    number = {"first": 0, "last": depth[head.split(".")[0]]}.get(layer)
    number = 1 + int(layer.removeprefix("middle.")) if number is None else number
    return f"{head}.net.{2 * number}.{end}"  # a rectifier stands behind each linear layer


def literal_of(model: OmniMotionModel) -> tuple[PublishedModel, dict[str, str]]:
    """The literal model with our weights, and our parameters' names -> its own."""
    bijection = model.bijection
    depth = {"couplings": 1 + len(bijection.conditioners[0].middle)}
    depth["affine"] = 0 if bijection.affine is None else 1 + len(bijection.affine.middle)
    own = dict(model.named_parameters())
    names = {name: literal_name(name, depth) for name in own}
    literal = PublishedModel(model.frames, model.frame_size, bijection.order.tolist(), model.options.nvp.affine)
    literal.load_state_dict({names[name]: value.detach().cpu() for name, value in own.items()})
    return literal.to(bijection.order.device), names


def given_of(trainer: FieldTrainer, batch: Batch, step: int) -> Given:
    """Our batch as the literal step takes it."""
    pairs = trainer.sampler.options.pairs
    colour = frame_colours(trainer.images, batch.xy_i, batch.i)
    jitter = trainer._places(len(batch.rows), step)
    i, j, *rest = (
        values.reshape(pairs, -1, *values.shape[1:])
        for values in (batch.i, batch.j, batch.xy_i, batch.xy_j, batch.omega, colour, jitter)
    )
    return Given(i[:, 0], j[:, 0], *rest)


def disagreement(
    trainer: FieldTrainer, literal: PublishedStep, names: Mapping[str, str], step: int
) -> tuple[dict[str, float], dict[str, float]]:
    """Relative differences of the weighted terms and their sum, and of the gradients by our parameters' names."""
    ours, _ = terms_of(trainer, step)
    weights = omnimotion_schedules.loss_weights(step, trainer.options.steps, trainer.model.options.losses)
    theirs = literal.terms(given_of(trainer, trainer.sampler.draw(step), step), weights)
    if ours.keys() != theirs.keys():
        raise AssertionError(f"the steps have different terms: {sorted(ours)} and {sorted(theirs)}")
    ours, theirs = ({**terms, "total": sum(terms.values())} for terms in (ours, theirs))
    losses = {name: off(ours[name].detach(), theirs[name].detach()) for name in ours}
    own, other = (dict(model.named_parameters()) for model in (trainer.model, literal.model))
    found = torch.autograd.grad(ours["total"], list(own.values()))
    expected = torch.autograd.grad(theirs["total"], [other[names[name]] for name in own])
    return losses, {name: off(a, b) for name, a, b in zip(own, found, expected, strict=True)}
