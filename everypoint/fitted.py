"""Motion models in Python: ``everypoint.fit`` and ``everypoint.load_model``."""

from __future__ import annotations

import os
from collections.abc import Mapping, Sequence
from dataclasses import replace
from pathlib import Path
from typing import Any

import numpy as np
import torch
from numpy.typing import ArrayLike

from everypoint.api import Clip, Video, checked_device, entry_of, open_clip, read_video
from everypoint.arguments import checked_objects
from everypoint.artifacts.points import Corrections
from everypoint.artifacts.stored_tracks import describe
from everypoint.artifacts.weights import is_model_file
from everypoint.config.legacy import successor
from everypoint.config.presets import load_preset
from everypoint.config.trackers import ModelPreset
from everypoint.errors import ConfigError, InputError
from everypoint.geometry import cell_centres
from everypoint.jobs.device import torch_device
from everypoint.motion import files
from everypoint.motion.inference.readout import depth_map
from everypoint.motion.model import VideoModel
from everypoint.motion.windows import WindowedModel, model_at, with_depth
from everypoint.plan import in_process
from everypoint.propagate.result import Propagated
from everypoint.results import Dense, Tracks
from everypoint.segmentation.objects import Objects
from everypoint.tracking.base import TrackInputs, track
from everypoint.tracking.dense import CELL
from everypoint.video.decode import STILL_FPS
from everypoint.video.masks import Picture

__all__ = ["Model", "fit", "load_model"]

RAY_CELL = 8  # px per cell of dense tracks and depth maps where each costs a whole ray


class Model:
    """The motion model of one video. It answers for any point in any frame, also where the point is occluded.

    Positions are raster pixels of the original frames. Depths are pseudo-depths: they order the surfaces of this
    video, larger is farther, and they have no unit. In a long video, each temporal window has its own scale of depths.
    :func:`fit` and :func:`load_model` make a model.
    """

    def __init__(self, clip: Clip, *, has_frames: bool = True) -> None:
        self._clip, self._has_frames, self.meta = clip, has_frames, clip.meta
        self.network: VideoModel | WindowedModel = clip.model
        alone = _without_frames(clip.preset)
        inputs = TrackInputs(clip.frames, model=self.network)
        self._alone = Clip(clip.frames, clip.meta, alone, clip.name, "cpu", stored=inputs)

    def __repr__(self) -> str:
        height, width = self.meta.original_size
        return f"Model({self._clip.name}, {self.meta.frames} frames of {width}x{height})"

    def track(
        self,
        points: ArrayLike | None = None,
        ids: Sequence[str] | None = None,
        corrections: Corrections | None = None,
        *,
        grid: int | None = None,
        mask: str | os.PathLike[str] | ArrayLike | None = None,
        query_frame: int = 0,
        refill: bool | int = False,
        refine: bool = True,
        objects: Objects | None = None,
    ) -> Tracks:
        """Follow points through all frames, as :meth:`everypoint.Clip.track` does. ``tracks.depth`` [T, N] is set too.

        Presets that refine their tracks need the video for it. Without ``refine`` the model alone answers, much faster.
        """
        clip = self._clip if refine else self._alone
        found = clip.track(
            points, ids, corrections, grid=grid, mask=mask, query_frame=query_frame, refill=refill, objects=objects
        )
        return replace(with_depth(found, self.network), frames=found.frames if self._has_frames else None)

    def propagate(
        self,
        image: Picture | Mapping[int, Picture],
        frame: int | None = None,
        *,
        mask: bool = False,
        warp: str = "auto",
        shading: bool = True,
        objects: Objects | None = None,
    ) -> Propagated:
        """Carry a mask or paint through all frames, as :meth:`everypoint.Clip.propagate` does."""
        if not self._has_frames:
            raise InputError("the model cannot propagate without its video", cure="pass the video to load_model")
        return self._clip.propagate(image, frame, mask=mask, warp=warp, shading=shading, objects=objects)

    def dense(self, frame: int) -> Dense:
        """Track every pixel of a frame through the video, by the model alone."""
        cells = self._cells(frame, CELL)
        own = cell_centres(cells, self.meta.size).reshape(-1, 2).numpy()
        queries = np.insert(own, 0, frame, axis=1)
        found = track(self._alone.preset, queries, TrackInputs(self._alone.frames, model=self.network))
        places = self._alone.to_original(found.tracks).reshape(-1, *cells, 2)
        made = describe(self.meta, self._alone.name, self._alone.preset, 0)
        return Dense.of(frame, self.meta.original_size, places - places[frame], found.visible.reshape(-1, *cells), made)

    def depth(self, frame: int) -> np.ndarray:
        """The pseudo-depth float32 [H, W] of every pixel of an original frame."""
        size = self._cells(frame, 1)
        size = self.meta.size if model_at(self.network, frame)[0].guide else size
        cells = torch.from_numpy(depth_map(*model_at(self.network, frame), size))[None, None]
        return torch.nn.functional.interpolate(cells, self.meta.original_size, mode="bilinear")[0, 0].numpy()

    def save(self, path: str | os.PathLike[str]) -> None:
        """Write the model, for :func:`load_model` or for ``everypoint.track(video, checkpoint=path)``."""
        files.save_model(path, self.network)

    def _cells(self, frame: int, side: int) -> tuple[int, int]:
        """Rows and columns of cells of ``side`` px, or larger ones for rays. The frame must exist."""
        if not isinstance(frame, (int, np.integer)) or not 0 <= frame < self.meta.frames:
            raise InputError(f"{self.meta.name} has no frame {frame}", f"it has {self.meta.frames} frames")
        side = RAY_CELL if model_at(self.network, frame)[0].has_rays else side
        return max(1, self.meta.height // side), max(1, self.meta.width // side)


def _without_frames(preset: Any) -> ModelPreset:
    """The options by which the model alone answers."""
    return preset.model_copy(update={"refine": False, "windows": preset.windows.model_copy(update={"align": False})})


def fit(
    video: Video,
    preset: str = "motion-model",
    device: str = "auto",
    *,
    options: Mapping[str, Any] | None = None,
    folder: str | os.PathLike[str] | None = None,
    seed: int = 0,
    objects: Objects | None = None,
    fps: float = STILL_FPS,
    **frames: Any,
) -> Model:
    """Fit a motion model to a video. It runs the workflow's stages, so it gives the workflow's model.

    Args:
        video: a video file, a folder of images, or frames uint8 [T, H, W, 3] RGB.
        preset: ``motion-model``, ``cadex-fast``, ``omnimotion-fast``, or any other with a model.
        device: ``auto``, ``cpu`` or ``cuda``.
        options: changes to the preset, such as ``{"optimize": {"steps": 1000}}``; see docs/config.md.
        folder: keeps what the stages make, so that an interrupted fit continues. None: a temporary one.
        seed: of all random draws.
        objects: of :func:`everypoint.segment`. The fast models start with each as a layer of their depth.
        fps: frames per second of an array.
        frames: which frames are used and at what size, as in :func:`everypoint.open_clip`.

    Raises :class:`everypoint.errors.EverypointError` for a video, preset or option that cannot be used, and if the
    optimisation diverges.
    """
    preset, device = successor(preset), checked_device(device)
    chosen = load_preset(preset, {preset: options or {}}, "fit")
    if not isinstance(chosen, ModelPreset):
        raise ConfigError(f"the preset {preset} has no model", cure="use everypoint.track, or fit motion-model")
    images, meta, source = read_video(video, fps, frames, "fit", chosen)
    entry = entry_of(video, source)
    objects, work = checked_objects(objects, meta), None if folder is None else Path(folder)
    stored = in_process.fit(
        images, meta, entry, chosen, preset, device, work, seed, objects.coarse if objects else None
    )
    return Model(Clip(images, meta, chosen, preset, device, source, stored=stored, seed=seed, entry=entry))


def load_model(path: str | os.PathLike[str], video: Video | None = None, device: str = "auto") -> Model:
    """Read what :meth:`Model.save` has written, or a ``model.pt`` of the workflow.

    The file is all that the model needs. With its ``video``, tracks are also refined if its preset does that.
    Raises :class:`everypoint.errors.EverypointError` for another file, or for another video than the model's.
    """
    if not is_model_file(path):
        why = "there is no such file" if not Path(path).is_file() else "it is damaged, or another program wrote it"
        raise InputError(f"{path} is not a model of everypoint", why, "for published checkpoints see docs/published.md")
    if video is not None:
        return Model(open_clip(video, device=device, checkpoint=path))
    network = files.load_model(path, torch_device(checked_device(device)))
    meta, (name, preset) = in_process.video_of(network, Path(path)), in_process.preset_of(network)
    blank = np.broadcast_to(np.zeros((), np.uint8), (meta.frames, *meta.size, 3))
    alone = _without_frames(preset)
    return Model(Clip(blank, meta, alone, name, device, stored=TrackInputs(blank, model=network)), has_frames=False)
