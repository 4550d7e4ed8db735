"""Unsaved work, in the cache folder. Unlike tracks it cannot be computed again, so it is never dropped for space."""

from __future__ import annotations

import contextlib
import hashlib
import logging
import os
import shutil
from collections.abc import Sequence
from pathlib import Path
from typing import NamedTuple

from everypoint.base.artifacts import atomic
from everypoint.data.video.cache import recall
from everypoint.data.video.paths import bytes_of
from everypoint.errors import EverypointError, ResourceError
from everypoint.interfaces.viewer.document.items import Item, content

CHANGES = "changes.json"
ORIGIN = "origin.json"
SOURCE = "source.json"

Pair = tuple[Item | None, Item | None]  # as it is saved, and as it is in the page

logger = logging.getLogger(__name__)


class Origin(NamedTuple):
    """The frames in which changes were made."""

    video: str  # a digest of its path and frame size
    start: int
    stride: int
    frames: int


class Source(NamedTuple):
    """What recognises the video of some changes after it has been moved."""

    path: str
    signature: str  # a digest of the names and sizes of its files, and of the frames in use


class Images(dict[str, bytes]):
    """The image files of paint, by digest."""

    def add(self, data: bytes) -> str:
        """Hold a file, and return its digest."""
        digest = hashlib.sha256(data).hexdigest()[:16]
        self[digest] = data
        return digest


class Recovery:
    """Stores one video's unsaved changes in ``folder``, if set. ``former`` are those of an earlier release."""

    def __init__(
        self,
        folder: Path | None,
        images: Images,
        former: Sequence[Pair] = (),
        origin: Origin | None = None,
        source: Source | None = None,
    ) -> None:
        self._source = source
        self._folder = folder
        self._origin = origin
        self._images = images
        self._former = former
        self._written: Sequence[Pair] = []
        self._migrated = False
        self.works = folder is not None

    def read(self) -> list[Pair]:
        """The changes that were kept last. Their images are loaded too."""
        if self._folder is None:
            return []
        if not self._folder.exists():
            self._take_over(self._folder)
        if not (self._folder / CHANGES).is_file():
            pairs = list(self._former)
            self._migrated = bool(pairs)
            return pairs
        try:
            kept = atomic.read_json(self._folder / CHANGES)
            for path in self._folder.glob("*.image"):
                self._images.add(bytes_of(path))
        except EverypointError as error:
            logger.warning("unsaved work cannot be recovered: %s", error)
            return []
        self._migrated = kept["migrated"]
        self._written = [(saved, item) for saved, item in kept["changes"]]
        return list(self._written)

    def _take_over(self, folder: Path) -> None:
        """Take the changes that were made before the video was moved. Those of the original of a copy stay with it."""
        for path in folder.parent.glob(f"*/{SOURCE}"):
            former = recall(path, Source)
            if (
                former
                and self._source
                and former.signature == self._source.signature
                and not os.path.exists(former.path)
            ):
                with contextlib.suppress(ResourceError, OSError):  # another viewer may just have taken them
                    path.parent.rename(folder)
                    self._describe(folder)
                return

    def _describe(self, folder: Path) -> None:
        for name, value in (ORIGIN, self._origin), (SOURCE, self._source):
            if value:
                atomic.write_json(folder / name, value)

    def other_ranges(self) -> list[Origin]:
        """The other ranges of the same video that have unsaved work."""
        if self._folder is None or self._origin is None:
            return []
        found = []
        for path in self._folder.parent.glob(f"*/{ORIGIN}"):
            with contextlib.suppress(EverypointError):  # another viewer may just have saved that work
                origin = Origin(*atomic.read_json(path))
                if origin.video == self._origin.video and origin != self._origin:
                    changes = atomic.read_json(path.with_name(CHANGES))["changes"]
                    if any(content(saved) != content(item) for saved, item in changes):
                        found.append(origin)
        return sorted(found)

    def write(self, pairs: Sequence[Pair]) -> None:
        """Store the unsaved changes. A failure only clears ``works``, so that the page warns before it closes."""
        if self._folder is None or pairs == self._written:
            return
        try:
            self._replace(self._folder, pairs)
        except (ResourceError, OSError) as error:
            if self.works:
                logger.warning("unsaved work cannot be cached: %s", error)
            self.works = False
        else:
            self._written = pairs
            self.works = True

    def _replace(self, folder: Path, pairs: Sequence[Pair]) -> None:
        if not pairs and not self._migrated:  # else the file stays, so that the former changes do not come back
            shutil.rmtree(folder, ignore_errors=True)
            return
        needed = {folder / f"{item['image']}.image" for _, item in pairs if item and item.get("image") in self._images}
        present = set(folder.glob("*.image"))
        for path in needed - present:
            atomic.write_bytes(path, self._images[path.stem])
        if not (folder / SOURCE).exists():
            self._describe(folder)
        atomic.write_json(folder / CHANGES, {"changes": pairs, "migrated": self._migrated})
        for path in present - needed:
            path.unlink(missing_ok=True)
