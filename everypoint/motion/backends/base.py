"""The back end that runs a step as it is written."""

import contextlib


class Backend:
    """Plain torch. ``arithmetic`` names the type in which the hidden layers multiply."""

    def __init__(self, arithmetic: str) -> None:
        self.arithmetic = arithmetic

    def step(self) -> contextlib.AbstractContextManager[None]:
        """The block in which the losses of one step are computed."""
        return contextlib.nullcontext()
