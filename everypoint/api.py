"""The Python interface: ``everypoint.track`` and what it returns.

It tracks through the same code as the workflow, so the results are equal. Positions are raster pixels (x, y) of the
original frames: the first pixel's centre is at (0.5, 0.5). No file is written, except weights that are fetched once,
and temporary ones while a motion model is fitted.
"""

from __future__ import annotations

import contextlib
import os
from collections.abc import Mapping, Sequence
from dataclasses import replace
from pathlib import Path
from typing import TYPE_CHECKING, Any, Never

from numpy.typing import ArrayLike

from everypoint.applications.reconstruction import result as stored_geometry
from everypoint.base.artifacts.runs.stopped_fits import last_checkpoint
from everypoint.base.artifacts.weights import is_model_file
from everypoint.base.host import system
from everypoint.base.numerics.modes import default_modes
from everypoint.config.applications.reconstruction import GeometryOptions
from everypoint.config.applications.segmentation import Segmentation
from everypoint.config.trackers import ModelPreset
from everypoint.data.video.decoding.decode import STILL_FPS
from everypoint.data.video.lazy import LazyFrames
from everypoint.errors import ConfigError, InputError
from everypoint.pipeline.clip.arguments import Marks, Points, checked_device
from everypoint.pipeline.clip.clip import DRAFT, Clip
from everypoint.pipeline.clip.opening import DEFAULTS as FRAMES
from everypoint.pipeline.clip.opening import Video, open_footage, open_results, options_in_force, preset_in_force
from everypoint.pipeline.clip.runs import finished_model, is_results
from everypoint.results import Dense, Geometry, Tracks, load_dense, load_tracks

if TYPE_CHECKING:
    import torch

    from everypoint.applications.segmentation.objects import Objects
    from everypoint.data.video.masks import Picture

__all__ = [
    "Clip",
    "Dense",
    "Geometry",
    "Tracks",
    "load_dense",
    "load_geometry",
    "load_tracks",
    "open_clip",
    "reconstruct",
    "segment",
    "track",
]
system.allow_forks()  # for the workers of multiprocessing

HELD_BY_TRACKS = 50e6  # bytes of frames; what `track` returns reads more from the file on demand


def track(
    video: Video,
    points: Points = None,
    ids: Sequence[str] | None = None,
    *,
    grid: int | None = None,
    mask: str | os.PathLike[str] | ArrayLike | None = None,
    query_frame: int = 0,
    refill: bool | int = False,
    random: int | None = None,
    moving: float | None = None,
    every: int | None = None,
    horizon: int | None = None,
    objects: Objects | None = None,
    geometry: Geometry | bool | None = None,
    preset: str = "quick",
    options: Mapping[str, Any] | None = None,
    device: str | torch.device = "auto",
    fps: float = STILL_FPS,
    checkpoint: str | os.PathLike[str] | None = None,
    published: Mapping[str, Any] | None = None,
    start: int = 0,
    stride: int = 1,
    max_frames: int | None = None,
    start_time: float | str | None = None,
    end_time: float | str | None = None,
    clock: str = FRAMES.clock,
    channel: int | None = None,
    plane: int | None = None,
    max_side: int | None = FRAMES.max_side,
    resize: tuple[int, int] | None = None,
    on_cut: str = FRAMES.on_cut,
    cut_threshold: float = FRAMES.cut_threshold,
    **misspelt: Never,  # which get a suggestion
) -> Tracks:
    """Follow points through a video: :func:`open_clip`, then :meth:`Clip.track`, which explain the arguments.

    >>> tracks = everypoint.track("clip.mp4", [(0, 30, 20)])  # t, x, y
    >>> tracks.xy.shape, tracks.visible.shape, tracks.confidence.shape  # 8 frames, 1 point
    ((8, 1, 2), (8, 1), (8, 1))
    >>> everypoint.track("clip.mp4", grid=4, preset="chain", max_frames=5).xy.shape
    (5, 12, 2)
    """
    used = {"start": start, "stride": stride, "max_frames": max_frames, "max_side": max_side, "resize": resize}
    used |= {"clock": clock, "channel": channel, "plane": plane}
    used |= {"on_cut": on_cut, "cut_threshold": cut_threshold, "start_time": start_time, "end_time": end_time}
    used |= {"fps": fps, "checkpoint": checkpoint, "published": published, "options": options, "objects": objects}
    clip = open_clip(video, preset, device, reuse=False, **used, **misspelt)
    where: dict[str, Any] = {"grid": grid, "mask": mask, "query_frame": query_frame, "refill": refill}
    where |= {"random": random, "moving": moving, "every": every, "horizon": horizon}
    tracks = clip.track(points, ids, objects=objects, geometry=geometry, **where)
    frames: Any = clip.frames
    if isinstance(frames, LazyFrames):
        frames.close()
    elif clip.entry and frames.nbytes > HELD_BY_TRACKS:
        frames = LazyFrames(clip.entry, clip.meta)
    return replace(tracks, frames=frames)


def segment(
    video: Video,
    marks: Marks = None,
    masks: Picture | Mapping[int, Picture] | None = None,
    *,
    device: str | torch.device = "auto",
    **options: Any,
) -> Objects:
    """The masks of objects in all frames: :func:`open_clip`, then :meth:`Clip.segment`, which explain the arguments."""
    own = {key: options.pop(key) for key in Segmentation.model_fields if key in options}
    return open_clip(video, DRAFT, device, **options).segment(marks, masks, **own)


def reconstruct(
    video: Video,
    *,
    objects: Objects | None = None,
    lens: Mapping[str, Any] | None = None,
    device: str | torch.device = "auto",
    **options: Any,
) -> Geometry:
    """The cameras and the depth: :func:`open_clip`, then :meth:`Clip.reconstruct`, which explain the arguments."""
    own = {key: options.pop(key) for key in GeometryOptions.model_fields if key in options}
    return open_clip(video, DRAFT, device, **options).reconstruct(objects, lens, **own)


def load_geometry(path: str | os.PathLike[str]) -> Geometry:
    """Read the geometry in a video's folder of results, or in a folder that :meth:`Geometry.save` has written."""
    stored, folder = stored_geometry.load_geometry(path), Path(os.path.abspath(path))
    results = next(filter(is_results, (folder, *folder.parents[:2])), None)
    frames = None
    with contextlib.suppress(InputError):  # the source of a long video may have been moved
        frames = results and open_results(results).originals()
    return Geometry(**vars(stored), frames=frames)


@default_modes()
def open_clip(
    video: Video,
    preset: str = "quick",
    device: str | torch.device = "auto",
    *,
    fps: float = STILL_FPS,
    checkpoint: str | os.PathLike[str] | None = None,
    published: Mapping[str, Any] | None = None,
    reuse: bool = True,
    options: Mapping[str, Any] | None = None,
    objects: Objects | None = None,
    **frames: Any,
) -> Clip:
    """Read a video and hold it open, to track points in several calls.

    Args:
        video: a video file, a folder of images, or frames uint8 [T, H, W, 3] RGB. Or a video's folder in the results
            of a run, whose frames and options then replace the defaults, and whose masks and models are reused.
            Or one of the clips of :func:`list_clips`, or a list of the files of one recording (docs/clips.md).
            Frames may be any iterable, have their channels first, or be floats from 0 to 1 or to 255.
        preset: ``quick``, ``live`` or any other. One with a motion model is fitted first; see :func:`everypoint.fit`.
        device: ``auto``, ``cpu``, ``cuda``, ``cuda:1`` or a ``torch.device``.
        fps: frames per second of an array. Files have their own.
        checkpoint: a model of everypoint, OmniMotion or OmniTrackFast, which tracks instead of the preset.
        published: options of the latter two, such as ``{"near": -0.5, "far": 0.5}``; see docs/published.md.
        reuse: keep what was computed of a long video for further calls, as far as memory is free.
        options: changes to the preset, such as ``{"semantic": None}``; see docs/config.md.
        objects: of :func:`segment`, for the fit of a preset with a model.
        frames: which frames are used and at what size, as in the section ``frames`` of docs/config.md: ``start``,
            ``stride``, ``max_frames``, ``max_side`` and so on.

    Raises :class:`everypoint.errors.EverypointError` for a video, preset or option that cannot be used.

    >>> clip = everypoint.open_clip("clip.mp4", preset="chain", start=2)
    >>> clip.frames.shape, clip.meta.fps
    ((6, 48, 64, 3), 25.0)
    """
    if published and checkpoint is None:
        raise ConfigError("published options belong to a checkpoint", cure="pass checkpoint as well")
    device = checked_device(device)
    if checkpoint is not None and is_model_file(last_checkpoint(Path(checkpoint)) or checkpoint):
        if published:
            raise ConfigError(f"{checkpoint} is a model of everypoint", "it has no published options", "leave them out")
        return _with_model(video, Path(checkpoint), device, fps, frames, options, reuse=reuse)
    name = preset if checkpoint is None else "imported"
    if not options and (model := finished_model(video, name)):
        return _with_model(video, model, device, fps, frames, None, reuse=reuse)
    chosen = preset_in_force(video, name, {**(published or {}), **(options or {})}, "open_clip")
    footage = open_footage(video, fps, frames, "open_clip", chosen).on(device)
    if not (isinstance(chosen, ModelPreset) or chosen.stored_flows):
        return Clip.of(footage, name, chosen, model=checkpoint and Path(checkpoint), reuse=reuse)
    from everypoint.pipeline.plan import in_process  # which the other presets never load

    if not isinstance(chosen, ModelPreset):
        return in_process.with_stored_inputs(footage, name, chosen, reuse=reuse)
    return in_process.fit(footage, name, chosen, objects, reuse=reuse)


def _with_model(
    video: Video,
    path: Path,
    device: str,
    fps: float,
    frames: Mapping[str, Any],
    options: Mapping[str, Any] | None,
    *,
    reuse: bool,
) -> Clip:
    from everypoint.pipeline.clip.models import footage_for, open_model

    device = options_in_force(video).device if device == "auto" else device
    saved = open_model(path, device, options)
    return Clip.of_model(footage_for(saved, video, fps, frames).on(device), saved, reuse=reuse)
