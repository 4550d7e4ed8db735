"""Where the result of each step lies, and whether it is there already."""

import functools
import glob
import os
from collections.abc import Callable
from pathlib import Path

from everypoint.base.artifacts.runs.key import KEY_FILE, Key, load_key
from everypoint.base.artifacts.runs.records import FRAMES
from everypoint.base.artifacts.runs.store import LINK_BYTES, Store
from everypoint.data.video.sources.content import cached_sha256
from everypoint.pipeline.plan import changes
from everypoint.pipeline.stages.framework.declaration import Step
from everypoint.pipeline.stages.framework.keyed import is_stored, owner_of
from everypoint.pipeline.stages.framework.keys import Keys, is_in, lacking_weights


class Places:
    """The paths of results, and what they have contained when the run first looked.

    Args:
        results: the folder of results.
        store: of the run.
        has_weights: tells whether jobs will have the optional weights.
        cache: the folder that remembers the hashes of files.
    """

    def __init__(self, results: str, store: Store, has_weights: Callable[[], bool], cache: Path | None) -> None:
        self._results, self._store, self._cache = results, store, cache
        self.keys = Keys(lacking_weights(self._is_made, has_weights))
        self._is_intact = functools.cache(self._check)
        self._is_there = functools.cache(os.path.isdir)

    def key(self, step: Step) -> Key:
        """The key that the result of a step, or of one of its parts, must have."""
        return self.keys.of(step).of_part(step.part)

    def folder(self, step: Step, digest: str = "") -> str:
        """The folder that the job of a step writes. Its name has the key."""
        stage, digest = step.stage, digest or self.keys.of(step).digest
        if stage.is_published and not (stage.outputs or step.part or step.parts):  # no output may contain another
            return f"{self._results}/{step.video.name}/{stage.folder}/.{digest}/{step.name}"
        name = f"{step.name}-" if stage.per == "method" else f"{step.name}/." if step.name else "."
        ending = (f"-{stage.name}" if stage.instead_of else "") + (f"/{step.part}" if step.part else "")
        return f"{self._results}/{step.video.name}/{stage.folder}/{name}{digest}{ending}"

    def documented(self, step: Step) -> str:
        """The same folder without the key."""
        return "/".join(filter(None, (self._results, step.video.name, step.stage.folder, step.name, step.part)))

    def path(self, step: Step, file: str) -> str:
        """A file that the job of a step writes, or its folder for an empty name."""
        return f"{self.folder(step)}/{file}".removesuffix("/")

    def is_finished(self, step: Step, spared: str = "") -> bool:
        """Whether the folder with the key of a step has its intact result, but for the file ``spared``."""
        return self._has_results(step) and self._has(step, self.folder(step), spared)

    def is_published(self, step: Step) -> bool:
        """Whether its documented folder has. The frames themselves may have been deleted there, to free space."""
        return self._has_results(step) and self._has(step, self.documented(step), spared=FRAMES)

    def is_stored(self, step: Step) -> bool:
        """Whether the store has."""
        if not (is_stored(step) and self._is_there(self._store.folder(step.stage.folder))):
            return False
        digest = self.key(step).digest
        return self._is_intact(str(self._store.entry(step.stage.folder, digest)), digest, None, step.stage.is_large)

    def is_available(self, step: Step) -> bool:
        """Whether the result of a step need not be computed."""
        return self.is_finished(step) or self.is_published(step) or self.is_stored(step)

    def replaced(self, step: Step) -> str:
        """Why the run replaces the result that has the name of a step; empty if there is none, or it stays."""
        if not self._has_results(step) or self.is_published(step) or not (folder := self._former_folder(step)):
            return ""
        found, wanted = load_key(folder / KEY_FILE), self.key(step)._replace(owner=owner_of(step))
        return changes.DAMAGED if found and found.stands_for(wanted) else changes.difference(found, wanted)

    def _former_folder(self, step: Step) -> Path | None:
        folders = [Path(self.documented(step))]
        if step.stage.is_published:  # a run withdraws it from its documented path before the jobs start
            folders += map(Path, glob.glob(glob.escape(self.folder(step, "\0")).replace("\0", "*")))
        else:
            whole = Path(self._results, step.video.name, step.stage.folder)
            folders += [folder / step.part for folder in whole.glob(f"{step.name}-*")]
        return next((folder for folder in folders if (folder / (step.stage.result or KEY_FILE)).exists()), None)

    def _has_results(self, step: Step) -> bool:
        return self._is_there(f"{self._results}/{step.video.name}")

    def _has(self, step: Step, folder: str, spared: str = "") -> bool:
        return self._is_intact(folder, self.key(step).digest, owner_of(step), step.stage.is_large, spared)

    def _check(self, folder: str, digest: str, owner: str | None, is_large: bool, spared: str = "") -> bool:
        """Whether a folder has a finished result with this key and owner, and all its files have their hashes."""
        found = load_key(f"{folder}/{KEY_FILE}")
        if not (found and found.files and found.digest == digest and owner in (None, found.owner)):
            return False
        paths = {Path(folder, name): digest for name, digest in found.files.items() if name != spared}
        if not all(map(os.path.exists, paths)):
            return False
        if is_large and sum(map(os.path.getsize, paths)) >= LINK_BYTES:
            return True
        return all(not digest or cached_sha256(path, self._cache) == digest for path, digest in paths.items())

    def _is_made(self, step: Step, key: Key) -> bool:
        """Whether a step has a finished result with this key."""
        step = step.jobs()[-1]
        folders = (self.folder(step, key.digest), self.documented(step)) if self._has_results(step) else ()
        found = filter(None, (load_key(f"{folder}/{KEY_FILE}") for folder in folders))
        is_here = any(one.files and one.digest == key.of_part(step.part).digest for one in found)
        return is_here or is_in(self._store)(step, key)
