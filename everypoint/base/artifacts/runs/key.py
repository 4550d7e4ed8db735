"""The key of a result, and the file that records it beside the result.

``everypoint.pipeline.stages.framework.keys`` derives the keys. A result is current if it has the key that is wanted.
"""

import json
import os
from collections.abc import Iterable, Mapping
from pathlib import Path
from typing import Any, NamedTuple

from everypoint.base.artifacts import atomic
from everypoint.base.artifacts.folder import fingerprint_of, sha256_of
from everypoint.base.artifacts.read_errors import is_transient, retried
from everypoint.base.artifacts.runs import removal
from everypoint.base.host import system

KEY_FILE = removal.KEY_FILE
UNFINISHED = "unfinished-"  # precedes the key in the name of a folder of checkpoints
EARLIER = "earlier-"  # begins the name under which the store keeps a result without a key
DIGITS = 20


class Key(NamedTuple):
    """A digest of all that a result depends on.

    Attributes:
        digest: of ``parts``. The result of one part has the part's name after it.
        parts: the stage, its version, the options that differ from their defaults, and the digests of files, weights,
            plug-ins and inputs.
        options: the values of all options, for messages.
        owner: the names of the video and the preset, which the files of a result may repeat.
        files: in a key file, the SHA-256 of each file of the finished result; empty texts if they are not verified.
        seconds: the time that computing it took.
    """

    digest: str
    parts: Mapping[str, Any] = {}
    options: Mapping[str, Any] = {}
    owner: str = ""
    files: Mapping[str, str] = {}
    seconds: float = 0.0

    @classmethod
    def of(cls, parts: Mapping[str, Any], options: Mapping[str, Any]) -> Key:
        """The key of these parts. Empty ones are left out, so that a new kind of part changes no key."""
        parts = {name: part for name, part in parts.items() if part}
        return cls(fingerprint_of(parts)[:DIGITS], parts, options)

    def of_part(self, part: str) -> Key:
        """The key of one part of the result, such as ``2of4``; the key itself without a part."""
        return self._replace(digest=f"{self.digest}-{part}") if part else self

    def stands_for(self, wanted: Key) -> bool:
        """Whether this is the key file of a finished result with the wanted key and owner."""
        return bool(self.files) and (self.digest, self.owner) == (wanted.digest, wanted.owner)

    def with_files(self, folder: Path, names: Iterable[str]) -> Key:
        """The key of a finished result with these files."""
        return self._replace(files={name: sha256_of(folder / name) for name in names})

    def save(self, path: Path) -> None:
        """Write the key file."""
        atomic.write_json(path, self._asdict())


@retried
def load_key(path: str | os.PathLike[str]) -> Key | None:
    """The key in a key file; None if that is missing or damaged."""
    try:
        with open(path, "rb") as file:
            key = Key(**json.loads(file.read()))
    except (OSError, ValueError, TypeError) as error:
        if is_transient(error):
            raise
        return None
    is_typed = all(map(isinstance, key, (str, Mapping, Mapping, str, Mapping, float)))
    # A key file may come from someone else, and its names become paths.
    return key if is_typed and key.digest.replace("-", "").isalnum() and all(map(stays_inside, key.files)) else None


def load_finished_key(folder: Path) -> Key | None:
    """The key of the result in a folder; None unless that is finished, which it is once its key lists its files."""
    return key if (key := load_key(folder / KEY_FILE)) and key.files else None


def stays_inside(name: str) -> bool:
    """Whether a name from a key file leads to a path within its folder."""
    has_drive = system.WINDOWS and ":" in name
    return not (name.startswith(("/", "\\")) or has_drive or ".." in name.replace("\\", "/").split("/"))


def files_in(folder: Path, patterns: Iterable[str]) -> list[str]:
    """The files in a folder that match these patterns or lie in a subfolder that does, without hidden ones."""
    matches = [path for pattern in patterns for path in folder.glob(pattern)]
    paths = [file for path in matches for file in (path.rglob("*") if path.is_dir() else [path]) if file.is_file()]
    names = {path.relative_to(folder).as_posix() for path in paths}
    return sorted(name for name in names if "/." not in f"/{name}")
