"""A visible path for the checkpoints, the curve and the snapshots of an unfinished fit, whose own folder is hidden.

It is a symbolic link beside the documented files, so it replaces nothing that an earlier fit has published.
"""

import contextlib
import logging
import os
import re
from collections.abc import Iterator, Sequence
from contextvars import ContextVar
from pathlib import Path

from everypoint.base.artifacts.runs.heartbeat import last_beats, lock_path
from everypoint.base.artifacts.runs.result import KEYED
from everypoint.base.artifacts.runs.stopped_fits import last_checkpoint, latest_stopped

NAME = "in-progress"
LOGGED = re.compile(r": train\.jsonl and any snapshots are in (.+)")  # how `status` finds the folder in a log

logger = logging.getLogger(__name__)
_link: ContextVar[Path | None] = ContextVar("link of the running job", default=None)


def link_path(video: Path, preset: str, part: str = "") -> Path:
    """The link of a fit in the folder of its video. Each job of temporal windows has a ``part``, such as ``2of4``."""
    return video / "optimize" / preset / (f"{NAME}-{part}" if part else NAME)


@contextlib.contextmanager
def for_job(outputs: Sequence[Path]) -> Iterator[None]:
    """Within the block, :func:`linked` puts its link beside the output ``VIDEO/{optimize,window}/PRESET/.KEY/NAME``.

    Jobs with other outputs get no link.
    """
    link = None
    match outputs[0].parts if outputs else ():
        case [*video, "optimize" | "window" as stage, preset, key, name] if KEYED.fullmatch(key):
            link = link_path(Path(*video), preset, name if stage == "window" else "")
    token = _link.set(link)
    try:
        yield
    finally:
        _link.reset(token)


@contextlib.contextmanager
def linked(folder: Path) -> Iterator[None]:
    """Link to a fit's folder until the block succeeds, and log the link. Without one, the log names the folder."""
    if link := _link.get():
        with contextlib.suppress(OSError):  # Windows and some file systems refuse links
            link.parent.mkdir(parents=True, exist_ok=True)
            _remove(link)
            link.symlink_to(os.path.relpath(folder.resolve(), link.parent.resolve()), target_is_directory=True)
    logger.info("train.jsonl and any snapshots are in %s", link if link and link.is_symlink() else folder)
    yield
    if link:
        _remove(link)


def visible_path(folder: Path) -> Path:
    """The link to the folder ``VIDEO/optimize/PRESET/.KEY`` of a fit, or else that folder."""
    link = folder.with_name(NAME)
    return link if link.resolve() == folder.resolve() else folder


def remove_stale_links(results: Path) -> None:
    """Remove the links of fits that have neither a job nor a checkpoint, or that a later fit has superseded."""
    for link in results.glob(f"*/optimize/*/{NAME}*"):
        preset, part = link.parent.name, link.name[len(NAME) + 1 :]
        log = link.parents[2] / "logs" / (f"window.{preset}.{part}.log" if part else f"optimize.{preset}.log")
        is_stopped = last_checkpoint(link) and (part or latest_stopped(link.parent))
        if not is_stopped and not last_beats(lock_path(log), grace=0):
            _remove(link)


def _remove(link: Path) -> None:
    if link.is_symlink():  # anything else is the user's
        with contextlib.suppress(OSError):
            link.unlink()
