"""Puts one result into the folder that has its key: from the store if that has it, and otherwise by computing it."""

import logging
import time
from collections.abc import Callable, Collection
from dataclasses import dataclass
from pathlib import Path

from everypoint.base.artifacts.runs.key import KEY_FILE, Key, files_in, load_key
from everypoint.base.artifacts.runs.records import Records, with_fingerprints
from everypoint.base.artifacts.runs.removal import move_edits_aside, remove
from everypoint.base.artifacts.runs.store import Store
from everypoint.data.video.cache import stamp_of
from everypoint.errors import ResourceError
from everypoint.pipeline.jobs.resuming import take_over
from everypoint.pipeline.stages.framework.declaration import Role, Stage, Step

logger = logging.getLogger(__name__)


def owner_of(step: Step) -> str:
    """The names of a step's video, preset and source, which the files of its result may repeat."""
    source = step.entry.path.name if step.stage.role is Role.DECODING else ""
    return f"{step.video.name}/{step.name}/{ascii(source)[1:-1]}"


def is_stored(step: Step) -> bool:
    """Whether the store keeps the result of a step. Of features, it keeps only the joined ones."""
    return bool(step.stage.stored) and not (step.part and step.stage.outputs)


@dataclass(frozen=True)
class KeyedResult:
    """The result of one step, or of one of its parts.

    Attributes:
        stage: that makes it.
        key: that it must have, with its owner.
        folder: of its files.
        store: None if it is not stored.
        is_forced: whether the user wants it to be computed even if the store has it.
    """

    stage: Stage
    key: Key
    folder: Path
    store: Store | None = None
    is_forced: bool = False

    @classmethod
    def of(cls, step: Step, key: Key, folder: Path, store: Store | None, *, is_forced: bool = False) -> KeyedResult:
        """The result of a step with this key."""
        key = key.of_part(step.part)._replace(owner=owner_of(step))
        return cls(step.stage, key, folder, store if is_stored(step) else None, is_forced)

    def is_finished(self) -> bool:
        """Whether the folder has this result."""
        found = load_key(self.folder / KEY_FILE)
        has_outputs = all((self.folder / name).exists() for name in self.stage.outputs)
        return has_outputs and found is not None and found.stands_for(self.key)

    def make(
        self,
        compute: Callable[[], None],
        derive: Callable[[], Key] | None = None,
        verify: Callable[[], None] = lambda: None,
    ) -> None:
        """Restore the result, or else call ``compute`` and record it. Of two jobs with one key, the second waits.

        ``derive`` is called before that, and returns the key with its parts. ``verify`` is called afterwards. Both
        raise an error if the files that ``compute`` reads no longer give this key.
        """
        if self.store is None:
            self._compute(compute, derive, verify)
            return
        with self.store.locked(self.stage.folder, self.key.digest):
            if not self.is_forced and self._copy_from(self.store):
                return
            made = self._compute(compute, derive, verify)
            try:
                if self.is_forced:
                    self.store.set_aside(self.stage.folder, made.digest)
                if not add_to(self.store, self.stage, made, self.folder):  # from a node that our lock does not reach
                    self._copy_from(self.store)
            except ResourceError as error:  # the job must not fail, since Snakemake would delete its result
                logger.warning("the next run will copy this result into the store: %s", error)

    def _compute(
        self, compute: Callable[[], None], derive: Callable[[], Key] | None, verify: Callable[[], None]
    ) -> Key:
        key = derive()._replace(digest=self.key.digest, owner=self.key.owner) if derive else self.key
        self._begin()
        if self.store and self.stage.fits:
            take_over(self.folder, key, self.store)
        started, found = time.monotonic(), self._undeclared_file_stamps()
        compute()
        key = key._replace(seconds=time.monotonic() - started)
        verify()
        untouched = [name for name, stamp in self._undeclared_file_stamps().items() if found.get(name) == stamp]
        (made := self._with_files(key, without=untouched)).save(self.folder / KEY_FILE)
        return made

    def _undeclared_file_stamps(self) -> dict[str, list[int]]:
        """The size and time of each undeclared file in the folder. One that the job leaves unchanged is a user's."""
        paths = self.folder.glob("*") if self.stage.outputs and not self.stage.stored else ()
        return {path.name: stamp_of(path) for path in paths if path.is_file() and path.name not in self.stage.outputs}

    def _with_files(self, key: Key, without: Collection[str] = ()) -> Key:
        """A key with the files that the folder has now."""
        names = [name for name in files_in(self.folder, self.stage.written) if name not in without]
        return with_fingerprints(
            key, self.folder, names, plans_verify=self.stage.is_published or self.store is not None
        )

    def _copy_from(self, store: Store) -> bool:
        place = self.stage.folder, self.key.digest
        if not store.has(*place):
            return False
        self._begin(restoring=True)
        if (stored := store.copy_out(*place, self.folder, may_link=self.stage.may_link)) is None:
            return False
        logger.info("restored from %s", store.entry(*place))
        key = stored._replace(owner=self.key.owner)
        if self.stage.relabel:
            self.stage.relabel(self.folder, *key.owner.split("/")[:2])
            key = self._with_files(key)
        key.save(self.folder / KEY_FILE)
        return True

    def _begin(self, *, restoring: bool = False) -> None:
        """Clear the previous result and, if the stage declares outputs, write a key file that marks it as unfinished.

        The files of an interrupted attempt stay for resuming. When ``restoring``, they are deleted unchecked.
        """
        folder, root, records = self.folder, self.stage.video_folder(self.folder), Records.of(self.folder)
        if not self.stage.outputs:  # a folder that appears at once, or whose files are restored one by one
            (move_edits_aside if restoring else remove)([folder], records, root=root)
            return
        found = load_key(folder / KEY_FILE)
        is_killed = found is not None and not found.files
        if is_killed and not restoring:
            return
        names = {*files_in(folder, self.stage.written), *(found.files if found else ())} - {KEY_FILE}
        remove((folder / name for name in sorted(names)), (lambda _: True) if is_killed else records, root=root)
        Key(self.key.digest).save(folder / KEY_FILE)


def add_to(store: Store, stage: Stage, key: Key, folder: Path) -> bool:
    """Copy the stored files of a result into a store. Returns False if that has an intact copy already."""
    files = {name: key.files[name] for name in files_in(folder, stage.stored) if name in key.files}
    return store.add(stage.folder, key._replace(files=files), folder, may_link=stage.may_link)
