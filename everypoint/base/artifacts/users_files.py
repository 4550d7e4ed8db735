"""Write among a user's files without losing their content.

A hidden record beside a file tells what everypoint has written there. Everything else is the user's: it is replaced
only on request, and then a copy with the ending ``.before`` stays.
"""

import contextlib
import hashlib
import itertools
import logging
import os
import shutil
from collections.abc import Iterator, Mapping
from pathlib import Path
from typing import Any

from everypoint.base.artifacts import atomic
from everypoint.base.artifacts.folder import sha256_of
from everypoint.base.host import system
from everypoint.errors import ArtifactError, InputError, shown, some

Key = tuple[str, int, str]  # of a row: the name of its point or object, its frame, and its kind

logger = logging.getLogger(__name__)


@contextlib.contextmanager
def writing(path: str | os.PathLike[str], *, overwrite: bool = False) -> Iterator[None]:
    """Guard a block that writes a whole file. It may replace a file that such a block wrote, unless that was changed.

    Raises :class:`InputError` for any other existing file, except with ``overwrite``, which keeps a copy of it.
    """
    path = Path(path)
    if path.is_file() and _read_record(path).get("sha256") != _sha256(path):
        if not overwrite:
            cure = "delete it first, name another file, or pass --overwrite (in Python overwrite=True)"
            raise InputError(f"{shown(path)} already exists", cure=cure)
        keep_copy(path)
    yield
    if path.is_file():
        atomic.write_json(_record_of(path), {"sha256": _sha256(path)})


@contextlib.contextmanager
def merging[Row](
    table: Path, rows: Mapping[Key, Row], source: Path, new: Mapping[Key, Row], *, overwrite: bool = False
) -> Iterator[dict[Key, Row]]:
    """Merge the ``new`` rows of the file ``source`` into the ``rows`` of a table. The block writes the result.

    This is a three-way merge, whose base is what earlier imports wrote. Those rows follow their source, and what a
    person has added, changed or deleted stays, except with ``overwrite``. Rows are compared by their ``repr``.

    An unchanged row that its source no longer has is deleted if the source still has its point, or has the same row
    under another name. Points that the source lacks altogether stay. A table without rows gets all new ones.
    """
    record, origin = _read_record(table).get("rows", {}) if rows else {}, _relative(source, table)
    new_names = {key[0] for key in new}
    old_digests, new_digests = ({key: _digest(row) for key, row in of.items()} for of in (rows, new))
    result, conflicts, new_contents = dict(rows), [], set(new_digests.values())
    for key in rows.keys() - new.keys():
        is_as_imported = record.get(repr(key)) == [origin, old_digests[key]]
        if is_as_imported and (key[0] in new_names or old_digests[key] in new_contents):
            del result[key], record[repr(key)]
    for key, digest in new_digests.items():
        imported = record.get(repr(key), ["", ""])[1]
        is_edited = old_digests.get(key, "") not in (imported, digest)
        if is_edited and key in rows and digest != imported:
            conflicts.append(f"{key[0]} in frame {key[1]}")
        if overwrite or not is_edited:
            result[key] = new[key]
        record[repr(key)] = [origin, digest]
    if conflicts and not overwrite:
        message = "%s keeps its own rows for %s; --overwrite takes those of %s"
        logger.warning(message, shown(table.name), shown(some(conflicts, 3)), shown(source.name))
    if deleted := sorted(new_names - {key[0] for key in result}):
        message = "%s: %s was deleted here, and is not imported again; --overwrite restores it"
        logger.warning(message, shown(table.name), shown(some(deleted, 3)))
    if lost := sum(key not in result or _digest(result[key]) != old_digests[key] for key in rows):
        copy = f"; the former table is {shown(keep_copy(table).name)}" if table.is_file() else ""
        logger.warning("%s: %d of its rows are replaced or removed%s", shown(table.name), lost, copy)
    yield result
    atomic.write_json(_record_of(table), {"rows": record})


def keep_copy(path: Path) -> Path:
    """Copy a file to a free name with the ending ``.before``, and return that path."""
    names = (path.with_name(f"{path.name}.before{n or ''}") for n in itertools.count())
    with atomic.atomic_path(copy := next(name for name in names if not name.exists())) as temporary:
        shutil.copy(path, temporary)
    return copy


def rewrite(path: Path, data: bytes) -> None:
    """Write a user's file atomically. A link to it stays, and so do its permissions and, if possible, its group."""
    if not path.is_file():  # a link that leads nowhere is replaced, so that no file appears elsewhere
        atomic.write_bytes(path, data)
        return
    target = path.resolve()
    with atomic.atomic_path(target) as temporary:
        temporary.touch(mode=0o600)
        temporary.write_bytes(data)
        system.copy_access(target, temporary)


def _relative(source: Path, table: Path) -> str:
    """The path from a table to a file, which stays the same when their project is moved."""
    try:
        return Path(os.path.relpath(source.resolve(), table.absolute().parent.resolve())).as_posix()
    except ValueError:  # on another drive of Windows
        return source.resolve().as_posix()


def _record_of(path: Path) -> Path:
    return path.with_name(f".{path.name}.everypoint")


def _read_record(path: Path) -> dict[str, Any]:
    """What everypoint has written into a file. Without a readable record, all of it is the user's."""
    with contextlib.suppress(ArtifactError):
        if isinstance(record := atomic.read_json(_record_of(path)), dict):
            return record
    return {}


def _sha256(path: Path) -> str:
    try:
        return sha256_of(path)
    except OSError as error:
        raise atomic.disk_error(path, error) from error


def _digest(row: object) -> str:
    return hashlib.blake2b(repr(row).encode(), digest_size=8).hexdigest()
