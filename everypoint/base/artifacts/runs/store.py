"""The store: expensive results under their keys, for any number of results folders, users and runs at once.

An entry is the folder ``keys/STAGE/KEY``. It appears by a rename when it is complete, and never changes. Only
``everypoint clean`` deletes entries. A results folder has its own copy of each result, or hard links to a large one.
"""

import contextlib
import errno
import logging
import os
import secrets
import shutil
import stat
from collections.abc import Collection, Iterable, Iterator
from dataclasses import dataclass
from pathlib import Path

from everypoint.base.artifacts import atomic, locks
from everypoint.base.artifacts.folder import fingerprint_of, sha256_of
from everypoint.base.artifacts.runs.key import KEY_FILE, Key, load_key
from everypoint.base.artifacts.runs.removal import remove
from everypoint.base.host import system
from everypoint.config.paths import with_variables
from everypoint.errors import ArtifactError, ConfigError, ResourceError

DEFAULT = ".store"  # in the folder of results
ENTRIES = "keys"  # so that no pattern for results, such as */tracks/*/tracks.npz, matches an entry
USERS = "users"  # the folder with one file per results folder that uses the store
REPLACED = "shards"  # the folder with the tracks that runs with shards have replaced or removed
LINK_BYTES = 64 * 10**6  # from which an intermediate result or a set of dense tracks is linked instead of copied
FILE_PERMISSIONS = 0o666  # the bits of the root's mode that files get
READ_ONLY = (errno.EROFS, errno.EACCES)

logger = logging.getLogger(__name__)


@dataclass(frozen=True)
class Store:
    """The store in the folder ``root``, which is made with its first entry."""

    root: Path

    @classmethod
    def of(cls, results: str | os.PathLike[str], option: str | os.PathLike[str] | None = None) -> Store:
        """The store that the option ``store`` names, or else the one inside a folder of results."""
        try:
            return cls(Path(with_variables(os.fspath(option))).expanduser() if option else Path(results, DEFAULT))
        except ValueError as error:
            raise ConfigError(f"the store {option} cannot be used", str(error), "set it, or name a folder") from error

    def folder(self, stage: str) -> Path:
        """The folder with all results of a stage."""
        return self.root / ENTRIES / stage

    def entry(self, stage: str, digest: str) -> Path:
        """The folder of a result."""
        return self.folder(stage) / digest

    def has(self, stage: str, digest: str) -> bool:
        """Whether a result is finished, and this user may read its key file."""
        return os.access(os.path.join(self.root, ENTRIES, stage, digest, KEY_FILE), os.R_OK)

    def verified(self, stage: str, digest: str) -> Key | None:
        """Check the hashes of a stored result. Returns its key file if all files are intact, and otherwise None.

        A damaged result is set aside, if this user may do so. One that may not be read is left alone.
        """
        entry = self.entry(stage, digest)
        if not os.path.isdir(entry):
            return None
        if not _may_read(entry):
            logger.warning("%s cannot be used, because you have no permission to read it.", entry)
            return None
        key = load_key(entry / KEY_FILE)
        if key and is_intact(entry, key):
            return key
        logger.warning("%s is damaged, and will not be used.", entry)
        with contextlib.suppress(ResourceError):
            self.set_aside(stage, digest)
        return None

    def set_aside(self, stage: str, digest: str) -> None:
        """Give a result a name that no run looks for. It stays until ``everypoint clean``."""
        entry = self.entry(stage, digest)
        try:
            system.patiently(os.rename, entry, entry.with_name(f"{digest}-replaced-{secrets.token_hex(3)}"))
        except FileNotFoundError:
            return
        except OSError as error:
            raise atomic.disk_error(entry, error) from error

    def add(self, stage: str, key: Key, folder: Path, *, may_link: bool = False) -> bool:
        """Copy the files of a key from a folder into the store. Returns False if it has an intact copy already.

        So after this call the store has the result. If that is impossible, it raises :class:`ResourceError`.
        """
        entry = self.entry(stage, key.digest)
        if self.verified(stage, key.digest):
            return False
        temporary = entry.with_name(f".{key.digest}.{secrets.token_hex(4)}.partial")
        try:
            for parent in {(temporary / name).parent for name in (KEY_FILE, *key.files)}:
                self._make_folder(parent)
            _transfer(folder, temporary, key.files, may_link=may_link)
            key.save(temporary / KEY_FILE)
            for name in (KEY_FILE, *key.files):
                self._share(temporary / name)
            system.patiently(os.rename, temporary, entry)
        except OSError as error:
            if self.verified(stage, key.digest):  # another run was faster
                return False
            if os.path.isdir(entry):
                why = "it exists, but is damaged or may not be read"
                raise ResourceError(f"cannot replace {entry}", why, "ask its owner to check its permissions") from error
            raise atomic.disk_error(entry, error) from error
        finally:
            with contextlib.suppress(ResourceError, OSError):
                remove([temporary], root=self.root)
        return True

    def copy_out(self, stage: str, digest: str, folder: Path, *, may_link: bool = False) -> Key | None:
        """Copy the files of a result into a folder, and return its key file; None if there is no intact one."""
        if key := self.verified(stage, digest):
            _transfer(self.entry(stage, digest), folder, key.files, may_link=may_link)
        return key

    @contextlib.contextmanager
    def locked(self, stage: str, digest: str, *, wait: bool = True) -> Iterator[bool]:
        """Be the only process that computes or deletes a result. Without ``wait``, yields False if another one does.

        Where locks do not reach other nodes, two jobs may compute one key. The first result counts for both.
        A job that may only read the store takes no lock.
        """
        path = self.folder(stage) / f".{digest}.lock"
        try:
            self._make_folder(path.parent)
            if (file := locks.take(path)) is None and wait:
                logger.info("another job is computing %s; waiting for it", self.entry(stage, digest))
                file = locks.wait_for(path)
        except OSError as error:
            if not (wait and error.errno in READ_ONLY):
                raise atomic.disk_error(path, error) from error
            file = None
        if file is None:
            yield wait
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
        if not os.access(self.root / USERS, os.W_OK):  # it only reads the store, and has its own copy of each result
            return
        path = self.root / USERS / f"{fingerprint_of(ascii(name))[:16]}.json"
        atomic.write_json(path, {"results": os.fsencode(name).decode("latin-1"), "wanted": sorted(wanted)})
        self._share(path)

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
        folder.mkdir(exist_ok=True)
        self._share(folder)

    def _share(self, path: Path) -> None:
        """Give a file or folder the permissions of the root, whatever the umask is."""
        mode = stat.S_IMODE(self.root.stat().st_mode)
        with contextlib.suppress(OSError):  # it is a colleague's, or the file system has no permissions
            os.chmod(path, mode if path.is_dir() else mode & FILE_PERMISSIONS)


def is_intact(folder: Path, key: Key) -> bool:
    """Whether a folder has all files of a key, with their hashes."""
    paths = {folder / name: digest for name, digest in key.files.items()}
    return bool(paths) and all(path.is_file() and sha256_of(path) == digest for path, digest in paths.items())


def _may_read(entry: Path) -> bool:
    """Whether this user has permission to read all of a folder."""
    return os.access(entry, os.R_OK | os.X_OK) and all(os.access(path, os.R_OK) for path in entry.rglob("*"))


def _transfer(source: Path, target: Path, names: Collection[str], *, may_link: bool) -> None:
    """Copy files. Large results become hard links instead, if they may and the file system can."""
    links = may_link and sum((source / name).stat().st_size for name in names) >= LINK_BYTES
    for name in names:
        with atomic.atomic_path(target / name) as temporary:
            if links and _serves_as_copy(source / name, temporary.parent):
                with contextlib.suppress(OSError):
                    os.link(source / name, temporary)
            if not temporary.exists():
                shutil.copyfile(source / name, temporary)


def _serves_as_copy(file: Path, folder: Path) -> bool:
    """Whether a link to a file would have the rights of a copy in a folder.

    A link keeps the file's owner, group and mode. Snakemake replaces only outputs that it may write, and colleagues
    read the store through the group of its folders.
    """
    found, wanted = file.stat(), folder.stat()
    return (found.st_uid, found.st_gid) == (wanted.st_uid, wanted.st_gid) and os.access(file, os.W_OK)
