"""Messages that name the plug-in in which an error arose."""

import contextlib
import traceback
from collections.abc import Iterator
from importlib.metadata import entry_points

from everypoint.errors import EverypointError, TrainingError, is_stop, shown

GROUPS = ("everypoint", "everypoint.training")  # of entry points
LIBRARIES = ("everypoint", "torch", "numpy", "contextlib", "importlib")  # whose lines do not help a plug-in's author
MAX_CHARACTERS = 300  # of an error's own text


@contextlib.contextmanager
def failing_as(what: str) -> Iterator[None]:
    """Turn any failure of a block into a :class:`TrainingError` that begins with ``what``, such as "the loss steady".

    A lack of memory passes unchanged, and so does a stop from outside, so that a cluster job can try again.
    """
    try:
        yield
    except TrainingError:  # an inner block has named the plug-in
        raise
    except (Exception, SystemExit) as error:
        lacks_memory = any(text in str(error) for text in ("out of memory", "allocate memory"))
        if lacks_memory or isinstance(error, MemoryError) or is_stop(error):
            raise
        raise TrainingError(f"{what} has failed", described(error)) from error


def plugin_failure(error: BaseException) -> EverypointError | None:
    """The message for an unexpected error that has passed through an installed plug-in's package; otherwise None."""
    modules = {frame.f_globals.get("__name__", "") for frame, _ in traceback.walk_tb(error.__traceback__)}
    packages = set(map(_package_of, modules)) - {"everypoint"}
    entries = [entry for group in GROUPS for entry in entry_points(group=group)]
    names = sorted({entry.name for entry in entries if _package_of(entry.module) in packages})
    return EverypointError(f"the plug-in {' or '.join(names)} has failed", described(error)) if names else None


def described(error: BaseException) -> str:
    """The type and text of an error in one line, with the innermost line of code that belongs to no known library."""
    text = str(error) if isinstance(error, EverypointError) else f"{type(error).__name__}: {error}"
    places = [
        f" ({frame.f_code.co_filename}, line {line})"
        for frame, line in traceback.walk_tb(error.__traceback__)
        if _package_of(frame.f_globals.get("__name__", "")) not in LIBRARIES
    ]
    return shown(" ".join(text.split())[:MAX_CHARACTERS].rstrip(".") + "".join(places[-1:]))


def _package_of(module: str) -> str:
    return module.partition(".")[0]
