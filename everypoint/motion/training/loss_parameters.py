"""Trains the parameters of those plug-in losses that are modules of torch."""

from collections.abc import Iterator, Mapping
from typing import Any

from torch import Tensor, nn

from everypoint.motion.training.adam import Adam

LossState = dict[str, dict[str, Tensor]]  # by the loss, then by the name in its ``state_dict``


class LossParameters:
    """The parameters of some losses, by the losses' names, with an optimiser of their own."""

    def __init__(self, losses: Mapping[str, Any]) -> None:
        self.modules = {name: loss for name, loss in losses.items() if isinstance(loss, nn.Module)}
        self.trained = [one for one in nn.ModuleList(self.modules.values()).parameters() if one.requires_grad]
        self._optimizer = Adam([self.trained])

    def step(self, rate: float | Tensor) -> None:
        """Move the parameters along their gradients, and drop these."""
        self._optimizer.step([rate])
        self._optimizer.zero_grad()

    def values(self) -> LossState:
        """The trained parameters and the buffers, not copied. Frozen parameters may be large, and are left out."""
        found: LossState = {}
        for name, module in self.modules.items():
            frozen = {key for key, one in module.named_parameters(remove_duplicate=False) if not one.requires_grad}
            found[name] = {key: values for key, values in module.state_dict().items() if key not in frozen}
        return found

    def load_values(self, stored: LossState) -> None:
        """Take over those of some :meth:`values` that have the same name and shape here."""
        for name, own in self.values().items():
            for key, values in stored.get(name, {}).items():
                if key in own and own[key].shape == values.shape:
                    own[key].copy_(values)

    def state(self) -> dict[str, Any]:
        """What a checkpoint must contain."""
        return {"values": self.values(), "optimizer": self._optimizer.state_dict()}

    def load_state(self, state: dict[str, Any]) -> None:
        """Restore a :meth:`state`."""
        for name, values in state["values"].items():
            self.modules[name].load_state_dict(values, strict=False)
        self._optimizer.load_state_dict(state["optimizer"])


def leaves_of(value: Tensor) -> Iterator[Tensor]:
    """The tensors in which a backward pass from ``value`` would accumulate gradients."""
    pending, seen = [value.grad_fn], set()
    while pending:
        if (node := pending.pop()) is None or node in seen:
            continue
        seen.add(node)
        pending += [before for before, _ in node.next_functions]
        if hasattr(node, "variable"):
            yield node.variable
