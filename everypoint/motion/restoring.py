"""Loads the weights of a model into a new one, which may be of another class of the same method."""

from collections.abc import Mapping
from typing import Any

from torch import Size, Tensor, nn

from everypoint.config.models import ModelMethod
from everypoint.motion.layers.replaced import build_model

CAMERA, OPACITY_GRID = "steady.", "field.opacity."  # begin the names of weights that only long tracks give a model
# Only the variants of OmniMotion can freeze their codes. Earlier releases stored this table for the published one too.
FROZEN_CODES = ("bijection.frozen", "bijection.is_frozen")


def restored_model(
    options: ModelMethod, frames: int, size: tuple[int, int], seed: int, state: Mapping[str, Any]
) -> Any:
    """A model with the weights of a ``state_dict``, in the class that these need."""
    on_tracks = any(name.startswith((CAMERA, OPACITY_GRID)) for name in state)
    model = build_model(options, frames, size, seed, on_tracks=on_tracks)
    if not hasattr(model, "steady"):  # earlier releases stored the camera for a plug-in's model too, which ignored it
        state = {name: values for name, values in state.items() if not name.startswith(CAMERA)}
    load_weights(model, state)
    return model


def load_weights(model: nn.Module, state: Mapping[str, Tensor]) -> None:
    """Load a ``state_dict`` strictly, except for the frames' frozen latent codes, which either side may lack."""
    tables = {name: state.get(name, own) for name, own in model.state_dict().items() if name in FROZEN_CODES}
    model.load_state_dict(_without_frozen_codes(state) | tables)


def weight_shapes(model: nn.Module) -> dict[str, Size]:
    """The shapes that two models must share, so that one can start from the other."""
    return {name: values.shape for name, values in _without_frozen_codes(model.state_dict()).items()}


def _without_frozen_codes(state: Mapping[str, Tensor]) -> dict[str, Tensor]:
    return {name: values for name, values in state.items() if name not in FROZEN_CODES}
