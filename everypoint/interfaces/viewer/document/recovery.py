"""Unsaved work, in the cache folder. Unlike tracks it cannot be computed again, so it is never dropped for space."""

import contextlib
import functools
import hashlib
import logging
import shutil
from collections.abc import Sequence
from pathlib import Path
from typing import NamedTuple

from everypoint.base.artifacts import atomic
from everypoint.data.video.paths import bytes_of
from everypoint.errors import EverypointError, ResourceError
from everypoint.interfaces.viewer.document.items import Pair, content
from everypoint.interfaces.viewer.document.legacy import with_source_frames
from everypoint.interfaces.viewer.document.owner import OWNER, VideoIdentity

CHANGES = "changes.json"
ORIGIN = "origin.json"
VERSION = 2  # of the changes; without it, their points count the frames in use

logger = logging.getLogger(__name__)


class Origin(NamedTuple):
    """The frames in which changes were made."""

    video: str  # a digest of its path and frame size
    start: int
    stride: int
    frames: int


class Images(dict[str, bytes]):
    """The image files of paint, by digest."""

    def add(self, data: bytes) -> str:
        """Hold a file, and return its digest."""
        digest = hashlib.sha256(data).hexdigest()[:16]
        self[digest] = data
        return digest


class Recovery:
    """Stores one video's unsaved changes in ``folder``, if set.

    ``former`` are the changes to start with if it has none. ``identity`` finds the video's changes in other folders.
    """

    def __init__(
        self,
        folder: Path | None,
        images: Images,
        former: Sequence[Pair] = (),
        origin: Origin | None = None,
        identity: VideoIdentity | None = None,
    ) -> None:
        self._identity = identity
        self._folder = folder
        self._origin = origin
        self._images = images
        self._former = former
        self._written: Sequence[Pair] = []
        self._migrated = False
        self.works = folder is not None

    def read(self) -> list[Pair]:
        """The changes that were kept last, also under other paths of the video. Their images are loaded too."""
        if self._folder is None:
            return list(self._former)
        others = [path.parent for path in sorted(self._folder.parent.glob(f"*/{CHANGES}"))]
        others = [
            folder for folder in others if folder != self._folder and self._identity and self._identity.covers(folder)
        ]
        found = {folder: pairs for folder in (self._folder, *others) if (pairs := self._load(folder)) is not None}
        if not found:
            self._migrated = bool(self._former)
            return list(self._former)
        pairs = [pair for own in found.values() for pair in own]
        self._written = found.pop(self._folder, [])
        if found and self._identity:
            self._identity = functools.reduce(VideoIdentity.joined_with, found, self._identity)
            self._store(self._folder, pairs)
            for folder in found if self.works else ():
                shutil.rmtree(folder, ignore_errors=True)
        return pairs

    def _load(self, folder: Path) -> list[Pair] | None:
        """The changes in a folder; None if it has none, or if they are damaged."""
        if not (folder / CHANGES).is_file():
            return None
        try:
            kept = atomic.read_json(folder / CHANGES)
            for path in folder.glob("*.image"):
                self._images.add(bytes_of(path))
        except EverypointError as error:
            logger.warning("unsaved work cannot be recovered: %s", error)
            return None
        self._migrated |= kept["migrated"]
        pairs = [(saved, item) for saved, item in kept["changes"]]
        if "version" not in kept and self._origin:
            return with_source_frames(pairs, self._origin.start, self._origin.stride)
        return pairs

    def _describe(self, folder: Path) -> None:
        for name, value in (ORIGIN, self._origin), (OWNER, self._identity and self._identity.owner):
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
        if self._folder is not None and pairs != self._written:
            self._store(self._folder, pairs)

    def _store(self, folder: Path, pairs: Sequence[Pair]) -> None:
        try:
            self._replace(folder, pairs)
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
        if not (folder / OWNER).exists():
            self._describe(folder)
        atomic.write_json(folder / CHANGES, {"version": VERSION, "changes": pairs, "migrated": self._migrated})
        for path in present - needed:
            path.unlink(missing_ok=True)
