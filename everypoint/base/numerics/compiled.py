"""Loops that numba compiles. Each has a plain form beside it, which tests compare it with.

In torch or numpy they would be thousands of small operations, and numba needs no compiler on the user's machine.
"""

import contextlib
import gc
import hashlib
import logging
import sys
import time
from collections.abc import Callable, Iterator
from pathlib import Path
from types import CodeType, ModuleType
from typing import Any

import numba
import numpy as np
from numba.core.caching import CompileResultCacheImpl, FunctionCache, IndexDataCacheFile, InTreeCacheLocator
from numba.core.runtime import rtsys
from numba.extending import is_jitted

from everypoint.base.numerics import first_use

logger = logging.getLogger(__name__)

# Sums may be reordered for vector instructions. Infinities and NaN keep their meaning.
OPTIONS: dict[str, Any] = {"nogil": True, "error_model": "numpy", "fastmath": {"reassoc", "contract"}}
_WRAPPERS: dict[str, Any] = {"no_cfunc_wrapper": True}  # no loop is passed as a C function
INTRINSICS = Path(__file__).with_name("vectors.py").read_bytes()  # of which a loop's own code has only the names


def compiled(function: Callable[..., Any]) -> Callable[..., Any]:
    """Compile a function on its first call, and keep the machine code for later processes if a folder is writable."""
    loop: Any = numba.njit(**OPTIONS, **_WRAPPERS)(function)
    loop.compile = _without_garbage_collection()(loop.compile)
    with contextlib.suppress(RuntimeError, OSError):  # numba has found no folder for its cache
        loop._cache = _Cache(loop, function)
    return loop


def subroutine(function: Callable[..., Any]) -> Callable[..., Any]:
    """A function that only compiled ones may call. It needs no wrapper for Python, and is cached as part of them."""
    wrappers: dict[str, Any] = _WRAPPERS | {"no_cpython_wrapper": True}
    return numba.njit(**OPTIONS, **wrappers)(function)


def inlined(function: Callable[..., Any]) -> Callable[..., Any]:
    """A small function for compiled ones, whose loops stay vectorised when they call it.

    Python cannot call a private one: the wrapper for that takes as long to compile as the function.
    """
    wrappers: dict[str, Any] = _WRAPPERS | {"no_cpython_wrapper": function.__name__.startswith("_")}
    return numba.njit(forceinline=True, **OPTIONS, **wrappers)(function)


@contextlib.contextmanager
def _without_garbage_collection() -> Iterator[None]:
    """The compiler creates so many objects that the collector would visit all of torch's again and again."""
    was_enabled = gc.isenabled()
    gc.disable()
    try:
        yield
    finally:
        if was_enabled:
            gc.enable()


class _Installed(InTreeCacheLocator):
    """The folder beside the source, even if it is read-only. numba would then use no cache at all."""

    def ensure_cache_path(self) -> None:
        pass


class _Folders(CompileResultCacheImpl):
    _locator_classes = [*CompileResultCacheImpl._locator_classes, _Installed]  # noqa: RUF012


class _Cache(FunctionCache):
    """numba's cache, with separate files for each signature, kind of processor and hash of the code.

    numba alone notices only changes of the loop's own file. It also numbers the entries of a loop without a lock, so
    two processes can store different machine code under one number.

    What was compiled when the package was installed is also read if new code has to go elsewhere, as in a container.
    """

    _impl_class = _Folders

    def __init__(self, loop: Any, function: Callable[..., Any]) -> None:
        super().__init__(function)
        self._loop = loop
        self._compile_start = 0.0

    def load_overload(self, sig: Any, target_context: Any) -> Any:
        first_use.wait_for_helper(self._loop.__module__)
        try:
            rtsys.initialize(target_context)  # numba would also load all of its compiler, for half a second
            installed = Path(self._loop.py_func.__code__.co_filename).with_name("__pycache__")
            for folder in dict.fromkeys((self.cache_path, str(installed))):
                self._open_entry(sig, target_context.codegen(), folder)
                if (found := self._load_overload(sig, target_context)) is not None:
                    return found
        except Exception as error:  # noqa: BLE001 - a damaged file can raise anything
            logger.info("compiling %s again, because its cache cannot be read: %r", self._loop.__name__, error)
        first_use.begin_compiling(self._loop.__module__, self.cache_path)
        self._compile_start = time.thread_time()
        return None

    def save_overload(self, sig: Any, data: Any) -> None:
        seconds = time.thread_time() - self._compile_start
        logger.info("compiled %s.%s in %.1f s", self._loop.__module__, self._loop.__name__, seconds)
        try:
            prefix, name = self._open_entry(sig, data.codegen, self.cache_path)
            for old in Path(self.cache_path).glob(f"{prefix}-*.nb[ic]"):  # also entries of the loop's former code
                if not old.name.startswith(name):
                    old.unlink(missing_ok=True)
            self.flush()  # the index may be damaged
            super().save_overload(sig, data)
        except Exception as error:  # noqa: BLE001 - the loop works without its cache
            logger.info("the machine code of %s cannot be cached: %r", self._loop.__name__, error)

    def _open_entry(self, sig: Any, codegen: Any, folder: str) -> tuple[str, str]:
        """Point numba's cache at the files in ``folder`` that hold this loop for one signature and one processor.

        Their names start with ``LOOP-PLATFORM-CODE``, of which the last two parts are hashes. Returns ``LOOP-PLATFORM``
        and that whole name.
        """
        function = self._loop.py_func
        types = [(str(kind), getattr(kind, "fields", None)) for kind in sig]  # str omits the fields of named tuples
        platform = function.__module__, types, codegen.magic_tuple(), sys.implementation.cache_tag, numba.__version__
        prefix = f"{function.__name__}-{_hash(platform)}"
        name = f"{prefix}-{_hash([INTRINSICS, *_parts(self._loop, set())])}"
        self._cache_file = IndexDataCacheFile(folder, name, name)
        return prefix, name


def _hash(value: Any) -> str:
    return hashlib.sha256(repr(value).encode()).hexdigest()[:12]


def _parts(value: Any, seen: set[int]) -> Iterator[str]:
    """Yield a loop's bytecode and the constants and loops that it uses, recursively, for its cache key."""
    inner: Any = ()
    if is_jitted(value):
        yield value.py_func.__name__
        if id(value) not in seen:
            seen.add(id(value))
            function = value.py_func
            cells = [cell.cell_contents for cell in function.__closure__ or ()]
            inner = (
                sorted(value.targetoptions.items()),
                function.__code__,
                function.__defaults__,
                cells,
                _used(function),
            )
    elif isinstance(value, CodeType):
        inner = value.co_code, value.co_names, value.co_varnames, value.co_consts
    elif isinstance(value, (tuple, list, set, frozenset)):
        yield f"{len(value)} {getattr(value, '_fields', '')}"
        inner = value if isinstance(value, (tuple, list)) else sorted(value, key=repr)
    elif isinstance(value, np.ndarray):
        inner = value.dtype, value.shape, value.tobytes()
    else:
        yield f"{getattr(value, '__name__', None) or repr(value)} {getattr(value, '_fields', '')}"
    for part in inner:
        yield from _parts(part, seen)


def _used(function: Any) -> list[Any]:
    """The global values that a function names, and the attributes that it may name of the modules among them."""
    codes = [function.__code__]
    for code in codes:
        codes += [inner for inner in code.co_consts if isinstance(inner, CodeType)]
    names = sorted({name for code in codes for name in code.co_names})
    values = [function.__globals__[name] for name in names if name in function.__globals__]
    modules = [vars(value) for value in values if isinstance(value, ModuleType)]
    return values + [module[name] for module in modules for name in names if name in module]
