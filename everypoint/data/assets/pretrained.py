"""What the methods that run a trained network have in common."""

import functools
from pathlib import Path
from typing import Any

import torch

from everypoint.data.assets.fetch import locate


class Pretrained:
    """A method with its options, of which ``weights`` names an asset or a file, and its device."""

    def __init__(self, options: Any, device: torch.device | str = "cpu") -> None:
        self._options, self._device = options, torch.device(device)

    @functools.cached_property
    def weights(self) -> Path:
        """The weight file, downloaded on first use if necessary."""
        return locate(self._options.weights)
