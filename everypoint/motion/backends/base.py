"""The back end that runs a model as it is written."""

import contextlib
from collections.abc import Callable, Sequence
from typing import Any

from everypoint.motion.layers.couplings import Chain
from everypoint.motion.omnimotion.networks import GaborNet


class Backend:
    """Plain torch. ``arithmetic`` names the type in which the hidden layers multiply."""

    def __init__(self, arithmetic: str) -> None:
        self.arithmetic = arithmetic

    def running(self) -> contextlib.AbstractContextManager[None]:
        """The block in which a model is used, whatever for."""
        return contextlib.nullcontext()

    def step(self) -> contextlib.AbstractContextManager[None]:
        """The block in which the losses of one training step are computed, or errors between two steps."""
        return self.running()

    def is_compound(self, operation: Callable[..., Any], arguments: Sequence[Any]) -> bool:
        """Whether a call only runs other operations, so that those are compiled and checked in its place."""
        return operation in (Chain.through, GaborNet.forward)
