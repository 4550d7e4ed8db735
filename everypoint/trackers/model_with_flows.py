"""The tracker of ``planes``: flow chaining on stored flows, in which a motion model places the occluded points."""

from __future__ import annotations

from typing import TYPE_CHECKING

from everypoint.base.track_arrays import Follow, TrackArrays
from everypoint.config.trackers import ModelPreset
from everypoint.trackers import base
from everypoint.trackers.quick.flow_chains import FlowChains
from everypoint.trackers.track_inputs import TrackInputs

if TYPE_CHECKING:
    import torch


def open_tracker(preset: ModelPreset, inputs: TrackInputs, device: torch.device | str) -> Follow:
    """See :func:`everypoint.trackers.base.open_tracker`."""
    model = base.open_tracker(preset.model_copy(update={"refine": False}), inputs, device)
    chains = FlowChains(preset, inputs)
    return lambda queries: chains.track(queries, TrackArrays(*model(queries)[:3]))
