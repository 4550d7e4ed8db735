"""Checks that a model with plug-ins maps points after loading as it did when it was fitted.

A file holds only parameters and buffers. A plug-in may depend on more: plain attributes, files, or its own code.
"""

import torch
from torch import Tensor

from everypoint.config.extensions.used import plugins_in
from everypoint.errors import MissingPackageError
from everypoint.motion.model import VideoModel

POINTS = 16
TOLERANCE = 1e-4  # of the frame's longer side, in the median; processors and GPUs round differently
CURE = "keep its random numbers and other state in parameters or buffers"


@torch.no_grad()
def mapped_probes(model: VideoModel) -> Tensor:
    """Where some points on the first frame's diagonal are in the last frame, [POINTS, 2] on the host."""
    device = next(model.parameters()).device
    xy = torch.linspace(0.1, 0.9, POINTS)[:, None] * torch.tensor(model.frame_size[::-1])
    first = torch.zeros(POINTS, dtype=torch.int64, device=device)
    modes = {module: module.training for module in model.modules()}
    mapped = model.eval().transport(xy.to(device), first, first + model.frames - 1).xy
    for module, mode in modes.items():
        module.training = mode
    return mapped.cpu()


def check_probes(model: VideoModel, expected: Tensor, what: str, cure: str = CURE) -> None:
    """Raise :class:`MissingPackageError`, which begins with ``what``, unless a model has these mapped probes."""
    apart = float((mapped_probes(model) - expected).norm(dim=-1).median())
    if not apart <= TOLERANCE * max(model.frame_size):
        names = " or ".join(plugins_in(model.options))
        raise MissingPackageError(what, f"when the plug-in {names} is built again, points move by {apart:.2g} px", cure)
