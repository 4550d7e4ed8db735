"""Making a plan from the keys of a user."""

from __future__ import annotations

import os
from collections.abc import Collection, Mapping, Sequence
from dataclasses import replace
from pathlib import Path
from typing import Any

from everypoint.config.load import parse_config
from everypoint.config.user import Config
from everypoint.config.variants import depth_folders, versioned_runs
from everypoint.data.assets.registry import registry
from everypoint.data.video.datasets.registry import LAYOUTS, dataset_clips, warn_of_unread_labels
from everypoint.data.video.paths import VIDEO_SUFFIXES, is_image_name
from everypoint.data.video.sources import badja
from everypoint.data.video.sources.discover import Entry, discover, without_priors
from everypoint.data.video.sources.names import with_label
from everypoint.data.video.sources.notices import Notice, report
from everypoint.data.video.sources.recorded import read_sources
from everypoint.errors import ConfigError, InputError, nearest, shown
from everypoint.pipeline.plan.combinations import check_combinations
from everypoint.pipeline.plan.lists.moves import KnownSource, moved_sources
from everypoint.pipeline.plan.lists.selection import is_selection, select, with_clocks, with_ranges
from everypoint.pipeline.plan.plan import Plan, expanded
from everypoint.pipeline.plan.videos import SHOT, Videos
from everypoint.pipeline.stages.framework.video import CACHE

OF_SHOTS = {"max_side", "resize"}  # options of frames that a shot may have for itself


def make_plan(
    value: Mapping[str, Any],
    source: str,
    cache: str | os.PathLike[str] | None = None,
    entries: list[Entry] | None = None,
) -> Plan:
    """The plan of a user's keys; raises :class:`ConfigError` or :class:`InputError` with one sentence.

    Args:
        value: the keys as read from YAML.
        source: the name of the file they come from, for messages.
        cache: folder that remembers data sets' entries, sizes and names of videos, and what folders of images held.
        entries: the videos, if they have been found already.
    """
    config, runs = versioned_runs(parse_config(value, source), source)
    check_combinations(config, runs, source)
    cache = None if cache is None else Path(cache)
    if entries is None:
        entries = _listed_entries(config, cache) if is_selection(config) else _found_entries(config, cache)
        _warn_of_unlabelled(entries)
    found, config = with_clocks(config, entries), with_ranges(config, entries)
    found = without_priors(found, depth_folders(runs))
    videos = Videos(config, {entry.name: entry for entry in found}, cache)
    for section, methods in (("paint", config.paint.methods), ("dense", config.dense.methods)):
        if others := set(methods or ()) - set(config.methods):
            raise ConfigError(f"{source}: {section}.methods has {min(others)!r}", cure="add it to methods too")
    for name in () if config.shards.size else config.figures.videos or ():
        if name not in videos.entries and _parent(videos, name) is None:
            raise ConfigError(
                f"{source}: figures.videos has the unknown video {name!r}, {nearest(name, videos.entries)}"
            )
    for name in config.per_video:
        _check_own_options(videos, name, source)
    for name in videos.entries:
        parent = _parent(videos, name)
        if parent and videos.is_split(parent):
            what = f"{source}: a shot of {parent} would have the name of the video {name}"
            raise ConfigError(what, cure="rename one of the two")
    plan = Plan(config, videos, runs)
    plan.examples  # noqa: B018 - refuses presets that cannot be fitted
    return plan


def _warn_of_unlabelled(entries: Sequence[Entry]) -> None:
    """Name the videos that have no points of their own, if others have."""
    if any(entry.queries for entry in entries):
        reason = "Other videos have labels, but these have none and get a grid of points"
        report(Notice(reason, entry.name) for entry in entries if not (entry.queries or entry.is_annotated))


def _found_entries(config: Config, cache: Path | None, known: Collection[str] = ()) -> list[Entry]:
    results = Path(os.path.expanduser(config.results))
    in_use = {*known, *read_sources(results), *config.per_video}
    videos, dataset = _sources(config)
    if config.dataset and videos and not dataset and config.dataset not in registry():
        entries = dataset_clips(videos, cache, results) or _annotated_folder(config, videos, cache, results)
    else:
        entries = discover(videos, dataset, cache, results, containers=config.containers)
        warn_of_unread_labels(entries)
    return [
        entry if entry.name in in_use else replace(entry, name=with_label(entry.name, entry.listing.label))
        for entry in entries
    ]


def _annotated_folder(config: Config, folder: Path, cache: Path | None, results: Path) -> list[Entry]:
    """The videos of a data set in no known layout; raises :class:`InputError` unless some have ground truth."""
    error = InputError(
        f"the data set {shown(folder)} has no ground truth that can be read, so nothing would be scored",
        "it has none of these: TAP-Vid's pickles, NAME.annotations.npz beside a video, "
        f"BADJA's {badja.FOLDER}, {LAYOUTS}",
        "unpack its archives and name a split with labels; to track without scores, pass it as videos instead",
    )
    try:
        entries = discover(folder, None, cache, results, containers=config.containers)
    except InputError as cause:
        raise error from cause
    if not any(entry.is_annotated for entry in entries):
        raise error
    return entries


def dataset_entries(config: Config, known: Collection[str] = ()) -> list[Entry]:
    """The clips of the configuration's data set, and the videos beside it. ``known`` names have results."""
    return _found_entries(config, Path(CACHE), known)


def _listed_entries(config: Config, cache: Path | None) -> list[Entry]:
    """The clips of lists. Those with results keep their names in another folder; a renamed file is a new video."""
    recorded = read_sources(Path(os.path.expanduser(config.results)))
    known = {name: source.path for name, source in recorded.items()}
    clips = select(config, known)
    videos = Videos(with_ranges(config, clips), {clip.name: clip for clip in clips}, cache)
    tracked = {name: KnownSource(source.path, source.content) for name, source in recorded.items()}
    moved = moved_sources(tracked, clips, lambda clip: [videos.source_content(clip.name)])
    moved = {name: path for name, path in moved.items() if Path(path).name == Path(known[name]).name}
    return select(config, known | moved) if moved else clips


def _parent(videos: Videos, name: str) -> str | None:
    """The video whose shot would have this name."""
    match = SHOT.match(name)
    return match["parent"] if match and match["parent"] in videos.entries else None


def _check_own_options(videos: Videos, name: str, source: str) -> None:
    """Refuse options for a video that is not there, and those that would move the ends of a shot."""
    if others := set(videos.config.per_video[name].methods or ()) - set(videos.config.methods):
        raise ConfigError(f"{source}: per_video.{name}.methods has {min(others)!r}", cure="add it to methods too")
    if name in videos.entries:
        return
    parent = _parent(videos, name)
    if parent is None:
        raise ConfigError(f"{source}: per_video has the unknown video {name!r}, {nearest(name, videos.entries)}")
    if wrong := videos.config.per_video[name].frames.keys() - OF_SHOTS:
        what = f"{source}: per_video.{name}.frames.{min(wrong)} cannot be set for a shot"
        raise ConfigError(what, "it begins and ends at a cut", f"set it for {parent}")


def _sources(config: Config) -> tuple[Path | None, Path | None]:
    """The folder of videos and the TAP-Vid file of a configuration.

    Beside a data set, the folder of the default name need not exist. A data set may itself be a folder of image folders
    (DAVIS 2017), which then is the folder of videos.
    """
    videos = Path(os.path.expanduser(config.videos)) if config.videos else None
    if not config.dataset:
        return videos, None
    if config.videos == Config.model_fields["videos"].default and not videos.exists():
        videos = None
    from everypoint.data.assets.datasets import dataset_path

    dataset = Path(dataset_path(config.dataset, expanded(config.assets)))
    if dataset.is_file() or _has_shards(dataset) or (dataset / badja.FOLDER).is_dir():
        return videos, dataset
    if videos is not None:
        raise ConfigError(f"data set {config.dataset} is a folder of images", cure="set videos to null beside it")
    return dataset, None


def _has_shards(folder: Path) -> bool:
    """Whether a folder holds a data set's pickles, and not videos with a stray pickle beside them."""
    if any(folder.glob("*_of_*.pkl")) or any(folder.glob("robotap_split*.pkl")):
        return True
    return any(folder.glob("*.pkl")) and not any(map(_may_be_footage, folder.iterdir()))


def _may_be_footage(path: Path) -> bool:
    return path.is_dir() or path.suffix.lower() in VIDEO_SUFFIXES or is_image_name(path.name)
