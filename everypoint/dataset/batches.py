"""Collates the tracks of clips with different numbers of frames and points into padded tensors."""

from collections.abc import Sequence
from typing import NotRequired, TypedDict

import numpy as np
import torch

from everypoint.base.artifacts.horizons import inside_clip
from everypoint.base.artifacts.stored_tracks import Tracks


class Batch(TypedDict):
    """B clips, padded to T frames and N points; see :meth:`everypoint.Dataset.collate`."""

    name: list[str]
    xy: torch.Tensor
    visible: torch.Tensor
    confidence: torch.Tensor
    valid: torch.Tensor
    queries: torch.Tensor
    frame_size: torch.Tensor
    frames: NotRequired[torch.Tensor]
    working_size: NotRequired[torch.Tensor]


def collate(clips: Sequence[Tracks]) -> Batch:
    """The batch of some clips. A position that is not finite counts as padding, so that no loss becomes NaN."""
    valid = [np.isfinite(clip.xy).all(axis=-1) & inside_clip(clip) for clip in clips]
    batch = Batch(
        name=[clip.meta.get("video", "") for clip in clips],
        xy=_padded([np.where(known[..., None], clip.xy, 0) for clip, known in zip(clips, valid, strict=True)]),
        visible=_padded([clip.seen for clip in clips]),
        confidence=_padded([clip.confidence for clip in clips]),
        valid=_padded(valid),
        queries=_padded([clip.queries for clip in clips]),
        frame_size=torch.tensor([clip.frame_size for clip in clips]),
    )
    if all(clip.frames is not None for clip in clips):
        frames = [np.asarray(clip.frames) for clip in clips]
        batch["frames"] = _padded(frames)
        batch["working_size"] = torch.tensor([video.shape[1:3] for video in frames])
    return batch


def _padded(arrays: Sequence[np.ndarray]) -> torch.Tensor:
    """Stack arrays, each filled up with zeros at the end of every axis."""
    stacked = np.zeros((len(arrays), *np.max([array.shape for array in arrays], axis=0)), arrays[0].dtype)
    for target, array in zip(stacked, arrays, strict=True):
        target[tuple(map(slice, array.shape))] = array
    return torch.from_numpy(stacked)
