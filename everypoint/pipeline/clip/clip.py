"""A video held open with one preset. Every entry point tracks, segments and propagates through this class."""

from __future__ import annotations

import functools
import logging
import os
from collections.abc import Callable, Iterator, Mapping, Sequence
from dataclasses import replace
from pathlib import Path
from typing import TYPE_CHECKING, Any, Self, cast

import numpy as np
from numpy.typing import ArrayLike

from everypoint.base.artifacts import stored_tracks
from everypoint.base.artifacts.flows import FlowStore
from everypoint.base.artifacts.memory import free_memory
from everypoint.base.artifacts.points import Corrections
from everypoint.base.artifacts.video import VideoMeta
from everypoint.base.numerics.modes import default_modes
from everypoint.base.track_arrays import TracksWithError
from everypoint.config.applications.measure import Lens
from everypoint.config.applications.reconstruction import GeometryOptions
from everypoint.config.applications.segmentation import Segmentation
from everypoint.config.cost import CACHED_STEPS_MB, TORCH_MB, Size
from everypoint.config.load import checked
from everypoint.config.presets import load_preset
from everypoint.config.sections import PaintOptions
from everypoint.config.trackers import ModelPreset, Preset
from everypoint.config.variants import preset_of
from everypoint.data.video.originals import originals_of
from everypoint.data.video.sources.beside import has_layers
from everypoint.data.video.sources.discover import Entry
from everypoint.errors import InputError
from everypoint.pipeline.clip.arguments import Marks, Points, asked_objects, asked_points
from everypoint.pipeline.clip.footage import Footage
from everypoint.pipeline.clip.geometry import geometry_for, reconstructed, settled
from everypoint.pipeline.clip.horizons import track_ahead
from everypoint.pipeline.clip.mask_arguments import asked_masks, cells_in_mask
from everypoint.pipeline.clip.objects import checked_objects, segmented, segmented_masks
from everypoint.pipeline.clip.parts import WholeAnswer
from everypoint.pipeline.clip.queries import QuerySet
from everypoint.pipeline.jobs import costs, devices
from everypoint.pipeline.jobs.device import torch_device
from everypoint.results import Dense, Geometry, Tracks
from everypoint.trackers.clip import ClipTracker
from everypoint.trackers.corrections import with_queries
from everypoint.trackers.growing import Growing
from everypoint.trackers.preview import LiveTracks, Rank, fields_of, rated_of
from everypoint.trackers.quick.preparation import Preparation
from everypoint.trackers.quick.steps import Steps
from everypoint.trackers.refill import refilled
from everypoint.trackers.track_inputs import TrackInputs

if TYPE_CHECKING:
    from everypoint.applications.propagate.annotations import Annotations
    from everypoint.applications.propagate.result import Propagated
    from everypoint.applications.reconstruction.result import Geometry as StoredGeometry
    from everypoint.applications.segmentation.objects import Objects
    from everypoint.data.video.masks import Picture
    from everypoint.pipeline.clip.models import Saved

PEAKS = "appearance/{}/peaks.npz"  # of a preset, in the results of a video
DRAFT = "draft"  # the preset that answers at once

logger = logging.getLogger(__name__)


def _delegated(name: str) -> Any:
    """A property that delegates to the member ``name`` of the clip's :class:`ClipTracker`."""
    return property(lambda clip: getattr(clip.tracker, name), lambda clip, value: setattr(clip.tracker, name, value))


class Clip:
    """A video held open, in which each call of :meth:`track` reuses what the earlier ones have computed.

    Long videos need several GB for this. Where these are not free, each call computes all again.

    :func:`everypoint.open_clip` makes one.

    Attributes:
        frames: uint8 [T, H, W, 3] RGB at working size. Those of a long video are decoded on demand.
        meta: describes them: ``fps``, ``original_size``, ``start``, ``stride``, ``cuts`` and more.
        preset: the options of the tracker.
        name: of the preset.
    """

    frames: np.ndarray = _delegated("frames")
    meta: VideoMeta = _delegated("meta")
    preset: Preset = _delegated("preset")
    name: str = _delegated("name")
    device: Any = _delegated("device")
    preparation: Preparation = _delegated("preparation")
    grows: bool = _delegated("grows")
    grow: Callable[..., Growing] = _delegated("grow")
    within: Callable[..., TracksWithError] = _delegated("within")
    in_original: Callable[..., TracksWithError] = _delegated("in_original")
    to_original: Callable[..., np.ndarray] = _delegated("to_original")
    with_labels: Callable[..., ClipTracker] = _delegated("with_labels")

    def __init__(
        self,
        frames: np.ndarray,
        meta: VideoMeta,
        preset: Preset,
        name: str,
        device: str = "auto",
        source: Entry | np.ndarray | None = None,
        checkpoint: Path | None = None,
        *,
        stored: TrackInputs | None = None,
        seed: int = 0,
        reuse: bool = True,
        entry: Entry | None = None,
        footage: Footage | None = None,
        unfinished: Path | None = None,
    ) -> None:
        """Prefer :meth:`of`, whose ``footage`` stands for the frames, their source, the device and the seed.

        Args:
            frames: at working size.
            meta: describes them.
            preset: the options of the tracker.
            name: of the preset.
            device: ``auto``, ``cpu`` or ``cuda``.
            source: what the frames were read from. If they were shrunk, each call reads it again at its own size.
            checkpoint: the file of a model.
            stored: what the stages of the preset have made.
            seed: that these stages had.
            reuse: whether to keep what was computed of a long video for further calls.
            entry: the file or folder that has the frames' names and the sound, if ``source`` is not to be read again.
            footage: the opened video.
            unfinished: a folder that keeps the tracks of a long video, so that another process can continue.
        """
        if footage is None:
            footage = Footage(frames, meta, entry if source is None else source, resized=source is None)
            footage = footage.with_options(device=device, seed=seed)
        device = footage.config.device
        on_gpu = preset.uses_torch and device != "cpu" and devices.likely()  # which spares the import of torch
        place = torch_device(device) if preset.needs_device or on_gpu else "cpu"
        inputs = stored or TrackInputs(frames, model=checkpoint)
        if preset.fits_model and isinstance(inputs.model, Path):
            from everypoint.motion.files import load_model

            inputs = replace(inputs, model=load_model(inputs.model, place))
            inputs.model.restore_luma(frames)
        self.footage = footage
        self.entry = footage.entry
        self.model = inputs.model
        self.tracker = ClipTracker(
            replace(inputs, originals=None if footage.resized else originals_of(footage.source, meta)),
            meta,
            preset,
            name,
            seed=footage.config.seed,
            device=place,
            unfinished=unfinished,
            keep=_steps_to_cache(frames, preset) if reuse else 0,
        )
        self._object_tracker: tuple[Objects, ClipTracker] | None = None

    @classmethod
    def of(
        cls,
        footage: Footage,
        name: str,
        preset: Preset | None = None,
        *,
        model: Any = None,
        flow: Sequence[str] = (),
        features: str | None = None,
        appearance: str | None = None,
        **more: Any,
    ) -> Self:
        """A video with a preset, by default with the options in force.

        ``model``, ``flow``, ``features`` and ``appearance`` are the paths of what the preset's stages have stored. The
        model may also be loaded already. ``more`` are arguments of the constructor.
        """
        from everypoint.correspondences.features.stored import load_features

        stored = TrackInputs(
            footage.frames,
            flows=FlowStore(list(map(Path, flow))) if flow else None,
            features=load_features(features) if features else None,
            model=Path(model) if isinstance(model, str) else model,
            appearance=Path(appearance) if appearance else footage.results and footage.results / PEAKS.format(name),
        )
        preset = preset or preset_of(footage.config, name)
        return cls(footage.frames, footage.meta, preset, name, stored=stored, footage=footage, **more)

    @classmethod
    def of_model(cls, footage: Footage, saved: Saved, *, reuse: bool = True, blank: bool = False) -> Self:
        """A video with a saved model; raises :class:`InputError` if that has other frames.

        ``blank``: the frames are placeholders, for a model without its video.
        """
        from everypoint.pipeline.clip.models import check_video

        check_video(saved, footage)
        if not blank:
            saved.model.restore_luma(footage.frames)
        return cls.of(footage, saved.name, saved.preset, model=saved.model, reuse=reuse)

    @functools.cached_property
    def unrefined(self) -> Clip:
        """The same clip without refinement, so that the model alone gives the tracks."""
        preset = cast(ModelPreset, self.preset)
        windows, footage = preset.windows.model_copy(update={"align": False}), self.footage
        preset = preset.model_copy(update={"refine": False, "windows": windows})
        stored = TrackInputs(footage.frames, model=self.model, model_alone=True)
        return Clip(footage.frames, footage.meta, preset, self.name, stored=stored, footage=footage)

    @default_modes()
    def prepare(self) -> None:
        """Compute now what all points share; otherwise the first call of :meth:`track` does."""
        self.tracker.prepare()

    def original_frames(self) -> Iterator[np.ndarray]:
        """The frames one by one, at their original size where the source is known."""
        return self.footage.original_frames()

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
        objects: Objects | None = None,
        geometry: Geometry | bool | None = None,
    ) -> Tracks:
        """Follow points through all frames, both ways in time.

        Args:
            points: [N, 3], rows (t, x, y): a frame, counted from 0 among those in use, and a position in it. Or a
                file of labels, with their names and corrections: ours, or of DeepLabCut, SLEAP, ImageJ or TrackMate.
                A table (pandas, Polars, Arrow, records, a dictionary) is read like a file, by its columns' names. With
                only t, x and y, it is refused under start or stride, where t would be ambiguous.
            ids: a name per point; None: their numbers.
            corrections: further places of the points, see :class:`Corrections`.
            grid: instead of points, a regular grid with this many along the longer side. Default: 32.
            mask: keeps the points of the grid that lie on its objects: [h, w] of any size, or an image file.
            query_frame: the frame of the grid and the mask.
            refill: start new points wherever a part of a frame has no visible one, up to 5,000 or this many. A mask
                limits them; it can then be one per frame, as a sequence, a dictionary or a folder.
            random: instead of the grid, this many random points in random frames.
            moving: the share of them that is drawn from what moves.
            every: start a new grid every so many frames.
            horizon: follow each point forwards through only this many frames; see :class:`Tracks`.
            objects: of :meth:`segment`. Each track gets the name of its object, and a grid lies on them alone.
            geometry: of :meth:`reconstruct`, or True to compute it. Points at rest then follow the cameras, and tracks
                get ``xyz``. None: only for the results of a run with geometry.

        Raises :class:`InputError` for points outside the video.

        >>> clip = everypoint.open_clip("clip.mp4")
        >>> clip.track([(0, 30, 20), (5, 42.5, 20)], ["nose", "tail"]).xy[5, 1].tolist()
        [42.5, 20.0]
        >>> clip.track(grid=4).xy.shape
        (8, 12, 2)
        """
        objects = checked_objects(objects, self.footage)
        where: dict[str, Any] = {"grid": grid, "mask": mask, "query_frame": query_frame, "refill": refill}
        where |= {"random": random, "moving": moving, "every": every, "horizon": horizon}
        request = asked_points(self.footage, points, ids, corrections, objects=objects, **where)
        return self.answer(request, objects, geometry_for(self.footage, geometry, objects))

    @default_modes()
    def answer(
        self, request: QuerySet, objects: Objects | None = None, geometry: StoredGeometry | None = None
    ) -> Tracks:
        """Track a validated request, refill its grid, add a model's depth, and constrain tracks to their objects."""
        if request.horizon:
            if geometry is not None:
                raise InputError("tracks with a horizon cannot use geometry", cure="leave one of them out")
            ahead = track_ahead(self.tracker, self.footage, request)
            return self._finished(objects.label(ahead) if objects else ahead, request, None)
        return self._finished(self._tracked(request, objects, geometry), request, objects)

    def answer_in_parts(self, request: QuerySet, objects: Objects | None, geometry: StoredGeometry | None) -> Growing:
        """The same tracks as they become final. The caller constrains them to its objects, which it may still edit."""
        if self.grows and geometry is None:
            return self.tracker_with(objects).grow(request.queries, request.corrections)
        return WholeAnswer(lambda: self._tracked(request, objects, geometry))

    def _tracked(
        self, request: QuerySet, objects: Objects | None, geometry: StoredGeometry | None
    ) -> stored_tracks.Tracks:
        tracker = self.tracker_with(objects)
        found = tracker.track(request.queries, request.ids, request.corrections)
        if request.refill:
            found = refilled(found, request.refill, tracker.track)
        if self.preset.fits_model:
            from everypoint.motion.windows import with_depth

            found = with_depth(found, self.model)
        if geometry is not None:
            found = settled(found, request, geometry, self.footage, objects)
        return found

    def tracker_with(self, objects: Objects | None) -> ClipTracker:
        """The tracker that uses the masks of these objects. The most recent one is cached."""
        if objects is None:
            return self.tracker
        if self._object_tracker is None or self._object_tracker[0] is not objects:
            self._object_tracker = objects, self.tracker.with_labels(objects.coarse)
        return self._object_tracker[1]

    def _finished(
        self, found: stored_tracks.Tracks, request: QuerySet, objects: Objects | None, final: np.ndarray | None = None
    ) -> Tracks:
        """Convert a tracker's result to the public :class:`Tracks`. Both ``answer`` and ``follow`` end here."""
        tracks = replace(Tracks(**vars(found)), frames=self.frames, final=final).with_roles(request.roles)
        return tracks if objects is None else objects.hold(tracks)

    @default_modes()
    def segment(
        self, marks: Marks = None, masks: Picture | Mapping[int, Picture] | None = None, **options: Any
    ) -> Objects:
        """The masks of objects in all frames; see docs/objects.md.

        Args:
            marks: by the name of each object, its clicks (t, x, y), clicks outside it (t, x, y, False), and boxes
                (t, left, top, right, bottom). Or those of one object, a table or a file. None: those beside the video.
            masks: drawn ones with a number per object, as for :meth:`propagate`.
            options: those of the section ``objects`` in docs/config.md.

        Raises :class:`InputError` for a mark outside the frame or the video, and for one that finds nothing.
        """
        marked = asked_objects(self.meta, self.entry, marks, masks)
        chosen = checked(Segmentation, self.footage.config.objects.model_dump() | options, "segment")
        return segmented(self.footage.with_options(objects=chosen), marked)

    @default_modes()
    def reconstruct(
        self, objects: Objects | None = None, lens: Mapping[str, Any] | None = None, **options: Any
    ) -> Geometry:
        """The cameras and the depth of every shot; see docs/geometry.md.

        Args:
            objects: of :meth:`segment`. They count as moving, so the cameras are solved from the rest.
            lens: ``focal``, ``centre`` and ``distortion``, as OpenCV finds them. None: that of the video's measures.
            options: those of the section ``geometry`` in docs/config.md, such as ``focal`` and ``depth``.
        """
        chosen = checked(GeometryOptions, self.footage.config.geometry.model_dump() | options, "reconstruct")
        footage, known = self.footage.with_options(geometry=chosen), checked(Lens, lens, "lens") if lens else None
        found = reconstructed(footage, checked_objects(objects, footage), known)
        return Geometry(**vars(found), frames=footage.originals())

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
        """Carry a mask or paint from one frame to all others; see docs/propagate.md.

        Args:
            image: a file or an array of the video's shape, several by frame, or a folder. With transparent pixels it
                is paint, uint8 [H, W, 4]. Otherwise it is a mask, int [H, W], with one value or colour per object.
            frame: that one image belongs to, counted from 0 among those in use. None: that of its name, or the first.
            mask: take an image with transparency as a mask.
            warp: of each piece of paint: ``planar``, ``free``, or ``auto`` (default) for the stiffest that fits.
            shading: paint takes the shadows and highlights that fall on its surface. Default: True.
            objects: of :meth:`segment`. Their mattes are the edges behind which paint passes.
            mask_method: what carries a mask: ``motion``, which is this clip's preset; ``sam2``; or ``auto`` (default),
                which is SAM 2 if it is available and the mask has up to 10 objects.

        Raises :class:`InputError` for an image that does not fit, and for presets without dense tracks or a model.
        """
        from everypoint.applications.propagate.annotations import by_name, in_use, read_annotations, read_painted

        if isinstance(image, (str, os.PathLike)) and has_layers(Path(image)):
            given = read_painted(Path(image), self.meta)
        else:
            if frame is None and isinstance(image, (str, os.PathLike)):
                image = in_use(by_name([Path(image)], self.meta, self.entry), self.meta)
            frame = 0 if frame is None else self.meta.bounds.frame(frame)
            given = read_annotations(image if isinstance(image, Mapping) else {frame: image}, self.meta, mask=mask)
        passed = {"warp": warp, "shading": shading, "mask_method": mask_method}
        changes = {key: value for key, value in passed.items() if value is not None}
        options = checked(PaintOptions, self.footage.config.paint.model_dump() | changes, "propagate")
        return self.carry(given, options, checked_objects(objects, self.footage))

    @default_modes()
    def carry(self, given: Annotations, options: PaintOptions, objects: Objects | None = None) -> Propagated:
        """Propagate images that have been read and validated."""
        from everypoint.applications.propagate.result import Propagated, propagate

        if given.layers:
            carried = (
                self.carry(given._replace(images={t: image}, layers=()), options.model_copy(update=changes), objects)
                for t, image, changes in given.layers
            )
            return functools.reduce(Propagated.under, carried)
        masks = segmented_masks(self.footage, given, options.mask_method, logger.warning)
        return masks or propagate(self.tracker, self.model, given, self.entry, options, objects, self.footage)

    def follow(
        self,
        points: Points = None,
        ids: Sequence[str] | None = None,
        corrections: Corrections | None = None,
        *,
        grid: int | None = None,
        mask: str | os.PathLike[str] | ArrayLike | None = None,
        query_frame: int = 0,
        objects: Objects | None = None,
    ) -> Iterator[Tracks]:
        """The same as :meth:`track`, at once and then better: first a draft, then the final tracks piece by piece.

        Each item has all points and frames. The last one is what :meth:`track` returns. Windows become final from the
        first query outwards; stop whenever the tracks are good enough.

        >>> for tracks in everypoint.open_clip("clip.mp4").follow([(0, 30, 20)]):
        ...     print(tracks.xy.shape, tracks.final.all())
        (8, 1, 2) False
        (8, 1, 2) True
        """
        objects = checked_objects(objects, self.footage)
        where: dict[str, Any] = {"grid": grid, "mask": mask, "query_frame": query_frame}
        request = asked_points(self.footage, points, ids, corrections, objects=objects, **where)
        drafter = ClipTracker(TrackInputs(self.frames), self.meta, load_preset(DRAFT, source="follow"), DRAFT)
        draft = drafter.track(request.queries, request.ids, request.corrections)
        yield self._finished(draft, request, objects, np.zeros(len(self.frames), bool))
        geometry = geometry_for(self.footage, None, objects)  # which needs whole tracks
        if self.grows and len(request.queries) and geometry is None:
            growing = self.tracker_with(objects).grow(request.queries, request.corrections)
            for found, final in self.grown(draft, growing, request.corrections):
                yield self._finished(found, request, objects, final)
        else:
            yield replace(self.answer(request, objects, geometry), final=np.ones(len(self.frames), bool))

    def grown(
        self, draft: stored_tracks.Tracks, growing: Growing, corrections: Corrections
    ) -> Iterator[tuple[stored_tracks.Tracks, np.ndarray]]:
        """Yield the tracks after each step, with the frames, bool [T], in which all are final.

        Frames that have not been tracked yet keep the tracks of ``draft``.
        """
        look, frames = int(draft.queries[0, 0]), range(len(self.frames))
        live = LiveTracks(draft.visible.shape, with_queries(draft.queries, corrections), self.meta.cuts)
        live.write(0, rated_of(draft), Rank.DRAFT)
        while growing.distance(look, frames) is not None:
            with default_modes():
                for columns, first, tracks, rank in growing.extend(look, frames):
                    live.write(first, tracks, rank, columns)
            yield replace(draft, **fields_of(live.rows), meta=self.tracker.made), live.final

    @default_modes()
    def dense(self, frame: int, *, cell: int = 1, mask: str | os.PathLike[str] | ArrayLike | None = None) -> Dense:
        """Track every pixel of a frame through the clip. Models do so as in :meth:`Model.dense`, also imported ones.

        Only they take ``cell``. Other presets always work in cells of 2 px, and interpolate between them.
        Pixels outside a ``mask``, which is given as to :meth:`track`, are never visible.

        Raises :class:`InputError` for a frame that does not exist, for presets that have neither a model nor cheap
        flows, and with flows for more than 256 frames.

        >>> xy, visible = everypoint.open_clip("clip.mp4").dense(0).at(7)
        >>> xy.shape, visible.shape
        ((48, 64, 2), (48, 64))
        """
        frame = self.meta.bounds.frame(frame)
        inside = asked_masks(self.footage, mask)(frame)
        if inside is not None and not inside.any():
            raise InputError(f"the mask marks nothing in frame {frame}", cure="choose another frame or mask")
        if self.preset.fits_model or self.preset.reads_checkpoint:
            from everypoint.pipeline.clip.dense import dense_tracks

            tracker = self.unrefined.tracker if self.preset.fits_model else self.tracker
            found = dense_tracks(tracker, self.model, frame, cell, inside)
        elif cell == 1:
            found = self.tracker.dense(frame)
        else:
            raise InputError(f"the preset {self.name} has cells of its own", cure="pass cell only to a model")
        return Dense(**vars(found if inside is None else found.within(cells_in_mask(inside, found.visible.shape[1:]))))


def _steps_to_cache(frames: np.ndarray, preset: Preset) -> int:
    """How many prepared steps of a long video stay in memory for further calls."""
    steps = Steps(np.arange(len(frames)), frames.shape[1:3], frame_bytes=1)  # at most; not all are key frames
    one = costs.tracks(Size(len(steps.frames(0)), *frames.shape[1:3]), preset, 1).megabytes - TORCH_MB
    return min(len(steps), int(min(CACHED_STEPS_MB, free_memory() / 3e6) / max(one, 1)))
