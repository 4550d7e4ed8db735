"""Runs stages one after another in this process, for shards, temporal windows and Python."""

from __future__ import annotations

import inspect
from collections.abc import Callable
from pathlib import Path
from typing import Any

import numpy as np

from everypoint.base.artifacts.folder import fingerprint_of
from everypoint.base.artifacts.runs.key import Key
from everypoint.base.artifacts.runs.store import Store
from everypoint.base.artifacts.video import VideoMeta, stored_with_meta, write_meta, write_video
from everypoint.pipeline.clip.footage import Footage
from everypoint.pipeline.jobs.job import arguments_from
from everypoint.pipeline.stages.framework.declaration import Frames, Input, Inputs, Role, Step
from everypoint.pipeline.stages.framework.keyed import KeyedResult
from everypoint.pipeline.stages.framework.keys import Keys, lacking_weights

ONE_SHARD = "1of1"


class Runner:
    """Makes the results of stages for one opened video. Those that its folder or its store has already are kept.

    A stage whose ``run`` takes ``footage`` gets the frames in memory. They are written to disk only for other stages.

    Args:
        footage: the video, with the device.
        folder: for the results. Without a store, it must belong to this video and these options.
        threads: of each stage.
        store: keeps the expensive results. With it, the folders of results are named after their keys.
        frames: the key of the frames, unless they follow from the video's source and the configuration.
        objects_key: that of the given ``labels``; empty without any. None: the stage objects makes them.
        given: arguments that replace the declared inputs, outputs or arguments of their names in every stage.
    """

    def __init__(
        self,
        footage: Footage,
        folder: Path,
        threads: int,
        store: Store | None = None,
        frames: Key | None = None,
        objects_key: str | None = None,
        **given: Any,
    ) -> None:
        self._footage, self._folder, self._threads, self._given = footage, folder, threads, given
        self._store, self._frames = store, folder / "frames"
        if store:
            self._keys = Keys(lacking_weights(store, footage.config.assets), frames=frames, objects=objects_key)
            self._frames /= fingerprint_of([footage.meta.as_json(), frames and frames.digest])[:12]

    def made(self, step: Step) -> str:
        """Compute a step and its inputs unless they exist, and return the path of its first output.

        A stage without declared outputs writes a folder per shard. Here it runs as a single shard.
        """
        stage, shard = step.stage, "" if step.stage.outputs else ONE_SHARD
        key = self._keys.of(step) if self._store else Key(step.key)
        place = self._folder / stage.name / key.digest
        files = stage.outputs or {"output": shard}
        outputs = {name: str(place / file) for name, file in files.items() if name not in self._given}
        if self._store:
            result = KeyedResult.of(step, key.of_shard(shard), place / shard, self._store)
            if not result.is_finished():
                result.make(lambda: self._run(step, outputs, result.key.digest))
        elif not all(Path(path).exists() for path in outputs.values()):
            self._run(step, outputs, "")
        return next(iter(outputs.values()))

    def input_paths(self, inputs: Inputs) -> dict[str, Any]:
        """Make these inputs, and return their paths as a stage takes them."""
        return {name: self._path(one) for name, one in inputs.items() if name not in self._given}

    def store_frames(self) -> Path:
        """Write ``frames.npy`` unless it is there, and return its path."""

        def write(keep: Callable[[np.ndarray], None]) -> VideoMeta:
            for frame in self._footage.frames:
                keep(frame)
            return self._footage.meta

        path = self._frames / "frames.npy"
        if not (path.exists() and path.with_name("video.json").exists() and stored_with_meta(path.parent)):
            write_video(path.parent, write)
        return path

    def _described(self) -> Path:
        if not (path := self._frames / "video.json").exists():
            write_meta(path.parent, self._footage.meta)
        return path

    def _path(self, given: Input | list[Input]) -> Any:
        if isinstance(given, list):
            return list(map(self._path, given))
        if given.step.stage.role is Role.DECODING:
            return str(self._described())
        first = self.made(given.step)
        return str(Path(first).with_name(given.file)) if given.file else [first]

    def _run(self, step: Step, outputs: dict[str, str], digest: str) -> None:
        stage, footage = step.stage, self._footage
        taken = inspect.signature(stage.run).parameters
        values = outputs | self.input_paths(step.inputs())
        values |= {name: value(step) for name, value in stage.parameters.items() if name in taken}
        values |= {"output": next(iter(outputs.values())), "meta": str(self._described()), "footage": footage}
        values |= {"video": step.video.name, "preset": step.key, "shard": ONE_SHARD}
        values |= {"device": footage.config.device, "threads": self._threads, "digest": digest}
        if step.frames() is Frames.ALL and "footage" not in taken:
            values["frames"] = str(self.store_frames())
        Path(values["output"]).parent.mkdir(parents=True, exist_ok=True)
        runtime = step.job.runtime if step.scope and step.job.stage == stage.name else {}
        stage.run(**arguments_from(values | self._given, stage.run, runtime))
