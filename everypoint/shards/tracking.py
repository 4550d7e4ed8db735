"""Tracks one clip of a shard, with the same result as its jobs in a run without shards."""

from __future__ import annotations

import json
import os
import shutil
from collections.abc import Mapping
from pathlib import Path
from typing import Any, NamedTuple

import numpy as np

from everypoint.artifacts import atomic
from everypoint.artifacts.fit_log import SCORES
from everypoint.artifacts.points import load_queries, load_refill, load_roles
from everypoint.artifacts.stored_tracks import Tracks, save_tracks
from everypoint.artifacts.video import write_meta
from everypoint.clip.clip import Clip
from everypoint.clip.footage import Footage
from everypoint.clip.objects import objects_in
from everypoint.clip.opening import open_footage
from everypoint.clip.queries import Request, place_grid
from everypoint.config.load import parse_config
from everypoint.config.sections import QueryOptions
from everypoint.config.trackers import ModelPreset
from everypoint.config.variants import preset_of
from everypoint.errors import InputError, shown
from everypoint.jobs import devices
from everypoint.jobs.device import prepare
from everypoint.plan.shards.tasks import Task
from everypoint.stages import evaluate, objects, queries
from everypoint.video.decode import STILL_FPS
from everypoint.video.lazy import LazyFrames


class OpenedClip(NamedTuple):
    """A task with its decoded video."""

    task: Task
    footage: Footage


class ClipRunner:
    """Tracks one clip after another in this process. Each writes ``tracks.npz`` into the folder ``scratch``."""

    def __init__(self, config: Mapping[str, Any], preset: str, device: str, threads: int, scratch: Path) -> None:
        self._config, self._name = parse_config(config), preset
        self._preset = preset_of(self._config, preset)
        self._device, self._threads = device, threads
        self._output, self._folder = scratch / "tracks.npz", scratch / "clip"
        devices.share(self._config.jobs.per_gpu)
        prepare(device, threads, network=self._preset.needs_device or self._preset.uses_torch)

    def open(self, task: Task) -> OpenedClip:
        """Decode a clip; raises :class:`InputError` if it is missing or broken."""
        entry = task.entry
        for path in (entry.path, entry.queries):
            if path and not os.path.exists(path):
                raise InputError(f"{shown(path)} does not exist")
        footage = open_footage(entry, STILL_FPS, task.options.frames, entry.name, self._preset)
        return OpenedClip(task, footage.with_options(device=self._device, seed=task.options.seed))

    def track(self, opened: OpenedClip) -> dict[str, Any]:
        """Track a clip, and return its columns of the table."""
        task, footage = opened
        try:
            objects_file = self._segment(opened)
            request, marked = self._request(opened, objects_file), objects_in(objects_file, footage.meta)
            if isinstance(self._preset, ModelPreset):
                from everypoint.plan import in_process

                clip = in_process.fit(footage, self._name, self._preset, marked, self._folder / "fit")
            else:
                clip = Clip.of(footage, self._name, self._preset, reuse=False, threads=self._threads)
            tracks = clip.answer(request, marked)
            save_tracks(self._output, tracks)
            return columns_of(tracks) | (self._scores(task) if task.entry.annotations else {})
        finally:
            if isinstance(footage.frames, LazyFrames):
                footage.frames.close()
            shutil.rmtree(self._folder, ignore_errors=True)

    def _described(self, footage: Footage) -> str:
        """Write the description of a clip, which the stages read; returns its path."""
        write_meta(self._folder / "frames", footage.meta)
        return str(self._folder / "frames" / "video.json")

    def _segment(self, opened: OpenedClip) -> str | None:
        """Run the stage objects if some are marked beside a clip; returns its result."""
        entry, output = opened.task.entry, str(self._folder / "objects" / "objects.json")
        if not (entry.objects or entry.drawn_objects):
            return None
        options, meta = self._config.objects.model_dump(mode="json"), self._described(opened.footage)
        objects.run(entry=entry, options=options, meta=meta, output=output, device=self._device, threads=self._threads)
        return output

    def _request(self, opened: OpenedClip, objects_file: str | None) -> Request:
        """Return the points to track in a clip.

        Without files of queries, a mask, ground truth or objects, they are a plain grid. Otherwise the stage queries
        chooses them, as in a run without shards.
        """
        entry, options = opened.task.entry, opened.task.options.queries
        has_point_files = bool(entry.queries or entry.mask or entry.annotations)
        if not has_point_files and objects_file is None:
            return place_grid(opened.footage.meta, QueryOptions.model_validate(options), lambda _: None)
        output = str(self._folder / "queries" / "queries.npz")
        queries.run(
            entry=entry,
            options=options,
            evaluate=self._config.evaluate.depends(),
            frames=self._described(opened.footage),
            output=output,
            objects=None if has_point_files or options["mask"] == "ignore" else objects_file,
        )
        points, ids, corrections = load_queries(output)
        return Request(points, ids.tolist(), corrections, load_roles(output), load_refill(output))

    def _scores(self, task: Task) -> dict[str, Any]:
        """TAP-Vid's main scores in the first query mode."""
        output, options = self._folder / "metrics.json", self._config.evaluate
        evaluate.run(
            tracks=str(self._output),
            annotations=str(self._folder / "queries" / "annotations.npz"),
            frames=str(self._folder / "frames" / "video.json"),
            options=options.depends(),
            video=task.entry.name,
            preset=self._name,
            output=str(output),
        )
        scores = atomic.read_json(output)["modes"].get(options.query_modes[0], {})
        return {name: scores.get(name) for name in SCORES}


def columns_of(tracks: Tracks) -> dict[str, Any]:
    """The columns of the table that describe these tracks."""
    (frames, points), (height, width), seen = tracks.visible.shape, tracks.frame_size, tracks.seen
    return {
        "start": tracks.meta["start"],
        "stride": tracks.meta["stride"],
        "frames": frames,
        "points": points,
        "height": height,
        "width": width,
        "fps": tracks.fps,
        "visible": float(seen.mean()),
        "confidence": float(tracks.confidence[seen].mean(dtype=np.float64)) if seen.any() else None,
        "meta": json.dumps(tracks.meta, sort_keys=True),
    }
