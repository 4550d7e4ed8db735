"""Adam with torch's fused update, without the slow import of ``torch.optim.Adam``.

Creating a ``torch.optim.Adam`` imports torch's compiler. That takes longer than importing torch itself, and a good part
of the time that a short video needs. Results are equal to torch's, bit for bit.

Source: Kingma and Ba, Adam: A Method for Stochastic Optimization, ICLR 2015, algorithm 1.
"""

from __future__ import annotations

import itertools
from collections.abc import Iterable, Sequence
from typing import Any

import torch
from torch import Tensor
from torch.optim.adam import adam

MOMENTS = ("step", "exp_avg", "exp_avg_sq")  # torch's names; the first is the number of steps


class Adam:
    """A fused Adam over groups of parameters, each with its own learning rate.

    Args:
        groups: the parameters.
        betas: decay of both moments.
    """

    def __init__(self, groups: Iterable[Iterable[Tensor]], betas: tuple[float, float] = (0.9, 0.999)) -> None:
        self.groups = [list(group) for group in groups]
        self._betas = betas
        self._moments: dict[Tensor, dict[str, Tensor]] = {}  # by parameter, then by name

    def zero_grad(self) -> None:
        """Drop the gradients."""
        for parameter in itertools.chain(*self.groups):
            parameter.grad = None

    @torch.no_grad()
    def step(self, rates: Sequence[float | Tensor]) -> None:
        """Move the parameters that have a gradient, with one learning rate per group."""
        for group, rate in zip(self.groups, rates, strict=True):
            moved = [parameter for parameter in group if parameter.grad is not None]
            self._moments |= {parameter: _begin(parameter) for parameter in moved if parameter not in self._moments}
            steps, averages, squares = ([self._moments[parameter][name] for parameter in moved] for name in MOMENTS)
            adam(
                moved,
                [parameter.grad for parameter in moved],
                averages,
                squares,
                [],
                steps,
                fused=True,
                amsgrad=False,
                beta1=self._betas[0],
                beta2=self._betas[1],
                lr=rate,
                weight_decay=0.0,
                eps=1e-8,
                maximize=False,
            )

    @torch.no_grad()
    def clip_spike(self, group: Sequence[Tensor], factor: float) -> None:
        """Limit the norm of a group's gradient to ``factor`` times its root mean square in the earlier steps.

        After one huge gradient, Adam moves each weight by about 30 learning rates, and then hardly at all for
        thousands of steps.
        """
        moments = [self._moments[parameter] for parameter in group if parameter in self._moments]
        if not moments:
            return
        gradients = [parameter.grad for parameter in group if parameter.grad is not None]
        squares = torch.nn.utils.get_total_norm([own["exp_avg_sq"] for own in moments], 1)
        usual = (squares / (1 - self._betas[1] ** moments[0]["step"])).sqrt()
        norm = torch.nn.utils.get_total_norm(gradients)
        scale = torch.where(usual > 0, factor * usual / norm, 1).clamp(max=1)
        torch._foreach_mul_(gradients, scale)

    def state_dict(self) -> dict[str, Any]:
        """Moments by the parameter's index among all, as in torch's class; the tensors themselves, not copies."""
        parameters = enumerate(itertools.chain(*self.groups))
        return {"state": {n: self._moments[parameter] for n, parameter in parameters if parameter in self._moments}}

    def load_state_dict(self, state: dict[str, Any]) -> None:
        """Restore a :meth:`state_dict`; moments are copied to the device of their parameters."""
        parameters = list(itertools.chain(*self.groups))
        self._moments = {
            parameters[n]: {name: value.to(parameters[n].device, copy=True) for name, value in moments.items()}
            for n, moments in state["state"].items()
        }


def _begin(parameter: Tensor) -> dict[str, Tensor]:
    """Initial moments of a parameter."""
    step = torch.zeros((), dtype=torch.float32, device=parameter.device)
    return {"step": step, "exp_avg": torch.zeros_like(parameter), "exp_avg_sq": torch.zeros_like(parameter)}
