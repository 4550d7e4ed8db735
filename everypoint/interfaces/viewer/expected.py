"""The files that a video's results should have, so that the page can name those which a copy lacks."""

import contextlib
import csv
import io
from collections.abc import Iterator
from pathlib import Path

from everypoint.base.artifacts.runs.key import KEY_FILE, load_key
from everypoint.base.artifacts.stored_tracks import spreadsheet_safe
from everypoint.data.video.paths import bytes_of, names_in
from everypoint.errors import InputError

MAIN_FILES = {  # of the folders of stages, by their patterns
    "queries": "queries.npz",
    "objects": "objects.json",
    "tracks/*": "tracks.npz",
    "optimize/*": "model.pt",
    "pseudo_depth/*": "pseudo_depth.npy",
    "evaluate/*": "metrics.json",
}
COMPANIONS = {"tracks.csv", "train.jsonl", "objects.csv", "masks", "stored", "query_frames.json"}  # of those files
FROM_TRACKS = ("evaluate/*/metrics.json", "overlay/*/overlay.mp4")


def expected_files(results: Path) -> set[Path]:
    """The main files of the stages that have finished, as far as their remains or the run's ``metrics.csv`` tell."""
    folders = ((folder, name) for pattern, name in MAIN_FILES.items() for folder in results.glob(f"{pattern}/"))
    files = {folder / name for folder, name in folders if _has_finished(folder)}
    presets = {path.parent.name for pattern in FROM_TRACKS for path in results.glob(pattern)}
    files |= {results / "tracks" / preset / "tracks.npz" for preset in presets}
    for preset, is_scored in _reported(results):
        files |= {results / "tracks" / preset / "tracks.npz", results / "queries" / "queries.npz"}
        if is_scored:
            files |= {results / "evaluate" / preset / "metrics.json", results / "queries" / "annotations.npz"}
    return files


def _has_finished(folder: Path) -> bool:
    """Whether a stage has written its result into this folder. Those of earlier releases have no key."""
    key = load_key(folder / KEY_FILE)
    return bool(key.files) if key else not COMPANIONS.isdisjoint(names_in(folder))


def _reported(results: Path) -> Iterator[tuple[str, bool]]:
    """The presets that the last report lists as finished for a video, and whether they have scores."""
    with contextlib.suppress(InputError, csv.Error):
        text = bytes_of(results.parent / "metrics.csv").decode(errors="replace")
        for row in csv.DictReader(io.StringIO(text, newline="")):
            if (
                row.get("video") == spreadsheet_safe(results.name)
                and row.get("preset")
                and row.get("status") != "failed"
            ):
                yield row["preset"], row.get("status") == "ok"
