"""The geometry of an opened video: computed with the options in force, or that of its run."""

from typing import TYPE_CHECKING

import numpy as np

from everypoint.base.artifacts.stored_tracks import Tracks
from everypoint.base.artifacts.video import hashes_conflict
from everypoint.config.applications.measure import Lens, MeasureOptions
from everypoint.config.depth import DepthFiles
from everypoint.config.load import read_measure
from everypoint.config.reading.checking import checked
from everypoint.data.video.sources.user_files import user_file
from everypoint.errors import InputError
from everypoint.pipeline.clip.footage import Footage
from everypoint.pipeline.clip.queries import QuerySet
from everypoint.pipeline.clip.runs import parent_of
from everypoint.pipeline.jobs.device import torch_device

if TYPE_CHECKING:
    from everypoint.applications.reconstruction.result import Geometry
    from everypoint.applications.segmentation.objects import Objects


def reconstructed(footage: Footage, objects: Objects | None, lens: Lens | None = None) -> Geometry:
    """Solve the cameras and the depth. ``lens`` replaces that of the options in force."""
    from everypoint.applications.reconstruction.prior import DepthPrior
    from everypoint.applications.reconstruction.reconstruct import reconstruct

    options, entry, prior = footage.config.geometry, footage.entry, None
    if isinstance(options.depth, DepthFiles):
        folder = user_file(options.depth.folder or "", parent_of(footage.meta.name), entry, depth=True)
        prior = DepthPrior(options.depth, 1, folder=folder, entry=entry)
    elif options.depth:
        prior = DepthPrior(options.depth, options.depth_every, torch_device(footage.config.device))
    if lens := lens or lens_in_force(footage):
        lens.check_fits(footage.meta.original_size)
    labels = objects.coarse if objects else None
    return reconstruct(footage.frames, footage.meta, options, lens, labels, prior)


def lens_in_force(footage: Footage) -> Lens | None:
    """The lens of ``NAME.measure.yaml`` beside the video, or else that of the configuration."""
    config, name = footage.config, footage.meta.name
    options = config.measure.model_dump() | config.changes_of("measure", name, parent_of(name))
    beside = read_measure(footage.entry.measure if footage.entry else None)
    return checked(MeasureOptions, options | beside, "measure").lens


def geometry_for(footage: Footage, given: Geometry | bool | None, objects: Objects | None) -> Geometry | None:
    """What the argument ``geometry`` of ``track`` stands for. Raises :class:`InputError` for that of another video."""
    if not (footage.config.geometry.enabled if given is None else given):
        return None
    from everypoint.applications.reconstruction.result import CAMERAS, Geometry, load_geometry

    if not isinstance(given, Geometry):
        stored = footage.results and footage.config.geometry.enabled and footage.results / "geometry" / CAMERAS
        return load_geometry(stored) if stored and stored.is_file() else reconstructed(footage, objects)
    meta = footage.meta
    same_frames = [given.meta["start"], given.meta["stride"], len(given.depth)] == [
        meta.start,
        meta.stride,
        meta.frames,
    ]
    other_video = hashes_conflict(given.meta["source_hash"], meta.source_hash)
    if not same_frames or given.frame_size != meta.original_size or other_video:
        cure = "reconstruct the same video, with the same start, stride and max_frames"
        raise InputError(f"this is not the geometry of {meta.name}", cure=cure)
    return given


def settled(tracks: Tracks, request: QuerySet, geometry: Geometry, footage: Footage, objects: Objects | None) -> Tracks:
    """Tracks whose points at rest follow the cameras. Those that a person has corrected or marked as objects stay."""
    from everypoint.applications.reconstruction.at_rest import with_geometry

    free = ~np.isin(np.arange(len(tracks.queries)), request.corrections.column)
    if objects is not None:
        free &= objects.label(tracks).objects == ""
    return with_geometry(tracks, geometry, footage.frames, free)
