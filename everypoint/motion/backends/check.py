"""Compares a fast back end with the plain one: the losses of a whole step, and the gradients of each operation in it.

The gradients of a whole step would tell little. Those of the forward and the inverse mapping nearly
cancel, so that any rounding to 11 bits, also that of TF32, changes some of them by more than their size.
"""

import gc
from collections.abc import Callable, Sequence
from operator import attrgetter
from typing import Any, NamedTuple

import torch
from torch import Tensor
from torch.utils._pytree import tree_leaves, tree_map_only

from everypoint.motion.backends.base import Backend
from everypoint.motion.layers.couplings import Chain
from everypoint.motion.layers.operations import plain, run_by

# Rounding flips one rectifier in some thousands, which moves gradients by the root of that share.
LOSS_TOLERANCE, GRADIENT_TOLERANCE = 0.02, 0.2  # relative
NEGLIGIBLE = 0.01  # an error is measured against at least this share of all losses, or of an operation's gradients


class Trial(NamedTuple):
    """The losses of one batch, and the parameters that they train."""

    losses: Callable[[], dict[str, Tensor]]
    parameters: list[Tensor]


class Deviation(NamedTuple):
    """The largest relative error, and the loss or operation that has it."""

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
    """The largest relative errors of ``backend`` against plain torch, in losses and in each operation's gradients.

    This also compiles ``backend``. It needs less memory than a step.
    """
    gradient_errors = [Deviation("nothing", 0.0)]

    def runner(operation: Callable[..., Any], *arguments: Any, **options: Any) -> Any:
        if backend.is_compound(operation, arguments):
            return plain(operation)(*arguments, **options)
        if operation is not Chain.through:
            return compare_call(operation, *arguments, **options)
        chain, points, passes, parts = arguments
        for one in passes:  # the gradients of two would nearly cancel
            points = compare_call(operation, chain, points, [one], parts)
        return points

    def compare_call(operation: Callable[..., Any], *arguments: Any, **options: Any) -> Any:
        given, parameters = (arguments, options), trial.parameters
        with backend.step():
            result, found = _with_gradients(operation, tree_map_only(Tensor, _leaf, given), parameters)
        if found:
            widened = tree_map_only(Tensor, lambda tensor: _leaf(tensor.float() if _is_half(tensor) else tensor), given)
            with run_by(None):
                _, expected = _with_gradients(operation, widened, parameters)
            gradient_errors.append(Deviation(operation.__qualname__, max(_errors(found, expected))))
        return tree_map_only(Tensor, _leaf, result)

    with backend.running(), run_by(runner):  # under other settings, the first step would compile again
        terms = {name: term.detach() for name, term in trial.losses().items()}
    with torch.no_grad(), run_by(None):
        true = trial.losses()
    loss_errors = map(Deviation, true, _errors([terms[name] for name in true], list(true.values())))
    gc.collect()  # a leftover autograd graph would tie the parameters to this stream, and break graph capture
    by_error = attrgetter("error")
    return Deviations(max(loss_errors, key=by_error), max(gradient_errors, key=by_error))


def _leaf(tensor: Tensor) -> Tensor:
    """A tensor without its history. A parameter stays one, or the first real step would compile again."""
    return tensor if tensor.is_leaf else tensor.detach().requires_grad_()


def _is_half(tensor: Tensor) -> bool:
    return tensor.is_floating_point() and tensor.itemsize < 4


def _trainable(values: Any) -> list[Tensor]:
    return [value for value in tree_leaves(values) if isinstance(value, Tensor) and value.requires_grad]


def _with_gradients(
    operation: Callable[..., Any], given: tuple[Any, Any], parameters: list[Tensor]
) -> tuple[Any, Sequence[Tensor]]:
    """The result of a call, and the gradients of its arguments and of the parameters in a fixed random direction."""
    arguments, options = given
    result = operation(*arguments, **options)
    if not (outputs := _trainable(result)):
        return result, ()
    device = outputs[0].device
    generator = torch.Generator(device).manual_seed(0)
    direction = [torch.randn(output.shape, generator=generator, device=device).to(output.dtype) for output in outputs]
    return result, torch.autograd.grad(outputs, _trainable(given) + parameters, direction, materialize_grads=True)


def _errors(found: Sequence[Tensor], expected: Sequence[Tensor]) -> list[float]:
    """The relative error of each tensor; infinite where one is not finite."""
    sizes = torch.stack([values.norm() for values in expected])
    errors = torch.stack([(mine - values).norm() for mine, values in zip(found, expected, strict=True)])
    floor = NEGLIGIBLE * sizes.norm() + torch.finfo(sizes.dtype).tiny
    return (errors / sizes.maximum(floor)).nan_to_num(nan=torch.inf, posinf=torch.inf).tolist()
