"""Opens a source, a video's results or a job's inputs as :class:`Footage`.

The planner imports this module, so the decoders are loaded when they are needed.
"""

import logging
import math
import os
from collections.abc import Iterable, Mapping
from dataclasses import replace
from pathlib import Path
from typing import Any, cast

import numpy as np

from everypoint.base.artifacts.runs.run_options import load_run_options
from everypoint.base.artifacts.video import VideoMeta, load_frames, load_meta, stored_with_meta
from everypoint.config.reading.checking import checked, deep_merge
from everypoint.config.sections import FramesOptions
from everypoint.config.trackers import Preset
from everypoint.config.user import Config
from everypoint.config.variants import preset_of, start_of
from everypoint.data.video.sizes import working, working_size
from everypoint.data.video.sources.discover import Entry
from everypoint.data.video.sources.listed_clip import ListedClip
from everypoint.data.video.sources.recorded import read_sources
from everypoint.data.video.sources.recording import entry_at, is_recording
from everypoint.errors import ConfigError, InputError, shown
from everypoint.pipeline.clip.footage import Footage
from everypoint.pipeline.clip.frame_arguments import checked_frames
from everypoint.pipeline.clip.runs import has_changed, is_results, moved_source, parent_of, tracked_source

Video = str | os.PathLike[str] | np.ndarray | Iterable[Any] | ListedClip
DEFAULTS = FramesOptions.model_validate({})

logger = logging.getLogger(__name__)


def options_in_force(video: Video | None) -> Config:
    """The run's configuration for a folder of results, else the defaults. The device falls back to the CPU."""
    return options_of_run(Path(cast(str, video))) if is_results(video) else Config.model_validate({})


def options_of_run(results: Path) -> Config:
    """The configuration of the run that has made a video's folder of results."""
    folder = Path(os.path.abspath(results))
    config = load_run_options(folder.parent)
    config = config.model_copy(update={"seed": config.seed_of(folder.name, parent_of(folder.name)), "plugin_code": {}})
    return config.model_copy(update={"device": "auto"}) if config.device == "cuda" else config


def preset_in_force(video: Video, name: str, changes: Mapping[str, Any] | None, caller: str) -> Preset:
    """A preset or variant with the overrides in force for a video, and then with ``changes``."""
    config = options_in_force(video)
    if start := start_of(config, name):
        raise ConfigError(f"{caller} cannot train the model of {start} further", cure=f"fit {name} with everypoint run")
    overrides = deep_merge(config.overrides, {name: changes} if changes else {})
    return preset_of(config.model_copy(update={"overrides": overrides}), name, caller)


def open_footage(video: Video | Entry, fps: float, frames: Mapping[str, Any], caller: str, preset: Preset) -> Footage:
    """Read a file, a folder of images, a video's results or an array, in memory or lazily, as the preset needs.

    ``frames`` has options of that section, ``fps`` is the rate of an array, and messages name the ``caller``.
    """
    from everypoint.data.video.decoding.decode import read_array

    options = checked(FramesOptions, frames, caller)
    if options.on_cut == "split":
        raise ConfigError(f"{caller} cannot split a video", cure="open each shot by itself, with start and max_frames")
    if is_results(video):
        if options.depends() != DEFAULTS.depends():
            raise ConfigError(f"{video} has the frames of its run", cure="open the video itself to choose others")
        return open_results(Path(os.path.abspath(cast(str, video))))
    if isinstance(video, ListedClip):
        video = video.entry
        selected = video.listing.frame_options(options.start, options.stride, options.max_frames)
        options = options.model_copy(update=selected)
    source: Entry | np.ndarray
    if isinstance(video, (str, os.PathLike, Entry)) or is_recording(video):
        source = (video if isinstance(video, Entry) else entry_at(video)).with_options(options)
        images, meta = _read(source, options, preset)
    else:
        if not 0 < fps < math.inf:
            raise InputError(f"fps is {fps}", cure="pass the frames per second of the array")
        source = checked_frames(video, _frames_needed(options, fps))
        images, meta = read_array(source, options, fps)
    for warning in meta.warnings:
        logger.warning("%s: %s", meta.name, warning)
    return Footage(images, meta, source, resized=options.resize is not None, chosen=options)


def _frames_needed(options: FramesOptions, fps: float) -> int | None:
    """How many frames of an iterable must be read, which may be endless; None for all."""
    from everypoint.data.video.decoding.ranges import in_frames

    used = in_frames(Entry("frames", "images", Path("frames")), options, fps)
    return used.max_frames and used.start + used.stride * (used.max_frames - 1) + 1


def _read(entry: Entry, options: FramesOptions, preset: Preset) -> tuple[Any, VideoMeta]:
    """Decode a video. A long one is decoded lazily, unless the preset needs all frames in memory."""
    from everypoint.data.video.decoding.decode import read_frames
    from everypoint.data.video.decoding.ranges import in_frames, size_of
    from everypoint.data.video.lazy import open_video
    from everypoint.pipeline.jobs.costs import reads_windows

    options = in_frames(entry, options)
    in_windows = reads_windows(preset)
    if preset.fits_model and (size := size_of(entry)):
        count = working(size, options).frames
        in_windows = preset.in_windows(count)
    return open_video(entry, options) if in_windows else read_frames(entry, options)


def open_results(folder: Path) -> Footage:
    """Open the frames that a run has stored. A long video is decoded from its source instead."""
    entry = tracked_source(folder, read_sources(folder.parent))
    meta = load_meta(folder / "frames")
    if entry and has_changed(entry, meta):
        logger.warning("%s has changed since it was tracked, so it is not used", shown(entry.path))
        entry = None
    if stored_with_meta(folder / "frames"):
        return of_results(folder, load_frames(folder / "frames"), meta, entry)
    if entry is None:
        raise moved_source(meta)
    return of_results(folder, frames_for(str(folder / "frames" / "video.json"), None, entry), meta, entry)


def of_results(folder: Path, frames: Any, meta: VideoMeta, entry: Entry | None) -> Footage:
    """Build the footage of a folder of results from frames that are already open."""
    config = options_of_run(folder)
    return Footage(frames, _completed(meta, frames, entry), entry, was_resized(config, meta.name), config, folder)


def was_resized(config: Config, name: str) -> bool:
    """Whether a configuration gives a video or shot an exact size."""
    return config.changes_of("frames", name, parent_of(name)).get("resize", config.frames.resize) is not None


def of_job(meta: str, frames: str | None, entry: Entry | None, *, resized: bool = False, **options: Any) -> Footage:
    """The inputs of a job, as for :func:`frames_for`. ``options`` are keys of the configuration."""
    images = frames_for(meta, frames, entry)
    video = _completed(load_meta(Path(meta).parent), images, entry)
    device = options.pop("device", "auto")  # Python may name one GPU, unlike a configuration
    return Footage(images, video, entry, resized, Config.model_validate(options)).on(device)


def frames_for(meta: str, frames: str | None, entry: Entry | None) -> np.ndarray:
    """The frames of a job: ``frames.npy`` if it is among the inputs, else those of the source, read on demand."""
    if frames or entry is None:
        return load_frames(Path(frames or meta).parent)
    from everypoint.data.video.lazy import LazyFrames

    return cast(np.ndarray, LazyFrames(entry, load_meta(Path(meta).parent)))


def _completed(meta: VideoMeta, frames: Any, entry: Entry | None) -> VideoMeta:
    """Fill in the metadata that older files lack. The file is not rewritten, which would invalidate its models."""
    if meta.assumed_rate is not None:
        return meta
    from everypoint.data.video.calibration import completed
    from everypoint.data.video.decoding.bars import picture_of

    return replace(completed(meta, entry), picture=picture_of(frames, meta.original_size))


def frames_options(meta: VideoMeta, *, resized: bool = False) -> dict[str, Any]:
    """The options that read the frames of ``meta`` again. Only those that differ from the defaults are named."""
    used: dict[str, Any] = {"start": meta.start, "stride": meta.stride, "max_frames": meta.frames, "clock": meta.clock}
    used |= {"channel": meta.channel, "plane": meta.plane}
    for sizing in ({}, {"max_side": max(meta.size)}):
        if not resized and meta.size == working_size(*meta.original_size, DEFAULTS.model_copy(update=sizing)):
            return changed(used | sizing)
    return changed(used | {"resize": meta.size})


def changed(frames: Mapping[str, Any]) -> dict[str, Any]:
    """The frame options that differ from the defaults."""
    return {key: value for key, value in frames.items() if value != getattr(DEFAULTS, key, ...)}
