"""Tells a file that cannot be read right now from one that is damaged. Network file systems fail now and then."""

import errno
import functools
import logging
import os
import time
from collections.abc import Callable, Iterator
from typing import Any

from everypoint.errors import ArtifactError, EverypointError, ResourceError, shown

PAUSES_SECONDS = (0.2, 1.0, 4.0)  # before each further try
_NAMES = (
    *("EIO", "ESTALE", "ETIMEDOUT", "EAGAIN", "EBUSY", "EMFILE", "ENFILE", "EREMOTEIO", "ESHUTDOWN", "ENOTCONN"),
    *("ECONNABORTED", "ECONNRESET", "EHOSTDOWN", "EHOSTUNREACH", "ENETDOWN", "ENETUNREACH"),
)
TRANSIENT = frozenset(getattr(errno, name) for name in _NAMES if hasattr(errno, name))
TRANSIENT_ON_WINDOWS = frozenset({59, 64, 121, 1117})  # errors of the network, a timeout, an error of the device
OF_CONTENT = frozenset({None, errno.EINVAL, errno.ENOENT})  # a damaged header makes readers seek before the start


logger = logging.getLogger(__name__)


class FileSystemError(ResourceError):
    """The file system has failed in every try. The file itself may be intact."""


def causes_of(error: BaseException | None) -> Iterator[BaseException]:
    """An error and all that led to it. Libraries such as zipfile replace an OSError with an error of their own."""
    seen = set()
    while error is not None and id(error) not in seen:
        seen.add(id(error))
        yield error
        error = error.__cause__ or error.__context__


def os_error_behind(error: BaseException) -> OSError | None:
    """The first error of the system among an error and its causes."""
    return next((cause for cause in causes_of(error) if isinstance(cause, OSError)), None)


def _transient_cause(error: BaseException) -> OSError | None:
    for cause in causes_of(error):
        if isinstance(cause, OSError) and (
            cause.errno in TRANSIENT or getattr(cause, "winerror", None) in TRANSIENT_ON_WINDOWS
        ):
            return cause
    return None


def is_transient(error: BaseException) -> bool:
    """Whether an error was caused by a failure of the system that may pass."""
    return _transient_cause(error) is not None


def is_damage(error: BaseException) -> bool:
    """Whether a reader's error is about the content of its file, and not about the system, permissions or memory."""
    return not is_transient(error) and not any(
        isinstance(cause, (MemoryError, ImportError)) or (isinstance(cause, OSError) and cause.errno not in OF_CONTENT)
        for cause in causes_of(error)
    )


def retried[**Arguments, Value](function: Callable[Arguments, Value]) -> Callable[Arguments, Value]:
    """Call a function again after a transient error. If that lasts, raise :class:`FileSystemError`."""

    @functools.wraps(function)
    def call(*arguments: Arguments.args, **named: Arguments.kwargs) -> Value:
        pauses = list(PAUSES_SECONDS)
        while True:
            try:
                return function(*arguments, **named)
            except Exception as error:
                cause = _transient_cause(error)
                if cause is None or isinstance(error, FileSystemError):  # which an inner call has retried
                    raise
                if not pauses:
                    raise _explained(error, cause) from error
                logger.info("trying again after %s", cause)
            time.sleep(pauses.pop(0))

    return call


def unless_damaged[Value](read: Callable[..., Value], *arguments: Any) -> Value | None:
    """What ``read`` returns; None if its file is damaged or missing. Errors of the system are retried, then raised."""
    try:
        return retried(read)(*arguments)
    except ArtifactError as error:
        if error.__cause__ is None or not is_damage(error):  # a newer schema, for example
            raise
        return None


def _explained(error: Exception, cause: OSError) -> FileSystemError:
    what = "the file system has failed"
    if isinstance(cause.filename, (str, os.PathLike)):
        what += f" at {shown(cause.filename)}"
    elif isinstance(error, EverypointError) and "cannot" in error.what:
        what = error.what
    return FileSystemError(what, cause.strerror or str(cause), "nothing was deleted, so run again when it works")
