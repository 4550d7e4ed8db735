"""Motion models in Python: ``everypoint.fit`` and ``everypoint.load_model``."""

import os
from collections.abc import Iterator, Mapping, Sequence
from dataclasses import replace
from pathlib import Path
from typing import Any, Literal, overload

import numpy as np
import torch
from numpy.typing import ArrayLike
from torch import Tensor

from everypoint.applications.exports.ply import ply_text
from everypoint.applications.propagate.result import Propagated
from everypoint.applications.segmentation.objects import Objects
from everypoint.base.artifacts import atomic
from everypoint.base.artifacts.points import Corrections
from everypoint.base.artifacts.users_files import writing
from everypoint.base.host import system
from everypoint.base.numerics.modes import default_modes
from everypoint.config.extensions.functions import Functions, passing
from everypoint.config.trackers import ModelPreset
from everypoint.data.video.decoding.decode import STILL_FPS
from everypoint.data.video.masks import Picture
from everypoint.errors import ConfigError, InputError
from everypoint.motion import files
from everypoint.motion.fitted_map import FittedMap, Mapped
from everypoint.motion.model import VideoModel
from everypoint.motion.windows import WindowedModel
from everypoint.pipeline.clip.arguments import Points, checked_device
from everypoint.pipeline.clip.clip import Clip
from everypoint.pipeline.clip.dense import dense_depth
from everypoint.pipeline.clip.models import blank_footage, footage_for, open_model
from everypoint.pipeline.clip.opening import Video, open_footage, preset_in_force
from everypoint.pipeline.clip.rendering import canonical_cloud, rendered
from everypoint.pipeline.plan import in_process
from everypoint.results import Dense, Geometry, Tracks

__all__ = ["Model", "fit", "load_model"]
system.allow_forks()  # for the workers of multiprocessing


class Model:
    """The motion model of one video. It answers for any point in any frame, also where the point is occluded.

    Positions are raster pixels of the original frames. Depths are pseudo-depths: they order the surfaces of this
    video, larger is farther, and they have no unit. In a long video, each temporal window has its own scale of depths.
    :func:`fit` and :func:`load_model` make a model.
    """

    def __init__(self, clip: Clip, *, has_frames: bool = True) -> None:
        self._clip, self._has_frames, self.meta = clip, has_frames, clip.meta
        self.network: VideoModel | WindowedModel = clip.model
        self._map = FittedMap(self.network, self.meta.bounds, self.meta.cuts, self.meta.interruptions)

    def __repr__(self) -> str:
        height, width = self.meta.original_size
        return f"Model({self._clip.name}, {self.meta.frames} frames of {width}x{height})"

    def track(
        self,
        points: Points = None,
        ids: Sequence[str] | None = None,
        corrections: Corrections | None = None,
        *,
        grid: int | None = None,
        mask: str | os.PathLike[str] | ArrayLike | None = None,
        query_frame: int = 0,
        refill: bool | int = False,
        random: int | None = None,
        moving: float | None = None,
        every: int | None = None,
        horizon: int | None = None,
        refine: bool = True,
        objects: Objects | None = None,
        geometry: Geometry | bool | None = None,
    ) -> Tracks:
        """Follow points through all frames, as :meth:`everypoint.Clip.track` does. ``tracks.depth`` [T, N] is set too.

        Refinement and the vote on visibility need the video. Without ``refine`` the model alone answers, much faster.
        """
        clip = self._clip if refine else self._clip.unrefined
        if geometry:
            self._require_video("use geometry")
        if moving:
            self._require_video("tell what moves")
        where: dict[str, Any] = {"grid": grid, "mask": mask, "query_frame": query_frame, "refill": refill}
        where |= {"random": random, "moving": moving, "every": every, "horizon": horizon}
        found = clip.track(points, ids, corrections, objects=objects, geometry=self._has_frames and geometry, **where)
        return found if self._has_frames else replace(found, frames=None)

    @overload
    def map(
        self, xy: ArrayLike, i: ArrayLike, j: ArrayLike, *, full: Literal[False] = False, **more: Any
    ) -> Tensor: ...
    @overload
    def map(self, xy: ArrayLike, i: ArrayLike, j: ArrayLike, *, full: Literal[True], **more: Any) -> Mapped: ...
    def map(  # type: ignore[misc]
        self,
        xy: ArrayLike,
        i: ArrayLike,
        j: ArrayLike,
        *,
        window: int | None = None,
        choose_depth: bool = True,
        full: bool = False,
    ) -> Tensor | Mapped:
        """Map points [..., 2] of frames ``i`` into frames ``j``, as a tensor. Frames broadcast against the points.

        Gradients reach the points and ``model.network.parameters()``. All frames must lie in one of :attr:`windows`.
        As in :meth:`track`, a point at an edge takes the depth nearby that agrees best with the long tracks.
        ``choose_depth=False`` reads the depth map alone, which is much faster.

        ``full=True`` returns a named tuple of tensors: ``xy`` [..., 2], and ``visible`` [...] and ``depth`` [...] as
        ``track(refine=False)`` gives them. The depth has gradients too.
        """
        xy, i, j = (list(given) if isinstance(given, Iterator) else given for given in (xy, i, j))
        there = self._map.map(xy, i, j, window, choose_depth=choose_depth)
        return Mapped(there, *self._map.visible_and_depth(xy, i, j, window)) if full else there

    def canonical(self, xy: ArrayLike, t: ArrayLike, *, window: int | None = None, choose_depth: bool = True) -> Tensor:
        """The canonical points [..., 3] of points of frames ``t``; see :meth:`map`. A long video needs ``window``."""
        return self._map.canonical(xy, t, window, choose_depth=choose_depth)

    def from_canonical(self, points: ArrayLike, t: ArrayLike, *, window: int | None = None) -> Tensor:
        """The positions [..., 2] in frames ``t`` of :meth:`canonical` points."""
        return self._map.from_canonical(points, t, window)

    @property
    def windows(self) -> list[range]:
        """The frames of each temporal window, which has its own canonical space. A short video has one."""
        return list(self._map.windows)

    def loss_parameters(self, window: int = 0) -> dict[str, dict[str, Tensor]]:
        """The trained parameters and buffers of each plug-in loss, by their names. Each window has its own."""
        return dict(self._window(window).loss_state or {})

    def fitted_on(self, window: int = 0) -> list[dict[str, str]]:
        """The ``device`` of the fit and the ``arithmetic`` of its hidden layers, and those of each resumption that
        changed them. Models of earlier releases have no such record.
        """
        return list(self._window(window).fitted_on or [])

    def _require_video(self, action: str) -> None:
        if not self._has_frames:
            raise InputError(f"the model cannot {action} without its video", cure="pass the video to load_model")

    def _window(self, number: int) -> VideoModel:
        return self.network.window(number) if isinstance(self.network, WindowedModel) else self.network

    def propagate(
        self,
        image: Picture | Mapping[int, Picture],
        frame: int | None = None,
        *,
        mask: bool = False,
        warp: str | None = None,
        shading: bool | None = None,
        objects: Objects | None = None,
        mask_method: str | None = None,
    ) -> Propagated:
        """Carry a mask or paint through all frames, as :meth:`everypoint.Clip.propagate` does."""
        self._require_video("propagate")
        return self._clip.propagate(
            image, frame, mask=mask, warp=warp, shading=shading, objects=objects, mask_method=mask_method
        )

    def dense(self, frame: int, *, cell: int = 1, mask: str | os.PathLike[str] | ArrayLike | None = None) -> Dense:
        """The position, visibility and depth of every pixel of a frame in all frames, as ``track(refine=False)`` gives.

        With ``cell=8``, only the centre of each 8 x 8 pixels of the original frame is tracked, which is 64 times less
        work. A ``mask`` saves the work for the pixels outside it, which are then never visible.
        Raises :class:`everypoint.errors.ResourceError` at once if the result does not fit into memory.
        """
        return self._clip.dense(frame, cell=cell, mask=mask)

    @default_modes()
    def depth(self, frame: int, *, cell: int = 1) -> np.ndarray:
        """The pseudo-depth float32 [H, W] of every pixel of an original frame. A larger ``cell`` interpolates it."""
        return dense_depth(self.network, self.meta, frame, cell)

    @default_modes()
    def render(self, frame: int, *, cell: int = 1) -> np.ndarray:
        """A frame uint8 [H, W, 3] as OmniMotion's canonical field renders it. ``cell`` is as in :meth:`depth`.

        A model has its colours after :func:`fit`, and in its file only on request; see :meth:`save`.
        """
        return rendered(self.network, self.meta, frame, cell)

    @default_modes()
    def export_volume(
        self, path: str | os.PathLike[str], *, cell: int = 4, window: int | None = None, overwrite: bool = False
    ) -> None:
        """Write the surfaces of OmniMotion's canonical volume as a coloured point cloud, in a ``.ply`` file.

        It has one point per ``cell`` x ``cell`` pixels of up to 16 frames. A long video needs ``window``.
        """
        if Path(path).suffix.lower() != ".ply":
            raise InputError(f"{path} cannot be written", "a point cloud is a PLY file", "end the name with .ply")
        self._map.require_window(window)
        with writing(path, overwrite=overwrite):
            atomic.write_text(path, ply_text(*canonical_cloud(self._window(window or 0), self.meta, cell)))

    def save(self, path: str | os.PathLike[str], *, colours: bool = False, overwrite: bool = False) -> None:
        """Write the model, for :func:`load_model` or for ``everypoint.track(video, checkpoint=path)``.

        With ``colours``, or the option ``model.field.keep_colours``, the file can :meth:`render` the video.
        ``overwrite`` is as in :meth:`Tracks.export`.
        """
        with writing(path, overwrite=overwrite):
            files.save_model(path, self.network, colours=colours)


def fit(
    video: Video,
    preset: str = "motion-model",
    device: str | torch.device = "auto",
    *,
    options: Mapping[str, Any] | None = None,
    plugins: Functions | None = None,
    folder: str | os.PathLike[str] | None = None,
    store: str | os.PathLike[str] | None = None,
    seed: int | None = None,
    objects: Objects | None = None,
    fps: float = STILL_FPS,
    **frames: Any,
) -> Model:
    """Fit a motion model to a video. With equal options and ``objects``, it is the model of the workflow.

    Args:
        video: a video file, a folder of images, a video's results, or frames uint8 [T, H, W, 3] RGB.
        preset: ``motion-model``, ``cadex-fast``, ``omnimotion-fast``, or any other with a model.
        device: as in :func:`everypoint.open_clip`.
        options: changes to the preset, such as ``{"optimize": {"steps": 1000}}``; see docs/config.md.
        plugins: functions and classes under the names that ``options`` uses; see docs/change-omnimotion.md.
        folder: keeps what the stages make, so that an interrupted fit continues. None: a temporary one.
        store: a store of results, as the option of that name. A model that a run has put there is not fitted again.
        seed: of all random draws, also those of the long tracks unless ``long_tracks.seed`` is set. Default: 0.
        objects: of :func:`everypoint.segment`. The fast models start with each as a layer of their depth.
        fps: frames per second of an array.
        frames: which frames are used and at what size, as in :func:`everypoint.open_clip`.

    Raises :class:`everypoint.errors.EverypointError` for a video, preset or option that cannot be used, and if the
    optimisation diverges.
    """
    device = checked_device(device)
    chosen = preset_in_force(video, preset, options, "fit")
    if not isinstance(chosen, ModelPreset):
        raise ConfigError(f"the preset {preset} has no model", cure="use everypoint.track, or fit motion-model")
    footage = open_footage(video, fps, frames, "fit", chosen).on(device)
    footage = footage if seed is None else footage.with_options(seed=seed)
    work = None if folder is None else Path(folder)
    with passing(plugins):
        return Model(in_process.fit(footage, preset, chosen, objects, work, store=store))


@default_modes()
def load_model(
    path: str | os.PathLike[str],
    video: Video | None = None,
    device: str | torch.device = "auto",
    *,
    plugins: Functions | None = None,
) -> Model:
    """Read what :meth:`Model.save` has written, or a ``model.pt`` of the workflow.

    A checkpoint is a model too, and the folder ``in-progress`` of an unfinished fit stands for its last one.
    The file is all that the model needs. With its ``video``, tracks are also refined if they were before it was saved.
    Pass the whole video, in any format: the model knows its range.
    An encoding or a network that was passed to :func:`fit` must be in ``plugins`` again.
    Raises :class:`everypoint.errors.EverypointError` for another file, or for another video than the model's.
    """
    device = checked_device(device)
    with passing(plugins):
        saved = open_model(Path(path), device)
    if video is not None:
        return Model(Clip.of_model(footage_for(saved, video, STILL_FPS, {}).on(device), saved))
    return Model(Clip.of_model(blank_footage(saved).on(device), saved, blank=True).unrefined, has_frames=False)
