"""Tracks one clip of a shard, with the same result as its jobs in a run without shards."""

import logging
import os
import shutil
from collections.abc import Mapping
from dataclasses import replace
from pathlib import Path
from typing import Any, NamedTuple

from everypoint.base.artifacts import atomic
from everypoint.base.artifacts.read_errors import retried
from everypoint.base.artifacts.runs.store import Store
from everypoint.base.artifacts.stored_tracks import load_tracks, stored_arrays
from everypoint.config.load import parse_config
from everypoint.config.trackers import ModelPreset
from everypoint.config.variants import runs_of
from everypoint.data.video.decoding.decode import STILL_FPS
from everypoint.data.video.lazy import LazyFrames
from everypoint.data.video.sources.content import content_of
from everypoint.dataset.clip_tables import columns_of
from everypoint.dataset.layout import FAILED
from everypoint.errors import InputError, TrainingError, shown
from everypoint.pipeline.clip.footage import Footage
from everypoint.pipeline.clip.opening import open_footage
from everypoint.pipeline.jobs.device import prepare
from everypoint.pipeline.plan.shards.tasks import Task
from everypoint.pipeline.stages import shots
from everypoint.pipeline.stages.chain import Chain
from everypoint.pipeline.stages.frames import shot_options
from everypoint.pipeline.stages.framework.runner import Runner
from everypoint.pipeline.stages.framework.video import Video

READ_ERRORS = ("Input/output error", "I/O error", "Stale file handle")  # of ffmpeg; a broken file may cause them too

logger = logging.getLogger(__name__)


class OpenedClip(NamedTuple):
    """A task with its decoded video."""

    task: Task
    footage: Footage
    shots: int | None = None  # of its video, if that is split


class ClipRunner:
    """Tracks one clip after another in this process. Each writes ``tracks.npz`` into the folder ``scratch``."""

    def __init__(self, config: Mapping[str, Any], preset: str, device: str, threads: int, scratch: Path) -> None:
        self._config = parse_config(config).model_copy(update={"device": device})
        self._name, self._runs = preset, runs_of(self._config)
        self._preset, self._threads = self._runs[preset].preset, threads
        self._output, self._folder = scratch / "tracks.npz", scratch / "clip"
        prepare(device, threads, network=self._preset.needs_device or self._preset.uses_torch)

    @retried
    def open(self, task: Task) -> OpenedClip:
        """Decode a clip; raises :class:`InputError` if it is missing or broken."""
        try:
            return self._decode(task)
        except InputError as error:
            if not any(text in str(error) for text in READ_ERRORS):
                raise
        content_of(task.inputs)  # waits for the file system, or raises its error
        return self._decode(task)

    def _decode(self, task: Task) -> OpenedClip:
        entry = task.entry
        for path in (entry.path, entry.queries):
            if path and not os.path.exists(path):
                raise InputError(f"{shown(path)} does not exist")
        config, options, count = task.options.applied(self._config), task.options.frames, None
        if task.shot:
            listing = self._shots_of(task)
            options = shot_options(config.frames, listing, task.shot).model_dump()
            count = len(atomic.read_json(listing)["shots"])
        footage = open_footage(replace(entry, name=task.name), STILL_FPS, options, task.name, self._preset)
        return OpenedClip(task, replace(footage, config=config), count)

    def _shots_of(self, task: Task) -> Path:
        """The file that lists the shots of a video. They are searched once for all of them."""
        if not (path := self._output.with_name("shots") / f"{task.entry.name}.json").exists():
            shots.run(entry=task.entry, options=task.options.applied(self._config).frames, output=path)
        return path

    def track(self, opened: OpenedClip) -> dict[str, Any]:
        """Run the stages of a clip, and return its columns of the table."""
        footage = opened.footage
        try:
            if isinstance(self._preset, ModelPreset):
                from everypoint.pipeline.plan.in_process import warn_of_fit

                warn_of_fit(footage, self._name, self._preset)
            return self._run_stages(opened) | {"shots": opened.shots}
        except (InputError, TrainingError) as error:  # the other shots of its video are still to be tracked
            return {"status": FAILED, "cause": shown(error), "shots": opened.shots}
        except SystemExit:  # a training has caught a signal
            raise KeyboardInterrupt from None
        finally:
            if isinstance(footage.frames, LazyFrames):
                footage.frames.close()
            shutil.rmtree(self._folder, ignore_errors=True)

    @retried
    def _run_stages(self, opened: OpenedClip) -> dict[str, Any]:
        store = Store.of(self._folder, self._config.store) if self._config.store else None
        runner = Runner(opened.footage, self._folder, self._threads, store, table=False)
        steps = Chain(Video.of(opened.footage, opened.task.shot), self._runs).of_shard(self._name)
        paths = {step.stage.name: str(runner.made(step)) for step in steps}
        tracks = load_tracks(paths["tracks"])
        if tracks.meta.get("semantic") == "not searched":  # the tracker itself warns only once per process
            logger.warning("DINOv2 had no weights, so lost points were not searched.")
        columns, arrays = columns_of(tracks), stored_arrays(tracks)
        for step in steps:
            stage, path = step.stage, paths[step.stage.name]
            columns |= stage.columns(step, path) if stage.columns else {}
            arrays |= {f"{stage.name}/{name}": of for name, of in stage.table(path).items()} if stage.table else {}
        atomic.save_npz(self._output, **arrays)
        return columns
