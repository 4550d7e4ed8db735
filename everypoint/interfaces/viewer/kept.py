"""What the viewer keeps in the cache folder: a video that is opened again shows its tracks and masks at once.

Layout: ``<cache>/view/<video and options>/``. A changed video has another folder. When all together exceed the limit,
those that were used longest ago are deleted.
"""

import functools
import hashlib
import json
import logging
import os
import shutil
import threading
from collections.abc import Callable, Iterable, Sequence
from pathlib import Path
from typing import TYPE_CHECKING, Any

import numpy as np

from everypoint.base.artifacts import atomic
from everypoint.base.track_arrays import TracksWithError, concatenate_tracks
from everypoint.data.assets.cache import cache_folder
from everypoint.data.video.sources.content import content_of
from everypoint.errors import ArtifactError, ResourceError
from everypoint.interfaces.viewer.tracking.board import Board
from everypoint.interfaces.viewer.videos import DEFAULT_PRESET
from everypoint.trackers.preview import fields_of

if TYPE_CHECKING:
    from everypoint.config.user import Config

GIGABYTES = 5.0  # default limit
PAGE, TRACKS, TEMPLATES, EXPORT = "page.json", "tracks.npz", "templates.json", "export.json"
DIGESTS = "digests"  # the folder that caches those of files
FLOWS = 0.5  # share of the limit that the flows of one video may take
REST = 5.0  # the pause between two writes of tracks, as a multiple of the time that a write takes

logger = logging.getLogger(__name__)


class Kept:
    """The cache folder of one video.

    Args:
        source: what identifies the video, its content and the options with which it is read.
        gigabytes: of all videos together. 0: nothing is kept.
        config: gives the options in force, on which kept tracks depend. None: the defaults.
        inputs: gives the files on which they depend too.
        preset: makes the tracks. Each has its own file.
    """

    def __init__(
        self,
        source: Sequence[object],
        gigabytes: float = GIGABYTES,
        config: Callable[[], Config] | None = None,
        inputs: Callable[[], Iterable[str]] = tuple,
        preset: str = DEFAULT_PRESET,
    ) -> None:
        self._config, self._inputs, self._preset = config, inputs, preset
        self._limit = gigabytes * 1e9
        self.folder = cache_folder() / "view" / digest_of(source)
        self._tracks = self.folder / (TRACKS if preset == DEFAULT_PRESET else f"{preset}-{TRACKS}")
        self._writing, self._keeping_tracks = threading.Lock(), threading.Lock()
        if self._limit:
            _drop_old(self.folder.parent, self.folder, self._limit)

    @property
    def flows(self) -> tuple[Path, float] | None:
        """The folder for the flows of the exact tracker, and how many bytes they may take; None: none are kept."""
        return (self.folder, self._limit * FLOWS) if self._limit else None

    @property
    def page(self) -> Any:
        """The state of the page as it was kept last; None if there is none."""
        return self._read(self.folder / PAGE)

    @property
    def templates(self) -> dict[str, Any]:
        """The parts of the groups that were saved with any video, by name."""
        return self._read(self.folder.parent / TEMPLATES) or {}

    def keep_templates(self, new: dict[str, Any]) -> None:
        """Add templates, or replace those of the same name."""
        self.write(lambda: atomic.write_json(self.folder.parent / TEMPLATES, self.templates | new))

    @property
    def last_export(self) -> Any:
        """The format and the project of the last export of any video; None if there was none."""
        return self._read(self.folder.parent / EXPORT)

    def keep_export(self, kind: str, project: str = "") -> None:
        """Remember an export. Without a project the last one stays."""
        chosen = (self.last_export or {}) | {"kind": kind} | ({"project": project} if project else {})
        self.write(lambda: atomic.write_json(self.folder.parent / EXPORT, chosen))

    def _read(self, path: Path) -> Any:
        try:
            return atomic.read_json(path) if self._limit and path.is_file() else None
        except ArtifactError as error:
            logger.warning("%s", error)
            return None

    def keep_page(self, state: Any) -> bool:
        """Keep the state of the page, any JSON value. Returns False if nothing can be kept."""
        self.write(lambda: atomic.write_json(self.folder / PAGE, state))
        return self._limit > 0

    def load(self, board: Board, objects_key: str = "") -> None:
        """Put the kept tracks on the board if tracks are still made in the same way, and with the same objects."""
        if not self._limit or not self._tracks_file(objects_key).is_file():
            return
        try:
            data = atomic.load_npz(self._tracks_file(objects_key))
            is_same_tracker = str(data["made"]) == self._tracker_cache_key()
            if not is_same_tracker or data["rank"].shape[0] != board.frames:
                return
            rows = TracksWithError(data["xy"], data["visible"], data["confidence"], data["error"])
            board.write_exact(data["keys"].tolist(), 0, rows, data["rank"], data["anchored"].tolist())
        except (ArtifactError, KeyError) as error:
            logger.warning("%s", error)

    def keep_tracks(self, board: Board, objects_key: str = "") -> None:
        """Keep the exact tracks, as far as they are known."""
        with self._keeping_tracks:  # or else a slow thread would replace newer tracks with those that it has copied
            if arrays := _final_arrays(board):
                arrays["made"] = np.array(self._tracker_cache_key())
                self.write(lambda: atomic.save_npz(self._tracks_file(objects_key), compressed=False, **arrays))

    def _tracks_file(self, objects_key: str) -> Path:
        return self._tracks.with_stem(f"{self._tracks.stem}-{objects_key}") if objects_key else self._tracks

    def _tracker_cache_key(self) -> str:
        """The key of the exact tracker's tracks, and the content of the files that they are made from."""
        return json.dumps([self._preset_key, content_of(list(map(Path, self._inputs())), self.folder.parent / DIGESTS)])

    @functools.cached_property
    def _preset_key(self) -> str:
        from everypoint.config.user import Config  # these take longer to load than people wait for their first track
        from everypoint.pipeline.stages.chain import tracker_key

        return tracker_key(self._config() if self._config else Config(), self._preset)

    def write(self, write: Any) -> None:
        """Call ``write`` unless caching is off. A failure logs a warning and turns caching off."""
        if not self._limit:
            return
        try:
            with self._writing:
                self.folder.mkdir(parents=True, exist_ok=True)
                write()
        except (ResourceError, OSError) as error:
            logger.warning("points and tracks cannot be cached: %s", error)
            self._limit = 0.0


def _final_arrays(board: Board) -> dict[str, np.ndarray]:
    """A copy of the tracks that are final in some frames, as their file holds them; empty if there are none."""
    with board.changed:
        if not (found := board.final()):
            return {}
        return fields_of(concatenate_tracks(one.rows for one in found.values())) | {
            "rank": np.hstack([one.rank for one in found.values()]),
            "keys": np.array(list(found)),
            "anchored": np.array(board.anchored or [], np.str_),
        }


def digest_of(source: Sequence[object]) -> str:
    """A short hash of these values, for use as the name of a cache folder."""
    return hashlib.sha256("\0".join(map(str, source)).encode("utf-8", "surrogateescape")).hexdigest()[:24]


def identity(path: Path) -> list[Any]:
    """The path, size and modification time of a file, or of a folder's files, to detect changes."""
    try:
        paths = sorted(filter(Path.exists, path.iterdir())) if path.is_dir() else [path]
        stats = [(item.name, status.st_size, status.st_mtime_ns) for item in paths for status in [item.stat()]]
    except OSError:
        stats = []
    return [os.path.abspath(path), stats]


def _drop_old(root: Path, present: Path, limit: float) -> None:
    """Delete the folders that were used longest ago until all others fit into ``limit`` bytes."""
    try:
        if present.is_dir():
            os.utime(present)
        folders = sorted((item for item in root.iterdir() if item.is_dir()), key=lambda item: -item.stat().st_mtime)
        left = limit
        for folder in folders:
            left -= sum(item.stat().st_size for item in folder.rglob("*") if item.is_file())
            if left < 0 and folder != present:
                shutil.rmtree(folder, ignore_errors=True)
    except OSError:  # there is none yet, or another viewer is deleting it
        return
