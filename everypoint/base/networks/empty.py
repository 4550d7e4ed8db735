"""Build networks without weights, to read their shapes or to load weights into them."""

from collections.abc import Callable, Sequence
from typing import Any

import torch
from torch.overrides import TorchFunctionMode


class _NoInitialisation(TorchFunctionMode):
    """Skips the functions of ``torch.nn.init``. Even on the device meta they would import sympy, which is slow."""

    def __torch_function__(
        self, function: Callable[..., Any], types: Any, args: Sequence[Any] = (), kwargs: dict[str, Any] | None = None
    ) -> Any:
        kwargs = kwargs or {}
        if getattr(function, "__module__", None) == "torch.nn.init":
            return kwargs["tensor"]
        return function(*args, **kwargs)


def without_values[Built](build: Callable[[], Built]) -> Built:
    """Call ``build`` without allocating weights or drawing random numbers. Other threads are not affected."""
    with torch.device("meta"), _NoInitialisation():
        return build()
