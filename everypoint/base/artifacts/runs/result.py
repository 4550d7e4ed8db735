"""The place of a result: ``RESULTS/video/stage/key/shard/file``, without the parts that its stage does not have."""

import os
from pathlib import Path
from typing import Self

SCORES_FILE = "report/scores.json"  # what the report tells the closing summary: its lines of scores, and its figures


class Result(str):
    """A result's path with its parts as attributes, so that it can also serve as the wildcards of its job."""

    video: str
    stage: str
    key: str  # or the name of a preset
    preset: str  # the same
    shard: str  # or the format of an export
    inside: str  # the path within the video's folder

    @classmethod
    def of(cls, results: str, video: str, stage: str, key: str = "", shard: str = "", *, file: str = "") -> Self:
        """A file or folder in the folder ``results``."""
        inside = "/".join(filter(None, (stage, key, shard, file)))
        path = cls(f"{results}/{video}/{inside}")
        vars(path).update(video=video, stage=stage, key=key, preset=key, shard=shard, inside=inside)
        return path

    @property
    def job(self) -> tuple[str, str, str, str]:
        """The stage, video, key and shard, which identify the job that writes this result."""
        return self.stage, self.video, self.key, self.shard


def record_path(log: str | os.PathLike[str]) -> Path:
    """Where a failure is noted, beside the job's log; absent when the last try succeeded or was interrupted."""
    return Path(log).with_suffix(".error.json")


def final_failure_path(log: str | os.PathLike[str]) -> Path:
    """An empty file by which a job tells the driver that another try would fail too. The driver removes it."""
    return Path(log).with_name(f".{Path(log).stem}.final")
