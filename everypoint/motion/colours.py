"""The colours of a canonical field. They render the video, so a model's file has them only on request."""

import contextlib
from collections.abc import Iterator
from contextvars import ContextVar

import torch
from torch import Tensor

from everypoint.config.models import RayField
from everypoint.motion.model import VideoModel

Colours = dict[int, dict[str, Tensor]]  # the weights that files omit, by the first source frame of their model

_recorded: ContextVar[Colours | None] = ContextVar("recorded colours", default=None)


def keeps_colours(model: VideoModel) -> bool:
    """Whether a model's options ask for its colours in every file."""
    return isinstance(model.options, RayField) and model.options.field.keep_colours


def colour_weights(model: VideoModel) -> dict[str, Tensor]:
    """The weights that differ in a file without colours; empty if the model has lost them, or never had any."""
    grey = model.state_without_pictures()
    return {name: of.cpu() for name, of in model.state_dict().items() if not torch.equal(of.cpu(), grey[name].cpu())}


@contextlib.contextmanager
def recording_colours() -> Iterator[Colours]:
    """Collect the colours of the models that are saved in this block, since stages pass models on as files."""
    with _recorded.set(colours := Colours()):
        yield colours


def record_colours(model: VideoModel) -> None:
    """Note the colours of a model that is being saved, if they are being recorded."""
    if (colours := _recorded.get()) is not None and model.video and model.colour is not None:
        colours[model.video.start] = colour_weights(model)


def restore_colours(colours: Colours, model: VideoModel) -> VideoModel:
    """Give a model that was read from its file the recorded colours again, and return it."""
    if model.video and (weights := colours.get(model.video.start)):
        model.load_state_dict(model.state_dict() | weights)
    return model
