"""Errors that explain what failed, why, and what to do about it.

Every error that a user can cause or fix is an :class:`EverypointError`. Its text is complete, so callers print
``str(error)`` and nothing else. Any other exception is a bug in everypoint and keeps its traceback.
"""

from __future__ import annotations

import contextlib
import difflib
import importlib
from collections.abc import Iterable, Iterator, Sequence
from types import ModuleType

EXIT_INTERRUPTED = 130  # 128 + SIGINT, as shells report it
EXIT_TRY_AGAIN = 75  # EX_TEMPFAIL: stopped from outside; finished work is kept, so start the command again


class EverypointError(Exception):
    """Base class of all expected failures. Its text is the line shown to the user: ``what: why; cure.``

    Args:
        what: what failed, with the name of the file, video or option.
        why: the cause, if it adds something.
        cure: what the user can do.
    """

    def __init__(self, what: str, why: str = "", cure: str = "") -> None:
        self.what, self.why, self.cure = what, why, cure
        text = what.rstrip(".")
        if why:
            text += f": {why.rstrip('.')}"
        if cure:
            text += f"; {cure.rstrip('.')}"
        super().__init__(text + ".")


class ConfigError(EverypointError):
    """An option, a value or a preset is not valid."""


class InputError(EverypointError):
    """A video, an image folder, a query file or a data set cannot be used."""


class AssetError(EverypointError):
    """A weight file or a clip cannot be downloaded, or its hash is wrong."""


class ArtifactError(EverypointError):
    """A file of the workflow is missing, damaged, or of the wrong kind."""


class MissingPackageError(EverypointError):
    """The chosen method needs an optional package that is not installed."""


class ResourceError(EverypointError):
    """There is not enough memory or disk space, or a device is missing."""


class TrainingError(EverypointError):
    """An optimisation cannot continue, for example because its loss is not finite."""


def require(module: str, user: str) -> ModuleType:
    """Import a package that ``pip install everypoint`` does not bring, for the method ``user``.

    Raises :class:`MissingPackageError`, which names the extra that brings it.
    """
    try:
        return importlib.import_module(module)
    except ImportError as error:
        package = module if module.startswith("ruamel.") else module.partition(".")[0]  # ruamel is only a namespace
        raise MissingPackageError(
            f"{user} needs the package {package}",
            str(error),
            f"run `python -m pip install {package}`, or install everypoint with the extra that has it: everypoint[all]",
        ) from error


@contextlib.contextmanager
def ends_with_a_sentence() -> Iterator[None]:
    """End the process with the sentence of an expected failure, for callers that would print a traceback."""
    try:
        yield
    except EverypointError as error:
        raise SystemExit(f"everypoint: {error}") from None


def is_stop(error: BaseException) -> bool:
    """Whether one of our signal handlers has raised this to stop the process, wherever it was at the time."""
    return isinstance(error, SystemExit) and error.code in (EXIT_INTERRUPTED, EXIT_TRY_AGAIN)


def first_line(error: BaseException) -> str:
    """The first line of an error's message, or its type if it has none."""
    return str(error).strip().partition("\n")[0] or type(error).__name__


def shown(text: object) -> str:
    """Text that is safe in a one-line message, with control characters and undecodable bytes escaped."""
    return "".join(c if c.isprintable() else c.encode("unicode_escape", "backslashreplace").decode() for c in str(text))


def nearest(name: str, known: Iterable[str]) -> str:
    """The cure for an unknown name: known ones that have it as a word, or the most similar one, or all."""
    known = [str(item) for item in known]
    with_word = [item for item in known if str(name).lower() in item.split("-")]  # raft is no typo for draft
    if close := with_word[:3] or difflib.get_close_matches(str(name), known, n=1, cutoff=0.5):
        return f"did you mean {' or '.join(map(repr, close))}"
    return f"known are {', '.join(known)}" if known else "there is none to choose from"


def some(items: Sequence[object], most: int = 1) -> str:
    """The first of many items for a message: ``a, b and 3 more``."""
    return ", ".join(map(str, items[:most])) + (f" and {len(items) - most} more" if len(items) > most else "")
