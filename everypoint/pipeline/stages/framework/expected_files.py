"""Keeps a job from reading files that the user has changed while it waited."""

import os
from collections.abc import Collection, Sequence
from dataclasses import dataclass
from pathlib import Path

from everypoint.data.video.sources.content import content_of
from everypoint.data.video.sources.growth import has_only_grown
from everypoint.errors import InputError, shown, some


@dataclass(frozen=True)
class ExpectedFiles:
    """The user's files, their digest at the start of the run, and the folder that caches digests.

    A recording that may still grow also has a ``snapshot``, and ``has_end`` if only its first frames are used.
    The ``skipped`` names in a folder of images do not count.
    """

    paths: Sequence[Path] = ()
    content: str = ""
    cache: Path | None = None
    snapshot: str = ""
    has_end: bool = False
    skipped: Collection[str] = ()

    def check(self) -> None:
        """Raise :class:`InputError` if they differ now, because the result would get the key of the former ones."""
        if self.snapshot and has_only_grown(self.paths, self.snapshot):
            if not self.has_end:
                cure = "wait until it is finished, or choose its finished part with --max-frames or frames.end_time"
                raise InputError(f"{shown(self.paths[-1])} is unfinished", "it is still being recorded or copied", cure)
        elif self.paths and content_of(self.paths, self.cache, self.skipped) != self.content:
            if gone := [shown(path) for path in self.paths if not os.path.exists(path)]:
                raise InputError(f"{some(gone, 3)} has been moved or deleted since the run started", cure="run again")
            names = " or ".join(map(shown, self.paths))
            raise InputError(f"{names} has changed since the run started", cure="run again")
