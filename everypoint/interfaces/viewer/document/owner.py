"""Matches unsaved work to a video by its content, so that the work survives a move or a missing video."""

import os
from collections.abc import Sequence
from dataclasses import dataclass, replace
from pathlib import Path
from typing import NamedTuple

from everypoint.data.video.cache import recall
from everypoint.data.video.paths import image_files
from everypoint.errors import InputError
from everypoint.interfaces.viewer.document.fingerprint import Sample, has_content
from everypoint.interfaces.viewer.document.legacy import FormerOwner

OWNER = "owner.json"


class Owner(NamedTuple):
    """The frames in which changes were made. A field is empty where it is unknown."""

    video: str  # its path, if work is saved beside it
    is_images: bool
    samples: list[tuple[int, int, str]]  # of its files
    results: str  # the path of its folder of results
    source_hash: str  # that these record
    frames: list[int]  # start, stride, count, height and width

    def is_in_place(self) -> bool:
        """Whether it can still be opened where it was, so that any other video with its content is a copy."""
        if not self.video:
            return os.path.exists(self.results)
        try:
            files = image_files(Path(self.video)) if self.is_images else [Path(self.video)]
        except InputError, OSError:
            return False
        return has_content(files, [Sample(*sample) for sample in self.samples[: None if self.is_images else 1]])


@dataclass(frozen=True)
class VideoIdentity:
    """An open video, which looks for its unsaved work."""

    owner: Owner
    files: Sequence[Path]  # with its frames
    former: FormerOwner  # as earlier releases described it

    def covers(self, folder: Path) -> bool:
        """Whether ``folder`` holds this video's unsaved work. The frame range and the content must match.

        If the path differs, the original must be gone, so that a copy cannot take its work.
        """
        own, other = self.owner, recall(folder / OWNER, Owner)
        if other is None:
            return self.former.covers(folder)
        if other.frames != own.frames:
            return False
        has_same_hash = bool(own.source_hash) and other.source_hash == own.source_hash
        has_same_place = any(mine and mine == theirs for mine, theirs in zip(_paths(own), _paths(other), strict=True))
        is_unknown = not (own.samples or own.source_hash or other.samples or other.source_hash)
        if not (has_same_hash or is_unknown or has_content(self.files, [Sample(*one) for one in other.samples])):
            return False
        return has_same_place or not (is_unknown or other.is_in_place())

    def joined_with(self, folder: Path) -> VideoIdentity:
        """This identity after it has taken a folder's work. Results without their video keep what was known of that."""
        other = recall(folder / OWNER, Owner)
        if other is None or self.owner.video:
            return self
        return replace(self, owner=other._replace(results=self.owner.results, source_hash=self.owner.source_hash))


def _paths(owner: Owner) -> tuple[str, str]:
    return owner.video, owner.results
