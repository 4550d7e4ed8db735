"""The store: expensive results under their keys, for any number of results folders, users and runs at once.

An entry is the folder ``keys/STAGE/KEY``. It appears by a rename when it is complete, and never changes. Only
``everypoint clean`` deletes entries. A results folder has its own copy of each result, or hard links to a large one.
"""

from __future__ import annotations

import contextlib
import logging
import os
import secrets
import shutil
import stat
from collections.abc import Iterable, Iterator
from dataclasses import dataclass
from pathlib import Path

from everypoint.base.artifacts import atomic, locks
from everypoint.base.artifacts.folder import fingerprint_of, sha256_of
from everypoint.base.artifacts.runs.key import KEY_FILE, Key, load_key
from everypoint.base.host import system
from everypoint.errors import ArtifactError

DEFAULT = ".store"  # in the folder of results
ENTRIES = "keys"  # so that no pattern for results, such as */tracks/*/tracks.npz, matches an entry
USERS = "users"  # the folder with one file per results folder that uses the store
REPLACED = "shards"  # the folder with the tracks that runs with shards have replaced or removed
LINK_BYTES = 64 * 10**6  # from which an intermediate result is linked instead of copied

logger = logging.getLogger(__name__)


@dataclass(frozen=True)
class Store:
    """The store in the folder ``root``, which is made with its first entry."""

    root: Path

    @classmethod
    def of(cls, results: str | os.PathLike[str], option: str | os.PathLike[str] | None = None) -> Store:
        """The store that the option ``store`` names, or else the one inside a folder of results."""
        return cls(Path(option).expanduser() if option else Path(results, DEFAULT))

    def folder(self, stage: str) -> Path:
        """The folder with all results of a stage."""
        return self.root / ENTRIES / stage

    def entry(self, stage: str, digest: str) -> Path:
        """The folder of a result."""
        return self.folder(stage) / digest

    def has(self, stage: str, digest: str) -> bool:
        """Whether a result is finished."""
        return os.path.exists(os.path.join(self.root, ENTRIES, stage, digest, KEY_FILE))

    def verified(self, stage: str, digest: str) -> Key | None:
        """The key file of a result whose files are intact, or None. A damaged result is set aside."""
        entry = self.entry(stage, digest)
        key = load_key(entry / KEY_FILE)
        if key and is_intact(entry, key):
            return key
        if entry.is_dir():
            logger.warning("%s is damaged, and will be computed again.", entry)
            self.set_aside(stage, digest)
        return None

    def set_aside(self, stage: str, digest: str) -> None:
        """Give a result a name that no run looks for. It stays until ``everypoint clean``."""
        entry = self.entry(stage, digest)
        with contextlib.suppress(FileNotFoundError):
            system.patiently(os.rename, entry, entry.with_name(f"{digest}-replaced-{secrets.token_hex(3)}"))

    def add(self, stage: str, key: Key, folder: Path, *, may_link: bool = False) -> bool:
        """Copy the files of a key from a folder into the store. Returns False if it has that key already."""
        entry = self.entry(stage, key.digest)
        if self.has(stage, key.digest):
            return False
        temporary = entry.with_name(f".{key.digest}.{secrets.token_hex(4)}.partial")
        try:
            self._make_folder(temporary)
            _transfer(folder, temporary, key.files, may_link=may_link)
            key.save(temporary / KEY_FILE)
            if not self.has(stage, key.digest):
                self.set_aside(stage, key.digest)  # the rest of an entry that someone has damaged
            system.patiently(os.rename, temporary, entry)
        except OSError as error:
            if self.has(stage, key.digest):  # another run was faster
                return False
            raise atomic.disk_error(entry, error) from error
        finally:
            shutil.rmtree(temporary, ignore_errors=True)
        return True

    def copy_out(self, stage: str, digest: str, folder: Path, *, may_link: bool = False) -> Key | None:
        """Copy the files of a result into a folder, and return its key file; None if it is missing or damaged."""
        if key := self.verified(stage, digest):
            _transfer(self.entry(stage, digest), folder, key.files, may_link=may_link)
        return key

    @contextlib.contextmanager
    def locked(self, stage: str, digest: str, *, wait: bool = True) -> Iterator[bool]:
        """Be the only process that computes or deletes a result. Without ``wait``, yields False if another one does.

        Where locks do not reach other nodes, two jobs may compute one key. The first result counts for both.
        """
        path = self.folder(stage) / f".{digest}.lock"
        try:
            self._make_folder(path.parent)
            if (file := locks.take(path)) is None and wait:
                logger.info("another job is computing %s; waiting for it", self.entry(stage, digest))
                file = locks.wait_for(path)
        except OSError as error:
            raise atomic.disk_error(path, error) from error
        if file is None:
            yield False
            return
        try:
            with contextlib.suppress(OSError):  # a colleague's job opens it for writing too
                os.chmod(path, 0o666)
            yield True
        finally:
            locks.remove(path, file)

    def register(self, results: Path, wanted: Iterable[str] = ()) -> None:
        """Note that a results folder uses the store, with the keys that its present run computes or restores."""
        root, results = self.root.resolve(), results.resolve()
        name = os.path.relpath(results, root) if root.is_relative_to(results) else str(results)  # it may be moved
        try:
            self._make_folder(self.root / USERS)
        except OSError as error:
            raise atomic.disk_error(self.root / USERS, error) from error
        path = self.root / USERS / f"{fingerprint_of(ascii(name))[:16]}.json"
        atomic.write_json(path, {"results": os.fsencode(name).decode("latin-1"), "wanted": sorted(wanted)})

    def users(self) -> Iterator[tuple[Path, set[str]]]:
        """The registered results folders, each with the keys that its last run wanted."""
        for path in sorted((self.root / USERS).glob("[!.]*.json")):
            try:
                user = atomic.read_json(path)
                yield (self.root / os.fsdecode(user["results"].encode("latin-1"))).resolve(), set(user["wanted"])
            except (KeyError, TypeError, AttributeError, UnicodeError) as error:
                raise ArtifactError(f"{path} is damaged", cure="delete it") from error

    def _make_folder(self, folder: Path) -> None:
        """Make a folder with the permissions of the root, so that all who may write there can use it."""
        if folder.parent == self.root:
            self.root.mkdir(parents=True, exist_ok=True)
        else:
            self._make_folder(folder.parent)
        with contextlib.suppress(FileExistsError):
            folder.mkdir()
            with contextlib.suppress(OSError):  # some file systems have no permissions
                os.chmod(folder, stat.S_IMODE(self.root.stat().st_mode))


def is_intact(folder: Path, key: Key) -> bool:
    """Whether a folder has all files of a key, with their hashes."""
    paths = {folder / name: digest for name, digest in key.files.items()}
    return bool(paths) and all(path.is_file() and sha256_of(path) == digest for path, digest in paths.items())


def _transfer(source: Path, target: Path, names: Iterable[str], *, may_link: bool) -> None:
    """Copy files. Large results become read-only hard links instead, if they may and the file system can."""
    links = may_link and sum((source / name).stat().st_size for name in names) >= LINK_BYTES
    for name in names:
        with atomic.atomic_path(target / name) as temporary:
            with contextlib.suppress(OSError):
                if links:
                    os.link(source / name, temporary)
                    if not system.WINDOWS:  # which could not delete them
                        os.chmod(temporary, stat.S_IMODE(temporary.stat().st_mode) & ~0o222)
            if not temporary.exists():
                shutil.copyfile(source / name, temporary)
