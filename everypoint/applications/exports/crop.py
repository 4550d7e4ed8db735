"""Exports for a video whose container states a crop. Tracks count from its corner, but many programs ignore it."""

import dataclasses
import logging
from collections.abc import Mapping
from typing import Any

import numpy as np

from everypoint.base.artifacts.stored_tracks import Tracks
from everypoint.data.video.decoding.pixels import Margins

log = logging.getLogger(__name__)


def crop_of(meta: Mapping[str, Any]) -> Margins:
    """The crop that tracks or cameras record of their video."""
    return Margins(*meta.get("crop", ()))


def uncropped(tracks: Tracks) -> Tracks:
    """The tracks in the frames as they are stored, which programs show if they decode with OpenCV."""
    if not any(crop := crop_of(tracks.meta)):
        return tracks
    offset = np.array([0, crop.left, crop.top], np.float32)  # of (t, x, y)
    return dataclasses.replace(
        tracks,
        xy=tracks.xy + offset[1:],
        queries=tracks.queries + offset,
        frame_size=crop.around(tracks.frame_size),
        meta={name: value for name, value in tracks.meta.items() if name != "crop"},
    )


def warn_of_crop(meta: Mapping[str, Any], size: tuple[int, int]) -> None:
    """Name the crop of frames of ``size`` (H, W), in an export for a program that may or may not apply it."""
    if any(crop := crop_of(meta)):
        height, width = crop.around(size)
        log.warning(
            "%s: if your program shows %dx%d pixels, crop the video there to the %dx%d from (%d, %d) that were tracked",
            *(meta.get("video", "the video"), width, height, size[1], size[0], crop.left, crop.top),
        )
