"""Keeps a job from reading files that the user has changed while it waited."""

from __future__ import annotations

from collections.abc import Sequence
from dataclasses import dataclass
from pathlib import Path

from everypoint.data.video.sources.content import content_of
from everypoint.errors import InputError, shown


@dataclass(frozen=True)
class ExpectedFiles:
    """The user's files, their digest at the start of the run, and the folder that caches digests."""

    paths: Sequence[Path] = ()
    content: str = ""
    cache: Path | None = None

    def check(self) -> None:
        """Raise :class:`InputError` if they differ now, because the result would get the key of the former ones."""
        if self.paths and content_of(self.paths, self.cache) != self.content:
            raise InputError(
                f"{' or '.join(map(shown, self.paths))} has changed since the run started", cure="run again"
            )
