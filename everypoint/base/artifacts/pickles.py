"""Read pickles safely: only the functions that numpy arrays need can run, or those that the caller lists.

Only this module uses ``pickle``. Allowing the names of numpy's functions is not enough: a manipulated ``numpy.dtype``
state can make numpy treat an array's bytes as pointers, and ``numpy.ndarray`` can allocate any amount of memory. So
this module replaces the functions by checked versions, never calls classes, and checks every state before it is set.

Large arrays are indexed, and read from the original file. Splitting a pickle instead would double its disk space, hold
all of it in memory, and hide its videos from a dry run.
"""

from __future__ import annotations

import contextlib
import functools
import itertools
import math
import os
import pickle
import pickletools
import re
from collections.abc import Callable, Mapping
from typing import IO, Any, BinaryIO, ClassVar, NoReturn

import numpy as np
from numpy._core.multiarray import _reconstruct
from numpy._core.numeric import _frombuffer

from everypoint.base.artifacts.stored_arrays import StoredArray, StoredBytes
from everypoint.errors import InputError

LARGE_BYTES = 4096  # from this size on, `index_arrays_pickle` leaves data in the file
_MEMO_DEPTH = 64  # an array is among the last entries of the memo when its state is set

# Numbers, booleans, bytes, text and Python objects (such as lists of these); no structured or void types.
_PLAIN_DTYPE = re.compile(r"[<>|=]?([biufc]\d{1,2}|[SU]\d{1,8}|O8?|\?)")


class _Refusal(pickle.UnpicklingError):
    """The pickle is readable but contains something forbidden; the text explains it to the user."""


def _refuse(reason: str) -> NoReturn:
    raise _Refusal(reason)


def _dtype(text: str, align: bool = False, copy: bool = False) -> np.dtype:
    """A plain dtype, always a copy, so that setting its state changes no other dtype."""
    if not isinstance(text, str) or not _PLAIN_DTYPE.fullmatch(text):
        _refuse(f"it contains an array of type {text!r}")
    return np.dtype(text, False, True)


def _array(kind: type, shape: tuple, code: bytes) -> np.ndarray:
    """An empty array, whose state is set next."""
    if kind is not np.ndarray or shape != (0,) or code not in (b"b", "b"):
        _refuse("it creates an array in an unusual way")
    return _reconstruct(np.ndarray, (0,), b"b")


def _from_buffer(data: Any, dtype: np.dtype, shape: Any, order: str, axes: Any = None) -> np.ndarray:
    """An array from its bytes, as protocol 5 stores it."""
    if not isinstance(dtype, np.dtype) or dtype.hasobject or not isinstance(data, (bytes, bytearray)):
        _refuse("it creates an array in an unusual way")
    return _frombuffer(data, dtype, shape, order) if axes is None else _frombuffer(data, dtype, shape, order, axes)


def _scalar(dtype: np.dtype, data: bytes) -> np.generic:
    """A numpy scalar from its bytes. Object scalars are refused because they contain another pickle."""
    if not isinstance(dtype, np.dtype) or dtype.hasobject:
        _refuse("it contains an object scalar")
    return np.frombuffer(data, dtype)[0]


def _encode(text: str, encoding: str = "latin1") -> bytes:
    """Bytes as protocol 2 stores them: as text in Latin-1."""
    if encoding not in ("latin1", "latin-1"):
        _refuse(f"it uses the encoding {encoding!r}")
    return text.encode("latin-1")


def _text(data: bytes) -> str:
    return data.decode("utf-8", "surrogatepass")


def _no_bytes() -> bytes:
    """An empty byte string as protocol 2 stores it: as a call of ``bytes`` without arguments."""
    return b""


_ALLOWED: dict[tuple[str, str], Any] = {
    ("numpy", "ndarray"): np.ndarray,  # only an argument of _reconstruct, never called
    ("mediapy", "_VideoArray"): np.ndarray,  # RoboTAP's videos: a subclass with the state of a plain array
    ("numpy", "dtype"): _dtype,
    ("_codecs", "encode"): _encode,
    ("builtins", "bytes"): _no_bytes,
    ("__builtin__", "bytes"): _no_bytes,
}
for _core in ("numpy._core", "numpy.core"):  # numpy 2 and numpy 1
    _ALLOWED[(f"{_core}.multiarray", "_reconstruct")] = _array
    _ALLOWED[(f"{_core}.multiarray", "scalar")] = _scalar
    _ALLOWED[(f"{_core}.numeric", "_frombuffer")] = _from_buffer
_FUNCTIONS = (_dtype, _array, _from_buffer, _scalar, _encode, _no_bytes)


class _ArraysUnpickler(pickle._Unpickler):
    """Python's own unpickler, with a check in every opcode that could call something."""

    dispatch: ClassVar = dict(pickle._Unpickler.dispatch)
    _names: Mapping[tuple[str, str], Any] = _ALLOWED

    def find_class(self, module: str, name: str) -> Any:
        try:
            return self._names[(module, name)]
        except KeyError:
            _refuse(f"it uses {module}.{name}")

    def load_reduce(self) -> None:
        arguments = self.stack.pop()
        function = self.stack[-1]
        if not any(function is allowed for allowed in _FUNCTIONS):
            _refuse("it calls something that is not one of numpy's array functions")
        self.stack[-1] = function(*arguments)

    def load_build(self) -> None:
        state = self.stack.pop()
        target = self.stack[-1]
        if isinstance(target, np.dtype):
            _check_dtype_state(target, state)
        elif type(target) is np.ndarray:
            _check_array_state(state)
        else:
            _refuse("it sets the state of something that is not an array")
        target.__setstate__(state)

    def load_refused(self) -> None:
        _refuse("it creates an object of a class")

    dispatch[pickle.REDUCE[0]] = load_reduce
    dispatch[pickle.BUILD[0]] = load_build
    for _opcode in (pickle.INST, pickle.OBJ, pickle.NEWOBJ, pickle.NEWOBJ_EX, pickle.EXT1, pickle.EXT2, pickle.EXT4):
        dispatch[_opcode[0]] = load_refused


class _IndexUnpickler(_ArraysUnpickler):
    """The same, but it seeks past large bytes and arrays, and returns their places in the file instead."""

    dispatch: ClassVar = dict(_ArraysUnpickler.dispatch)

    def __init__(self, file: BinaryIO) -> None:
        super().__init__(file)
        self._file = file
        self._stored = functools.partial(StoredBytes, os.path.abspath(file.name), os.fstat(file.fileno()).st_mtime_ns)

    def load_frame(self) -> None:
        self.read(8)  # A frame only tells how much can be buffered. Without buffers, `tell` gives an opcode's place.

    def load_data(self, length_bytes: int, convert: Callable[[bytes], Any]) -> None:
        length = int.from_bytes(self.read(length_bytes), "little")
        if length < LARGE_BYTES:
            self.append(convert(self.read(length)))
            return
        self.append(self._stored(self._file.tell(), length, is_text=convert is _text))
        self._file.seek(length, os.SEEK_CUR)  # in a truncated file, the next opcode is missing

    def load_reduce(self) -> None:
        """Replace a call on data that has stayed in the file with a ``StoredBytes`` or a ``StoredArray``."""
        function, arguments = self.stack[-2:]
        if function is _encode and isinstance(arguments[0], StoredBytes):
            _encode("", *arguments[1:])  # this only validates the encoding
            self.stack[-2:] = [arguments[0]]
        elif function is _scalar and isinstance(arguments[1], StoredBytes):  # a long string of bytes
            self.stack[-2:] = [arguments[1]]
        elif function is _from_buffer and isinstance(arguments[0], StoredBytes):
            data, dtype, shape, order = arguments[:4]
            if order == "K":  # a transposed array: the shape is that in memory, and the order of its axes follows
                shape = tuple(shape[axis] for axis in arguments[4])
            array = _stored_array(data, shape, dtype, order == "C", lambda read: _from_buffer(read, *arguments[1:]))
            self.stack[-2:] = [array]
        else:
            super().load_reduce()

    def load_build(self) -> None:
        """Replace an empty array with a ``StoredArray`` if its data has stayed in the file."""
        target, state = self.stack[-2:]
        if type(target) is not np.ndarray or not isinstance(state[-1], StoredBytes):
            super().load_build()
            return
        _, shape, dtype, is_fortran, data = state

        def build(read: bytes) -> np.ndarray:
            array = np.empty(0)
            array.__setstate__((*state[:4], read))
            return array

        self.stack[-2:] = [_stored_array(data, shape, dtype, not is_fortran, build)]
        # The memo still holds the empty array. Later references to it must get the replacement too.
        recent_keys = itertools.islice(reversed(self.memo), _MEMO_DEPTH)
        self.memo.update({key: self.stack[-1] for key in recent_keys if self.memo[key] is target})

    dispatch[pickle.FRAME[0]] = load_frame
    dispatch[pickle.REDUCE[0]] = load_reduce
    dispatch[pickle.BUILD[0]] = load_build
    dispatch[pickle.BINBYTES[0]] = functools.partial(load_data, length_bytes=4, convert=bytes)
    dispatch[pickle.BINBYTES8[0]] = functools.partial(load_data, length_bytes=8, convert=bytes)
    dispatch[pickle.BYTEARRAY8[0]] = functools.partial(load_data, length_bytes=8, convert=bytearray)
    dispatch[pickle.BINUNICODE[0]] = functools.partial(load_data, length_bytes=4, convert=_text)


class _NamesUnpickler(_ArraysUnpickler):
    """An unpickler that knows only the given names instead of numpy's, and sets no state."""

    dispatch: ClassVar = dict(_ArraysUnpickler.dispatch)

    def __init__(self, file: IO[bytes], names: Mapping[tuple[str, str], Any], resolve: Callable[[Any], Any]) -> None:
        super().__init__(file)
        self._names, self._resolve = names, resolve

    def persistent_load(self, reference: Any) -> Any:
        return self._resolve(reference)

    def load_reduce(self) -> None:
        function, arguments = self.stack[-2:]
        if not any(function is allowed for allowed in self._names.values()):
            _refuse("it calls something that it has not named")
        self.stack[-2:] = [function(*arguments)]

    def load_build(self) -> None:
        """Drop a state, such as the versions of the layers in a ``state_dict``."""
        self.stack.pop()

    dispatch[pickle.REDUCE[0]] = load_reduce
    dispatch[pickle.BUILD[0]] = load_build


class Skipped(dict):
    """Replaces an unknown class, function or object. Like a subclass of dict it keeps its items, but nothing else."""

    __hash__ = object.__hash__  # it may be a key

    def extend(self, _: Any) -> None:
        """Drop what is added to a subclass of list or set."""

    append = add = extend


class _SkippingUnpickler(_NamesUnpickler):
    """The same, but it replaces all that it does not know by :class:`Skipped`, without importing or calling it."""

    dispatch: ClassVar = dict(_NamesUnpickler.dispatch)

    def find_class(self, module: str, name: str) -> Any:
        return self._names.get((module, name), Skipped())

    def load_reduce(self) -> None:
        if isinstance(self.stack[-2], Skipped):
            self.skip_object(2)
        else:
            super().load_reduce()

    def skip_object(self, operands: int) -> None:
        self.stack[-operands:] = [Skipped()]

    dispatch[pickle.REDUCE[0]] = load_reduce
    dispatch[pickle.NEWOBJ[0]] = functools.partial(skip_object, operands=2)
    dispatch[pickle.NEWOBJ_EX[0]] = functools.partial(skip_object, operands=3)


def load_with_names(
    file: IO[bytes], names: Mapping[tuple[str, str], Any], resolve: Callable[[Any], Any], *, skip_others: bool = False
) -> Any:
    """Read the next pickle of a file. It may use only ``names``, whose keys are a module and a name in it.

    ``resolve`` gives the object for a persistent ID. Damage raises errors of many kinds, and so does other content
    unless ``skip_others`` is set.
    """
    return (_SkippingUnpickler if skip_others else _NamesUnpickler)(file, names, resolve).load()


def _stored_array(
    data: StoredBytes, shape: Any, dtype: Any, is_c_order: bool, build: Callable[[bytes], np.ndarray]
) -> StoredArray:
    """An array whose stated type and shape fit its data."""
    has_shape = isinstance(shape, tuple) and all(isinstance(side, int) and side > 0 for side in shape)
    if not has_shape or not isinstance(dtype, np.dtype) or dtype.hasobject:
        _refuse("it creates an array in an unusual way")
    size = math.prod(shape) * dtype.itemsize
    if not size <= data.length <= (2 * size if data.is_text else size):  # UTF-8 has two bytes for values above 127
        _refuse("an array does not have the size that it states")
    return StoredArray(data, shape, dtype, is_c_order, build)


def _check_dtype_state(dtype: np.dtype, state: Any) -> None:
    """Refuse a dtype state with more than a byte order and, for strings, a size."""
    if not isinstance(state, tuple) or len(state) not in (8, 9) or state[0] not in (3, 4):
        _refuse("it sets an unusual state on a dtype")
    subarray, names, fields, size, _, flags = state[2:8]
    if any(part is not None for part in (subarray, names, fields)) or flags != dtype.flags:
        _refuse("it contains a structured array")
    if size not in (-1, dtype.itemsize) or (len(state) == 9 and state[8] is not None):
        _refuse("it sets an unusual state on a dtype")


def _check_array_state(state: Any) -> None:
    if not isinstance(state, tuple) or len(state) != 5 or not isinstance(state[2], np.dtype):
        _refuse("it sets an unusual state on an array")
    wanted: type | tuple[type, ...] = list if state[2].hasobject else bytes
    if not isinstance(state[4], wanted):
        _refuse("it sets an unusual state on an array")


def load_arrays_pickle(path: str | os.PathLike[str]) -> Any:
    """Read a pickle that contains only arrays, dicts, lists, tuples, text, bytes and numbers.

    Raises :class:`InputError` for a damaged file, and for any other content before any of it runs.
    """
    return _load(path, _ArraysUnpickler)


def index_arrays_pickle(path: str | os.PathLike[str]) -> Any:
    """Read the structure of such a pickle, in a time and memory that do not depend on the size of its arrays.

    Large arrays become :class:`StoredArray`, and large strings of bytes :class:`StoredBytes`.
    """
    return _load(path, _IndexUnpickler)


def _load(path: str | os.PathLike[str], unpickler: type[_ArraysUnpickler]) -> Any:
    try:
        with open(path, "rb") as file:
            if not file.peek().startswith(np.lib.format.MAGIC_PREFIX):
                return unpickler(file).load()
            np.lib.format.read_magic(file)  # numpy.save of a dict: a header, then the pickle of an array around it
            np.lib.format.read_array_header_1_0(file)
            return unpickler(file).load().item()
    except OSError as error:
        raise InputError(f"{path} cannot be opened", str(error), "check the path") from error
    except Exception as error:  # a hostile or damaged pickle can raise anything while it is parsed
        raise InputError(
            f"{path} is not a pickle of plain arrays", _reason(error), "use a file in TAP-Vid's format"
        ) from error


def integers_under(key: str, data: bytes) -> list[int]:
    """The list of integers that a pickled dict has under a key; empty if there is none.

    The pickle is only parsed, not loaded, so it may contain objects of any class.
    """
    with contextlib.suppress(ValueError):  # a damaged file
        skipped = re.compile("MEMOIZE|FRAME|MARK|EMPTY_LIST|.*PUT")
        values = (value for code, value, _ in pickletools.genops(data) if not skipped.fullmatch(code.name))
        if key in values:  # which stops behind the key
            return list(itertools.takewhile(lambda value: isinstance(value, int), values))
    return []


def _reason(error: Exception) -> str:
    """Why a file could not be read. pickle's own messages, such as ``109``, explain nothing."""
    if isinstance(error, _Refusal):
        return str(error)
    if isinstance(error, MemoryError):
        return "its content does not fit in memory"
    return "it is damaged or not a pickle"
