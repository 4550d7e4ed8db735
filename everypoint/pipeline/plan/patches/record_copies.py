"""Copies of the records in the folder of each video, so that they go wherever its results go.

``cp results/* elsewhere`` omits the hidden folder of records, and so does moving or linking one video's folder. Every
record is therefore written twice. The copy is the one that is read. The hidden one counts for a video without copies:
its results are of an earlier release, or all but its models have been deleted.
"""

from __future__ import annotations

import base64
import collections
import contextlib
import hashlib
import os
from collections.abc import Collection, Iterator
from pathlib import Path

from everypoint.base.artifacts import atomic
from everypoint.data.assets.hub import link_or_copy
from everypoint.data.video.sources.names import RESERVED, SHOT

FOLDER = ".records"  # in the folder of results
COPIES = "records"  # in the folder of a video, and in that of the report
MADE, UNFINISHED = "made", "unfinished"  # the kinds of Snakemake's records, each with a folder in both places
ORIGINS = "origins.json"


class RecordCopies:
    """Locates the copies in one folder of results. A record's key is the path of its file below that folder."""

    def __init__(self, results: Path, videos: Collection[str]) -> None:
        self._results, self._videos = results, videos
        self._is_complete = False

    def folder_for(self, key: str) -> Path | None:
        """The folder for the copy of a record; None for a file that belongs to neither a video nor the report."""
        name = key.partition("/")[0]
        if name in RESERVED:
            return self._results / "report" / COPIES
        is_video = name in self._videos or ((shot := SHOT.match(name)) and shot["parent"] in self._videos)
        return self._results / name / COPIES if is_video and name != key else None

    def origin_files(self, video: str) -> tuple[Path, Path]:
        """The copy of a video's origins, and the hidden file."""
        return self._results / video / COPIES / ORIGINS, self._results / FOLDER / "origins" / f"{video}.json"

    def copy_missing(self) -> None:
        """Copy the hidden records of all videos without copies. Call it before writing, since one copy hides them."""
        if self._is_complete:
            return
        for folder, sources in self.missing().items():
            with atomic.atomic_path(folder) as temporary:
                for name, source in sources.items():
                    (temporary / name).parent.mkdir(parents=True, exist_ok=True)
                    link_or_copy(source, temporary / name)
        self._is_complete = True

    def missing(self) -> dict[Path, dict[Path, Path]]:
        """The folders of copies that are missing and can be written, each with the hidden source of its files."""
        files: dict[Path, dict[Path, Path]] = collections.defaultdict(dict)
        for kind, key, path in self._hidden_records():
            if folder := self.folder_for(key):
                files[folder][Path(kind, base64.urlsafe_b64encode(short_key(key).encode()).decode())] = path
        for path in (self._results / FOLDER / "origins").glob("*.json"):
            files[self._results / path.stem / COPIES][Path(ORIGINS)] = path
        return {folder: files[folder] for folder in files if not folder.exists() and os.access(folder.parent, os.W_OK)}

    def _hidden_records(self) -> Iterator[tuple[str, str, Path]]:
        """Kind, key and file of each. Snakemake encodes a key in base64, and splits a long one into folders with @."""
        for kind in (MADE, UNFINISHED):
            root = self._results / FOLDER / kind
            for path in root.rglob("[!.@]*"):
                encoded = "".join(part.removeprefix("@") for part in path.relative_to(root).parts)
                with contextlib.suppress(ValueError):  # a file of another program
                    yield kind, base64.urlsafe_b64decode(encoded).decode(), path


def short_key(key: str) -> str:
    """The key of a record's copy. It is short, because Windows limits the length of paths."""
    return hashlib.sha256(key.encode()).hexdigest()[:18]
