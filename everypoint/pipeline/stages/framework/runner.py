"""Runs stages one after another in this process, for shards, temporal windows and Python."""

from __future__ import annotations

import inspect
from collections.abc import Callable
from pathlib import Path
from typing import Any

import numpy as np

from everypoint.base.artifacts.folder import fingerprint_of
from everypoint.base.artifacts.long_tracks import labels_key
from everypoint.base.artifacts.video import VideoMeta, stored_with_meta, write_meta, write_video
from everypoint.pipeline.clip.footage import Footage
from everypoint.pipeline.jobs.job import arguments_from
from everypoint.pipeline.stages.framework.declaration import Frames, Input, Inputs, Role, Step

ONE_SHARD = "1of1"


class Runner:
    """Makes the results of stages for one opened video. Those that its folder has already are kept.

    A stage whose ``run`` takes ``footage`` gets the frames in memory. They are written to disk only for other stages.

    Args:
        footage: the video, with the device.
        folder: belongs to these frames and their seed.
        threads: of each stage.
        given: arguments that replace the declared inputs, outputs or arguments of their names in every stage.
    """

    def __init__(self, footage: Footage, folder: Path, threads: int, **given: Any) -> None:
        self._footage, self._folder, self._threads, self._given = footage, folder, threads, given
        self._places: dict[tuple[str, str], Path] = {}  # by stage and key

    def made(self, step: Step) -> str:
        """The path of a step's first output, which is made with all its inputs unless it is there."""
        place = self.place(step)
        files = step.stage.outputs or {"output": ONE_SHARD}
        outputs = {name: place / file for name, file in files.items() if name not in self._given}
        if not all(path.exists() for path in outputs.values()):
            self._run(step, {name: str(path) for name, path in outputs.items()})
        return str(next(iter(outputs.values())))

    def input_paths(self, inputs: Inputs) -> dict[str, Any]:
        """Make these inputs, and return their paths as a stage takes them."""
        return {name: self._path(one) for name, one in inputs.items() if name not in self._given}

    def place(self, step: Step) -> Path:
        """The folder of a step. No records tell what is outdated here, so its name covers all that it depends on."""
        if (name := (step.stage.name, step.key)) not in self._places:
            self._places[name] = self._folder / step.stage.name / self._key(step)
        return self._places[name]

    def store_frames(self) -> Path:
        """Write ``frames.npy`` unless it is there, and return its path."""

        def write(keep: Callable[[np.ndarray], None]) -> VideoMeta:
            for frame in self._footage.frames:
                keep(frame)
            return self._footage.meta

        path = self._folder / "frames" / "frames.npy"
        if not (path.exists() and path.with_name("video.json").exists() and stored_with_meta(path.parent)):
            write_video(path.parent, write)
        return path

    def _described(self) -> Path:
        if not (path := self._folder / "frames" / "video.json").exists():
            write_meta(path.parent, self._footage.meta)
        return path

    def _key(self, step: Step) -> str:
        """Expensive results outlast an update, so their names have no version, and are those of earlier releases."""
        if step.stage.role is Role.DECODING:
            return ""
        if step.stage.per == "key":
            paths = [path for one in step.with_inputs() for path in one.files()]
            return f"{step.key}-{step.video.content(*paths)}" if paths else step.key
        inputs = {name: self._names(one) for name, one in step.inputs().items() if name not in self._given}
        if step.stage.name == "optimize":
            return self._model_key(step, inputs)
        version = None if step.stage.role is Role.EXPENSIVE else step.stage.version
        return fingerprint_of([step.key, step.options(), step.content(), inputs, version])[:12]

    def _model_key(self, step: Step, inputs: dict[str, Any]) -> str:
        """The name of a model's folder, from the names of those of its inputs."""
        data, prior = inputs.pop(step.job.training_data.stage, None), inputs.pop("depth", None)
        objects = labels_key(self._given.get("labels"), self._footage.meta)
        return fingerprint_of([data, prior, step.options()["options"], step.key, *objects, *inputs.values()])[:12]

    def _names(self, given: Input | list[Input]) -> Any:
        return list(map(self._names, given)) if isinstance(given, list) else self.place(given.step).name

    def _path(self, given: Input | list[Input]) -> Any:
        if isinstance(given, list):
            return list(map(self._path, given))
        if given.step.stage.role is Role.DECODING:
            return str(self._described())
        first = self.made(given.step)
        return str(Path(first).with_name(given.file)) if given.file else [first]

    def _run(self, step: Step, outputs: dict[str, str]) -> None:
        stage, footage = step.stage, self._footage
        taken = inspect.signature(stage.run).parameters
        values = outputs | self.input_paths(step.inputs())
        values |= {name: value(step) for name, value in stage.parameters.items() if name in taken}
        values |= {"output": next(iter(outputs.values())), "meta": str(self._described()), "footage": footage}
        values |= {"video": step.video.name, "preset": step.key, "shard": ONE_SHARD}
        values |= {"device": footage.config.device, "threads": self._threads}
        if step.frames() is Frames.ALL and "footage" not in taken:
            values["frames"] = str(self.store_frames())
        self.place(step).mkdir(parents=True, exist_ok=True)
        runtime = step.job.runtime if step.scope and step.job.stage == stage.name else {}
        stage.run(**arguments_from(values | self._given, stage.run, runtime))
