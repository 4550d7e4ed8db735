"""Reads the results of a run without shards, which has one folder per video, as the clips of a data set."""

import csv
import json
from collections.abc import Mapping
from dataclasses import dataclass
from pathlib import Path
from typing import Any

import numpy as np
import pyarrow as pa

from everypoint.base.artifacts import atomic
from everypoint.base.artifacts.runs.fit_log import SCORES
from everypoint.base.artifacts.stored_tracks import Tracks, load_tracks
from everypoint.base.artifacts.video import load_frames, load_meta, stored_with_meta
from everypoint.data.video.paths import natural_key
from everypoint.data.video.sources.discover import Entry
from everypoint.data.video.sources.names import SHOT
from everypoint.data.video.sources.recorded import read_sources
from everypoint.dataset import sources
from everypoint.dataset.clip_tables import SCHEMA, Row, columns_of
from everypoint.dataset.layout import DONE, FAILED, UNFINISHED
from everypoint.errors import ArtifactError


def tracked_presets(results: Path) -> list[str]:
    """The presets that have tracks of some video."""
    return sorted({path.parent.name for path in results.glob("*/tracks/*/tracks.npz")})


@dataclass(frozen=True)
class VideoFolders:
    """The tracks of one preset in a folder of results."""

    results: Path
    preset: str

    def rows(self) -> pa.Table:
        """One row per video, with the columns of a shard's table. It reads every file of tracks once."""
        paths = {name: source.readable for name, source in read_sources(self.results).items()}
        rows = [
            {"name": name, "source": paths.get(name) or paths.get(SHOT.sub(r"\g<parent>", name))}
            | ({"status": FAILED, "cause": cause} if cause else self._columns(name))
            for name, cause in self._videos().items()
        ]
        return pa.Table.from_pylist(rows, SCHEMA)

    def _videos(self) -> dict[str, str]:
        """The videos of the latest report, each with the cause of its failure. Without a report, all with tracks."""
        report = self.results / "metrics.csv"
        if not report.is_file():
            names = (path.parents[1].name for path in self.results.glob("*/tracks/*") if path.name == self.preset)
            return dict.fromkeys(sorted(names, key=natural_key), "")
        with report.open(encoding="utf-8", newline="") as file:
            rows = [row | {"video": row["video"].removeprefix("'")} for row in csv.DictReader(file) if row["video"]]
        failed = (row for row in rows if row["status"] == "failed" and row["preset"] in ("", self.preset))
        return {row["video"]: "" for row in rows} | {row["video"]: row["note"] for row in failed}

    def _columns(self, name: str) -> Row:
        """The columns that describe a video's tracks and scores, or why it has none."""
        scores = self.results / name / "evaluate" / self.preset / "metrics.json"
        try:
            columns = columns_of(self.read({"name": name})) | {"status": DONE}
            metrics = atomic.read_json(scores) if scores.is_file() else {}
        except ArtifactError as error:
            return {"status": UNFINISHED, "cause": str(error)}
        if not metrics.get("modes"):
            return columns
        first = metrics["modes"][metrics["protocol"]["query_modes"][0]]
        evaluation = {key: metrics[key] for key in ("protocol", "modes", "by_time") if key in metrics}
        return columns | {key: first.get(key) for key in SCORES} | {"evaluation": json.dumps(evaluation)}

    def read(self, row: Mapping[str, Any]) -> Tracks:
        """The tracks of a clip."""
        return load_tracks(self.results / row["name"] / "tracks" / self.preset / "tracks.npz")

    def frames(self, row: Mapping[str, Any], tracks: Tracks) -> np.ndarray:
        """The frames that the run has stored, or else those of the source."""
        folder = self.results / row["name"] / "frames"
        if not stored_with_meta(folder):
            return sources.frames_of(sources.entry_of_row(row), tracks)
        sources.check_unchanged(Entry(row["name"], "video", folder), tracks, load_meta(folder))
        return np.array(load_frames(folder))

    def cameras(self, row: Mapping[str, Any]) -> dict[str, np.ndarray] | None:
        """The cameras of a clip; None if it has none."""
        from everypoint.applications.reconstruction.result import camera_columns

        path = self.results / row["name"] / "geometry" / "geometry.npz"
        return camera_columns(path) if path.is_file() else None
