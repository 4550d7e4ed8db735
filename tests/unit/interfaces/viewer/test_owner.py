"""Unsaved work belongs to a video's content, and not to its name or size."""

import shutil
from pathlib import Path

import numpy as np
import pytest
import tifffile

from everypoint.base.artifacts import atomic
from everypoint.data.video.sources.discover import only_entry
from everypoint.interfaces.viewer.document.items import Change
from everypoint.interfaces.viewer.kept import Kept, digest_of
from everypoint.interfaces.viewer.videos import Video
from everypoint.interfaces.viewer.work import Work
from tests.unit.interfaces.viewer.test_point_edits import META

CELL = {"kind": "point", "name": "cell", "places": [{"t": 2, "x": 20.5, "y": 10.5, "visible": True}]}


@pytest.fixture(autouse=True)
def _cache(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setenv("EVERYPOINT_ASSETS", str(tmp_path / "cache"))


def record(path: Path, seed: int) -> Path:
    """An uncompressed stack or a folder of such images, whose sizes are always the same."""
    frames = np.random.default_rng(seed).integers(0, 255, (META.frames, *META.size), np.uint8)
    (path.parent if path.suffix else path).mkdir(parents=True, exist_ok=True)
    files = {path: frames} if path.suffix else {path / f"{t}.tif": frame for t, frame in enumerate(frames)}
    for file, pixels in files.items():
        tifffile.imwrite(file, pixels, photometric="minisblack")
    return path


def view(path: Path, *changes: Change) -> list[str]:
    document = Work(Video("clip", entry=only_entry(path)), META, Kept([path])).document
    document.edit(changes)
    return [item["name"] for item in document.of_kind("point").values()]


@pytest.mark.slow_repeats
@pytest.mark.parametrize("name", ["stack.tif", "images"])
@pytest.mark.parametrize("other", ["tuesday", "monday"], ids=["beside it", "in its place"])
def test_work_follows_a_renamed_recording_and_not_one_of_its_name_and_size(
    tmp_path: Path, name: str, other: str
) -> None:
    first = record(tmp_path / "monday" / name, 1)
    view(first, Change("point:cell", None, CELL))
    moved = first.rename(tmp_path / f"control-{name}")
    assert view(record(tmp_path / other / name, 2)) == []
    assert view(moved) == ["cell"]
    copy = (shutil.copytree if moved.is_dir() else shutil.copy)(moved, tmp_path / f"copy-{name}")
    assert (view(copy), view(moved)) == ([], ["cell"])


def test_work_stays_with_a_recording_that_grows(tmp_path: Path) -> None:
    view(video := record(tmp_path / "stack.tif", 1), Change("point:cell", None, CELL))
    video.write_bytes(video.read_bytes() + bytes(999))
    assert view(video) == ["cell"]


@pytest.mark.parametrize("is_moved", [False, True])
def test_work_that_was_kept_without_its_content_comes_back(tmp_path: Path, is_moved: bool) -> None:
    video = record(tmp_path / "monday" / "stack.tif", 1).resolve()
    frames = 0, 1, META.frames, *META.size
    folder = tmp_path / "cache" / "unsaved" / digest_of([video, *frames])
    signature = digest_of([video.name, [(video.name, video.stat().st_size)], *frames])
    atomic.write_json(folder / "source.json", [str(video), signature])
    atomic.write_json(folder / "changes.json", {"changes": [[None, CELL]], "migrated": False})
    video = video.parent.rename(tmp_path / "moved") / video.name if is_moved else video
    assert view(video) == view(video) == ["cell"]
