"""Puts one result into its folder: from the store if that has its key, and otherwise by computing it."""

from __future__ import annotations

import logging
import time
from collections.abc import Callable, Mapping, Sequence
from dataclasses import dataclass, field
from pathlib import Path
from typing import Any

from everypoint.base.artifacts import atomic
from everypoint.base.artifacts.runs.key import KEY_FILE, Key, files_in, load_key
from everypoint.base.artifacts.runs.set_aside import remove
from everypoint.base.artifacts.runs.store import Store
from everypoint.errors import ArtifactError, InputError, ResourceError
from everypoint.pipeline.stages.framework.declaration import Role, Step
from everypoint.pipeline.stages.framework.expected_files import ExpectedFiles

logger = logging.getLogger(__name__)


@dataclass(frozen=True)
class KeyedResult:
    """The result of one job. The job's process gets it as a parameter.

    Attributes:
        stage: the name of its stage.
        key: that it must have.
        folder: of its files.
        outputs: the names of its declared files; empty if the whole folder is the output.
        store: None if its stage is not stored.
        stored: patterns of the files that the store keeps.
        key_name: that of its key file.
        is_hashed: whether the key file has the hashes of its files.
        may_link: whether it may share its files with the store.
        relabel: see :class:`Stage`.
        inputs: the key that each input must have, by its key file.
        expected: the user's files, which must still have the content that the key covers.
        is_forced: whether the user wants it to be computed even if the store has it.
        why: the job runs, for its log.
    """

    stage: str
    key: Key
    folder: Path
    outputs: Sequence[str]
    store: Store | None = None
    stored: Sequence[str] = ()
    key_name: str = KEY_FILE
    is_hashed: bool = False
    may_link: bool = False
    relabel: Callable[[Path, str, str], None] | None = None
    inputs: Mapping[Path, str] = field(default_factory=dict)
    expected: Sequence[ExpectedFiles] = ()
    is_forced: bool = False
    why: str = ""

    @classmethod
    def of(cls, step: Step, key: Key, folder: Path, store: Store | None, **more: Any) -> KeyedResult:
        """The result of a step."""
        stage = step.stage
        source = step.entry.path.name if stage.role is Role.DECODING else ""
        return cls(
            stage.name,
            key._replace(owner=f"{step.video.name}/{step.key}/{ascii(source)[1:-1]}"),
            folder,
            list(stage.outputs.values()),
            store if stage.stored else None,
            stage.stored,
            is_hashed=stage.role is Role.RESULT or bool(stage.stored),
            may_link=stage.per == "key",
            relabel=stage.relabel,
            **more,
        )

    @property
    def key_file(self) -> Path:
        """The file that records the key of what is in the folder."""
        return self.folder / self.key_name

    def is_finished(self) -> bool:
        """Whether the folder has this result."""
        found = load_key(self.key_file)
        has_outputs = all((self.folder / name).exists() for name in self.outputs)
        return self.is_wanted(found) and bool(found and found.files) and has_outputs

    def is_wanted(self, found: Key | None) -> bool:
        """Whether a key file has this key, and the names of this video and preset."""
        return found is not None and (found.digest, found.owner) == (self.key.digest, self.key.owner)

    def make(self, compute: Callable[[], None]) -> None:
        """Restore the result, or else call ``compute`` and record it. Of two jobs with one key, the second waits."""
        if self.why:
            logger.info("this job runs because %s", self.why)
        if self.store is None:
            self._compute(compute)
            return
        with self.store.locked(self.stage, self.key.digest):
            if not self.is_forced and self._copy_from(self.store):
                return
            made = self._compute(compute)
            try:
                if self.is_forced:
                    self.store.set_aside(self.stage, made.digest)
                if not self.add_to(self.store, made):  # from a node that our lock does not reach
                    self._copy_from(self.store)
            except ResourceError as error:  # the job must not fail, since Snakemake would delete its result
                logger.warning("the next run will copy this result into the store: %s", error)

    def restore(self) -> Key:
        """Copy the result from the store. Raises :class:`ArtifactError` if it is no longer there."""
        if not (self.store and (key := self._copy_from(self.store))):
            raise ArtifactError(f"the stored result of {self.stage} is damaged or gone", cure="run again to compute it")
        return key

    def add_to(self, store: Store, key: Key) -> bool:
        """Copy the files of a key file from the folder into a store. Returns False if it has that key already."""
        files = {name: key.files[name] for name in files_in(self.folder, self.stored) if name in key.files}
        return store.add(self.stage, key._replace(files=files), self.folder, may_link=self.may_link)

    def with_files(self, key: Key) -> Key:
        """A key with the files that the folder has now."""
        names = files_in(self.folder, [*(self.outputs or ["*"]), *self.stored])
        return key.with_files(self.folder, names or [KEY_FILE], hashed=self.is_hashed and bool(names))

    def _compute(self, compute: Callable[[], None]) -> Key:
        self._check_inputs()
        self._begin()
        started = time.monotonic()
        compute()
        seconds = time.monotonic() - started
        self._check_inputs()  # a file that has changed meanwhile would put a wrong result under this key
        (made := self.with_files(self.key._replace(seconds=seconds))).save(self.key_file)
        return made

    def _copy_from(self, store: Store) -> Key | None:
        if not store.has(self.stage, self.key.digest):
            return None
        self._begin(restoring=True)
        if (stored := store.copy_out(self.stage, self.key.digest, self.folder, may_link=self.may_link)) is None:
            return None
        logger.info("restored from %s", store.entry(self.stage, self.key.digest))
        key = self.key._replace(files=stored.files, seconds=stored.seconds)
        if self.relabel:
            self.relabel(self.folder, *self.key.owner.split("/")[:2])
            key = self.with_files(key)
        key.save(self.key_file)
        return key

    def _check_inputs(self) -> None:
        for files in self.expected:
            files.check()
        for path, digest in self.inputs.items():
            if not ((found := load_key(path)) and found.files and found.digest == digest):
                why = "a flag such as --allowed-rules has left out its job, or something has changed since the start"
                raise InputError(f"{path.parent} is outdated", why, "run again without such flags")

    def _begin(self, *, restoring: bool = False) -> None:
        """Mark the folder as unfinished, and remove the stored files of another result. A killed try keeps its own."""
        if not self.outputs:  # a folder that appears at once, with no key file of an earlier result
            return
        found = load_key(self.key_file)
        if restoring or not found or found.files or found.digest != self.key.digest:
            Key(self.key.digest).save(self.key_file)
            for path in [path for pattern in self.stored for path in self.folder.glob(pattern)]:
                remove(path)


def run(*, keyed: KeyedResult, log: str) -> None:
    """The job of a rule ``restore_STAGE``. The report shows the time that computing the result took."""
    atomic.write_json(Path(log).with_suffix(".jsonl"), {"s": keyed.restore().seconds, "max_rss": None})
