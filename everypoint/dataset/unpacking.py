"""Writes one clip of a data set as the results of a run without shards, which the viewer opens."""

from collections.abc import Callable
from dataclasses import replace
from pathlib import Path

import numpy as np

from everypoint.base.artifacts.horizons import for_display
from everypoint.base.artifacts.points import NO_CORRECTIONS, save_queries
from everypoint.base.artifacts.runs.run_options import load_run_options, save_run_options
from everypoint.base.artifacts.stored_tracks import Tracks, save_tracks
from everypoint.base.artifacts.video import VideoMeta, write_meta, write_video
from everypoint.data.video.decoding.decode import stream_frames
from everypoint.data.video.sources.recorded import RecordedSource, write_sources
from everypoint.dataset import sources
from everypoint.dataset.dataset import open_dataset
from everypoint.dataset.layout import presets_in
from everypoint.errors import InputError, shown


def unpack_clip(results: Path, name: str | None, folder: Path) -> Path:
    """Write a clip's tracks of every preset into a folder, and return the clip's own folder in it.

    Its frames stay in the source. Raises :class:`InputError` without a name, or if the clip has no tracks.
    """
    datasets = [open_dataset(results, preset) for preset in presets_in(results)] or [open_dataset(results)]
    if name is None:
        example = "".join(f", such as {first}" for first in datasets[0].names[:1])
        raise InputError(f"{shown(results)} is a data set of many clips", cure=f"choose one with --clip NAME{example}")
    config = load_run_options(results)
    having = [dataset for dataset in datasets if name in dataset] or datasets[:1]  # which explains what is missing
    having.sort(key=lambda dataset: dataset.preset not in config.methods)
    tracks, row = for_display(having[0][name]), having[0].table.slice(having[0].index(name), 1).to_pylist()[0]
    entry, own = sources.entry_of_row(row), folder / row["name"]

    def read(keep: Callable[[np.ndarray], None]) -> VideoMeta:
        meta = stream_frames(entry, sources.frames_options(tracks), keep)
        sources.check_unchanged(entry, tracks, meta)
        return replace(meta, cuts=tracks.meta["cuts"])

    if entry.key:  # the viewer opens no container
        write_video(own / "frames", read)
    else:
        write_meta(own / "frames", read(lambda frame: None))
    sets = np.where(np.isin(tracks.query_ids, list(tracks.roles)), "csv", "grid")  # only a role proves a label
    save_queries(own / "queries" / "queries.npz", tracks.queries, tracks.query_ids, sets, NO_CORRECTIONS, tracks.roles)
    for dataset in having:
        found = for_display(dataset[name])
        if _frames_of(found) == _frames_of(tracks):  # a preset of an earlier run may have others
            save_tracks(own / "tracks" / dataset.preset / "tracks.npz", found)
    write_sources(folder, {entry.name: RecordedSource.of([entry.path], row["content"])})
    save_run_options(folder, config)
    return own


def _frames_of(tracks: Tracks) -> tuple[str, list[int]]:
    return tracks.meta["source_hash"], tracks.source_frames.tolist()
