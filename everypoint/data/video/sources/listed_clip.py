"""A clip of a list or a container, as Python's users hold it."""

from dataclasses import dataclass
from typing import Any

from everypoint.data.video.sources.discover import Entry


@dataclass(frozen=True)
class ListedClip:
    """A clip that :func:`list_clips` has found. :func:`track` and :func:`open_clip` take it in place of a video."""

    entry: Entry

    def __repr__(self) -> str:
        return f"ListedClip({self.name!r})"

    @property
    def name(self) -> str:
        """Its name in the results of a run."""
        return self.entry.name

    @property
    def columns(self) -> dict[str, Any]:
        """The other columns of its row, or its ``episode``, ``camera`` and ``task``."""
        return dict(self.entry.listing.columns)
