"""Runs stages one after another in this process, for shards, temporal windows and Python."""

import functools
from collections.abc import Callable, Iterable
from pathlib import Path
from typing import Any

import numpy as np

from everypoint.base.artifacts.folder import fingerprint_of
from everypoint.base.artifacts.runs.key import Key
from everypoint.base.artifacts.runs.store import Store
from everypoint.base.artifacts.video import VideoMeta, stored_with_meta, write_meta, write_video
from everypoint.pipeline.clip.footage import Footage
from everypoint.pipeline.stages.framework.declaration import Input, Role, Step
from everypoint.pipeline.stages.framework.keyed import KeyedResult
from everypoint.pipeline.stages.framework.keys import Keys, has_optional_weights, is_in, lacking_weights


class Runner:
    """Makes the results of steps for one opened video. Those that its folder or its store has already are kept.

    A stage whose ``run`` takes ``footage`` gets the frames in memory. They are written to disk only for other stages.

    Args:
        footage: the video, with the device.
        folder: for the results. Without a store, it must belong to this video and these options.
        threads: of each stage.
        store: keeps the expensive results. With it, the folders of results are named after their keys.
        frames: the key of the frames, unless they follow from the video's source and the configuration.
        objects_key: that of the given ``labels``; empty without any. None: the stage objects makes them.
        given: arguments that replace those of their names in every step.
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
            lacks = lacking_weights(is_in(store), functools.partial(has_optional_weights, footage.config.assets))
            self._keys = Keys(lacks, frames=frames, objects=objects_key)
            self._frames /= fingerprint_of([footage.meta.as_json(), frames and frames.digest])[:12]

    def made(self, step: Step) -> Path:
        """Compute a step and its inputs unless they exist, and return the path of its first output or first part."""
        stage, step = step.stage, step.jobs()[0]
        key = self._keys.of(step) if self._store else Key(step.name or stage.name)
        folder = self._folder / stage.folder / key.digest / step.part
        if self._store:
            result = KeyedResult.of(step, key, folder, self._store)
            if not result.is_finished():
                result.make(lambda: self._run(step, folder / stage.result, result.key.digest))
        elif not (folder / stage.result).exists():
            self._run(step, folder / stage.result, "")
        return folder / stage.result

    def input_paths(self, step: Step, names: Iterable[str]) -> dict[str, Any]:
        """Make these inputs of a step, as far as it has them, and return their paths as its stage takes them."""
        inputs, found = step.inputs(), {}
        for name in (name for name in names if name in inputs and name not in self._given):
            found[name] = step.stage.as_argument(name, list(map(self._path, inputs[name])))
        return found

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

    def _path(self, given: Input) -> Path:
        if given.step.stage.role is Role.DECODING:
            return self.store_frames() if given.file == "frames.npy" else self._described()
        return self.made(given.step).with_name(given.file) if given.file else self.made(given.step)

    def _run(self, step: Step, output: Path, digest: str) -> None:
        stage, footage = step.stage, self._footage
        inputs = [name for name in step.inputs() if name != "frames" or "footage" not in stage.types]
        values = {name: value for name, value in step.arguments.items() if name not in stage.input_names}
        values |= self.input_paths(step, inputs) | {"output": output, "footage": footage, "digest": digest}
        values |= {"video": step.video.name, "preset": step.name, "part": step.part}
        values |= {"device": footage.config.device, "threads": self._threads} | self._given
        stage.call(values)
