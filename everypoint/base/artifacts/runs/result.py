"""The places of a result. Its job writes it to a path with its key, from which it is linked to a documented one.

VIDEO/tracks/PRESET/.KEY/tracks.npz      documented as VIDEO/tracks/PRESET/tracks.npz
VIDEO/frames/.KEY/frames.npy             documented as VIDEO/frames/frames.npy
VIDEO/flow/METHOD-KEY/PART               an intermediate result, which has no other path
"""

import os
import re
from pathlib import Path
from typing import Self

from everypoint.base.artifacts.runs.key import DIGITS

SCORES_FILE = "report/scores.json"  # what the report tells the closing summary: its lines of scores, and its figures
KEYED = re.compile(rf"(?:\.|(?P<method>[^.].*)-)(?P<key>[0-9a-f]{{{DIGITS}}})(?:-[a-z]+)?")  # the name of such a folder


class Result(str):
    """The path of a file that the report shows, with its stage and the name of its preset or method."""

    stage: str
    name: str
    inside: str  # the path within the video's folder

    @classmethod
    def of(cls, folder: str, stage: str, name: str, inside: str) -> Self:
        """A file or folder in the ``folder`` of a video."""
        path = cls(f"{folder}/{inside}")
        vars(path).update(stage=stage, name=name, inside=inside)
        return path


def without_key(name: str) -> str:
    """The name of a folder of results without its key: that of its method, or empty."""
    return (found["method"] or "") if (found := KEYED.fullmatch(name)) else name


def documented_path(path: Path) -> Path:
    """The path of a result's file or folder without its key."""
    return Path(*path.parts[:-2], *map(without_key, path.parts[-2:]))


def with_other_keys(folder: Path) -> list[Path]:
    """The folders that differ from that of a result, or of the whole of which it is a part, only in their keys."""
    folder = folder if KEYED.fullmatch(folder.name) else folder.parent
    if not (own := KEYED.fullmatch(folder.name)):
        return []
    others = [path for path in folder.parent.iterdir() if own["key"] not in path.name and path.is_dir()]
    return [path for path in others if without_key(path.name) == without_key(folder.name)]


def record_path(log: str | os.PathLike[str]) -> Path:
    """Where a failure is noted, beside the job's log; absent when the last try succeeded or was interrupted."""
    return Path(log).with_suffix(".error.json")


def final_failure_path(log: str | os.PathLike[str]) -> Path:
    """An empty file by which a job tells the driver that another try would fail too. The driver removes it."""
    return Path(log).with_name(f".{Path(log).stem}.final")
