"""Write files atomically: under a temporary name in the same folder, synced, then renamed. Only this module writes.

So a file with its final name is always complete, even if the process is killed.
"""

from __future__ import annotations

import contextlib
import errno
import io
import json
import math
import mmap
import os
import re
import secrets
import shutil
import socket
import struct
import time
import tokenize
import zipfile
import zlib
from collections.abc import Callable, Collection, Iterator, Mapping
from pathlib import Path
from typing import Any, BinaryIO

import numpy as np

from everypoint.base.artifacts.read_errors import os_error_behind, retried
from everypoint.base.host import system
from everypoint.errors import ArtifactError, InputError, ResourceError, shown

STALE_SECONDS = 24 * 3600  # no running process uses a temporary file older than this
LONG_PATHS = "choose a shorter folder, or enable long paths in Windows (LongPathsEnabled)"
_TEMPORARY = re.compile(r"\..+\.\d+\.[0-9a-f]{8}\.tmp(\.[^.]+)?")

MIN_MAPPED_BYTES = 2**16  # smaller arrays of an npz are read at once
_ZIP_HEADER = struct.Struct("<26xHH")  # of a member of a zip file; it ends with the lengths of two further fields

# The errors that numpy raises for damaged npz and npy files. We flipped and cut bytes at every position to find them.
_DAMAGED = (
    OSError,
    ValueError,
    EOFError,
    KeyError,
    TypeError,
    NotImplementedError,  # rare zip features
    RuntimeError,  # "encrypted" members
    SyntaxError,  # the npy header is a Python literal ...
    tokenize.TokenError,  # ... and numpy tokenizes one that does not parse
    zipfile.BadZipFile,
    zlib.error,
)
_NO_SPACE = (errno.ENOSPC, errno.EDQUOT, errno.EFBIG)


def _temporary(final: Path) -> Path:
    """A hidden path beside ``final`` that no other host, process or thread uses, with the suffix of ``final``."""
    token = secrets.token_hex(4)
    return final.with_name(f".{final.name}.{socket.gethostname()}.{os.getpid()}.{token}.tmp{final.suffix}")


@contextlib.contextmanager
def atomic_path(final: str | os.PathLike[str]) -> Iterator[Path]:
    """Yield a temporary path beside ``final``, and rename it to ``final`` if the block succeeds.

    The temporary name keeps the suffix of ``final``, because ffmpeg and numpy look at it. If the block fails, the
    temporary file is removed. Raises :class:`ResourceError` if the disk is full or not writable; errors about other
    files, such as a missing input, pass through unchanged.
    """
    final = Path(final)
    temporary = _temporary(final)
    check_name(final)
    try:
        final.parent.mkdir(parents=True, exist_ok=True)
        yield temporary
        if not temporary.exists():
            raise ArtifactError(f"nothing was written for {final}")
        system.sync(temporary)
        system.patiently(_replace, temporary, final)
        _sync_folder(final.parent)
    except (OSError, RuntimeError) as error:
        cause = os_error_behind(error)  # torch.save wraps it in a RuntimeError, if it was given an open file
        if cause is None or not _is_about(cause, final, temporary):
            raise
        raise disk_error(final, cause) from error
    finally:
        with contextlib.suppress(OSError):
            temporary.unlink()


def free_bytes(folder: str | Path) -> int:
    """Bytes that a user may still write in a folder that need not be there yet."""
    path = Path(folder).absolute()
    return shutil.disk_usage(next(there for there in (path, *path.parents) if there.is_dir())).free


def check_name(path: Path) -> None:
    """Raise :class:`ResourceError` for a path that this system would refuse, or take for a device or another file."""
    for name in path.parts[bool(path.anchor) :]:
        if why := system.refuses(name):
            raise ResourceError(f"cannot write {path}", why, "choose another name")


def _replace(new: Path, final: Path) -> None:
    """Rename a file over another. Windows replaces no open file, but can move aside one that we have mapped."""
    try:
        os.replace(new, final)
    except PermissionError:
        if not system.WINDOWS or not final.is_file() or not os.access(final, os.W_OK):
            raise
        os.rename(final, old := _temporary(final))
        try:
            os.rename(new, final)
        except OSError:
            os.rename(old, final)
            raise
        with contextlib.suppress(OSError):  # else it is left to sweep_stale
            old.unlink()


def _is_about(error: OSError, final: Path, temporary: Path) -> bool:
    """Whether an error concerns the file being written. Those of a full disk name no file, or a copy's source."""
    if error.filename is None or error.errno in _NO_SPACE:
        return True
    path = Path(os.fsdecode(error.filename)) if not isinstance(error.filename, int) else temporary
    return path in (temporary, final) or path in final.parents


def disk_error(final: Path, error: OSError) -> ResourceError:
    """Explain a failed write, with the free space if the disk may be full (numpy then raises without an errno)."""
    why = str(error)
    cure = "check the path and its permissions, then run the same command again"
    longest = system.longest_path()
    if error.errno in (None, *_NO_SPACE):
        why += f" ({free_bytes(final.parent) / 2**20:.0f} MiB free there)"
        cure = "free space or raise the quota, then run the same command again"
    elif system.WINDOWS and isinstance(error, PermissionError):
        cure = f"close the program that has it open, or {cure}"
    elif longest and len(os.path.abspath(_temporary(final))) > longest:
        why, cure = f"with a temporary name its path has more than {longest} characters", LONG_PATHS
    return ResourceError(f"cannot write {final}", why, cure)


def _sync_folder(folder: Path) -> None:
    """Make a rename durable. Some network file systems cannot sync a folder, but keep it safe in another way."""
    try:
        system.sync(folder)
    except OSError as error:
        if error.errno not in (errno.EINVAL, errno.ENOTSUP, errno.EACCES):
            raise


def write_with(final: str | os.PathLike[str], write: Callable[[BinaryIO], Any]) -> None:
    """Write ``final`` atomically. ``write`` gets the open binary file."""
    with atomic_path(final) as temporary, open(temporary, "wb") as file:
        write(file)


def write_bytes(final: str | os.PathLike[str], data: bytes) -> None:
    """Write bytes atomically."""
    write_with(final, lambda file: file.write(data))


def write_text(final: str | os.PathLike[str], text: str) -> None:
    """Write text atomically, always in UTF-8."""
    write_bytes(final, text.encode())


def write_json(final: str | os.PathLike[str], value: Any) -> None:
    """Write JSON atomically, with sorted keys. NaN becomes null, because many programs reject NaN."""
    write_text(final, json.dumps(plain(value), indent=1, sort_keys=True, allow_nan=False) + "\n")


def plain(value: Any) -> Any:
    """Convert numpy values, paths and non-finite floats to plain JSON values."""
    if isinstance(value, dict):
        return {str(key): plain(item) for key, item in value.items()}
    if isinstance(value, (list, tuple)):
        return [plain(item) for item in value]
    if isinstance(value, np.ndarray):
        return plain(value.tolist())
    if isinstance(value, np.generic):
        return plain(value.item())
    if isinstance(value, float) and not np.isfinite(value):
        return None
    if isinstance(value, Path):
        return str(value)
    return value


@retried
def read_json(path: str | os.PathLike[str]) -> Any:
    """Read JSON; raises :class:`ArtifactError` if the file is missing or damaged."""
    try:
        return json.loads(Path(path).read_bytes())
    except FileNotFoundError as error:
        raise ArtifactError(f"{path} is missing", cure="run the workflow again") from error
    except OSError as error:
        raise ArtifactError(f"{path} cannot be read", str(error), "check its permissions") from error
    except (ValueError, RecursionError) as error:
        raise ArtifactError(f"{path} is not valid JSON", str(error), "delete it and run the workflow again") from error


def save_npy(final: str | os.PathLike[str], array: np.ndarray) -> None:
    """Write one array atomically; raises ValueError for an array of Python objects."""
    write_with(final, lambda file: np.save(file, array, allow_pickle=False))


@contextlib.contextmanager
def mapped_npy(final: str | os.PathLike[str]) -> Iterator[Callable[[tuple[int, ...], Any], np.ndarray]]:
    """Yield ``allocate(shape, dtype)``, which returns an array stored in the file: for arrays larger than memory.

    Call it once and fill the array. The file gets its final name when the block ends without an error. Its disk space
    is reserved first, because writing to a memory-mapped file on a full disk would kill the process.
    """
    with atomic_path(final) as temporary:
        arrays = []

        def allocate(shape: tuple[int, ...], dtype: Any) -> np.ndarray:
            array = _movable(np.lib.format.open_memmap(temporary, mode="w+", dtype=np.dtype(dtype), shape=shape))
            system.reserve(temporary)
            arrays.append(array)
            return array

        yield allocate
        for array in arrays:
            array.flush()


@contextlib.contextmanager
def growing_npy(final: str | os.PathLike[str]) -> Iterator[Callable[[np.ndarray], None]]:
    """Yield ``add(row)``, which appends rows of equal shape and type to one array [N, ...] in the file.

    For arrays larger than memory whose length is not known in advance. At least one row is needed. The file gets its
    final name when the block ends without an error, and then equals that of :func:`save_npy`, byte for byte.
    """
    with atomic_path(final) as temporary, open(temporary, "wb") as file:
        rows, first = 0, np.empty(0)

        def header() -> None:  # numpy reserves room for a larger number of rows, so its size stays the same
            shape = {"descr": first.dtype.str, "fortran_order": False, "shape": (rows, *first.shape)}
            np.lib.format.write_array_header_1_0(file, shape)

        def add(row: np.ndarray) -> None:
            nonlocal rows, first
            if rows == 0:
                first = np.empty_like(row)
                header()
            if (row.shape, row.dtype) != (first.shape, first.dtype):
                raise ValueError(f"a row {row.dtype} {row.shape} does not fit rows {first.dtype} {first.shape}")
            file.write(np.ascontiguousarray(row).data)
            rows += 1

        yield add
        file.seek(0)
        header()


def save_npz(final: str | os.PathLike[str], *, compressed: bool = False, **arrays: Any) -> None:
    """Write arrays to an npz atomically, without pickles. Equal arrays give equal bytes."""
    for name, array in arrays.items():
        if np.asarray(array).dtype.hasobject:
            raise TypeError(f"array {name!r} contains Python objects, which are not allowed in an npz")
    save = np.savez_compressed if compressed else np.savez
    write_with(final, lambda file: save(file, **arrays))


def npz_bytes(arrays: Mapping[str, Any]) -> bytes:
    """The content of an npz with these arrays."""
    np.savez(file := io.BytesIO(), **arrays)
    return file.getvalue()


@retried
def load_npz(
    path: str | os.PathLike[str], only: Collection[str] | None = None, *, cure: str | None = None
) -> dict[str, np.ndarray]:
    """The arrays of an npz by name, read without unpickling; raises :class:`ArtifactError` if missing or damaged.

    Checksums in the file detect damaged values. With ``only``, just these arrays are read; those that are absent or
    contain Python objects are left out. With ``cure`` the file is a user's, and its :class:`InputError` advises that.
    """
    with _readable(path, cure), _opened_npz(path) as file:
        if only is None:
            return {name: file[name] for name in file.files}
        return {name: file[name] for name in only if name in file.files and not _header(file, name)[2].hasobject}


@retried
def npz_shapes(path: str | os.PathLike[str]) -> dict[str, tuple[int, ...]]:
    """The shapes of the arrays of an npz, without reading the values; raises as :func:`load_npz` does."""
    with _readable(path), _opened_npz(path) as file:
        return {name: _header(file, name)[0] for name in file.files}


@retried
def map_npz(path: str | os.PathLike[str]) -> dict[str, np.ndarray]:
    """The arrays of an npz, of which large ones are memory-mapped read-only; raises as :func:`load_npz` does.

    Compressed arrays cannot be mapped, and are read whole. The checksums of mapped ones are not verified.
    """
    with _readable(path), _opened_npz(path) as file, open(path, "rb", opener=system.shared) as raw:
        return {name: _mapped_member(file, name, raw) for name in file.files}


def _mapped_member(file: np.lib.npyio.NpzFile, name: str, raw: BinaryIO) -> np.ndarray:
    member, (shape, is_fortran, dtype) = file.zip.getinfo(f"{name}.npy"), _header(file, name)
    if member.compress_type != zipfile.ZIP_STORED or member.file_size < MIN_MAPPED_BYTES or dtype.hasobject:
        return file[name]
    raw.seek(member.header_offset)
    name_and_extra_bytes = sum(_ZIP_HEADER.unpack(raw.read(_ZIP_HEADER.size)))
    end = raw.tell() + name_and_extra_bytes + member.file_size
    start = end - math.prod(shape) * dtype.itemsize  # the values follow the header of the npy
    return np.memmap(raw, dtype, "r", start, shape, "F" if is_fortran else "C")


def _opened_npz(path: str | os.PathLike[str]) -> np.lib.npyio.NpzFile:
    loaded = np.load(path, allow_pickle=False)
    if not isinstance(loaded, np.lib.npyio.NpzFile):
        raise ValueError("expected an npz file, but it contains a single array")
    return loaded


def _header(file: np.lib.npyio.NpzFile, name: str) -> tuple[tuple[int, ...], bool, np.dtype]:
    """Shape, order and dtype of an array of an npz, from its header."""
    with file.zip.open(f"{name}.npy") as member:
        version = np.lib.format.read_magic(member)
        read = np.lib.format.read_array_header_1_0 if version[0] == 1 else np.lib.format.read_array_header_2_0
        return read(member)


@retried
def load_npy(path: str | os.PathLike[str], *, mmap: bool = False, cure: str | None = None) -> np.ndarray:
    """Read one array, optionally memory-mapped read-only; raises as :func:`load_npz` does."""
    with _readable(path, cure):
        loaded = np.load(path, mmap_mode="r" if mmap else None, allow_pickle=False)
        if not isinstance(loaded, np.ndarray):
            loaded.close()
            raise ValueError("expected a single array, but it is an npz file")
        return _movable(loaded) if mmap else loaded


def _movable(array: np.memmap) -> np.memmap:
    """The same file, mapped so that it can be renamed meanwhile. As numpy opens it, Windows forbids that."""
    if not system.WINDOWS:
        return array
    mode, order = "r+" if array.flags.writeable else "r", "F" if np.isfortran(array) else "C"
    with open(array.filename, f"{mode}b", opener=system.shared) as file:
        return np.memmap(file, array.dtype, mode, array.offset, array.shape, order)


def release(array: np.ndarray) -> None:
    """Give back the memory of a file that is mapped read-only; it is read again as needed. Other arrays stay."""
    owner = array
    while isinstance(owner, np.ndarray):
        owner = owner.base
    if isinstance(owner, mmap.mmap) and hasattr(mmap, "MADV_DONTNEED") and not array.flags.writeable:
        owner.madvise(mmap.MADV_DONTNEED)


@contextlib.contextmanager
def _readable(path: str | os.PathLike[str], cure: str | None = None) -> Iterator[None]:
    """Turn numpy's errors about a missing or damaged file into a clear sentence."""
    failure, path = InputError if cure else ArtifactError, shown(path)
    try:
        yield
    except FileNotFoundError as error:
        raise failure(f"{path} is missing", cure=cure or "run the workflow again") from error
    except PermissionError as error:
        raise failure(f"{path} cannot be read", str(error), "check its permissions") from error
    except MemoryError as error:  # a damaged header can also claim an absurd shape
        raise ResourceError(
            f"{path} does not fit in memory", str(error), "free memory, or delete the file if its size looks wrong"
        ) from error
    except _DAMAGED as error:
        again = cure or "delete it and run the workflow again"
        raise failure(f"{path} cannot be read", _reason(error), again) from error


def _reason(error: Exception) -> str:
    """The message of a numpy error, without its advice to enable pickles."""
    if "allow_pickle" not in str(error):
        return str(error)
    has_objects = str(error).startswith("Object arrays")
    return "it contains Python objects, which are never read" if has_objects else "it is not an npz or npy file"


def sweep_stale(folder: str | os.PathLike[str]) -> None:
    """Remove temporary files that killed processes left more than a day ago.

    Only touches names that :func:`atomic_path` creates. Another process may remove the same files at the same time.
    """
    for path in Path(folder).glob(".*.tmp*"):
        with contextlib.suppress(FileNotFoundError, PermissionError):  # on Windows it may still be mapped
            old = time.time() - path.stat().st_mtime > STALE_SECONDS
            if old and path.is_file() and _TEMPORARY.fullmatch(path.name):
                path.unlink()
