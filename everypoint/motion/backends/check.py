"""Compares a fast back end with the plain one, by the losses and the gradients of one batch."""

import contextlib
import functools
from collections.abc import Callable, Iterator, Mapping
from typing import NamedTuple

import torch
from torch import Tensor
from torch.utils.checkpoint import checkpoint

from everypoint.motion.backends.base import Backend
from everypoint.motion.layers.operations import run_by

# Rounding flips a few rectifiers and signs of residuals, which moves gradients far more than losses.
LOSS_TOLERANCE, GRADIENT_TOLERANCE = 0.02, 0.25  # relative
NOISE = 0.01  # standard deviation, about that of a few steps
NEGLIGIBLE = 1e-3  # share of all losses or gradients below which the error of one is measured against that share


class Trial(NamedTuple):
    """The losses of one batch, and the parameters that they train."""

    losses: Callable[[], dict[str, Tensor]]
    parameters: Mapping[str, Tensor]


class Deviation(NamedTuple):
    """The largest relative error among some tensors, and the name of that tensor."""

    name: str
    error: float


class Deviations(NamedTuple):
    """How far a back end is from the plain one."""

    loss: Deviation
    gradient: Deviation

    @property
    def complaint(self) -> str | None:
        """Why the back end must not be used; None if it may."""
        if not self.loss.error <= LOSS_TOLERANCE:
            return f"its loss {self.loss.name} differs from the plain one by {self.loss.error:.0%}"
        if not self.gradient.error <= GRADIENT_TOLERANCE:
            return f"its gradient of {self.gradient.name} differs from the plain one by {self.gradient.error:.0%}"
        return None


def deviations(backend: Backend, trial: Trial) -> Deviations:
    """Compute a trial with both back ends. This compiles the fast one, and changes no parameter."""
    # The plain step stores several times as much as the fast one, so it computes its operations again instead.
    frugal = run_by(functools.partial(checkpoint, use_reentrant=False, preserve_rng_state=False))
    with _perturbed(list(trial.parameters.values())):
        found_terms, found_gradients = _evaluated(backend.step(), trial)
        terms, gradients = _evaluated(frugal, trial)
    return Deviations(_largest(found_terms, terms), _largest(found_gradients, gradients))


@contextlib.contextmanager
def _perturbed(parameters: list[Tensor]) -> Iterator[None]:
    """Add noise within a block. A new model may have residuals of zero, whose signs rounding alone would decide."""
    generator, before = torch.Generator().manual_seed(0), [values.detach().clone() for values in parameters]
    try:
        for values in parameters:
            values.detach().add_(torch.randn(values.shape, generator=generator).to(values.device), alpha=NOISE)
        yield
    finally:
        for values, original in zip(parameters, before, strict=True):
            values.detach().copy_(original)


def _evaluated(
    step: contextlib.AbstractContextManager[None], trial: Trial
) -> tuple[dict[str, Tensor], dict[str, Tensor]]:
    """The terms of the loss, and the gradients of their sum."""
    losses, parameters = trial
    with step:
        terms = losses()
    gradients = torch.autograd.grad(sum(terms.values()), list(parameters.values()), materialize_grads=True)
    return {name: term.detach() for name, term in terms.items()}, dict(zip(parameters, gradients, strict=True))


def _largest(found: Mapping[str, Tensor], expected: Mapping[str, Tensor]) -> Deviation:
    sizes = torch.stack([values.norm() for values in expected.values()])
    errors = torch.stack([(found[name] - values).norm() for name, values in expected.items()])
    floor = NEGLIGIBLE * sizes.norm() + torch.finfo(sizes.dtype).tiny
    shares = (errors / sizes.maximum(floor)).nan_to_num(nan=torch.inf).tolist()
    return max(map(Deviation, expected, shares), key=lambda deviation: deviation.error)
